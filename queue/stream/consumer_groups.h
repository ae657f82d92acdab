// Chooses the single active consumer of each group of a stream. The groups exist only on the
// master: after a failover their members subscribe again, and the active one says that it was.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "queue/stream/reader.h"

namespace ringtail::queue::stream {

class ConsumerGroups {
 public:
  // How long a new master waits for the member that was active.
  static constexpr std::uint64_t kReturnMs = 2000;
  // How long the next member waits for the previous one to say that it has stopped.
  static constexpr std::uint64_t kStopMs = 10'000;

  // No member is activated before `quiet_until_ms`. `links` carries the notices.
  ConsumerGroups(ChannelLinks& links, Qid qid, std::uint64_t quiet_until_ms)
      : links_(links), qid_(qid), quiet_until_ms_(quiet_until_ms) {}

  void join(Reader& reader);
  void leave(Reader& reader);
  void stopped(const Reader& reader);
  // False: there is no such group.
  bool stop_waiting(std::string_view name);
  // It is the active member, and has not been told to stop.
  bool is_active(const Reader& reader) const;

  // Some group is not as it should be. balance() is to be called until that is over.
  bool is_unbalanced() const { return !due_.empty(); }
  void balance(std::uint64_t now_ms);

 private:
  struct Group {
    std::vector<Reader*> members;  // the oldest first
    Reader* active = nullptr;
    std::uint64_t stops_by_ms = 0;  // 0: the active member has not been told to stop
    bool is_urgent = false;
    std::uint64_t due_ms = 0;  // its key in due_, if it is there
  };
  using Groups = std::map<std::string, Group, std::less<>>;

  void schedule(Groups::iterator group, std::uint64_t due_ms = 0);
  bool balance(Group& group, std::uint64_t now_ms);
  void notify(Reader& reader, StreamNotice::What what);

  ChannelLinks& links_;
  const Qid qid_;
  const std::uint64_t quiet_until_ms_;
  Groups groups_;
  // The groups that are not as they should be, by when they are looked at next.
  std::set<std::pair<std::uint64_t, std::string_view>> due_;
};

}  // namespace ringtail::queue::stream
