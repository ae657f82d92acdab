#include "cluster/metadata/placement/move_schedule.h"

#include <utility>

namespace ringtail::cluster::metadata {

const ReplicaMove* MoveSchedule::find(Qid qid) const {
  const auto found = waiting_.find(qid);
  return found == waiting_.end() ? running(qid) : &found->second;
}

const ReplicaMove* MoveSchedule::running(Qid qid) const {
  const auto found = running_.find(qid);
  return found == running_.end() ? nullptr : &found->second;
}

std::vector<ReplicaMove> MoveSchedule::all() const {
  std::vector<ReplicaMove> moves;
  moves.reserve(running_.size() + waiting_.size());
  for (const auto& [qid, move] : running_) moves.push_back(move);
  for (const auto& [qid, move] : waiting_) moves.push_back(move);
  return moves;
}

void MoveSchedule::put(ReplicaMove move) {
  const Qid qid = move.qid;
  remove(qid);
  auto& moves = move.running ? running_ : waiting_;
  moves.emplace(qid, std::move(move));
}

void MoveSchedule::remove(Qid qid) {
  running_.erase(qid);
  waiting_.erase(qid);
}

void MoveSchedule::request_concurrency(std::uint32_t concurrency) {
  if (concurrency != 0) {
    concurrency_ = concurrency;
  } else if (running_.empty() && waiting_.empty()) {
    concurrency_ = kDefaultConcurrency;
  }
}

std::optional<ReplicaMove> MoveSchedule::take_next() {
  if (waiting_.empty() || running_.size() >= concurrency_) return std::nullopt;
  return std::move(waiting_.extract(waiting_.begin()).mapped());
}

}  // namespace ringtail::cluster::metadata
