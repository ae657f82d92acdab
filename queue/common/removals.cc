#include "queue/common/removals.h"

#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/limits.h"
#include "queue/common/letters.h"

namespace ringtail::queue {

using cluster::metadata::DeletionCause;
using runtime::Qid;

Removals::Removals(runtime::Shard& shard, RemoveQueue remove_queue)
    : shard_(shard),
      remove_queue_(std::move(remove_queue)),
      late_(shard.env().timers().make([this] { look_for_late(); })) {}

void Removals::start(const std::shared_ptr<const cluster::metadata::QueueRecord>& record,
                     DeletionCause cause, std::function<void()> voided) {
  const Qid qid = record->qid;
  const std::uint64_t serial = ++last_serial_;
  const bool first =
      owed_.try_emplace(qid, Removal{serial, cause, std::move(voided), {}, {}}).second;
  RT_CHECK(first, "a queue that is being removed already");
  remove_queue_(record, cause, [this, qid, serial] { done(qid, serial); });
}

DeletionCause Removals::cause(Qid qid) const {
  const auto at = owed_.find(qid);
  return at == owed_.end() ? DeletionCause::kUnknown : at->second.cause;
}

void Removals::queue_removed(Qid qid) {
  const auto at = owed_.find(qid);
  if (at != owed_.end()) at->second.voided = nullptr;
}

void Removals::process_ended(Qid qid) {
  const auto at = owed_.find(qid);
  if (at != owed_.end() && at->second.voided) owed_.erase(at);
}

void Removals::owe(Qid qid, const runtime::Address& to, runtime::LetterPtr answer) {
  const auto at = owed_.find(qid);
  RT_CHECK(at != owed_.end(), "an answer that nobody will send");
  const std::uint64_t now = shard_.env().clock().monotonic_ms();
  at->second.answers.push_back({to, std::move(answer), now + runtime::kProposalTimeoutMs});
  if (late_runs_) return;
  late_runs_ = true;
  late_->start(runtime::kProposalTimeoutMs);
}

bool Removals::owe_notice(Qid qid, const runtime::Address& to, runtime::LetterPtr& notice) {
  const auto at = owed_.find(qid);
  if (at == owed_.end()) return false;
  at->second.notices.push_back({to, std::move(notice), 0});
  return true;
}

void Removals::peer_down(runtime::NodeId node) {
  const auto there = [node](const Owed& owed) { return owed.to.node == node; };
  for (auto& [qid, removal] : owed_) {
    std::erase_if(removal.notices, there);
    std::erase_if(removal.answers, there);
  }
}

void Removals::look_for_late() {
  const std::uint64_t now = shard_.env().clock().monotonic_ms();
  std::uint64_t next = 0;
  for (auto& [qid, removal] : owed_) {
    std::vector<Owed> waiting;
    for (Owed& owed : removal.answers) {
      if (now < owed.deadline_ms) {
        if (next == 0 || owed.deadline_ms < next) next = owed.deadline_ms;
        waiting.push_back(std::move(owed));
        continue;
      }
      post_failure(qid, owed);
    }
    removal.answers = std::move(waiting);
  }
  late_runs_ = next != 0;
  if (late_runs_) late_->start(next - now);
}

void Removals::post_failure(Qid qid, Owed& owed) {
  if (owed.answer->kind == kDeleteResult) {
    runtime::letter_cast<DeleteResult>(*owed.answer).answer = Answer::kUnavailable;
  }
  shard_.post({shard_.node(), shard_.id(), runtime::ActorId{qid.value}}, owed.to,
              std::move(owed.answer));
}

void Removals::done(Qid qid, std::uint64_t serial) {
  const auto at = owed_.find(qid);
  if (at == owed_.end() || at->second.serial != serial) return;  // its process has ended
  Removal removal = std::move(at->second);
  owed_.erase(at);
  if (owed_.empty() && std::exchange(late_runs_, false)) late_->stop();
  if (removal.voided) {
    for (Owed& owed : removal.answers) post_failure(qid, owed);
    return removal.voided();
  }
  const runtime::Address queue{shard_.node(), shard_.id(), runtime::ActorId{qid.value}};
  for (Owed& owed : removal.notices) shard_.post(queue, owed.to, std::move(owed.answer));
  for (Owed& owed : removal.answers) shard_.post(queue, owed.to, std::move(owed.answer));
}

}  // namespace ringtail::queue
