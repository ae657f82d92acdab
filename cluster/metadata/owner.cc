#include "cluster/metadata/owner.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/limits.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/stray_letter.h"
#include "cluster/metadata/snapshot_check.h"
#include "cluster/metadata/transient.h"
#include "cluster/metadata/views/shared_records.h"

namespace ringtail::cluster::metadata {

using runtime::Address;
using runtime::kProposalAgainMs;
using runtime::kProposalTickMs;
using runtime::kProposalTimeoutMs;
using runtime::Result;
using runtime::ShardId;
using runtime::Status;

namespace {

// A proposal is given the time to cross a link of 10 Mbit/s three times before it is repeated.
constexpr std::size_t kProposalBytesPerMs = 400;

// Commands that remove or replace something because of what their node saw when it proposed them.
bool depends_on_local_state(const Command& command) {
  return std::holds_alternative<DeleteQueue>(command) || std::holds_alternative<Unbind>(command) ||
         std::holds_alternative<DeleteSuperStream>(command) ||
         std::holds_alternative<SetQueueArguments>(command) ||
         std::holds_alternative<ChangeLink>(command) ||
         std::holds_alternative<PromoteReplica>(command) ||
         std::holds_alternative<ForgetNode>(command);
}

// Leaves out what the nodes of a cluster at that level might not be able to read.
Command at_level(Command command, runtime::FeatureLevel level) {
  auto* const deletion = std::get_if<DeleteQueue>(&command);
  if (deletion != nullptr && level < runtime::kLossProtectionLevel) {
    deletion->cause = DeletionCause::kUnknown;
    deletion->fence.reset();
  }
  return command;
}

}  // namespace

Owner::Owner(runtime::Shard& control, std::uint16_t data_shards, ProposalLog& log,
             LifeWatcher& watcher)
    : shard_(control),
      data_shards_(data_shards),
      log_(log),
      watcher_(watcher),
      applied_(data_shards, 0) {
  shard_.add(kServiceActor, *this);
  timer_ = shard_.env().timers().make([this] { tick(); });
  timer_->start(kProposalTickMs, kProposalTickMs);
}

Owner::~Owner() { shard_.remove(kServiceActor); }

void Owner::receive(runtime::LetterPtr letter) noexcept {
  switch (letter->kind) {
    case kPropose: {
      auto& propose = runtime::letter_cast<Propose>(*letter);
      return add({propose.from, propose.request, nullptr}, std::move(propose.command),
                 propose.patient, propose.life);
    }
    case kApplied:
      return applied_by(runtime::letter_cast<Applied>(*letter));
    case kAwaitInForce: {
      const auto& await = runtime::letter_cast<AwaitInForce>(*letter);
      return await_in_force({await.from, await.request, nullptr});
    }
    default:
      runtime::report_stray(*letter, shard_.node(), "the metadata owner");
  }
}

void Owner::propose(Command command, std::function<void(const CommandResult&)> done, bool patient) {
  add({{}, 0, std::move(done)}, std::move(command), patient, 0);
}

// --- to the log ----------------------------------------------------------------------------------

void Owner::add(Proposer proposer, Command command, bool patient, Life decided_in) {
  const std::uint64_t deadline_ms = patient ? kNoDeadline : new_deadline_ms();
  const bool outdated = decided_in != 0 && decided_in != life_;
  if ((outdated && depends_on_local_state(command)) || fence_is_broken(command)) {
    return answer_void(std::move(proposer), deadline_ms);
  }
  if (store_.feature_level() < runtime::kDeliverySafetyLevel) {
    if (std::vector<Command> parts = parts_of(command); !parts.empty()) {
      if (const Outcome outcome = check_compound(store_, command); outcome != Outcome::kDone) {
        answers_.push_back({index_, std::move(proposer), {outcome, nullptr, nullptr}, deadline_ms});
        return shard_.flush_batches_at_turn_end(*this);
      }
      // Earlier releases know only the parts. These share a log entry, as far as it holds them.
      command = std::move(parts.back());
      parts.pop_back();
      for (Command& part : parts) add({{}, 0, nullptr}, std::move(part), patient, decided_in);
    }
  }
  Pending pending;
  pending.number = ++last_number_;
  pending.proposer = std::move(proposer);
  pending.bytes = encoded_size(command);
  pending.command = std::make_shared<const Command>(std::move(command));
  pending.deadline_ms = deadline_ms;
  pending_.push_back(std::move(pending));
  shard_.flush_batches_at_turn_end(*this);
}

// The store makes the same check when the log carries the fence. This one holds at every level.
bool Owner::fence_is_broken(const Command& command) const {
  const auto* const deletion = std::get_if<DeleteQueue>(&command);
  if (deletion == nullptr || !deletion->fence) return false;
  const auto queue = store_.queue(deletion->vhost, deletion->name);
  if (queue == nullptr || queue->qid != deletion->qid) return false;  // it changes nothing
  const auto home = store_.node(queue->home);
  return home == nullptr || !deletion->fence->holds(*queue, *home);
}

// The proposer hears of it after its shard has seen what made the command void.
void Owner::answer_void(Proposer proposer, std::uint64_t deadline_ms) {
  answers_.push_back(
      {index_, std::move(proposer), {Outcome::kUnavailable, nullptr, nullptr}, deadline_ms});
  shard_.flush_batches_at_turn_end(*this);
}

// The incarnation has ended, so the log accepts none of the submitted commands any more.
void Owner::void_pending() {
  for (Pending& one : std::exchange(pending_, {})) {
    if (depends_on_local_state(*one.command)) {
      answer_void(std::move(one.proposer), one.deadline_ms);
    } else {
      pending_.push_back(std::move(one));
    }
  }
}

std::uint64_t Owner::new_deadline_ms() const {
  return shard_.env().clock().monotonic_ms() + kProposalTimeoutMs;
}

void Owner::await_in_force(Proposer proposer) {
  answers_.push_back(
      {index_, std::move(proposer), {Outcome::kUnchanged, nullptr, nullptr}, new_deadline_ms()});
  shard_.flush_batches_at_turn_end(*this);
}

void Owner::turn_end() noexcept {
  send_batch();
  lead_queues();
  submit_new();
  answer_applied();
}

void Owner::submit_new() {
  if (life_ == 0) return;
  if (submitted_ == 0) {
    progress_ms_ = shard_.env().clock().monotonic_ms();
    submitted_bytes_ = 0;
  }
  while (submitted_ < pending_.size() && submitted_ < runtime::kProposalsUnderWay &&
         submitted_bytes_ < kProposalBytesUnderWay) {
    // A small entry would overtake a large one on the link, and be refused as out of order.
    if (submitted_ > 0 && pending_[submitted_ - 1].bytes > kProposalBytes &&
        pending_[submitted_].bytes <= kProposalBytes) {
      return;
    }
    submit();
  }
}

void Owner::submit_again() {
  submitted_ = 0;
  submit_new();
}

// Gives the log the next part of what is pending.
void Owner::submit() {
  const std::size_t from = submitted_;
  std::size_t bytes = 0;
  Proposal proposal{shard_.node(), life_, pending_[from].number, pending_.front().number, {}};
  std::size_t at = from;
  bool transient = true;
  for (; at < pending_.size() && proposal.commands.size() < runtime::kProposalCommands; ++at) {
    // What was given up in between leaves a gap, which only a proposal of its own can explain.
    if (pending_[at].number != proposal.first_request + (at - from)) break;
    if (at > from && bytes + pending_[at].bytes > kProposalBytes) break;
    bytes += pending_[at].bytes;
    const Command& command = *pending_[at].command;
    transient = transient && is_transient(command, store_, shard_.node());
    proposal.commands.push_back(at_level(command, store_.feature_level()));
  }
  log_.submit(encode(proposal), transient);
  submitted_ = at;
  submitted_bytes_ += bytes;
}

void Owner::leader_changed() {
  if (wanted_.boot != 0) submit_life();
  submit_again();
}

void Owner::begin_life(NodeRecord record, bool forced) {
  forced_ = forced;
  RT_CHECK(record.boot != 0 && record.id == shard_.node(), "a life without a name");
  wanted_ = std::move(record);
  submit_life();
}

void Owner::forget(NodeId id) {
  log_.submit(encode(Proposal{shard_.node(), 0, 0, 0, {ForgetNode{id}}}), false);
}

void Owner::submit_life() {
  log_.submit(encode(Proposal{shard_.node(), 0, 0, 0, {NodeUp{wanted_, forced_}}}), false);
}

// Time has passed: what was lost is sent again, what has waited too long is given up.
void Owner::tick() {
  const std::uint64_t now = shard_.env().clock().monotonic_ms();
  if (wanted_.boot != 0) submit_life();
  if (submitted_ > 0 &&
      now - progress_ms_ >= kProposalAgainMs + submitted_bytes_ / kProposalBytesPerMs) {
    progress_ms_ = now;
    submit_again();
  }
  give_up(now);
  tell_in_force();
}

void Owner::give_up(std::uint64_t now_ms) {
  std::vector<Answer> given_up;
  const auto late = [&](auto& one, Proposer& who) {
    if (now_ms < one.deadline_ms) return false;
    given_up.push_back({0, std::move(who), {Outcome::kUnavailable, nullptr, nullptr}});
    return true;
  };
  std::deque<Pending> kept;
  std::size_t submitted = 0;
  submitted_bytes_ = 0;
  for (std::size_t at = 0; at < pending_.size(); ++at) {
    if (late(pending_[at], pending_[at].proposer)) continue;
    submitted += at < submitted_ ? 1 : 0;
    submitted_bytes_ += at < submitted_ ? pending_[at].bytes : 0;
    kept.push_back(std::move(pending_[at]));
  }
  pending_ = std::move(kept);
  submitted_ = submitted;
  std::deque<Answer> waiting;
  for (Answer& one : answers_) {
    if (!late(one, one.to)) waiting.push_back(std::move(one));
  }
  answers_ = std::move(waiting);
  for (Answer& one : given_up) answer(one);
}

// --- from the log --------------------------------------------------------------------------------

Status Owner::commit(std::uint64_t index, std::uint64_t term, std::string_view bytes) {
  Result<Proposal> proposal = decode_proposal(bytes);
  if (!proposal.ok()) return proposal.status();
  apply(index, term, proposal.value());
  return {};
}

namespace {

// For the data shards: they need no record of their own that says the same.
Command to_share(const Command& command, const CommandResult& result, const Store& store) {
  Command shared = command;
  auto* const declare = std::get_if<DeclareQueue>(&shared);
  if (declare != nullptr && result.outcome == Outcome::kDone) declare->made = result.queue;
  auto* const all = std::get_if<DeclareSuperStream>(&shared);
  if (all == nullptr || result.outcome != Outcome::kDone) return shared;
  for (DeclareQueue& one : all->partitions)
    one.made = store.queue(one.record.vhost, one.record.name);
  return shared;
}

}  // namespace

void Owner::apply(std::uint64_t index, std::uint64_t term, const Proposal& proposal) {
  RT_CHECK(index > index_, "an entry of the log was applied twice");
  index_ = index;
  const bool own = proposal.node == shard_.node() && proposal.life != 0 && proposal.life == life_;
  std::uint64_t number = proposal.first_request;
  std::uint64_t oldest = proposal.oldest_request;  // it is known of the first alone
  SharedRecords shared = SharedRecords::collecting(records_);
  for (const Command& command : proposal.commands) {
    if (store_.accept(proposal.node, proposal.life, number, std::exchange(oldest, 0))) {
      CommandResult result{Outcome::kUnavailable, nullptr, nullptr};
      if (!is_void(command, term)) {
        result = store_.apply(command, published_ ? &shared : nullptr);
        if (published_) commands_.push_back(to_share(command, result, store_));
      }
      if (own && std::holds_alternative<LeadQueues>(command)) lead_index_ = index;
      if (own) resolve(index, number, std::move(result));
    }
    ++number;
  }
  look_at_own_life();
  lead_queues();
  shard_.flush_batches_at_turn_end(*this);
}

// A proposal of this node has been applied. It is the first of those that wait (Store::accept), or
// was given up.
void Owner::resolve(std::uint64_t index, std::uint64_t number, CommandResult result) {
  progress_ms_ = shard_.env().clock().monotonic_ms();
  if (pending_.empty() || pending_.front().number != number) return;
  Pending& first = pending_.front();
  answers_.push_back({index, std::move(first.proposer), std::move(result), first.deadline_ms});
  if (submitted_ > 0) {
    --submitted_;
    submitted_bytes_ -= first.bytes;
  }
  pending_.pop_front();
}

void Owner::look_at_own_life() {
  if (store_.is_forgotten(shard_.node())) {
    wanted_ = {};
    life_ = 0;
    submitted_ = 0;
    return watcher_.own_node_forgotten();
  }
  const std::shared_ptr<const NodeRecord> own = store_.node(shard_.node());
  const bool up = own != nullptr && own->up;
  if (life_ != 0 && (!up || own->life != life_)) {
    life_ = 0;
    submitted_ = 0;
    void_pending();
    watcher_.life_ended();
  }
  if (life_ == 0 && up && wanted_.boot != 0 && own->boot == wanted_.boot) {
    wanted_ = {};
    life_ = own->life;
    lead_index_ = 0;
    last_number_ = 0;
    for (Pending& one : pending_) one.number = ++last_number_;
    watcher_.life_begun(*own);
  }
}

// A master that has members in sync whose life has ended may itself have gone without anybody's
// knowing; then one of those has to lead. So it says, after it has become what it is, that it
// lives; nothing is committed in those queues before. It says so for some queues at a time, and
// for the next ones when all nodes have applied that. Otherwise a slower node would collect a
// backlog, behind which the view changes of queues with clients would wait.
void Owner::lead_queues() {
  if (life_ == 0 || applied_here_ < lead_index_) return;
  if (lead_was_partial_ && applied_everywhere_ < lead_index_) return;
  const std::optional<LeadQueues> next = store_.next_lead(shard_.node(), &lead_was_partial_);
  if (!next) return;
  lead_index_ = kNotApplied;
  propose(
      *next, [](const CommandResult&) {}, true);
}

Status Owner::restore(std::string_view snapshot) {
  Result<SavedState> saved = decode_state(snapshot);
  if (!saved.ok()) return saved.status();
  RT_TRY(check_snapshot(saved.value()));
  send_batch();
  index_ = saved.value().index;
  replayed_.snapshot_begins();
  store_.restore(saved.value());
  lead_index_ = 0;  // the snapshot may include the last LeadQueues
  if (published_) send_state(std::move(saved).value());
  look_at_own_life();
  lead_queues();
  shard_.flush_batches_at_turn_end(*this);
  return {};
}

// --- to the data shards --------------------------------------------------------------------------

void Owner::publish(std::function<void()> done) {
  RT_CHECK(!published_, "the metadata is published once");
  published_ = true;
  published_done_ = std::move(done);
  send_state(store_.save());
}

void Owner::hold_changes(bool held) {
  holds_ += held ? 1 : -1;
  if (holds_ == 0 && std::exchange(state_owed_, false)) send_state(store_.save());
  shard_.flush_batches_at_turn_end(*this);
}

void Owner::send_state(SavedState saved) {
  commands_.clear();
  records_.clear();
  state_owed_ = holds_ > 0;
  if (state_owed_) return;
  const auto shared = std::make_shared<const SavedState>(std::move(saved));
  begin_batch();
  for (std::uint16_t each = 0; each < data_shards_; ++each) {
    auto letter = std::make_unique<Restore>();
    letter->batch = last_batch_;
    letter->log_index = index_;
    letter->saved = shared;
    if (each == 0) letter->replayed = replayed_.take();
    shard_.post({shard_.node(), shard_.id(), kServiceActor},
                {shard_.node(), ShardId{each}, kServiceActor}, std::move(letter));
  }
}

// The data shards are sent all up to the present index.
void Owner::begin_batch() {
  batches_.push_back({++last_batch_, index_});
  known_.push_back({index_, store_.next_qid()});
}

void Owner::send_batch() {
  if (!published_) {
    // Nobody uses what there is yet, so nobody has to wait for its use.
    if (applied_here_ != index_) log_.applied_here(applied_here_ = index_);
    return;
  }
  const std::uint64_t sent = batches_.empty() ? applied_here_ : batches_.back().index;
  if (sent == index_ || holds_ > 0) return;
  const auto shared = std::make_shared<const std::vector<Command>>(std::exchange(commands_, {}));
  const auto records = std::make_shared<const decltype(records_)>(std::exchange(records_, {}));
  begin_batch();
  for (std::uint16_t each = 0; each < data_shards_; ++each) {
    auto letter = std::make_unique<Apply>();
    letter->batch = last_batch_;
    letter->log_index = index_;
    letter->commands = shared;
    letter->records = records;
    shard_.post({shard_.node(), shard_.id(), kServiceActor},
                {shard_.node(), ShardId{each}, kServiceActor}, std::move(letter));
  }
}

void Owner::applied_by(const Applied& letter) {
  applied_[letter.from.shard.value] = letter.batch;
  const std::uint64_t everywhere = *std::min_element(applied_.begin(), applied_.end());
  const std::uint64_t before = applied_here_;
  while (!batches_.empty() && batches_.front().number <= everywhere) {
    applied_here_ = batches_.front().index;
    batches_.pop_front();
  }
  if (everywhere > 0 && published_done_) std::exchange(published_done_, nullptr)();
  if (applied_here_ == before) return;
  log_.applied_here(applied_here_);
  lead_queues();
  answer_applied();
}

void Owner::applied_everywhere(std::uint64_t index) {
  if (index <= applied_everywhere_) return;
  applied_everywhere_ = index;
  lead_queues();
  answer_applied();
}

void Owner::answer_applied() {
  const std::uint64_t ready = std::min(applied_here_, applied_everywhere_);
  while (!answers_.empty() && answers_.front().index <= ready) {
    Answer next = std::move(answers_.front());
    answers_.pop_front();
    answer(next);
  }
  for (; !known_.empty() && known_.front().index <= ready; known_.pop_front()) {
    in_force_below_ = known_.front().below;
  }
}

// The data shards do without the latest: they ask when it matters.
void Owner::tell_in_force() {
  if (told_in_force_ == in_force_below_) return;
  told_in_force_ = in_force_below_;
  for (std::uint16_t each = 0; each < data_shards_; ++each) {
    auto letter = std::make_unique<InForce>();
    letter->below = in_force_below_;
    shard_.post({shard_.node(), shard_.id(), kServiceActor},
                {shard_.node(), ShardId{each}, kServiceActor}, std::move(letter));
  }
}

void Owner::answer(Answer& ready) {
  if (ready.to.done) return ready.to.done(ready.result);
  if (ready.to.request == 0) return;
  auto letter = std::make_unique<Proposed>();
  letter->request = ready.to.request;
  letter->result = std::move(ready.result);
  shard_.post({shard_.node(), shard_.id(), kServiceActor}, ready.to.from, std::move(letter));
}

}  // namespace ringtail::cluster::metadata
