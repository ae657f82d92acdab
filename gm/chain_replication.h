// The ring protocol below feature level 7, which rolling upgrades still need. Each member feeds its
// right neighbour and applies only committed entries. An entry commits when all members have it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "gm/feed.h"
#include "gm/replication.h"

namespace ringtail::gm {

class ChainReplication final : public Replication {
 public:
  explicit ChainReplication(const MemberContext& member) : member_(member) {}

  std::optional<MemberId> source() const override;
  bool applies_early() const override { return false; }
  void view_changed() override { meet_right(); }
  void connected(const MemberId& other) override;

  bool accepts_from(const MemberId& sender) const override;
  void log_cut(Number above) override;
  void log_restarted() override { meet_right(); }

  void receive(const MemberId& from, const Report& report, std::uint64_t now_ms) override;
  void send_report(Report report, const LogEnd& end) override;
  Number forward(Number committed, Number stable, std::uint64_t now_ms) override;

  void lead(Origin& origin, std::uint64_t /*now_ms*/) override { origin_ = &origin; }
  void commit(std::uint64_t now_ms) override;
  Number act(std::uint64_t now_ms) override;
  void tick(std::uint64_t now_ms) override;

 private:
  void meet_right();
  void ask_right(const Position& whether, std::uint64_t now_ms);
  void hand_on(Number matched, Number committed, std::uint64_t now_ms);
  void admit_along_ring();
  void evict_laggard(std::uint64_t now_ms);
  void propose(ViewChange::Kind kind, const MemberId& whom);

  const MemberContext member_;
  std::unique_ptr<Feed> right_;  // null on the last member
  Origin* origin_ = nullptr;     // null on a mirror
};

}  // namespace ringtail::gm
