#include "broker/filter/like_pattern.h"

#include <algorithm>
#include <utility>

#include "broker/codec/amqp091/utf8.h"

namespace ringtail::broker {

namespace {

// Other elements are bytes.
constexpr int kLikeAnySequence = -1;
constexpr int kLikeAnyCharacter = -2;
// Of one byte of the subject, for each word of the automaton.
constexpr std::int64_t kLikeWordCost = 2;

bool is_continuation_byte(unsigned byte) { return (byte & 0xC0) == 0x80; }

runtime::Result<std::vector<int>> read_like_elements(std::string_view pattern,
                                                     std::string_view escape) {
  std::vector<int> elements;
  while (!pattern.empty()) {
    const bool escaped = !escape.empty() && pattern.starts_with(escape);
    if (escaped) pattern.remove_prefix(escape.size());
    if (pattern.empty()) {
      return runtime::Status(runtime::Code::kInvalid, "the pattern ends with its escape character");
    }
    const auto byte = static_cast<unsigned char>(pattern.front());
    pattern.remove_prefix(1);
    if (byte < 0x20 || byte == 0x7F) {
      return runtime::Status(runtime::Code::kInvalid, "the pattern has a control character");
    }
    const bool wildcard = !escaped && (byte == '%' || byte == '_');
    elements.push_back(!wildcard ? byte : byte == '%' ? kLikeAnySequence : kLikeAnyCharacter);
  }
  return elements;
}

}  // namespace

runtime::Result<LikePattern> LikePattern::compile(std::string_view pattern,
                                                  std::string_view escape) {
  const runtime::Result<std::vector<int>> read = read_like_elements(pattern, escape);
  RT_TRY(read.status());
  auto first = read.value().begin();
  auto last = read.value().end();
  LikePattern compiled;
  while (first != last && *first >= 0) compiled.prefix_ += static_cast<char>(*first++);
  while (first != last && last[-1] >= 0) compiled.suffix_ += static_cast<char>(*--last);
  std::ranges::reverse(compiled.suffix_);
  compiled.has_wildcard_ = first != last;
  if (std::count(first, last, kLikeAnySequence) != last - first) {
    compiled.build_automaton({first, last});
  }
  return compiled;
}

void LikePattern::build_automaton(const std::vector<int>& elements) {
  words_.resize(elements.size() / 64 + 1);
  for (const int element : elements) {
    if (element != kLikeAnySequence) ++final_state_;
    Word& word = words_[final_state_ / 64];
    const std::uint64_t bit = std::uint64_t{1} << (final_state_ % 64);
    if (element == kLikeAnySequence) {
      word.before_percent |= bit;
    } else if (element == kLikeAnyCharacter) {
      word.in_character |= bit;
      for (unsigned half = 0; half < 16; ++half) {
        word.by_low_half[half] |= bit;
        if (!is_continuation_byte(half << 4)) word.by_high_half[half] |= bit;
      }
    } else {
      word.by_high_half[element >> 4] |= bit;
      word.by_low_half[element & 15] |= bit;
    }
  }
}

std::optional<bool> LikePattern::matches(std::string_view subject, Run& run,
                                         std::int64_t& budget) const {
  if (!has_wildcard_) return subject == prefix_;
  if (!words_.empty() && run.position == 0) {
    budget -= static_cast<std::int64_t>(subject.size());
    if (!amqp::valid_utf8(subject)) return std::nullopt;
  }
  const std::size_t literal = prefix_.size() + suffix_.size();
  if (subject.size() < literal || !subject.starts_with(prefix_) || !subject.ends_with(suffix_)) {
    return false;
  }
  return words_.empty() ||
         run_automaton(subject.substr(prefix_.size(), subject.size() - literal), run, budget);
}

bool LikePattern::run_automaton(std::string_view subject, Run& run, std::int64_t& budget) const {
  const std::size_t begin = std::exchange(run.position, 0);
  if (begin == 0) {
    run.states.assign(words_.size(), 0);
    run.states[0] = 1;
  }
  std::uint64_t* const states = run.states.data();
  const std::int64_t byte_cost = kLikeWordCost * static_cast<std::int64_t>(words_.size());
  const std::string_view slice = subject.substr(
      begin, static_cast<std::size_t>(std::max<std::int64_t>(budget / byte_cost, 1)));
  budget -= byte_cost * static_cast<std::int64_t>(slice.size());
  for (const char character : slice) {
    const auto byte = static_cast<unsigned char>(character);
    std::uint64_t carry = 0;
    std::uint64_t alive = 0;
    for (std::size_t at = 0; at < words_.size(); ++at) {
      const Word& word = words_[at];
      const std::uint64_t before = states[at];
      const std::uint64_t accepting = word.by_high_half[byte >> 4] & word.by_low_half[byte & 15];
      const std::uint64_t surviving =
          word.before_percent | (is_continuation_byte(byte) ? word.in_character : 0);
      states[at] = ((before << 1 | carry) & accepting) | (before & surviving);
      carry = before >> 63;
      alive |= states[at];
    }
    if (alive == 0) return false;
  }
  if (begin + slice.size() < subject.size()) run.position = begin + slice.size();
  return (states[final_state_ / 64] >> (final_state_ % 64) & 1) != 0;
}

}  // namespace ringtail::broker
