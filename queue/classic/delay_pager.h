// Pages the messages of a delay queue, which are ready in the order in which they are due
// (schedule.h). Only memory knows that order, so after a restart, and under a new master, the
// segments are surveyed once before anything leaves.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "queue/classic/queue_core.h"
#include "queue/store/queue_store.h"
#include "queue/store/scattered_reader.h"

namespace ringtail::queue {

// Owned by QueueBacking, and destroyed before the store. That abandons a read.
class DelayPager {
 public:
  struct Survey {
    std::uint64_t up_to = 0;  // the last number that is in segments only
    // True: the message is already on its way to its targets, and is not to be scheduled.
    std::function<bool(const store::CountedMessage&, Terms)> is_leaving;
    std::function<void()> done;
  };

  DelayPager(QueueCore& core, store::QueueStore& store)
      : core_(core), store_(store), reader_(store) {}

  void survey(Survey survey);
  void page(HeadLimit keep);

 private:
  void take_found(std::span<const store::ScatteredReader::Found> found);
  void end_survey();
  void take_head(std::vector<store::StoredMessage>& messages);

  QueueCore& core_;
  store::QueueStore& store_;
  store::ScatteredReader reader_;
  Survey survey_;
};

}  // namespace ringtail::queue
