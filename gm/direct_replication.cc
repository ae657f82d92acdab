#include "gm/direct_replication.h"

#include <algorithm>
#include <utility>

namespace ringtail::gm {
namespace {

// The master's window bounds their bytes; beyond this count they are asked for again.
constexpr std::size_t kPostponedFramesMax = 1024;

}  // namespace

// --- a mirror ------------------------------------------------------------------------------------

// GM14
bool DirectReplication::applies_early() const {
  const MemberId& self = member_.options.self;
  return member_.view.in_sync(self) && !member_.view.is_master(self);
}

// GM2
bool DirectReplication::accepts_from(const MemberId& sender) const {
  return member_.view.find(sender) != nullptr;
}

// GM13
void DirectReplication::relay(const HandOn& frame) {
  if (frame.route.empty()) return;
  HandOn onward = frame;
  onward.route.erase(onward.route.begin());
  member_.owner.send(frame.route.front(), std::move(onward));
}

// GM13. A frame from the master and a relayed frame may overtake each other.
Replication::Arrival DirectReplication::order(HandOn& frame) {
  const bool overtook = member_.matched.has_value() && frame.previous.number > *member_.matched;
  if (!overtook || frame.entries.empty() || frame.begins_here) return Arrival::kInOrder;
  if (postponed_.size() == kPostponedFramesMax) {
    postponed_.clear();
    return Arrival::kDropped;
  }
  const auto later = std::upper_bound(
      postponed_.begin(), postponed_.end(), frame.previous.number,
      [](Number number, const HandOn& one) { return number < one.previous.number; });
  postponed_.insert(later, std::move(frame));
  return Arrival::kPostponed;
}

std::optional<HandOn> DirectReplication::next_postponed() {
  if (postponed_.empty() || !member_.matched.has_value() ||
      postponed_.front().previous.number > *member_.matched) {
    return std::nullopt;
  }
  HandOn frame = std::move(postponed_.front());
  postponed_.erase(postponed_.begin());
  return frame;
}

// A new master's log may start again at 1, on top of the data that it has recovered. A member that
// was demoted before its first entry lacks that data too, although its log matches every other.
bool DirectReplication::replaces_log(const HandOn& frame) const {
  if (!frame.begins_here || frame.previous.number != 0 || frame.entries.empty()) return false;
  const Position& first = frame.entries.front().at;
  if (member_.log.last().number == 0) return member_.complete && first.epoch > 1;
  return !member_.log.has(first);
}

void DirectReplication::send_report(Report report, const LogEnd& end) {
  if (!member_.matched.has_value()) report.end = end;  // GM15
  member_.owner.send(member_.view.members.front().id, report);
}

// --- the master ----------------------------------------------------------------------------------

void DirectReplication::lead(Origin& origin, std::uint64_t now_ms) {
  if (master_ == nullptr) master_ = std::make_unique<DirectMaster>(member_, origin);
  master_->view_changed(now_ms);
}

void DirectReplication::connected(const MemberId& other) {
  if (master_ != nullptr) master_->connected(other);
}

void DirectReplication::receive(const MemberId& from, const Report& report, std::uint64_t now_ms) {
  if (master_ != nullptr) master_->receive(from, report, now_ms);
}

std::vector<MemberLag> DirectReplication::lag(std::uint64_t now_ms) const {
  return master_ == nullptr ? std::vector<MemberLag>() : master_->lag(now_ms);
}

}  // namespace ringtail::gm
