#include "broker/queue_client/master_barrier.h"

#include <algorithm>

#include "broker/runtime/log/log.h"
#include "broker/runtime/stray_letter.h"

namespace ringtail::broker {

namespace {

// Time is counted in ticks, so that a stall of this shard is not held against the others.
constexpr std::uint64_t kBarrierTickMs = 100;
constexpr std::uint64_t kClaimSilenceMs = 5000;
constexpr std::uint64_t kStepDownSilenceMs = 1000;
// A shard that makes progress gets this many times as long.
constexpr std::uint64_t kBusyShardFactor = 4;

}  // namespace

MasterBarrier::MasterBarrier(runtime::Shard& shard, const cluster::metadata::View& view,
                             const Peers& peers)
    : shard_(shard),
      view_(view),
      peers_(peers),
      address_{shard.node(), shard.id(), kMasterBarrierActor},
      timer_(shard.env().timers().make([this] { tick(); })) {
  shard_.add(kMasterBarrierActor, *this);
}

MasterBarrier::~MasterBarrier() { shard_.remove(kMasterBarrierActor); }

void MasterBarrier::metadata_applied() {
  applied_index_ = view_.log_index();
  if (!rounds_.empty() || !questions_.empty()) shard_.flush_batches_at_turn_end(*this);
}

void MasterBarrier::receive(runtime::LetterPtr letter) noexcept {
  if (letter->kind == kAwaitMasters) {
    const auto& question = runtime::letter_cast<MasterBarrierLetter>(*letter);
    questions_.push_back({question.from, question.index, question.claims});
  } else if (letter->kind == kMastersKnown) {
    take_answer(runtime::letter_cast<MasterBarrierLetter>(*letter));
  } else if (letter->kind == kSessionsFlushed) {
    send_answers();
  } else {
    runtime::report_stray(*letter, shard_.node(), "a master barrier");
  }
  shard_.flush_batches_at_turn_end(*this);
}

// --- asking -------------------------------------------------------------------------------------

void MasterBarrier::await_claims(queue::Waiter& waiter) {
  const RoundKey key{view_.log_index(), std::nullopt};
  if (!rounds_.contains(key)) {
    view_.for_each_node([&](const auto& member) {
      if (member->witness || !reachable(member->id)) return;
      for (std::uint16_t shard = 0; shard < member->shards; ++shard) {
        ask(key, {member->id, runtime::ShardId{shard}, kMasterBarrierActor}, member->life);
      }
    });
  }
  rounds_[key].waiters.push_back(waiter);
  shard_.flush_batches_at_turn_end(*this);
}

bool MasterBarrier::await_step_down(const runtime::Address& master, queue::Waiter& waiter) {
  const auto life = reachable(master.node);
  if (!life) return false;
  const runtime::Address to{master.node, master.shard, kMasterBarrierActor};
  const RoundKey key{view_.log_index(), to};
  if (!rounds_.contains(key)) ask(key, to, *life);
  rounds_[key].waiters.push_back(waiter);
  shard_.flush_batches_at_turn_end(*this);
  return true;
}

std::optional<cluster::metadata::Life> MasterBarrier::reachable(runtime::NodeId id) const {
  const auto record = view_.node(id);
  if (record == nullptr || !record->up || !peers_.is_up(id)) return std::nullopt;
  return record->life;
}

void MasterBarrier::ask(const RoundKey& key, const runtime::Address& to,
                        cluster::metadata::Life life) {
  rounds_[key].awaited[to].life = life;
  auto question = std::make_unique<MasterBarrierLetter>(kAwaitMasters);
  question->index = key.first;
  question->claims = !key.second;
  shard_.post(address_, to, std::move(question));
}

void MasterBarrier::take_answer(const MasterBarrierLetter& answer) {
  for (auto& [key, round] : rounds_) {
    const auto found = round.awaited.find(answer.from);
    if (found == round.awaited.end()) continue;
    found->second.silent_ms = 0;
    if (key.first > answer.index || answer.claims != !key.second) continue;
    round.awaited.erase(found);
    // That shard may have sent its claims to a later master, which this one must first learn of.
    if (answer.claims) round.applied = std::max(round.applied, answer.applied);
  }
}

// --- answering ----------------------------------------------------------------------------------

// A session claims only when the former master has stepped down and the new one is in reach.
bool MasterBarrier::may_answer(const Question& question) const {
  if (!question.reached_at) return false;
  if (!question.claims) return true;
  return peers_.is_up(question.from.node) && std::ranges::none_of(rounds_, [&](const auto& round) {
           return round.first.second && round.first.first <= *question.reached_at;
         });
}

void MasterBarrier::send_answers() {
  while (!senders_.empty()) senders_.pop_front_and_dispose([](queue::Waiter* one) { one->wake(); });
  std::erase_if(questions_, [this](const Question& question) {
    if (!question.ready || !may_answer(question)) return false;
    auto answer = std::make_unique<MasterBarrierLetter>(kMastersKnown);
    answer->index = question.index;
    answer->claims = question.claims;
    answer->applied = view_.log_index();
    shard_.post(address_, question.from, std::move(answer));
    return true;
  });
}

// --- turns and time -----------------------------------------------------------------------------

void MasterBarrier::turn_end() noexcept {
  queue::Waiters due;
  bool sessions_due = false;
  for (auto at = rounds_.begin(); at != rounds_.end();) {
    Round& round = at->second;
    std::erase_if(round.awaited,
                  [this](const auto& one) { return reachable(one.first.node) != one.second.life; });
    if (!round.awaited.empty() || applied_index_ < round.applied) {
      ++at;
      continue;
    }
    sessions_due = sessions_due || at->first.second.has_value();
    due.splice(due.end(), round.waiters);
    at = rounds_.erase(at);
  }
  while (!due.empty()) due.pop_front_and_dispose([](queue::Waiter* one) { one->wake(); });
  // Sessions follow their masters at the end of a turn, perhaps after this call. The answers
  // therefore leave in the next round, or in the one after it if sessions were only just released.
  bool answers_due = false;
  for (Question& question : questions_) {
    if (!question.reached_at && applied_index_ >= question.index)
      question.reached_at = view_.log_index();
    answers_due = answers_due || may_answer(question);
    question.ready = !sessions_due && may_answer(question);
  }
  if (answers_due)
    shard_.post(address_, address_, std::make_unique<runtime::Letter>(kSessionsFlushed));
  const bool idle = rounds_.empty() && questions_.empty();
  if (!idle && !std::exchange(ticking_, true)) timer_->start(kBarrierTickMs);
}

void MasterBarrier::tick() {
  ticking_ = false;
  const std::uint64_t now_ms = shard_.env().clock().monotonic_ms();
  for (auto& [key, round] : rounds_) {
    const std::uint64_t limit_ms = key.second ? kStepDownSilenceMs : kClaimSilenceMs;
    round.waited_ms += kBarrierTickMs;
    for (auto at = round.awaited.begin(); at != round.awaited.end();) {
      const runtime::Address& other = at->first;
      const bool is_busy =
          other.node == address_.node ||
          now_ms <= shard_.link_progress(other.node, other.shard).busy_ms + kBarrierTickMs;
      at->second.silent_ms = is_busy ? 0 : at->second.silent_ms + kBarrierTickMs;
      if (at->second.silent_ms < limit_ms && round.waited_ms < kBusyShardFactor * limit_ms) {
        ++at;
        continue;
      }
      if (!key.second) {
        runtime::log(
            runtime::LogLevel::kWarning, "mirror",
            "node {} has not answered for {} ms; where a master has changed, messages that "
            "its consumers hold are delivered again",
            peers_.name(other.node), round.waited_ms);
      }
      at = round.awaited.erase(at);
    }
  }
  for (Question& question : questions_) question.waited_ms += kBarrierTickMs;
  std::erase_if(questions_, [](const Question& question) {
    return question.waited_ms > kBusyShardFactor * kClaimSilenceMs;
  });
  shard_.flush_batches_at_turn_end(*this);
}

}  // namespace ringtail::broker
