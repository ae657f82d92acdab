// Sends a leader's entries to its followers. libraft names the range that a follower should get;
// this class decides when each part of it leaves:
//  - A message holds at most `max_bytes`, or one entry. The rest follows once it is acknowledged.
//  - Entries are sent again only after the follower has rejected a message.
//  - While a large message is under way, only heartbeats leave. They overtake it, so they name the
//    entry before it: the follower would reject any later one.
//  - A configuration leaves only when it is on the leader's disk (fault 14 of decision 0025).
//  - Followers learn of a commit at once, not with the next heartbeat.
#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include "cluster/raft/memory_log.h"
#include "cluster/raft/raft_library.h"
#include "cluster/raft/transport.h"

namespace ringtail::cluster::raft {

// How far a server's log is stored and committed. `commit` is never ahead of the disk.
struct LogProgress {
  Term term = 0;
  Index stored = 0;
  Index commit = 0;
};

class EntrySender {
 public:
  // All three references outlive it.
  EntrySender(Transport& transport, const MemoryLog& log, const LogProgress& progress,
              std::size_t max_bytes)
      : transport_(transport), log_(log), progress_(progress), max_bytes_(max_bytes) {}

  // With `heartbeat`, a message leaves even if there is nothing new to say.
  void request(runtime::NodeId to, SendEntries range, bool heartbeat);
  // Call before libraft sees the result, since it may answer with a new request.
  void acknowledged(runtime::NodeId from, const AppendResult& result);
  // Sends the entries that were waiting, and with `announce_commit` the commit index.
  void flush(bool announce_commit);
  bool commit_unannounced() const;
  void clear() { followers_.clear(); }

 private:
  struct Follower {
    Index sent = 0;     // the last entry that was sent
    Index wanted = 0;   // the last entry that libraft asked to send
    Index awaited = 0;  // nothing more is sent until this entry is acknowledged; 0: no wait
    Index commit = 0;   // the commit index that it was told
    std::optional<Index> probe = {};  // where the last request began, until it is repeated
    Index previous = sent;            // the entry before the message that is under way
  };

  bool lacks_commit(runtime::NodeId id, const Follower& follower) const;
  bool can_continue(const Follower& follower) const;
  void send(runtime::NodeId to, Follower& follower, bool even_if_empty);

  Transport& transport_;
  const MemoryLog& log_;
  const LogProgress& progress_;
  const std::size_t max_bytes_;
  std::map<runtime::NodeId, Follower> followers_;
};

}  // namespace ringtail::cluster::raft
