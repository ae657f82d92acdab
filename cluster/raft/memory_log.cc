#include "cluster/raft/memory_log.h"

#include <algorithm>

#include "broker/runtime/check.h"

namespace ringtail::cluster::raft {

void MemoryLog::reset(const SnapshotMetadata& snapshot, Index first) {
  first_ = first;
  entries_.clear();
  snapshot_end_ = snapshot.end;
  configurations_ = {{snapshot.configuration_index, snapshot.configuration}};
}

void MemoryLog::append(StoredEntry entry) {
  const Index index = last_index() + 1;
  if (entry.kind == EntryKind::kChange && index > configuration_index()) {
    auto decoded = decode_configuration(entry.payload);
    RT_CHECK(decoded.ok(), "an invalid Raft configuration reached the log");
    configurations_[index] = std::move(decoded).value();
  }
  entries_.push_back(std::move(entry));
}

void MemoryLog::truncate(Index index) {
  RT_CHECK(index > snapshot_end_.index, "a Raft snapshot covers the entries to truncate");
  entries_.resize(index - first_);
  configurations_.erase(configurations_.lower_bound(index), configurations_.end());
}

void MemoryLog::compact(Index index, Index trailing) {
  snapshot_end_ = {term_at(index), index};
  configurations_.erase(configurations_.begin(), std::prev(configurations_.upper_bound(index)));
  for (; first_ + trailing <= index; ++first_) entries_.pop_front();
}

Term MemoryLog::term_at(Index index) const {
  if (index == snapshot_end_.index) return snapshot_end_.term;
  return index < first_ || index > last_index() ? 0 : at(index).term;
}

SnapshotMetadata MemoryLog::metadata_at(Index index) const {
  const auto in_force = std::prev(configurations_.upper_bound(index));
  return {{term_at(index), index}, in_force->first, in_force->second};
}

const Server* MemoryLog::server(runtime::NodeId id) const {
  const auto found = std::find_if(configuration().begin(), configuration().end(),
                                  [id](const Server& listed) { return listed.id == id; });
  return found == configuration().end() ? nullptr : &*found;
}

bool MemoryLog::is_voter(runtime::NodeId id) const {
  const Server* const listed = server(id);
  return listed != nullptr && listed->role == Role::kVoter;
}

bool MemoryLog::is_only_voter(runtime::NodeId id) const {
  return is_voter(id) &&
         std::none_of(configuration().begin(), configuration().end(), [id](const Server& other) {
           return other.id != id && other.role == Role::kVoter;
         });
}

}  // namespace ringtail::cluster::raft
