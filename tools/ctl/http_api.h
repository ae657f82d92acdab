// The broker over HTTP, on its local socket or its management port: one connection for the whole
// run.
#pragma once

#include <memory>

#include "tools/ctl/api.h"
#include "tools/ctl/url.h"

namespace ringtail::ctl {

// `timeout_s` 0: no limit. Of all that the program waits for together. The ways are tried at each
// call until one has led to a node, which gets all further calls.
std::unique_ptr<Api> make_http_api(const Ways& ways, double timeout_s);

}  // namespace ringtail::ctl
