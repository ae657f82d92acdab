// The messages that Raft servers exchange. raft_codec.h encodes them.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "cluster/raft/types.h"

namespace ringtail::cluster::raft {

struct AppendEntries {
  Term term = 0;
  Index previous_index = 0;
  Term previous_term = 0;
  Index leader_commit = 0;
  std::vector<StoredEntry> entries = {};

  Index last_index() const { return previous_index + entries.size(); }
};

struct AppendResult {
  Term term = 0;
  Index rejected = 0;  // the `previous_index` that did not match; 0: accepted
  Index last_index = 0;
};

struct VoteRequest {
  Term term = 0;
  runtime::NodeId candidate;
  LogEnd log_end;
  bool disrupt_leader = false;
  bool pre_vote = false;
};

struct VoteResult {
  Term term = 0;
  bool granted = false;
  bool pre_vote = false;
};

struct TimeoutNow {
  Term term = 0;
  LogEnd log_end;
};

// The header of one part of a snapshot. Its bytes are the body of the message.
struct SnapshotPart {
  std::uint64_t session = 0;
  Term term = 0;
  Index last_index = 0;
  Term last_term = 0;
  Index configuration_index = 0;
  std::string configuration;  // encoded
  std::uint64_t size = 0;
  std::uint64_t offset = 0;
};

struct SnapshotProgress {
  std::uint64_t session = 0;
  std::uint64_t have = 0;
};

using Message = std::variant<AppendEntries, AppendResult, VoteRequest, VoteResult, TimeoutNow,
                             SnapshotPart, SnapshotProgress>;

}  // namespace ringtail::cluster::raft
