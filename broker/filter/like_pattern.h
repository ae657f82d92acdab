// The pattern of SQL's LIKE: % is any sequence of characters, and _ is one character.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/status.h"

namespace ringtail::broker {

// What lies between the literal prefix and suffix is matched by a bit-parallel automaton
// (shift-and). It never backtracks: each byte of the subject costs one step per 64 pattern bytes.
class LikePattern {
 public:
  // Both are UTF-8. `escape` is one character, or empty.
  static runtime::Result<LikePattern> compile(std::string_view pattern, std::string_view escape);

  // A match that has been interrupted.
  struct Run {
    std::size_t position = 0;  // 0: there is none
    std::vector<std::uint64_t> states;
  };

  // None: the answer depends on characters, and the subject is not UTF-8. Its work is taken from
  // `budget`. If that runs out, it leaves `run` at a position from which the next call continues.
  std::optional<bool> matches(std::string_view subject, Run& run, std::int64_t& budget) const;

 private:
  // Bit i of a state means that the first i elements have matched. An element is a literal byte,
  // or the first byte of the character that a _ stands for.
  struct Word {
    // The elements that accept a byte are those that accept both of its halves.
    std::uint64_t by_high_half[16] = {};
    std::uint64_t by_low_half[16] = {};
    std::uint64_t before_percent = 0;  // these states survive any byte
    std::uint64_t in_character = 0;    // and these survive a continuation byte
  };

  void build_automaton(const std::vector<int>& elements);
  bool run_automaton(std::string_view subject, Run& run, std::int64_t& budget) const;

  std::string prefix_;
  std::string suffix_;
  bool has_wildcard_ = false;
  std::vector<Word> words_;  // empty: only % lies between the prefix and the suffix
  std::size_t final_state_ = 0;
};

}  // namespace ringtail::broker
