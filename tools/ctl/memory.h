// What uses the node's memory, as RabbitMQ's tools print it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

struct MemoryPart {
  std::string name;
  std::uint64_t bytes = 0;
  double percentage = 0;  // of all that the node uses, two decimals
};

// The object that the node answers, its parts and `total`. False: the error is printed.
bool read_memory(Context& context, const std::string& node, Json& memory, int& code);
// The largest first.
std::vector<MemoryPart> memory_parts(const Json& memory);

// That of --unit: "gb", "mb", "bytes". False: there is no such, and the error is printed.
bool choose_size_unit(Context& context, std::string& unit);
// 123400000 -> "0.1234 gb".
std::string size_text(std::uint64_t bytes, std::string_view unit);

}  // namespace ringtail::ctl
