#include "tools/ctl/memory.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <cmath>

namespace ringtail::ctl {

namespace {

// 0: there is no such unit.
double bytes_in(std::string_view unit) {
  if (unit == "gb" || unit == "gigabytes") return 1e9;
  if (unit == "mb" || unit == "megabytes") return 1e6;
  return unit == "bytes" ? 1 : 0;
}

}  // namespace

bool read_memory(Context& context, const std::string& node, Json& memory, int& code) {
  Json answer;
  if (!context.get({"nodes", node, "memory"}, answer, code)) return false;
  memory = field(answer, "memory");
  return true;
}

std::vector<MemoryPart> memory_parts(const Json& memory) {
  const Json& total = field(memory, "total");
  std::uint64_t all = 1;
  for (const char* counted : {"rss", "allocated"}) {
    const Json& bytes = field(total, counted);
    if (bytes.is_number_unsigned()) all = std::max(all, bytes.get<std::uint64_t>());
  }
  std::vector<MemoryPart> parts;
  if (!memory.is_object()) return parts;  // of a node that does not say
  for (const auto& part : memory.items()) {
    if (!part.value().is_number_unsigned()) continue;
    const auto bytes = part.value().get<std::uint64_t>();
    const double share = static_cast<double>(bytes) / static_cast<double>(all);
    parts.push_back({part.key(), bytes, std::round(share * 10000) / 100});
  }
  std::stable_sort(parts.begin(), parts.end(),
                   [](const MemoryPart& a, const MemoryPart& b) { return a.bytes > b.bytes; });
  return parts;
}

bool choose_size_unit(Context& context, std::string& unit) {
  const std::string given = context.line.value("unit", "gb");
  unit = given;
  for (char& c : unit) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  if (bytes_in(unit) > 0) return true;
  context.misused(
      fmt::format("unit '{}' is not supported. Please use one of: bytes, mb, gb", given));
  return false;
}

std::string size_text(std::uint64_t bytes, std::string_view unit) {
  if (unit == "bytes") return fmt::format("{} bytes", bytes);
  return fmt::format("{:.4f} {}", static_cast<double>(bytes) / bytes_in(unit), unit);
}

}  // namespace ringtail::ctl
