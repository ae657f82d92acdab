// The commands that begin and end a node's maintenance mode.
#pragma once

#include "tools/ctl/command.h"

namespace ringtail::ctl {

int drain(Context& context);
int revive(Context& context);

}  // namespace ringtail::ctl
