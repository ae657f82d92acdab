// How often the messages of a queue were requeued, as far as their Terms do not say it: the counts
// of former masters, and the requeues that were no failed deliveries.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>

#include "queue/terms.h"

namespace ringtail::queue {

struct ReturnCount {
  std::uint16_t times = 0;
  // Of `times`, how often an AMQP 1.0 consumer gave the message back without a failure.
  std::uint16_t released = 0;

  // As one number for other nodes. It equals `times` below runtime::kLossProtectionLevel.
  std::uint32_t encoded() const { return std::uint32_t{released} << 16 | times; }
  static ReturnCount decode(std::uint64_t number) {
    return {static_cast<std::uint16_t>(number), static_cast<std::uint16_t>(number >> 16)};
  }
};

// By message number.
using ReturnCountMap = std::map<std::uint64_t, ReturnCount>;

class ReturnCounts {
 public:
  ReturnCounts() = default;
  ReturnCounts(const ReturnCounts&) = delete;
  ReturnCounts& operator=(const ReturnCounts&) = delete;
  ~ReturnCounts() { restore({}); }

  bool empty() const { return counts_.empty(); }
  const ReturnCountMap& all() const { return counts_; }
  void restore(ReturnCountMap counts);

  ReturnCount of(std::uint64_t number, Terms terms) const;
  // The message is handed out: its terms take over the count of a former master.
  void hand_out(std::uint64_t number, Terms& terms);
  // The latest requeue, which `terms` include, was no failure.
  void count_release(std::uint64_t number, Terms terms);
  void erase(std::uint64_t number);
  void erase_if(const std::function<bool(std::uint64_t)>& is_gone);

 private:
  void report_size();

  ReturnCountMap counts_;
  std::size_t reported_ = 0;  // entries that the memory gauge knows of
};

}  // namespace ringtail::queue
