// Measures one node's downtime against its grace period, on the clock of another node.
#pragma once

#include <cstdint>

namespace ringtail::cluster::metadata {

class AbsenceClock {
 public:
  // True: the node is down and has used up its grace period. Absences add up until the node has
  // been up for a whole period, so that a node in a crash loop is replaced too.
  bool observe(bool up, std::uint64_t now_ms, std::uint64_t grace_ms) {
    if (up != up_) {
      if (up) earlier_ms_ += now_ms - since_ms_;
      if (!up && now_ms - since_ms_ >= grace_ms) earlier_ms_ = 0;
      up_ = up;
      since_ms_ = now_ms;
    }
    return !up && earlier_ms_ + (now_ms - since_ms_) >= grace_ms;
  }

 private:
  bool up_ = true;
  std::uint64_t since_ms_ = 0;
  std::uint64_t earlier_ms_ = 0;
};

}  // namespace ringtail::cluster::metadata
