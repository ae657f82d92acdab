#include "cluster/metadata/views/master_comparison.h"

#include <algorithm>
#include <utility>

namespace ringtail::cluster::metadata {

MasterComparison::State MasterComparison::state() const {
  if (!pending()) return State::kIdle;
  return stored_.refutes_loss_at == 0 ? State::kPending : State::kMayRefuteLoss;
}

bool MasterComparison::pending_as_long_as(const MasterComparison& other) const {
  return pending() && other.pending() && since() != 0 && since() <= other.since();
}

void MasterComparison::require(std::uint64_t revision) {
  if (pending()) return;
  stored_.unchecked = true;
  stored_.unchecked_since = revision;
}

void MasterComparison::master_restarted(std::uint64_t length, bool direct) {
  // In a direct view a former replica may have advanced since an earlier election (MR20).
  const bool advances = direct && !pending();
  if (advances || shared_below() == 0 || length < shared_below()) stored_.shared_below = length;
}

void MasterComparison::settle(std::uint64_t length) {
  if (stored_.settled_length == 0) stored_.settled_length = length;
}

bool MasterComparison::unsettle() { return std::exchange(stored_.settled_length, 0) != 0; }

void MasterComparison::refute_loss_at(std::uint64_t length) {
  stored_.refutes_loss_at = std::max(stored_.refutes_loss_at, length);
}

bool MasterComparison::refutes_loss(std::uint64_t length) const {
  return state() == State::kMayRefuteLoss && length >= stored_.refutes_loss_at;
}

}  // namespace ringtail::cluster::metadata
