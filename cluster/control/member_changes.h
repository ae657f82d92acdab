// Answers questions about membership, including requests to join. On the leader, it also carries
// out the changes of Raft's servers that cluster/membership.h chooses, one at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "cluster/control/local_node.h"
#include "cluster/control/member_links.h"
#include "cluster/membership.h"
#include "cluster/succession.h"

namespace ringtail::cluster {

// Owned by the ControlPlane, on the control shard.
class MemberChanges {
 public:
  // Clears Identity::shares_vote, and runs `saved` once that is on disk.
  using ClearSharedVote = std::function<void(std::function<void()> saved)>;

  MemberChanges(const LocalNode& self, const MemberLinks& links, const Succession& succession,
                ClearSharedVote clear_shared_vote);

  bool in_progress() const { return changing_members_; }
  // Starts the next change, if this node leads and a change is due.
  void change_members();

  void question_received(QuestionId id, const LinkIdentity& from, std::string_view text);
  void leader_changed();
  void node_changed(runtime::NodeId node) { joining_.erase(node); }
  void node_removed(runtime::NodeId node);

 private:
  std::string refusal_reason(const MemberAddress& who, bool witness) const;
  wire::Answer objection(const MemberAddress& who, bool witness) const;
  void check_address(QuestionId id, const MemberAddress& who);
  void join_asked(QuestionId id, const MemberAddress& who);
  void answer_joined(QuestionId id);
  void member_changed(const MemberChange& change, const runtime::Status& status);

  const LocalNode& self_;
  const MemberLinks& links_;
  const Succession& succession_;
  const ClearSharedVote clear_shared_vote_;
  std::map<runtime::NodeId, std::string> joining_;  // addresses of nodes without an incarnation
  std::map<runtime::NodeId, std::uint64_t> joining_until_;
  std::multimap<runtime::NodeId, QuestionId> join_questions_;
  std::map<runtime::NodeId, std::uint64_t> removal_delayed_until_;  // of forgotten nodes
  bool changing_members_ = false;
  std::uint64_t next_change_ms_ = 0;
};

}  // namespace ringtail::cluster
