#include "broker/standby/copier.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace ringtail::broker::standby {

using queue::wire::FeedCall;
using queue::wire::FeedResult;

namespace {

constexpr std::uint64_t kPageBytesMax = std::uint64_t{4} * 1024 * 1024;
constexpr std::uint64_t kRetryCallMs = 400;
// A call that takes this long no longer counts against the window, or is given up.
constexpr std::uint64_t kReleaseCallMs = 5000;
constexpr std::uint64_t kAbandonCallMs = 30'000;
constexpr std::uint64_t kTroubleAfterMs = 3000;
// Each takes 16 bytes.
constexpr std::size_t kWaitingRangesMax = std::size_t{4} * 1024 * 1024;

}  // namespace

void Copier::Removals::take(Removals& newer) {
  for (const auto& [first, last] : newer.numbers) numbers.add(first, last);
  if (newer.offsets) offsets = std::move(newer.offsets);
  ranges += newer.ranges;
  newer = {};
}

Copier::Copier(runtime::Env& env, Site& source, Site& target, std::uint64_t generation,
               std::function<void(RoundResult)> round_ended, std::function<void()> advanced)
    : env_(env),
      source_(source),
      target_(target),
      generation_(generation),
      round_ended_(std::move(round_ended)),
      advanced_(std::move(advanced)) {}

// --- rounds -------------------------------------------------------------------------------------

void Copier::seal() {
  phase_ = Phase::kSealed;
  result_ = {};
  for (auto& [lineage, copy] : copies_) {
    copy.sealed.take(copy.pending);
    copy.is_exempt = false;
    set_needed(copy, true);
  }
}

void Copier::set_queues(const wire::Contents& source, const wire::Contents& target) {
  std::map<std::uint64_t, std::uint64_t> target_qids;
  std::set<std::string_view> target_names;
  for (const wire::CoveredQueue& one : target.queues()) {
    target_qids[one.lineage()] = one.qid();
    target_names.insert(one.name());
  }
  std::map<std::uint64_t, Copy> former = std::exchange(copies_, {});
  for (const wire::CoveredQueue& one : source.queues()) {
    const std::uint64_t target_qid = target_qids[one.lineage()];
    auto known = former.find(one.lineage());
    const bool continues =
        known != former.end() && known->second.source_qid == one.qid() &&
        (known->second.target_qid == target_qid || known->second.target_qid == 0);
    Copy& copy =
        continues ? copies_.insert(former.extract(known)).position->second : copies_[one.lineage()];
    copy.name = one.name();
    copy.source_qid = one.qid();
    copy.target_qid = target_qid;
    copy.is_blocked = target_qid == 0 && target_names.contains(one.name());
    if (phase_ == Phase::kSealed) set_needed(copy, true);
  }
  for (auto& [lineage, copy] : former) {
    // A queue that was deleted before the round began holds nothing that matters to it.
    const bool mattered = copy.is_needed || copies_.contains(lineage);
    if (mattered && phase_ != Phase::kSealed) result_.is_clean = false;
    set_needed(copy, false);
    release(copy);
  }
}

void Copier::tick(const Tick& now) {
  tick_ = now;
  if (phase_ == Phase::kSealed) {
    phase_ = Phase::kReading;
    ++round_;
  }
  for (auto& [lineage, copy] : copies_) review(lineage, copy);
  pump();
}

void Copier::review(std::uint64_t lineage, Copy& copy) {
  const auto has_taken = [this](std::uint64_t since_ms, std::uint64_t limit_ms) {
    return tick_.asked_ms >= since_ms + limit_ms;
  };
  if (copy.target_qid == 0) {
    copy.failure = copy.is_blocked ? "at the standby, an earlier queue still has its name"
                                   : "at the standby, it cannot be declared";
    copy.stuck_since_ms = copy.stuck_since_ms.value_or(env_.clock().monotonic_ms());
  }
  // It is replaced when the round has ended.
  if (copy.is_blocked || copy.divergence) {
    if (copy.is_needed) result_.is_clean = false;
    return set_needed(copy, false);
  }
  if (copy.call != 0 && has_taken(copy.called_ms, kReleaseCallMs)) release(copy);
  if (copy.call != 0 && has_taken(copy.called_ms, kAbandonCallMs)) {
    fail(copy, true, queue::feed_failure("it does not answer"));
  }
  if (copy.is_needed && tick_.may_exempt && copy.stuck_since_ms &&
      has_taken(*copy.stuck_since_ms, kExemptAfterMs)) {
    copy.is_exempt = true;
    result_.exempt.insert(copy.name);
    set_needed(copy, false);
  }
  if (env_.clock().monotonic_ms() >= copy.retry_ms) enqueue(lineage, copy);
}

void Copier::set_needed(Copy& copy, bool needed) {
  if (std::exchange(copy.is_needed, needed) != needed) needed ? ++needed_ : --needed_;
}

void Copier::advance_round() {
  if (phase_ == Phase::kReading && needed_ == 0) {
    phase_ = Phase::kSweeping;
    for (auto& [lineage, copy] : copies_) {
      if (!result_.is_clean || copy.is_exempt || copy.sealed.empty()) continue;
      set_needed(copy, true);
      enqueue(lineage, copy);
    }
  }
  if (phase_ != Phase::kSweeping || needed_ != 0) return;
  phase_ = Phase::kIdle;
  round_ended_(std::exchange(result_, {}));
}

// --- calls --------------------------------------------------------------------------------------

void Copier::enqueue(std::uint64_t lineage, Copy& copy) {
  if (copy.call != 0 || copy.target_qid == 0 || std::exchange(copy.is_queued, true)) return;
  ready_.push_back(lineage);
}

void Copier::pump() {
  advance_round();
  for (; !ready_.empty(); ready_.pop_front()) {
    const auto found = copies_.find(ready_.front());
    if (found == copies_.end() || !found->second.is_queued) continue;
    Copy& copy = found->second;
    if (!tick_.may_fetch && !(phase_ == Phase::kSweeping && copy.is_needed)) {
      copy.is_queued = false;
      copy.stuck_since_ms.reset();
      continue;
    }
    copy.bytes = std::max(copy.bytes, kPageBytesMin);
    if (!window_.reserve(copy.bytes, env_.clock().monotonic_ms())) return;
    copy.reserved = copy.bytes;
    copy.is_queued = false;
    start(found->first, copy);
  }
}

void Copier::start(std::uint64_t lineage, Copy& copy) {
  copy.stuck_since_ms = copy.stuck_since_ms.value_or(env_.clock().monotonic_ms());
  if (copy.session != 0) {
    return phase_ == Phase::kSweeping && copy.is_needed ? sweep(lineage, copy)
                                                        : read(lineage, copy);
  }
  copy.session = env_.rng().next() | 1;
  copy.sequence = copy.position = 0;
  FeedCall open;
  open.set_what(FeedCall::OPEN);
  call(lineage, copy, std::move(open), [this, lineage](Copy& opened, FeedResult& result) {
    opened.after = result.last();
    end_call(opened);
    enqueue(lineage, opened);
  });
}

void Copier::call(std::uint64_t lineage, Copy& copy, FeedCall request, Handler handle) {
  const bool at_source = request.what() == FeedCall::READ;
  request.set_generation(generation_);
  request.set_session(copy.session);
  copy.call = ++last_call_;
  copy.called_ms = env_.clock().monotonic_ms();
  wire::Request asked;
  asked.mutable_queue_call()->set_name(copy.name);
  asked.mutable_queue_call()->set_qid(at_source ? copy.source_qid : copy.target_qid);
  asked.mutable_queue_call()->set_call(request.SerializeAsString());
  auto answered = [this, lineage, at_source, id = copy.call,
                   handle = std::move(handle)](wire::Reply& reply) {
    const auto found = copies_.find(lineage);
    if (found == copies_.end() || found->second.call != id) return;
    FeedResult result;
    if (!reply.error().empty() || !result.ParseFromString(reply.result())) {
      result = queue::feed_failure(reply.error());
    }
    if (result.outcome() == FeedResult::OK) {
      handle(found->second, result);
    } else {
      fail(found->second, at_source, result);
    }
    pump();
  };
  (at_source ? source_ : target_).ask(std::move(asked), lifeline_.guard(std::move(answered)));
}

void Copier::read(std::uint64_t lineage, Copy& copy) {
  FeedCall request;
  request.set_what(FeedCall::READ);
  request.set_sequence(copy.sequence++);
  request.set_after(copy.after);
  request.set_bytes(copy.bytes);
  request.set_final(tick_.is_final);
  request.set_position(copy.position);
  const std::uint64_t round = phase_ == Phase::kReading ? round_ : 0;
  call(lineage, copy, std::move(request), [this, lineage, round](Copy& one, FeedResult& result) {
    take_read(lineage, one, result, phase_ == Phase::kReading && round == round_);
  });
}

// `counts`: the read began in this round.
void Copier::take_read(std::uint64_t lineage, Copy& copy, FeedResult& result, bool counts) {
  Removals removed;
  if (!queue::take_feed_ranges(result.removals(), removed.numbers)) {
    return fail(copy, true, queue::feed_failure("its removals are malformed"));
  }
  window_.note_carried(result.page().size(), env_.clock().monotonic_ms());
  if (result.removals().has_offsets()) removed.offsets = result.removals().offsets();
  if (copy.is_current)
    removed.ranges = static_cast<std::size_t>(result.removals().ranges_size()) / 2;
  const bool has_news = !result.page().empty() || !removed.empty();
  copy.pending.take(removed);
  copy.position = result.position();
  if (has_news || result.busy()) result_.is_quiet = false;
  // SB4. The skipped message may be the only trace of work that was alive when the round began.
  if (result.skipped() && copy.is_needed && phase_ != Phase::kSweeping) result_.is_clean = false;
  const std::uint64_t bytes = result.current() ? std::max(2 * result.page().size(), copy.bytes / 2)
                                               : 4 * std::max(copy.bytes, result.page().size());
  copy.bytes = std::max(std::min(bytes, kPageBytesMax), result.wanted());
  // A queue that is not frozen yet has nothing to add until the next tick.
  const bool goes_on = !result.current() && (has_news || result.wanted() != 0 || !tick_.is_final);
  const auto stored = [this, lineage, counts, goes_on, round = round_,
                       current = result.current()](Copy& one) {
    end_call(one);
    one.stuck_since_ms.reset();
    one.failure.clear();
    one.is_current = current;
    if (current && counts && round == round_ && phase_ == Phase::kReading) set_needed(one, false);
    if (goes_on || (current && one.is_needed && phase_ != Phase::kSealed)) enqueue(lineage, one);
  };
  if (result.page().empty()) return stored(copy);
  FeedCall apply;
  apply.set_what(FeedCall::APPLY);
  apply.set_page(std::move(*result.mutable_page()));
  call(lineage, copy, std::move(apply), [this, stored](Copy& one, FeedResult& applied) {
    if (std::exchange(one.after, applied.last()) < applied.last()) advanced_();
    stored(one);
  });
}

void Copier::sweep(std::uint64_t lineage, Copy& copy) {
  FeedCall apply;
  apply.set_what(FeedCall::APPLY);
  queue::put_feed_ranges(copy.sealed.numbers, *apply.mutable_removals());
  if (copy.sealed.offsets) *apply.mutable_removals()->mutable_offsets() = *copy.sealed.offsets;
  call(lineage, copy, std::move(apply), [this, round = round_](Copy& one, FeedResult&) {
    end_call(one);
    one.stuck_since_ms.reset();
    // Otherwise it was exempted meanwhile, and a later round may have sealed more.
    if (round != round_ || phase_ != Phase::kSweeping) return;
    one.sealed = {};
    set_needed(one, false);
  });
}

void Copier::fail(Copy& copy, bool at_source, const FeedResult& result) {
  end_call(copy);
  copy.session = 0;
  copy.is_current = false;
  copy.retry_ms = env_.clock().monotonic_ms() + kRetryCallMs;
  copy.failure = fmt::format("at the {}, {}", at_source ? "primary" : "standby", result.reason());
  if (result.outcome() == FeedResult::DIVERGED) {
    copy.divergence = {copy.name, copy.target_qid, at_source, result.reason()};
  }
}

void Copier::end_call(Copy& copy) {
  copy.call = 0;
  release(copy);
}

void Copier::release(Copy& copy) { window_.release(std::exchange(copy.reserved, 0)); }

// --- status -------------------------------------------------------------------------------------

std::size_t Copier::queues_behind() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(copies_, [](const auto& one) { return !one.second.is_current; }));
}

std::string Copier::trouble(std::uint64_t now_ms) const {
  for (const auto& [lineage, copy] : copies_) {
    if (!copy.stuck_since_ms || now_ms < *copy.stuck_since_ms + kTroubleAfterMs) continue;
    return fmt::format("queue '{}' is not being copied: {}", copy.name,
                       copy.failure.empty() ? "it is slow to answer" : copy.failure);
  }
  return {};
}

std::vector<Divergence> Copier::divergences() const {
  std::vector<Divergence> all;
  for (const auto& [lineage, copy] : copies_) {
    if (copy.divergence) all.push_back(*copy.divergence);
  }
  return all;
}

bool Copier::is_over_budget() const {
  std::size_t ranges = 0;
  for (const auto& [lineage, copy] : copies_) ranges += copy.pending.ranges + copy.sealed.ranges;
  return ranges > kWaitingRangesMax;
}

}  // namespace ringtail::broker::standby
