// The resident size of this process in bytes, as the kernel reports it. 0: it is not known.
#pragma once

#include <cstdint>

namespace ringtail::runtime {

std::uint64_t resident_memory();
// Without the pages of files, such as the program's own.
std::uint64_t anonymous_memory();

}  // namespace ringtail::runtime
