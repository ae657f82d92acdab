// RC6. What a replica has delivered in the epochs in which it was the master. It tells each later
// master, because the next one may be replaced before it has served.
#pragma once

#include <cstdint>
#include <map>

#include "queue/classic/queue_parts.h"
#include "queue/mirror/copy.h"

namespace ringtail::queue {

// Owned by a MirroredQueue.
class DeliveryReports {
 public:
  // A mirror has been named as the master of that epoch.
  void named_master(std::uint64_t epoch) { reports_.try_emplace(epoch); }
  void deliveries_begin() { reports_.clear(); }
  void deliveries_ended(std::uint64_t epoch, const QueueParts& queue);
  // To the master of the current view, once for each epoch.
  void send(const Copy& copy);

 private:
  std::map<std::uint64_t, DeliveredSet> reports_;
  std::uint64_t sent_epoch_ = 0;
};

}  // namespace ringtail::queue
