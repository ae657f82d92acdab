// Counts the ring entries that a replica keeps for lagging members against the node's memory
// budget. Beyond its allowance they are released, and such a member catches up from the queue
// instead.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "queue/replica/membership.h"

namespace ringtail::queue {

// Owned by a Replica.
class KeptEntries final : private store::MemoryHolder {
 public:
  explicit KeptEntries(Membership& own) : own_(own) {}
  ~KeptEntries() { report(0); }

  // In every turn, before the ring releases entries.
  void limit() {
    std::size_t bytes = own_.services.ring.keep_bytes;
    const gm::Log& log = own_.member->log();
    if (counts_ && log.kept_memory() > own_.services.stores->memory().allowance(*this)) bytes = 0;
    own_.member->set_keep_bytes(bytes);
  }
  // After it has, or when the membership has ended.
  void update() {
    if (own_.services.stores == nullptr) return;
    const gm::Log* const log = own_.member == nullptr ? nullptr : &own_.member->log();
    const gm::Entry* const oldest = log == nullptr ? nullptr : log->find(log->first_kept());
    counts_ = oldest != nullptr && oldest->at.number <= own_.member->committed() &&
              own_.now_ms() >= oldest->arrived_ms + kInFlightMs;
    report(counts_ ? log->kept_memory() : 0);
  }

 private:
  // Younger entries are in flight, and bounded by the publishers' windows.
  static constexpr std::uint64_t kInFlightMs = 100;

  void report(std::uint64_t bytes) {
    if (own_.services.stores != nullptr) {
      own_.services.stores->memory().report(*this, bytes, bytes > 0);
    }
  }
  void memory_wanted() noexcept override { own_.ask_turn(); }

  Membership& own_;
  bool counts_ = false;
};

}  // namespace ringtail::queue
