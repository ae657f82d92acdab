// The Raft log in memory: its entries, the snapshot before them and the configurations in force.
// libraft tracks only the terms of entries, so the payloads are kept here.
#pragma once

#include <deque>
#include <map>
#include <utility>

#include "cluster/raft/types.h"

namespace ringtail::cluster::raft {

// Where a snapshot ends, and the configuration in force there.
struct SnapshotMetadata {
  LogEnd end;
  Index configuration_index = 0;
  Configuration configuration;
};

class MemoryLog {
 public:
  // Discards all entries. The next one has index `first`, which is at most one past the snapshot.
  void reset(const SnapshotMetadata& snapshot, Index first);
  // The payload of a configuration entry must have been validated.
  void append(StoredEntry entry);
  // Removes the entry at `index` and all later ones.
  void truncate(Index index);
  // Records a snapshot at `index` and keeps only `trailing` of the entries that it covers.
  void compact(Index index, Index trailing);

  Index first_index() const { return first_; }
  Index last_index() const { return first_ + entries_.size() - 1; }
  LogEnd end() const { return {term_at(last_index()), last_index()}; }
  LogEnd snapshot_end() const { return snapshot_end_; }
  const StoredEntry& at(Index index) const { return entries_[index - first_]; }
  // 0 if the log has no such entry and the snapshot does not end there.
  Term term_at(Index index) const;

  // The latest configuration, committed or not. Empty until this server has been added.
  const Configuration& configuration() const { return configurations_.rbegin()->second; }
  Index configuration_index() const { return configurations_.rbegin()->first; }
  // The metadata of a snapshot taken at `index`, which is not before the current snapshot.
  SnapshotMetadata metadata_at(Index index) const;
  // Null if the latest configuration does not list the server.
  const Server* server(runtime::NodeId id) const;
  bool is_voter(runtime::NodeId id) const;
  bool is_only_voter(runtime::NodeId id) const;

 private:
  Index first_ = 1;
  std::deque<StoredEntry> entries_;
  LogEnd snapshot_end_;
  // By index: the one in force at the end of the snapshot, and all later ones. Never empty.
  std::map<Index, Configuration> configurations_ = {{0, {}}};
};

}  // namespace ringtail::cluster::raft
