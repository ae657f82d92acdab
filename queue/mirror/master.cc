#include "queue/mirror/master.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "cluster/metadata/views/queue_view.h"
#include "queue/classic/features/row_times.h"
#include "queue/mirror/handover.h"
#include "queue/mirror/resumption.h"
#include "queue/mirror/withdrawal_gate.h"

namespace ringtail::queue {

using cluster::metadata::QueueMember;
using cluster::metadata::QueueView;
using runtime::LetterPtr;

namespace {

// Consumers of an auto-delete queue come back in so long when it has another master, or never.
constexpr std::uint64_t kConsumersMs = 30'000;

// Whether somebody joins who is brought what is older.
bool brings_older(const QueueView& view) {
  return std::any_of(view.members.begin(), view.members.end(),
                     [](const QueueMember& one) { return !one.in_sync && !one.waits; });
}

// MR10, MR19. Of a master that is the only in-sync replica.
bool may_be_replaced(const Membership& master) {
  const QueueView& view = master.view();
  if (view.rule.direct && (view.quorum > 1 || view.rule.slack > 0) && view.electors().size() > 1)
    return true;
  if (std::ranges::count(view.members, false, &QueueMember::ended) < 2) return false;
  const auto wish =
      cluster::metadata::wanted_mirrors(master.record->options, master.record->policy.get());
  return (wish && wish->promotes_unsynced(false)) ||
         has_possible_successor(master.services.view, *master.record);
}

// A replica of 0.3.0 or earlier may have miscounted the messages that this master made persistent,
// and does not recount them (docs/decisions/0069-quorum-queues-store-everything.md).
bool may_have_miscounted(const Membership& master, runtime::NodeId mirror) {
  const cluster::metadata::View& view = master.services.view;
  const auto node = view.node(mirror);
  return master.record->type().persists_all && node != nullptr &&
         std::max(view.feature_level(), node->supported_level) < runtime::kDeliverySafetyLevel;
}

// Which messages have left the queue in some entries.
class AbsentReader final : public ChangesReader {
 public:
  explicit AbsentReader(Contents::Absent& absent) : absent_(absent) {}

  void begins(std::uint64_t, std::uint64_t, std::uint64_t) override {}
  void published(Published&) override {}
  void removed(const MessageRun& run) override {
    for (std::uint64_t number = run.numbers.first; number <= run.numbers.last; ++number) {
      absent_[number] = {store::position_at(run.lane, number), run.facts};
    }
  }
  void purged(std::uint64_t up_to, const std::vector<MessageRun>&) override {
    purged_up_to = std::max(purged_up_to, up_to);
  }
  void purge_counted(const PurgeCount&) override {}
  void producer_gone(const Producer&) override {}
  void consumed() override {}
  void side_row(SideRow&) override {}
  void outbox(const OutboxRun&) override {}

  std::uint64_t purged_up_to = 0;

 private:
  Contents::Absent& absent_;
};

}  // namespace

Master::Master(Copy& copy, Files files)
    : copy_(copy),
      files_(files),
      process_(std::make_unique<QueueProcess>(copy.mirrors.queues, copy.record,
                                              static_cast<MasterRing*>(this))) {}

Master::Master(Copy& copy, std::unique_ptr<QueueProcess> process)
    : copy_(copy), files_(Files::kOwn), process_(std::move(process)) {
  process_->set_ring(this);
  copy_.had_consumers = copy_.record->auto_delete && queue_.has_consumers();
  know_letters();
}

// --- the role begins, and ends ------------------------------------------------------------------

void Master::take_over(Contents& contents) {
  look_at_view(false);
  move_to_master(contents, *process_, copy_.mark, copy_.outbox.runs());
  // What has left here once leaves everywhere.
  if (const Contents::Purge& purge = contents.purged(); purge.up_to != 0) {
    std::vector<store::CountedMessage> kept;
    for (const auto& [number, message] : purge.kept) kept.push_back(message);
    purged(purge.up_to, std::move(kept));
  }
  for (const auto& [number, message] : contents.absent()) removed(message);
  if (copy_.had_consumers) {
    consumers_due_ms_ = copy_.now_ms() + kConsumersMs;
    process_->await_consumers(true);
  }
  marks_.begin(copy_.mark);
  process_->serve();
  nodes_changed();
}

void Master::know_letters() {
  queue_.visit_runs([this](const OutboxRun& run) { copy_.outbox.add(run); });
  for (const auto& [source, up_to] : queue_.admission().sources()) {
    copy_.producers.applied(Producer::of_queue(source), up_to);
  }
}

void Master::mark_delivered() {
  copy_.mark = std::max(copy_.mark, queue_.delivered_up_to());
  marks_.begin(copy_.mark);
}

bool Master::give_up(Contents& contents) {
  mark_delivered();  // MR5. While it was the only replica, it announced no deliveries.
  donor_.reset();
  Contents::Absent absent;
  const std::uint64_t purged_up_to = find_absent(absent);
  const bool whole = move_to_mirror(*process_, contents, purged_up_to);
  contents.set_absent(std::move(absent));
  copy_.producers.forget_taken();
  for (const PublishesUnderWay::Batch& one : under_way_.batches()) {
    for (const LetterPtr& letter : one.behind) copy_.pass_over(*letter);
  }
  return whole;
}

// What has left the process, and may yet leave the queue, or not; and up to which number all has
// been purged.
std::uint64_t Master::find_absent(Contents::Absent& absent) {
  AbsentReader reader(absent);
  if (!writer_.empty()) (void)read_changes(writer_.finish(0, 0, 0), reader);
  const gm::Log& log = copy_.member->log();
  for (gm::Number at = copy_.applied.last() + 1; at <= log.last().number; ++at) {
    const gm::Entry* entry = log.find(at);
    if (entry != nullptr && !entry->begins_epoch) (void)read_changes(*entry, reader);
  }
  return reader.purged_up_to;
}

void Master::drop_minimum() {
  too_few_ = false;
  gate_.open();
}

std::unique_ptr<QueueProcess> Master::release() {
  if (std::exchange(consumers_due_ms_, 0) != 0) process_->await_consumers(false);
  donor_.reset();
  for (const auto& [producer, state] : copy_.producers.all()) {
    if (producer.is_queue()) queue_.admission().know_source(producer.queue(), state.applied);
  }
  return std::move(process_);
}

std::vector<LetterPtr> Master::removed() {
  std::vector<LetterPtr> behind;
  for (const Settling& one : settling_) queue_.links().settle(one.channel, one.up_to);
  for (PublishesUnderWay::Batch& one : under_way_.batches()) {
    if (one.up_to != 0) queue_.links().settle(one.channel, one.up_to);
    std::move(one.behind.begin(), one.behind.end(), std::back_inserter(behind));
  }
  process_->removed();
  return behind;
}

// --- who else has a copy, and who is there ------------------------------------------------------

void Master::look_at_view(bool alone) {
  const auto& members = copy_.view().members;
  const auto in_sync = static_cast<std::uint64_t>(
      std::count_if(members.begin(), members.end(),
                    [](const QueueMember& one) { return one.in_sync && !one.ended; }));
  is_sole_ = in_sync == 1;
  lease_.set_needed(!is_sole_ || may_be_replaced(copy_));
  too_few_ = in_sync < wanted_in_sync(copy_.record->options, copy_.record->policy.get());
  gate_.view_changed(in_sync);
  if (donor_ != nullptr) {
    donor_->keep([this](const gm::MemberId& id) {
      const gm::RingMember* const member = copy_.member->view().find(id);
      return member != nullptr && member->standing == gm::Standing::kJoining;
    });
    if (members.back().in_sync) donor_.reset();
  }
  // MR5. Alone it announces nothing, and commits what others kept it from committing.
  if (!alone) return;
  copy_.mark = std::max(copy_.mark, marks_.wanted());
  mark_delivered();
}

void Master::peer_down(runtime::NodeId peer) {
  const auto of_peer = [peer](const LetterPtr& letter) { return letter->from.node == peer; };
  for (PublishesUnderWay::Batch& one : under_way_.batches()) std::erase_if(one.behind, of_peer);
  std::erase_if(withheld_, of_peer);
  process_->peer_down(peer);
}

void Master::nodes_changed() {
  if (is_sole_) lease_.set_needed(may_be_replaced(copy_));
  std::vector<Producer> gone;
  for (const auto& [producer, state] : copy_.producers.all()) {
    if (!producer.is_queue() && producer_of(producer.channel) != producer) gone.push_back(producer);
  }
  if (gone.empty()) return;
  const bool alone = is_alone();
  for (const Producer& one : gone) {
    copy_.producers.forget(one);
    if (!alone) writer_.producer_gone(one);
  }
  copy_.ask_turn();
}

// --- turns --------------------------------------------------------------------------------------

void Master::begin_turn_end() {
  take_withheld();
  flush_batch();
}

void Master::end_turn() {
  gate_.lower_slack(queue_.store());
  settle();
  let_letters_go();
  if (serves_) {
    WithdrawalGate removals{copy_, gate_, lease_, queue_.store(), too_few_, !writer_.empty()};
    if (Withdrawals* const withdrawals = process_->withdrawals()) removals.release(*withdrawals);
    removals.release(process_->purge_replies());
  }
  give_older();
  copy_.set_former_aside();
}

std::uint64_t Master::tick_ms() const {
  const QueueView& view = copy_.view();
  const gm::Member& member = *copy_.member;
  const std::uint64_t at_rest = consumers_due_ms_ == 0 ? 0 : kMirrorAskAgainMs;
  if (lease_.is_lost() || gate_.has_excess_slack()) return kMirrorTickMs;
  Withdrawals* const withdrawals = process_->withdrawals();
  if (withdrawals != nullptr && withdrawals->awaited_entry() != nullptr) return kMirrorTickMs;
  if (!process_->purge_replies().empty()) return kMirrorTickMs;
  if (view.members.size() == 1 && settling_.empty() && noting_.empty()) return at_rest;
  // A joining mirror may take long to begin, if its node is starting or has many queues.
  const bool syncs =
      brings_older(view) && (!view.rule.direct || donor_ != nullptr || member.awaits_admission());
  const bool soon = member.committed() < member.log().last().number || !settling_.empty() ||
                    !noting_.empty() || syncs || slaves_hold_burst();
  if (soon) return kMirrorTickMs;
  return view.members.back().in_sync ? at_rest : kMirrorAskAgainMs;
}

void Master::tick() {
  if (lease_.is_lost() && lease_.holds()) queue_.resume();
  if (consumers_due_ms_ != 0 && copy_.now_ms() >= consumers_due_ms_ && !queue_.awaits_claims()) {
    consumers_due_ms_ = 0;
    process_->await_consumers(false);
  }
  if (!slaves_hold_burst()) return;
  announcement_due_ = true;
  copy_.ask_turn();
}

// --- what the process does to the queue ---------------------------------------------------------

bool Master::replica_damaged() {
  copy_.ask_turn();
  return copy_.tracks_formers() && copy_.view().has_replica_beside(copy_.self.node);
}

void Master::removed(const store::CountedMessage& message) {
  const std::uint64_t number = store::number_of(message.position);
  copy_.outbox.remove({number, number});
  if (copy_.view().members.size() == 1) return;
  writer_.remove(message);
  copy_.ask_turn();
}

void Master::purged(std::uint64_t up_to, std::vector<store::CountedMessage> kept) {
  if (copy_.view().members.size() > 1) writer_.purge(up_to, std::move(kept));
  copy_.ask_turn();
}

std::uint64_t Master::count_purge(const Purge& request, std::uint64_t messages) {
  const bool is_repeated = request.first_request != 0;
  PurgeCount count{producer_of(request.from), is_repeated ? request.first_request : request.request,
                   messages};
  if (is_repeated) count.messages += copy_.purges.removed_by(count.session, count.request);
  if (count.messages == 0 || copy_.view().members.size() == 1) return count.messages;
  copy_.purges.set(count);
  if (copy_.services.view.feature_level() >= runtime::kDeliverySafetyLevel) {
    writer_.purge_counted(count);
  }
  return count.messages;
}

void Master::row_written(const SideRow& row) {
  if (copy_.view().members.size() == 1) return;
  writes_expiries_ |= may_hold_times(row);
  writer_.side_row(row, copy_.services.view.feature_level());
  copy_.ask_turn();
}

bool Master::note_outbox(const OutboxRun& run) {
  if (copy_.view().members.size() == 1 && !gate_.is_provisional()) {
    copy_.outbox.add(run);
    return false;
  }
  writer_.outbox(run);
  noting_.push_back({.run = run});
  copy_.ask_turn();
  return true;
}

// MR5
bool Master::may_deliver(std::uint64_t number) {
  if (copy_.view().members.size() == 1) {
    marks_.want(number);
    return lease_.holds();
  }
  if (marks_.announce(number)) copy_.ask_turn();
  return number <= copy_.mark && lease_.holds();
}

// --- copies that join ---------------------------------------------------------------------------

void Master::answer(std::unique_ptr<Missing> question) {
  if (question->epoch != copy_.view().epoch) return;
  if (question->only_whether) {
    auto answer = std::make_unique<Older>(copy_.record->qid.value);
    answer->is_some_older = queue_.has_older(question->from);
    return send_older(*question, std::move(answer));
  }
  const auto* const former = copy_.view().former_on(question->sender.node);
  // MR17. Its position is about to be reported, and it will ask again.
  if (former != nullptr && former->comparison.pending()) return;
  if (question->purpose == Missing::Purpose::kMayResume) {
    auto answer = std::make_unique<Older>(copy_.record->qid.value);
    answer->refused =
        may_have_miscounted(copy_, question->sender.node) ||
        !may_resume(copy_.view(), question->sender, question->from, queue_.next_number());
    return send_older(*question, std::move(answer));
  }
  if (donor_ == nullptr) donor_ = std::make_unique<Donor>(queue_, copy_);
  const auto wish =
      cluster::metadata::wanted_mirrors(copy_.record->options, copy_.record->policy.get());
  const bool intact =
      former != nullptr && former->fault <= cluster::metadata::ReplicaFault::kOutdated;
  donor_->ask(std::move(question), wish ? wish->sync_batch_size : 0,
              intact ? std::min(former->length, former->comparison.shared_below()) : 0);
}

void Master::give_older() {
  if (!serves_ || donor_ == nullptr) return;
  donor_->go_on([this](const Missing& question, std::unique_ptr<Older> older) {
    send_older(question, std::move(older));
  });
}

void Master::send_older(const Missing& question, std::unique_ptr<Older> older) {
  // It is of use behind all that has happened until now.
  if (!writer_.empty()) flush_batch();
  older->entry = copy_.member->log().last().number;
  older->epoch = question.epoch;
  older->question = question.question;
  older->clock_ms = copy_.wall_of(copy_.now_ms());
  older->next = queue_.next_number();
  older->purpose = question.purpose;
  older->last = question.purpose == Missing::Purpose::kFetch && older->up_to + 1 >= older->next;
  if (older->last) {
    older->mark = std::max(copy_.mark, marks_.wanted());
    older->had_consumers = copy_.had_consumers;
    for (const auto& [producer, state] : copy_.producers.all()) {
      const auto end = std::ranges::upper_bound(state.refused, state.applied);
      older->producers.push_back({producer, state.applied, {state.refused.begin(), end}});
    }
    older->outbox = copy_.outbox.runs();
  }
  if (older->last && !question.has_rows) {
    queue_.side_tables().snapshot([&](const SideRow& row) { older->side_rows.push_back(row); });
  }
  older->tags_rows = copy_.services.view.feature_level() >= kTaggedRowsLevel;
  copy_.post(question.sender, std::move(older));
  copy_.ask_turn();
}

std::uint64_t Master::synced_messages() const {
  std::uint64_t least = std::numeric_limits<std::uint64_t>::max();
  for (const QueueMember& one : copy_.view().members) {
    if (one.in_sync || one.waits) continue;
    const gm::MemberId id{one.node, one.life, one.joined};
    least = std::min(least, donor_ == nullptr ? 0 : donor_->given(id));
  }
  return least == std::numeric_limits<std::uint64_t>::max() ? 0 : least;
}

}  // namespace ringtail::queue
