// The fuzz targets of the replay program, by name. tools/gen_fuzz_unit.py writes the table.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>

namespace ringtail::fuzz {

using Target = int (*)(const std::uint8_t* data, std::size_t size);
using Targets = std::map<std::string_view, Target>;

Targets replay_targets();

}  // namespace ringtail::fuzz
