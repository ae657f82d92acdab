// The replica moves of a cluster: at most one for each queue, of which a bounded number run at
// once. Part of the metadata, so moves continue when the command that requested them has ended.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/metadata/records.h"

namespace ringtail::cluster::metadata {

class MoveSchedule {
 public:
  static constexpr std::uint32_t kDefaultConcurrency = 4;
  static constexpr std::uint32_t kMaxConcurrency = 64;

  // Null when the queue has no move, or no running one.
  const ReplicaMove* find(Qid qid) const;
  const ReplicaMove* running(Qid qid) const;
  // The running moves, then the waiting ones, each in the order of their queues' creation.
  std::vector<ReplicaMove> all() const;
  std::size_t running_count() const { return running_.size(); }

  // Replaces the queue's move, if it has one.
  void put(ReplicaMove move);
  void remove(Qid qid);
  // Removes and returns the first waiting move. None: there is none, or enough are running.
  std::optional<ReplicaMove> take_next();

  // 0 until the first move is requested. Lowering it does not stop running moves.
  std::uint32_t concurrency() const { return concurrency_; }
  void set_concurrency(std::uint32_t concurrency) { concurrency_ = concurrency; }
  // As a command gives it: 0 keeps the number while there are moves, and is the default otherwise.
  void request_concurrency(std::uint32_t concurrency);

 private:
  std::map<Qid, ReplicaMove> running_;
  std::map<Qid, ReplicaMove> waiting_;
  std::uint32_t concurrency_ = 0;
};

}  // namespace ringtail::cluster::metadata
