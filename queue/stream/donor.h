// Answers the replicas that catch up with a stream's master.
#pragma once

#include <map>
#include <memory>

#include "queue/replica/membership.h"
#include "queue/replica/sync_reply.h"
#include "queue/stream/letters.h"
#include "queue/stream/log/chunk_log.h"

namespace ringtail::queue::stream {

// Owned by the StreamQueue, because a question may arrive before the master serves.
class Donor {
 public:
  Donor(Membership& own, ChunkLog& log) : own_(own), log_(log) {}

  // It replaces an earlier question of the same node, unless it repeats that.
  void ask(std::unique_ptr<Fetch> question);
  // At the end of each turn of a master that serves.
  void answer_all();
  // The replica does not serve. Frees the window; unanswered questions are kept.
  void suspend();

 private:
  struct Guest {
    Guest(Membership& own, const gm::MemberId& member) : id(member), reply(own, member.node) {}
    gm::MemberId id;
    SyncReply reply;
    std::unique_ptr<Fetch> question;  // null: none is open
  };

  bool is_joining(const Guest& guest) const;
  void answer(Guest& guest);

  Membership& own_;
  ChunkLog& log_;
  std::map<runtime::NodeId, Guest> guests_;
};

}  // namespace ringtail::queue::stream
