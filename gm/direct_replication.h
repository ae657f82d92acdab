// The current ring protocol (GM12 to GM17). The master feeds every member, and mirrors only relay
// large frames, so frames can arrive out of order. DirectMaster has the master's part.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "gm/direct_master.h"
#include "gm/replication.h"

namespace ringtail::gm {

class DirectReplication final : public Replication {
 public:
  explicit DirectReplication(const MemberContext& member) : member_(member) {}

  std::optional<MemberId> source() const override { return member_.view.members.front().id; }
  bool applies_early() const override;
  void connected(const MemberId& other) override;

  bool accepts_from(const MemberId& sender) const override;
  void relay(const HandOn& frame) override;
  Arrival order(HandOn& frame) override;
  std::optional<HandOn> next_postponed() override;
  bool replaces_log(const HandOn& frame) const override;
  // A matched member asks only for entries that it has dropped, which other frames do not replace.
  bool keeps_request() const override { return member_.matched.has_value(); }
  void log_restarted() override { postponed_.clear(); }

  void receive(const MemberId& from, const Report& report, std::uint64_t now_ms) override;
  void send_report(Report report, const LogEnd& end) override;

  void lead(Origin& origin, std::uint64_t now_ms) override;
  void commit(std::uint64_t now_ms) override { master_->commit(now_ms); }
  Number act(std::uint64_t now_ms) override { return master_->act(now_ms); }
  void tick(std::uint64_t now_ms) override { master_->relieve_stalled(now_ms); }
  std::uint64_t tick_ms() const override { return master_ == nullptr ? 0 : master_->tick_ms(); }
  std::vector<MemberLag> lag(std::uint64_t now_ms) const override;

 private:
  const MemberContext member_;
  std::vector<HandOn> postponed_;         // frames that have overtaken others, in log order
  std::unique_ptr<DirectMaster> master_;  // null on a mirror
};

}  // namespace ringtail::gm
