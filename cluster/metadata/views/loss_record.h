#pragma once

#include <cstdint>

#include "broker/runtime/feature_level.h"

namespace ringtail::cluster::metadata {

// A view's report that its queue may lack confirmed messages. It keeps the last loss, and the one
// before it, which returns if the last one is withdrawn. A plain value inside QueueView.
class LossRecord {
 public:
  struct Loss {
    std::uint64_t epoch = 0;    // messages may be missing from this epoch on; 0: no loss
    bool acknowledged = false;  // by an operator
    friend bool operator==(const Loss&, const Loss&) = default;
  };
  // The last promotion of a member that was not in sync.
  struct Promotion {
    std::uint64_t revision = 0;  // of the view that made it the master; 0: no promotion
    std::uint64_t joined = 0;    // its QueueMember::joined
    friend bool operator==(const Promotion&, const Promotion&) = default;
  };

  LossRecord() = default;
  // Restores a stored record.
  LossRecord(Loss last, Loss earlier, Promotion promotion)
      : last_(last), earlier_(earlier), promotion_(promotion) {}

  std::uint64_t epoch() const { return last_.epoch; }
  bool acknowledged() const { return last_.acknowledged; }
  const Loss& earlier() const { return earlier_; }
  const Promotion& promotion() const { return promotion_; }
  // Whether the promoted member may lack messages of the replica with that QueueMember::joined.
  bool affects(std::uint64_t joined) const {
    return joined < promotion_.revision && joined != promotion_.joined;
  }

  // Reports a new, unacknowledged loss.
  void record(std::uint64_t epoch, runtime::FeatureLevel level);
  // Acknowledges the last loss, and with it the earlier one.
  void acknowledge(runtime::FeatureLevel level);
  // The last loss did not happen. The earlier one takes its place.
  void withdraw();
  void set_promotion(Promotion promotion) { promotion_ = promotion; }

  friend bool operator==(const LossRecord&, const LossRecord&) = default;

 private:
  void keep_earlier(Loss loss, runtime::FeatureLevel level);

  Loss last_;
  Loss earlier_;
  Promotion promotion_;
};

}  // namespace ringtail::cluster::metadata
