#include "tools/ctl/terms.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "tools/ctl/table.h"

namespace ringtail::ctl {

namespace {

std::string between_quotes(const std::string& text, char quote) {
  std::string inner;
  for (const char c : text) {
    if (c == quote || c == '\\') inner += '\\';
    inner += c;
  }
  return quote + cell_text(inner) + quote;
}

}  // namespace

std::string atom(const std::string& name) {
  const bool plain = !name.empty() && name[0] >= 'a' && name[0] <= 'z' &&
                     std::all_of(name.begin(), name.end(), [](char c) {
                       return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                              (c >= '0' && c <= '9') || c == '_' || c == '@';
                     });
  return plain ? name : between_quotes(name, '\'');
}

std::string erlang_term(const Json& value, Texts texts) {
  if (value.is_string()) {
    const auto& text = value.get_ref<const std::string&>();
    if (texts == Texts::kAtoms) return atom(text);
    const std::string string = between_quotes(text, '"');
    return texts == Texts::kStrings ? string : fmt::format("<<{}>>", text.empty() ? "" : string);
  }
  if (!value.is_structured()) return value.is_null() ? "undefined" : json_line(value);
  std::vector<std::string> items;
  for (const auto& item : value.items()) {
    const std::string inner = erlang_term(item.value(), texts);
    items.push_back(value.is_array() ? inner : fmt::format("{{{},{}}}", atom(item.key()), inner));
  }
  return fmt::format("[{}]", fmt::join(items, ","));
}

}  // namespace ringtail::ctl
