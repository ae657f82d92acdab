// For each message group, the one message that may be delivered: it has the group's turn from its
// first delivery until it leaves the queue. A group without such a message has no state. Only a
// master has turns; its successor finds them again from the order of the messages.
#pragma once

#include <cstddef>
#include <cstdint>

#include "queue/classic/features/number_map.h"
#include "queue/common/entry.h"

namespace ringtail::queue {

// A hash of the group's name, in 63 bits; 0: no group. Two names with one hash act as one group,
// which delays messages but breaks no guarantee.
using GroupKey = std::uint64_t;

class GroupTurns {
 public:
  explicit GroupTurns(std::uint64_t seed) : holders_(seed), groups_(seed) {}

  std::size_t size() const { return holders_.size(); }
  // 0: no message has the turn.
  Position holder(GroupKey group) const { return holders_.find(group); }
  // Only when no message has the turn.
  void begin(GroupKey group, Position position) {
    holders_.set(group, position);
    groups_.set(position, group);
  }
  // Returns the group whose turn the message had, or 0.
  GroupKey end(Position position) {
    const GroupKey group = groups_.erase(position);
    if (group != 0) holders_.erase(group);
    return group;
  }
  template <typename Stays>
  void keep_if(const Stays& stays) {
    holders_.keep_if([&stays](GroupKey, Position position) { return stays(position); });
    groups_.keep_if([&stays](Position position, GroupKey) { return stays(position); });
  }

 private:
  NumberMap holders_;  // by group
  NumberMap groups_;   // by position
};

}  // namespace ringtail::queue
