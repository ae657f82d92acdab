// MR3. Sessions keep no copy of what they publish to an unmirrored queue, so they cannot send it
// to another master. A queue that gains mirrors therefore synchronises none until those publishes
// have arrived and are stored.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/runtime/feature_level.h"
#include "queue/common/waiter.h"
#include "queue/mirror/copy.h"
#include "queue/store/replica_store.h"

namespace ringtail::queue {

// Owned by a MirroredQueue, from when it takes over an unmirrored queue until are_stored().
class UnbufferedPublishes {
 public:
  static bool applies(const Copy& copy) {
    return copy.mirrors.await_claims &&
           copy.services.view.feature_level() >= runtime::kDeliverySafetyLevel;
  }

  explicit UnbufferedPublishes(Copy& copy) {
    on_arrived_.wake = [this, &copy] {
      have_arrived_ = true;
      copy.ask_turn();
    };
    copy.mirrors.await_claims(on_arrived_);
  }
  UnbufferedPublishes(const UnbufferedPublishes&) = delete;
  UnbufferedPublishes& operator=(const UnbufferedPublishes&) = delete;

  // To be asked at the end of a turn. After false, the queue gets another turn.
  bool are_stored(store::ReplicaStore* files) {
    if (!have_arrived_) return false;
    if (files == nullptr || !files->failure().ok()) return true;
    if (!position_) position_ = files->appended();
    if (files->kept() >= *position_) return true;
    files->await();
    return false;
  }

 private:
  Waiter on_arrived_;
  bool have_arrived_ = false;
  std::optional<std::uint64_t> position_;
};

}  // namespace ringtail::queue
