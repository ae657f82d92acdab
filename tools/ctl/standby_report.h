// Puts the answer of GET /api/standby/{vhost} into words. No text ends with a line end.
#pragma once

#include <string>

#include "tools/ctl/api.h"

namespace ringtail::ctl {

// The role and the progress, and what to do next if the site waits for an operator.
std::string describe_standby(const Json& status);

// What `promote_standby --force` and `resume_standby --replace` may lose. Empty: the command does
// not apply to this role.
std::string risks_of_forced_promotion(const Json& status);
std::string risks_of_replacement(const Json& status);

}  // namespace ringtail::ctl
