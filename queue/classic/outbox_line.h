// What an outbox (outbox.h) owes to one target, and how far it has got with sending that. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <string>

#include "broker/runtime/burst.h"
#include "broker/runtime/ids.h"

namespace ringtail::queue {

struct OutboxLine {
  // A target reports its mark, the highest number that it has of this queue, before it is sent any.
  enum class Mark : std::uint8_t { kUnknown, kAsked, kChecked };
  static constexpr std::size_t kNoWindow = std::numeric_limits<std::size_t>::max();
  static constexpr std::size_t kRetryWindow = 16;

  // The target has another master or incarnation: what was in flight is lost.
  void reopen() {
    sent = 0;
    waited = silent = full = false;
    mark = Mark::kUnknown;
    window = kNoWindow;
  }
  // The target has taken nothing from this letter on. False: that letter is not in flight.
  bool rewind_to(std::uint64_t number) {
    const auto end = owed.begin() + static_cast<std::ptrdiff_t>(sent);
    const auto at = std::lower_bound(owed.begin(), end, number);
    if (at == end || *at != number) return false;
    sent = static_cast<std::size_t>(at - owed.begin());
    waited = silent = false;
    full = true;
    window = kRetryWindow;
    return true;
  }
  void settle_first() {
    owed.pop_front();
    --sent;
    if (window != kNoWindow) ++window;
  }
  bool awaits_answer() const { return sent > 0 || mark == Mark::kAsked; }
  // Whether the next letter may be sent, if numbers from `end` on may not.
  bool may_send(std::uint64_t end) const {
    return sent < std::min(owed.size(), window) && owed[sent] < end;
  }

  std::string name;
  runtime::Address address;
  std::uint64_t epoch = 0;  // of the master at `address`; 0: it is not mirrored
  bool vacant = false;      // there is no master
  bool gone = false;
  bool waited = false;  // for an answer, at the last look at the progress and ever since
  bool silent = false;  // and at the look before
  bool full = false;    // nothing is sent until the next retry
  bool refusal_logged = false;
  runtime::Burst refusals;  // letters that it rejected, or attempts if they are sent again
  Mark mark = Mark::kUnknown;
  std::uint64_t request = 0;  // the last one for the mark
  std::uint64_t highest_sent = 0;
  std::deque<std::uint64_t> owed;  // letters that it has not settled ...
  std::size_t sent = 0;            // ... of which so many are under way
  std::size_t window = kNoWindow;  // the limit for `sent`; small after the target was full
};

}  // namespace ringtail::queue
