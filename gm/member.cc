#include "gm/member.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "gm/chain_replication.h"
#include "gm/direct_replication.h"
#include "gm/feed.h"
#include "gm/origin.h"
#include "gm/takeover.h"

namespace ringtail::gm {
namespace {

constexpr std::uint64_t kTakeoverTickMs = 250;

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
  const bool starts_over = new_epoch || view.rule.direct != view_.rule.direct;
  const bool was_in_sync = view_.in_sync(options_.self);
  view_ = view;
  if (starts_over) choose_replication();
  const std::optional<MemberId> source = replication_->source();
  const bool new_session = starts_over || source != source_ || waits_for_view_;
  if (new_session) left_session_ = 0;
  source_ = source;
  waits_for_view_ = false;
  applies_early_ = replication_->applies_early();
  if (new_epoch) {
    // GM5: what is matched is matched with the log of one origin.
    matched_.reset();
    asks_.reset();
    can_supply_ = true;
    supplied_.reset();
    takeover_.reset();
    origin_.reset();
    kept_ = 0;
  }
  if (!takes_part()) return;
  if (origin_ != nullptr) {
    origin_->view_changed(now_ms);
    replication_->lead(*origin_, now_ms);
  } else if (is_master() && new_epoch) {
    lead(now_ms);
  }
  replication_->view_changed();
  // The master of a direct view needs nothing from an in-sync mirror about another one's change.
  report_due_ |= new_session || !view_.rule.direct || !was_in_sync || !view_.in_sync(options_.self);
}

void Member::choose_replication() {
  const MemberContext context{options_,  view_,  log_,       matched_,
                              complete_, owner_, directory_, last_session_};
  if (view_.rule.direct) {
    replication_ = std::make_unique<DirectReplication>(context);
  } else {
    replication_ = std::make_unique<ChainReplication>(context);
  }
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
  origin_ = std::make_unique<Origin>(options_.self, view_, log_, committed_, now_ms);
  origin_->view_changed(now_ms);
  replication_->lead(*origin_, now_ms);
}

void Member::connected(const MemberId& other) {
  if (takeover_ != nullptr) takeover_->connected(other);
  if (replication_ != nullptr) replication_->connected(other);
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

void Member::receive(const MemberId& from, HandOn frame) {
  // GM1
  if (!takes_part() || frame.epoch != view_.epoch || !replication_->accepts_from(from)) return;
  if (is_master()) return adopt(std::move(frame));
  if (frame.collects) return supply(frame.previous);
  replication_->relay(frame);
  if (waits_for_view_) return;
  if (from == source_) {
    left_session_ = frame.session;
  } else if (frame.entries.empty() || frame.begins_here || !matched_.has_value()) {
    return;  // only the master asks, and restarts a log
  }
  if (held_ && (frame.begins_here || !frame.entries.empty())) {
    dropped_ = true;
    return;
  }
  take_in_order(std::move(frame));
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

void Member::take_in_order(HandOn&& frame) {
  const Replication::Arrival arrival = replication_->order(frame);
  if (arrival == Replication::Arrival::kDropped) return request_dropped();
  if (arrival == Replication::Arrival::kPostponed) return;
  take_frame(std::move(frame));
  while (!broken_ && !held_) {
    std::optional<HandOn> next = replication_->next_postponed();
    if (!next.has_value()) return;
    take_frame(std::move(*next));
  }
}

void Member::request_dropped() {
  asks_ = matched_.has_value() ? log_.position_at(*matched_) : log_.last();
  report_due_ = true;
}

void Member::take_frame(HandOn frame) {
  report_due_ = true;
  if (!join_up(frame)) return;
  if (asks_.has_value() && !replication_->keeps_request()) asks_.reset();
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
  if (!replication_->replaces_log(frame) && has_of_origin(frame.previous)) return true;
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
  complete_ = false;
  committed_ = applied_ = stable_ = stored_ = frame.previous.number;
  replication_->log_restarted();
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
  replication_->log_cut(number);
  owner_.cut(number, log_.cut(number));
}

// GM7
void Member::diverge(const Position& at) {
  broken_ = true;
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
  if (!held && std::exchange(dropped_, false)) request_dropped();
}

// --- reports -------------------------------------------------------------------------------------

void Member::receive(const MemberId& from, const Report& frame, std::uint64_t now_ms) {
  // GM1
  if (!takes_part() || frame.epoch != view_.epoch) return;
  if (takeover_ != nullptr && frame.end.has_value()) takeover_->answered(from, *frame.end, now_ms);
  replication_->receive(from, frame, now_ms);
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
  report.to_left = true;
  report.session = left_session_;
  const bool led_previous = led_epoch_ != 0 && led_epoch_ + 1 == view_.epoch;
  replication_->send_report(report, {log_.last(), led_previous, can_supply_});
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
    origin_->note_own_progress({stored_, held_}, now_ms);
    replication_->commit(now_ms);
    committed_ = origin_->committed();
    apply_up_to(committed_);
    if (origin_->kept() > kept_) owner_.kept(kept_ = origin_->kept());
    stable_ = replication_->act(now_ms);
  }
  const Number unneeded = replication_->forward(committed_, stable_, now_ms);
  send_report();
  release(unneeded);
}

void Member::tick(std::uint64_t now_ms) {
  if (!takes_part() || origin_ == nullptr) return;
  origin_->note_busy_links(owner_);
  replication_->tick(now_ms);
}

std::uint64_t Member::tick_ms() const {
  if (takeover_ != nullptr) return kTakeoverTickMs;
  return origin_ == nullptr ? 0 : replication_->tick_ms();
}

// Committed entries are kept for the members that lack them, unless they take too much memory.
void Member::release(Number unneeded) {
  log_.release(std::min(unneeded, applied_));
  if (log_.kept_bytes() > keep_bytes_) log_.release(std::min(committed_, applied_));
}

// --- what a master knows -------------------------------------------------------------------------

Number Member::kept_by_all() const { return origin_ == nullptr ? 0 : origin_->kept_by_all(); }

bool Member::awaits_admission() const {
  return origin_ != nullptr && std::ranges::any_of(view_.members, [this](const RingMember& one) {
           return one.standing == Standing::kJoining && origin_->progress().find(one.id)->complete;
         });
}

std::optional<std::uint32_t> Member::lower_slack() const {
  return origin_ == nullptr ? std::nullopt : origin_->lower_slack();
}

std::vector<MemberLag> Member::lag(std::uint64_t now_ms) const {
  return origin_ == nullptr ? std::vector<MemberLag>() : replication_->lag(now_ms);
}

}  // namespace ringtail::gm
