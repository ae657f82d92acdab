// Decides which messages are flagged as redelivered because of a former master or run.
//
// The marks on the disks and on the ring run ahead of the deliveries, so the flags that come from
// them cover too much. After a planned handover, the former master's report corrects them (RC6).
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <vector>

#include "queue/common/claims.h"
#include "queue/store/message_codec.h"

namespace ringtail::queue {

class RedeliveryFlags {
 public:
  explicit RedeliveryFlags(std::size_t lanes) : lanes_(lanes) {}

  // No former master or run has delivered a message above this number.
  std::uint64_t delivered_before() const { return delivered_before_; }
  void set_delivered_before(std::uint64_t number) { delivered_before_ = number; }
  // No message above the result has been delivered, by this master or an earlier one.
  std::uint64_t highest_delivered() const {
    std::uint64_t highest = std::max(delivered_before_, flagged_up_to_);
    for (const Lane& lane : lanes_) highest = std::max(highest, lane.sent);
    return highest;
  }
  // All messages up to this number are flagged. False: they already were.
  bool flag_up_to(std::uint64_t number) {
    if (number <= flagged_up_to_) return false;
    flagged_up_to_ = number;
    return true;
  }
  // Only before this master's first delivery.
  void take_report(const DeliveredSet& report);

  // `marked`: the flag of its entry. `returns`: how often it was requeued.
  bool is_redelivered(Position position, bool marked, std::uint32_t returns) const {
    if (store::number_of(position) <= flagged_up_to_) return true;
    return marked && (returns > 0 || !is_cleared(position));
  }
  void sent(Position position) {
    std::uint64_t& furthest = lanes_[store::lane_of(position)].sent;
    furthest = std::max(furthest, store::number_of(position));
    if (!skipped_.empty()) [[unlikely]]
      skipped_.erase(position);
  }
  // This master has marked the message without counting a return.
  void keep_mark(Position position) {
    std::uint64_t& reported = lanes_[store::lane_of(position)].reported;
    reported = std::max(reported, store::number_of(position));
  }

  // For the next master. `skipped`: unflagged messages that later ones have passed.
  DeliveredSet report(std::vector<Position> skipped) const;

 private:
  struct Lane {
    std::uint64_t sent = 0;               // by this master
    std::uint64_t reported = UINT64_MAX;  // by the former one, if it has reported
  };

  bool is_cleared(Position position) const;

  std::vector<Lane> lanes_;
  std::set<Position> skipped_;  // of the report, and not delivered since
  std::uint64_t delivered_before_ = 0;
  std::uint64_t flagged_up_to_ = 0;
};

}  // namespace ringtail::queue
