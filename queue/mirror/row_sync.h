// Brings a joining mirror the master's side tables, in batches and before the messages. The mirror
// sends digests of the rows that it has, range by range, and the master answers with its rows of
// the ranges that differ. Later changes come through the ring.
#pragma once

#include <cstddef>
#include <cstdint>

#include "queue/mirror/contents.h"
#include "queue/mirror/letters.h"

namespace ringtail::queue {

// The mirror's position in the comparison. `own` holds the rows that it had before it joined.
class RowSync {
 public:
  bool is_done() const { return next_ >= end_; }
  // `ring_from`: the ring brings all rows from this number on; 0: that is not known yet.
  void ask(const SideTables& own, std::uint64_t ring_from, MissingFields& question);
  void take(const Older& answer, const SideTables& own, Contents& contents);

 private:
  std::uint64_t next_ = 0;
  std::uint64_t end_ = store::kNumberMask + 1;
  const SideTables* offered_ = nullptr;  // only compared: a retained replica may have been released
};

// The master's side. Puts about `bytes` of rows into the answer, and returns their size.
std::size_t answer_rows(const Missing& question, const SideTables& tables, std::size_t bytes,
                        Older& answer);

}  // namespace ringtail::queue
