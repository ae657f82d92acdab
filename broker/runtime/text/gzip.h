// Text made shorter (RFC 1952), for what is large and travels. Any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "broker/runtime/status.h"

namespace ringtail::broker {

std::string gzip(std::string_view text);
// kCorrupt: it is none, or more than `size_max` bytes would come out.
runtime::Result<std::string> gunzip(std::string_view packed, std::size_t size_max);

}  // namespace ringtail::broker
