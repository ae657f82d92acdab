#include "gm/member.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "gm/feed.h"
#include "gm/origin.h"
#include "gm/takeover.h"

namespace ringtail::gm {
namespace {

constexpr std::uint64_t kTakeoverTickMs = 250;
// The master's window bounds their bytes; beyond this count they are asked for again.
constexpr std::size_t kPostponedFramesMax = 1024;

}  // namespace

Member::Member(MemberOptions options, MemberOwner& owner, Directory& directory, Log log,
               Number committed, bool complete)
    : options_(std::move(options)),
      owner_(owner),
      directory_(directory),
      log_(std::move(log)),
      committed_(committed),
      applied_(committed),
      stored_(committed),
      keep_bytes_(options_.keep_bytes),
      complete_(complete) {
  RT_CHECK(committed_ <= log_.last().number, "more is committed than there is");
}

Member::~Member() = default;

// --- views ---------------------------------------------------------------------------------------

void Member::set_view(const RingView& view, std::uint64_t now_ms) {
  if (view.revision <= view_.revision) return;
  RT_CHECK(view.trouble().empty(), "an invalid view");
  const bool new_epoch = view.epoch != view_.epoch;
  const bool new_left = view.rule.direct
                            ? !view_.rule.direct
                            : view.left_of(options_.self) != view_.left_of(options_.self);
  view_ = view;
  if (new_epoch || new_left || waits_for_view_) left_session_ = 0;
  waits_for_view_ = false;
  applies_early_ = view_.rule.direct && view_.in_sync(options_.self) && !is_master();
  right_.reset();
  if (new_epoch) {
    // GM5: what is matched is matched with the log of one origin.
    matched_.reset();
    asks_.reset();
    postponed_.clear();
    can_supply_ = true;
    supplied_.reset();
    takeover_.reset();
    origin_.reset();
    kept_ = 0;
  }
  if (!takes_part()) return;
  if (origin_ != nullptr) {
    origin_->view_changed(now_ms);
  } else if (is_master() && new_epoch) {
    lead(now_ms);
  }
  meet_right();
  report_due_ = true;
}

void Member::lead(std::uint64_t now_ms) {
  if (!view_.needs_takeover()) return start_epoch(now_ms);
  takeover_ = std::make_unique<Takeover>(options_, view_, log_, owner_, directory_, now_ms);
}

// GM4. With its first entry a new epoch cuts what others have of former ones beyond it.
void Member::start_epoch(std::uint64_t now_ms) {
  takeover_.reset();
  Entry entry;
  entry.begins_epoch = true;
  epoch_start_ = append(std::move(entry)).number;
  led_epoch_ = view_.epoch;
  origin_ = std::make_unique<Origin>(options_, view_, log_, owner_, directory_, last_session_,
                                     committed_);
  origin_->view_changed(now_ms);
}

void Member::meet_right() {
  const auto right = view_.right_of(options_.self);
  if (!right.has_value() || view_.rule.direct) return;
  right_ = std::make_unique<Feed>(*right, ++last_session_);
}

void Member::connected(const MemberId& other) {
  if (right_ != nullptr && right_->id() == other) meet_right();
  if (takeover_ != nullptr) takeover_->connected(other);
  if (origin_ != nullptr) origin_->connected(other);
  supplied_.reset();
  report_due_ = true;
}

Position Member::append(Entry entry) {
  RT_CHECK(is_master() && takes_part() && takeover_ == nullptr,
           "an entry of one that is not the origin");
  entry.at = {view_.epoch, log_.last().number + 1};
  const Position at = entry.at;
  // The origin's owner keeps what it makes; it hears of it like everybody else.
  owner_.received(entry);
  log_.append(std::move(entry));
  matched_ = at.number;
  return at;
}

// --- receiving entries ---------------------------------------------------------------------------

// GM2, GM13
bool Member::accepts_from(const MemberId& from) const {
  if (view_.rule.direct) return view_.find(from) != nullptr;
  return view_.left_of(options_.self) == from;
}

void Member::receive(const MemberId& from, HandOn frame) {
  // GM1
  if (!takes_part() || frame.epoch != view_.epoch || !accepts_from(from)) return;
  if (is_master()) return adopt(std::move(frame));
  if (frame.collects) return supply(frame.previous);
  if (view_.rule.direct && !frame.route.empty()) relay(frame);
  if (waits_for_view_) return;
  if (!view_.rule.direct || view_.is_master(from)) {
    left_session_ = frame.session;
  } else if (frame.entries.empty() || frame.begins_here || !matched_.has_value()) {
    return;  // only the master asks, and restarts a log
  }
  if (held_ && (frame.begins_here || !frame.entries.empty())) {
    dropped_ = true;
    return;
  }
  if (postpone(frame)) return;
  take_frame(std::move(frame));
  take_postponed();
}

// GM13
void Member::relay(const HandOn& frame) {
  HandOn onward = frame;
  onward.route.erase(onward.route.begin());
  owner_.send(frame.route.front(), std::move(onward));
}

// GM15. The report that follows says where the log ends.
void Member::supply(const Position& behind) {
  report_due_ = true;
  if (log_.last() <= behind) return;
  can_supply_ = log_.has(behind) && behind.number + 1 >= log_.first_kept();
  // The master repeats its request after each report, which may precede the entries.
  if (!can_supply_ || std::exchange(supplied_, behind) == behind) return;
  Feed feed(view_.members.front().id, 0);
  feed.begin_behind(behind.number);
  for (;;) {
    HandOn frame = feed.next_frame(log_, log_.last().number, options_.window_bytes);
    if (frame.entries.empty()) return;
    frame.epoch = view_.epoch;
    frame.begins_here = false;
    feed.sent(frame, false, 0);
    owner_.send(feed.id(), std::move(frame));
  }
}

// GM15. In-sync logs are prefixes of one log, so the master only ever extends its own.
void Member::adopt(HandOn frame) {
  if (takeover_ == nullptr) return;
  Position previous = frame.previous;
  for (Entry& entry : frame.entries) {
    const Position at = entry.at;
    if (previous == log_.last() && at > previous && at.epoch < view_.epoch) {
      owner_.received(entry);
      log_.append(std::move(entry));
    }
    previous = at;
  }
}

// GM13. A frame that took the direct way may overtake one that is being relayed, or the other way
// round.
bool Member::postpone(HandOn& frame) {
  if (!view_.rule.direct || frame.entries.empty() || frame.begins_here || !matched_.has_value() ||
      frame.previous.number <= *matched_) {
    return false;
  }
  if (postponed_.size() == kPostponedFramesMax) {
    postponed_.clear();
    asks_ = log_.position_at(*matched_);
    report_due_ = true;
    return true;
  }
  const auto behind = std::upper_bound(
      postponed_.begin(), postponed_.end(), frame.previous.number,
      [](Number number, const HandOn& one) { return number < one.previous.number; });
  postponed_.insert(behind, std::move(frame));
  return true;
}

void Member::take_postponed() {
  while (!postponed_.empty() && !broken_ && !held_ && matched_.has_value() &&
         postponed_.front().previous.number <= *matched_) {
    HandOn frame = std::move(postponed_.front());
    postponed_.erase(postponed_.begin());
    take_frame(std::move(frame));
  }
}

void Member::take_frame(HandOn frame) {
  report_due_ = true;
  if (!join_up(frame)) return;
  // A request for dropped entries stands, whatever else arrives.
  if (!view_.rule.direct || !matched_.has_value()) asks_.reset();
  Number last = frame.previous.number;
  for (Entry& entry : frame.entries) {
    if (entry.at.number != last + 1) return;
    if (!take(std::move(entry))) return;
    ++last;
  }
  matched_ = std::max(matched_.value_or(0), last);
  committed_ = std::max(committed_, std::min(frame.committed, *matched_));
  stable_ = std::max(stable_, std::min(frame.committed - frame.unstable, *matched_));
  apply_up_to(applies_early_ ? *matched_ : committed_);
}

// GM5. What is matched need not be known by its epoch any more.
bool Member::has_of_origin(const Position& at) const {
  return (matched_.has_value() && at.number <= *matched_) || log_.has(at);
}

// Whether the frame's entries follow something that is here.
bool Member::join_up(const HandOn& frame) {
  // A new master's log may start again at 1. Then nothing that is here is of it.
  const bool replaced = view_.rule.direct && frame.begins_here && frame.previous.number == 0 &&
                        log_.last().number > 0 && !frame.entries.empty() &&
                        !log_.has(frame.entries.front().at);
  if (!replaced && has_of_origin(frame.previous)) return true;
  if (!frame.begins_here) {
    asks_ = log_.candidate(frame.previous);
    return false;
  }
  // GM8. One in sync lacks nothing, so the left neighbour knows already that this one is not: it is
  // told of that first, and asks then.
  if (view_.in_sync(options_.self)) {
    waits_for_view_ = true;
    return false;
  }
  log_.restart(frame.previous);
  matched_.reset();
  postponed_.clear();
  complete_ = false;
  committed_ = applied_ = stable_ = stored_ = frame.previous.number;
  meet_right();
  owner_.restarted(frame.previous);
  dropped_ = dropped_ || held_;
  return !held_;
}

// GM4, GM7
bool Member::take(Entry entry) {
  const Position at = entry.at;
  if (has_of_origin(at)) return true;
  if (at.epoch > view_.epoch) return false;
  if (at.number <= applied_) {
    diverge(at);
    return false;
  }
  if (at.number <= log_.last().number) cut_above(at.number - 1);
  if (at.epoch < log_.last().epoch) {
    diverge(at);
    return false;
  }
  owner_.received(entry);
  log_.append(std::move(entry));
  return true;
}

void Member::cut_above(Number number) {
  if (right_ != nullptr && right_->next() > number + 1) meet_right();
  owner_.cut(number, log_.cut(number));
}

// GM7
void Member::diverge(const Position& at) {
  broken_ = true;
  right_.reset();
  owner_.diverged(at);
}

void Member::apply_up_to(Number number) {
  if (number <= applied_) return;
  applied_ = number;
  owner_.committed(number);
}

// --- the owner's progress ------------------------------------------------------------------------

void Member::stored(Number up_to) {
  RT_CHECK(up_to <= applied_, "an entry is on the disk before it is applied");
  stored_ = std::max(stored_, up_to);
  report_due_ = true;
}

void Member::completed() {
  complete_ = true;
  report_due_ = true;
}

void Member::hold(bool held) {
  held_ = held;
  if (held || !std::exchange(dropped_, false)) return;
  asks_ = matched_.has_value() ? log_.position_at(*matched_) : log_.last();
  report_due_ = true;
}

// --- reports -------------------------------------------------------------------------------------

void Member::receive(const MemberId& from, const Report& frame, std::uint64_t now_ms) {
  // GM1
  if (!takes_part() || frame.epoch != view_.epoch) return;
  if (takeover_ != nullptr && frame.end.has_value()) takeover_->answered(from, *frame.end);
  // It is asked when this member has matched itself.
  if (frame.to_left && right_ != nullptr && from == right_->id() && matched_.has_value()) {
    if (const auto next = right_->answered(frame, log_, *matched_, now_ms))
      ask_right(*next, now_ms);
  }
  if (origin_ != nullptr) origin_->receive(from, frame, now_ms);
}

void Member::send_report() {
  if (!std::exchange(report_due_, false) || is_master()) return;
  Report report;
  report.epoch = view_.epoch;
  report.stored = std::min(stored_, matched_.value_or(0));
  report.complete = complete_;
  const std::optional<Position> asks = std::exchange(asks_, std::nullopt);
  report.matched = matched_.has_value() && !asks.has_value();
  report.at = report.matched ? log_.position_at(*matched_) : asks.value_or(log_.last());
  const MemberId& master = view_.members.front().id;
  const MemberId left = view_.rule.direct ? master : *view_.left_of(options_.self);
  if (view_.rule.direct && !matched_.has_value()) {
    report.end = {log_.last(), led_epoch_ != 0 && led_epoch_ + 1 == view_.epoch, can_supply_};
  }
  if (left != master && report.matched) owner_.send(master, report);
  report.to_left = true;
  report.session = left_session_;
  owner_.send(left, report);
}

// --- turns ---------------------------------------------------------------------------------------

void Member::turn_end(std::uint64_t now_ms) {
  if (!takes_part()) return;
  if (applies_early_ && matched_.has_value()) apply_up_to(*matched_);  // it was just admitted
  if (takeover_ != nullptr && takeover_->advance(now_ms)) {
    // GM14. As the other in-sync members have, or will.
    apply_up_to(log_.last().number);
    start_epoch(now_ms);
  }
  if (origin_ != nullptr) {
    origin_->count({stored_, held_}, now_ms);
    committed_ = origin_->committed();
    apply_up_to(committed_);
    if (origin_->kept() > kept_) owner_.kept(kept_ = origin_->kept());
    origin_->act(now_ms);
    stable_ = view_.rule.direct ? origin_->unneeded() : committed_;
  }
  hand_on(now_ms);
  send_report();
  release();
}

void Member::tick(std::uint64_t now_ms) {
  if (takes_part() && origin_ != nullptr) origin_->tick(now_ms);
}

std::uint64_t Member::tick_ms() const {
  if (takeover_ != nullptr) return kTakeoverTickMs;
  return origin_ == nullptr ? 0 : origin_->tick_ms();
}

void Member::ask_right(const Position& whether, std::uint64_t now_ms) {
  HandOn question = right_->question(whether, now_ms);
  question.epoch = view_.epoch;
  owner_.send(right_->id(), std::move(question));
}

// GM3: only what is of the origin's log.
void Member::hand_on(std::uint64_t now_ms) {
  if (right_ == nullptr || !matched_.has_value()) return;
  if (right_->is_unasked()) return ask_right(log_.position_at(*matched_), now_ms);
  while (right_->is_met()) {
    if (right_->has_gap(log_, *matched_)) right_->begin_behind(log_.first_kept() - 1);
    HandOn frame = right_->next_frame(log_, *matched_, options_.window_bytes);
    const bool news = frame.begins_here || committed_ != right_->told_committed();
    if (frame.entries.empty() && !news) return;
    // GM8. The log of one that joins may begin later, behind a gap, or with another origin's.
    if (frame.previous.number == 0 && !view_.in_sync(right_->id())) frame.begins_here = true;
    frame.epoch = view_.epoch;
    frame.committed = committed_;
    right_->sent(frame, false, now_ms);
    owner_.send(right_->id(), std::move(frame));
  }
}

// Committed entries are kept for the members that lack them, unless they take too much memory.
void Member::release() {
  Number up_to = stable_;
  if (right_ != nullptr && !view_.in_sync(right_->id())) up_to = std::min(up_to, right_->has());
  log_.release(std::min(up_to, applied_));
  if (log_.kept_bytes() > keep_bytes_) log_.release(std::min(committed_, applied_));
}

// --- what a master knows -------------------------------------------------------------------------

Number Member::kept_by_all() const { return origin_ == nullptr ? 0 : origin_->kept_by_all(); }

std::optional<std::uint32_t> Member::lower_slack() const {
  return origin_ == nullptr ? std::nullopt : origin_->lower_slack();
}

std::vector<MemberLag> Member::lag(std::uint64_t now_ms) const {
  return origin_ == nullptr ? std::vector<MemberLag>() : origin_->lag(now_ms);
}

}  // namespace ringtail::gm
