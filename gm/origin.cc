#include "gm/origin.h"

#include <algorithm>

namespace ringtail::gm {

void Origin::view_changed(std::uint64_t now_ms) {
  slack_ = view_.rule.usable_slack(view_.in_sync_count());
  commit_.settle();
  commit_.view_changed(now_ms);
}

void Origin::receive(const MemberId& from, const Report& report, std::uint64_t now_ms) {
  if (!report.matched) return;
  commit_.report(from, {report.at.number, report.stored, report.complete, now_ms}, now_ms);
}

void Origin::note_own_progress(const Disk& disk, std::uint64_t now_ms) {
  disk_ = disk;
  commit_.report(self_, {log_.last().number, disk.stored, true, now_ms}, now_ms);
}

// GM17. One entry can take longer than lag_ms on a slow link.
void Origin::note_busy_links(const MemberOwner& owner) {
  for (const RingMember& one : view_.members) {
    if (commit_.find(one.id)->matched == log_.last().number) continue;
    commit_.note_progress(one.id, owner.link_busy_ms(one.id));
  }
}

void Origin::advance(Number at_least) {
  // GM11
  if (!view_.led) return;
  const Number committed = commit_.committed(slack());
  if (committed < at_least) return;
  committed_ = std::max(committed_, committed);
  const Number kept = commit_.kept(slack());
  kept_ = std::max(kept_, disk_.congested ? std::min(kept, disk_.stored) : kept);
}

// GM16. It has committed by the lower value since it saw this view.
std::optional<std::uint32_t> Origin::lower_slack() const {
  const std::uint32_t lower = slack();
  if (lower == view_.rule.slack || !view_.led || kept_ < first_) return std::nullopt;
  if (commit_.committed(lower) < committed_ || commit_.kept(lower) < kept_) return std::nullopt;
  return lower;
}

}  // namespace ringtail::gm
