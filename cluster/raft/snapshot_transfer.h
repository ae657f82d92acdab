// Snapshots on their way to another node, in parts, so that no frame of the control link is large:
// the next part leaves when the last has arrived.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "broker/runtime/env.h"
#include "cluster/raft/raft_codec.h"
#include "cluster/raft/raft_log_store.h"

namespace ringtail::cluster::raft {

struct TransferOptions {
  std::size_t part_bytes = 256 * 1024;
  std::uint64_t resend_ms = 500;     // a part that has left the link and was not acknowledged
  std::uint64_t give_up_ms = 10000;  // without any progress
};

// The sending side, for all receivers. On the shard of Raft.
class SnapshotSenders {
 public:
  // All three references outlive it. `failed`: the snapshot cannot be read.
  SnapshotSenders(runtime::Env& env, RaftLogStore& store, Transport& transport,
                  TransferOptions options, std::function<void(const runtime::Status&)> failed);

  // Sends the newest snapshot on the disk, unless one is already on its way to that node: libraft
  // asks again after every heartbeat that the receiver rejects (fault 9 of decision 0025).
  void start(runtime::NodeId to, Term term);
  // A receiver told how far it is.
  void progressed(runtime::NodeId from, const SnapshotProgress& progress);
  // Sends again what was lost, or gives up.
  void tick();
  void stop_all();

 private:
  struct Sending {
    SnapshotPart part;  // its offset is what has been acknowledged
    StoredSnapshot snapshot;
    std::uint64_t sent_ms = 0;
    std::uint64_t progress_ms = 0;
  };
  void read_next();
  void read_done(runtime::Result<StoredSnapshot> read);
  void send_part(runtime::NodeId to, Sending& sending);

  runtime::Clock& clock_;
  RaftLogStore& store_;
  Transport& transport_;
  const TransferOptions options_;
  std::function<void(const runtime::Status&)> failed_;
  Term term_ = 0;
  std::uint64_t last_session_;
  std::set<runtime::NodeId> waiting_;  // for the snapshot to be read
  std::map<runtime::NodeId, Sending> sending_;
};

// The receiving side: one snapshot at a time, the newest that was begun.
class SnapshotGatherer {
 public:
  explicit SnapshotGatherer(TransferOptions options) : options_(options) {}

  struct Outcome {
    SnapshotProgress answer;
    std::optional<StoredSnapshot> whole;
  };
  Outcome take(runtime::NodeId from, const SnapshotPart& part, std::string_view body,
               std::uint64_t now_ms);
  // Answers as if the whole of it had come; it is not wanted, and `whole` has no payload.
  Outcome pass(const SnapshotPart& part);
  // Forgets one that does not go on.
  void tick(std::uint64_t now_ms);

 private:
  const TransferOptions options_;
  bool gathering_ = false;
  runtime::NodeId from_;
  SnapshotPart part_;  // as it began
  RaftBuffer payload_;
  std::uint64_t have_ = 0;
  std::uint64_t last_ms_ = 0;
  std::uint64_t done_session_ = 0;
};

}  // namespace ringtail::cluster::raft
