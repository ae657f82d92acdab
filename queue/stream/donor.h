// Answers the replicas that catch up with a stream's master.
#pragma once

#include <memory>
#include <vector>

#include "queue/replica/membership.h"
#include "queue/stream/letters.h"
#include "queue/stream/log/chunk_log.h"

namespace ringtail::queue::stream {

// Owned by the StreamQueue, because a question may arrive before the master serves.
class Donor {
 public:
  Donor(Membership& own, ChunkLog& log) : own_(own), log_(log) {}

  // It replaces an earlier question of the same node.
  void ask(std::unique_ptr<Fetch> question);
  // At the end of each turn of a master that serves.
  void answer_all();

 private:
  bool answer(const Fetch& question);

  Membership& own_;
  ChunkLog& log_;
  std::vector<std::unique_ptr<Fetch>> questions_;
};

}  // namespace ringtail::queue::stream
