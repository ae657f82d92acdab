// How far the evaluation of an SQL filter on one message has come, so that it can run in slices.
// It keeps nothing of the message: each slice starts at the root again and skips the finished
// steps.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <variant>
#include <vector>

#include "broker/filter/filter_value.h"
#include "broker/filter/like_pattern.h"

namespace ringtail::broker {

class FilterProgress {
 public:
  // For the next message.
  void restart() {
    steps_.clear();
    like_.position = 0;
  }
  // A slice advances even if its budget is not positive.
  void begin_slice(std::int64_t budget) {
    budget_ = budget;
    next_ = 0;
    has_advanced_ = is_suspended_ = false;
  }
  std::int64_t budget() const { return budget_; }
  void spend(std::size_t cost) { budget_ -= static_cast<std::int64_t>(cost); }
  // The slice has ended before the evaluation, and its result means nothing.
  bool is_suspended() const { return is_suspended_; }

  // The result of `compute`, which may take steps of its own, or what it was in an earlier slice.
  template <typename Compute>
  FilterValue step(const Compute& compute) {
    if (is_suspended_) return {};
    const std::size_t own = next_++;
    if (own == steps_.size()) steps_.emplace_back();
    if (steps_[own]) return *steps_[own];
    is_suspended_ = budget_ <= 0 && has_advanced_;
    if (is_suspended_) return {};
    const FilterValue value = compute();
    // Bytes borrow the message. Only fields have them, and those take no further steps.
    if (is_suspended_ || std::holds_alternative<std::string_view>(value)) return value;
    steps_.resize(next_ = own + 1);
    steps_[own] = value;
    has_advanced_ = true;
    return value;
  }

  // Within a step. As LikePattern::matches().
  std::optional<bool> like(const LikePattern& pattern, std::string_view subject) {
    const std::optional<bool> found = pattern.matches(subject, like_, budget_);
    is_suspended_ = like_.position != 0;
    return found;
  }

 private:
  std::vector<std::optional<FilterValue>> steps_;  // in the order of their start; none: unfinished
  std::size_t next_ = 0;
  LikePattern::Run like_;
  std::int64_t budget_ = 0;
  bool has_advanced_ = false;
  bool is_suspended_ = false;
};

}  // namespace ringtail::broker
