// Limits the log lines about errors that leave a connection open, which a client can repeat at
// will.
#pragma once

#include <cstdint>
#include <string_view>

namespace ringtail::broker {

class WarningLimit {
 public:
  // Whether the next line is written.
  bool admit(std::uint64_t now_ms) {
    if (count_ == 0 || now_ms - since_ms_ >= kPeriodMs) {
      since_ms_ = now_ms;
      count_ = 0;
    }
    if (count_ == kLinesMax) return false;
    ++count_;
    return true;
  }
  // For the end of the line that was just admitted.
  std::string_view note() const {
    return count_ == kLinesMax
               ? "; further errors of this connection are not logged for up to a minute"
               : "";
  }

 private:
  static constexpr std::uint64_t kPeriodMs = 60'000;
  static constexpr std::uint32_t kLinesMax = 100;

  std::uint64_t since_ms_ = 0;
  std::uint32_t count_ = 0;
};

}  // namespace ringtail::broker
