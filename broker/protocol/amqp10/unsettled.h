// The deliveries that an AMQP 1.0 session has sent and its client has not settled. Delivery ids
// wrap around at 2^32.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "broker/runtime/fifo.h"

namespace ringtail::broker {

template <typename Owner>
class UnsettledDeliveries {
 public:
  explicit UnsettledDeliveries(std::uint32_t first_id = 0) : next_((1ULL << 33) + first_id) {}

  std::size_t size() const { return live_; }
  // Returns the delivery id. Without an owner, the delivery is sent settled.
  std::uint32_t add(Owner* owner, std::uint64_t tag) {
    if (owner != nullptr) {
      entries_.push_back({next_, owner, tag});
      ++live_;
    }
    return static_cast<std::uint32_t>(next_++);
  }
  // Removes those from `first` to `last`, and calls visit(owner, tag) for each.
  template <typename Visit>
  void take(std::uint32_t first, std::uint32_t last, const Visit& visit) {
    const std::uint64_t from = next_ + static_cast<std::uint64_t>(static_cast<std::int32_t>(
                                           first - static_cast<std::uint32_t>(next_)));
    const std::uint64_t to = from + (last - first);
    std::size_t at =
        runtime::partition_index(entries_, [from](const Entry& one) { return one.number < from; });
    for (; at < entries_.size() && entries_[at].number <= to; ++at) {
      if (Owner* const owner = std::exchange(entries_[at].owner, nullptr)) {
        --live_;
        visit(*owner, entries_[at].tag);
      }
    }
    shrink();
  }
  // Calls visit(delivery id, tag) for each delivery of `owner`, in order, while it returns true.
  template <typename Visit>
  void look(const Owner& owner, const Visit& visit) const {
    for (std::size_t at = 0; at < entries_.size(); ++at) {
      const Entry& entry = entries_[at];
      if (entry.owner == &owner && !visit(static_cast<std::uint32_t>(entry.number), entry.tag))
        return;
    }
  }
  void forget(const Owner& owner) {
    for (Entry& entry : entries_) {
      if (entry.owner != &owner) continue;
      entry.owner = nullptr;
      --live_;
    }
    shrink();
  }

 private:
  struct Entry {
    std::uint64_t number;
    Owner* owner;  // null: it is settled
    std::uint64_t tag;
  };

  void shrink() {
    while (!entries_.empty() && entries_.front().owner == nullptr) entries_.pop_front();
    if (entries_.size() <= 2 * live_ + 64) return;
    for (const Entry& entry : std::exchange(entries_, {})) {
      if (entry.owner != nullptr) entries_.push_back(entry);
    }
  }

  runtime::BusyFifo<Entry> entries_;
  std::uint64_t next_;
  std::size_t live_ = 0;
};

}  // namespace ringtail::broker
