// Lists in text: scopes, audiences and tags.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace ringtail::broker {

// Without empty ones.
inline std::vector<std::string> split_words(std::string_view text,
                                            std::string_view separators = " \t\r\n") {
  std::vector<std::string> words;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find_first_of(separators), text.size());
    if (end > 0) words.emplace_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return words;
}

// Of ASCII letters.
inline std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return lower;
}

}  // namespace ringtail::broker
