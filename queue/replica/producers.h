// What a mirrored queue knows of those who publish to it, on each of its members: up to which
// number it has what they published, so that what is sent again after a failover is recognised.
// Numbers of a producer are contiguous, so one number says all (TESTING 4a.6). Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "broker/runtime/ids.h"
#include "broker/runtime/limits.h"

namespace ringtail::queue {

// Who publishes: a channel, in one process of its node (cluster::metadata::NodeRecord::process): a
// life of the node may end while its clients stay. Numbers its publishes to a queue from 1.
struct Producer {
  runtime::Address channel;
  std::uint64_t process = 0;
  friend auto operator<=>(const Producer&, const Producer&) = default;

  // Or a queue, of its dead letters (queue/classic/outbox.h): it has no place, and its numbers go
  // on wherever its master is.
  static Producer of_queue(runtime::Qid qid) {
    return {{runtime::NodeId{}, runtime::ShardId{}, runtime::ActorId{qid.value}}, 0};
  }
  bool is_queue() const { return (channel.actor.value & runtime::kInventedActorBit) == 0; }
  runtime::Qid queue() const { return runtime::Qid{channel.actor.value}; }
};

class Producers {
 public:
  struct State {
    std::uint64_t taken = 0;    // is in the log, or applied
    std::uint64_t applied = 0;  // is committed
    // Those among the last ones that were refused: who sends them again hears that again.
    // Ascending.
    std::vector<std::uint64_t> refused;
  };

  State& at(const Producer& producer) { return known_[producer]; }
  const State* find(const Producer& producer) const {
    const auto found = known_.find(producer);
    return found == known_.end() ? nullptr : &found->second;
  }
  void took(const Producer& producer, std::uint64_t up_to, std::span<const std::uint64_t> refused) {
    State& state = at(producer);
    state.taken = std::max(state.taken, up_to);
    state.refused.insert(state.refused.end(), refused.begin(), refused.end());
    // Nobody has more than this unsettled.
    std::erase_if(state.refused, [&state](std::uint64_t number) {
      return number + 2 * runtime::kPublishWindowMessages < state.taken;
    });
  }
  // From another replica, in any order and perhaps known already.
  void add_refused(const Producer& producer, std::span<const std::uint64_t> refused) {
    if (refused.empty()) return;
    std::vector<std::uint64_t>& all = at(producer).refused;
    all.insert(all.end(), refused.begin(), refused.end());
    std::sort(all.begin(), all.end());
    all.erase(std::unique(all.begin(), all.end()), all.end());
  }
  void applied(const Producer& producer, std::uint64_t up_to) {
    State& state = at(producer);
    state.applied = std::max(state.applied, up_to);
    state.taken = std::max(state.taken, up_to);
  }
  // What was taken and not committed may never be: it is taken again when it comes again.
  void forget_taken() {
    for (auto at = known_.begin(); at != known_.end();) {
      State& state = at->second;
      state.taken = state.applied;
      std::erase_if(state.refused, [&state](std::uint64_t one) { return one > state.applied; });
      at = state.applied == 0 ? known_.erase(at) : std::next(at);
    }
  }
  void forget(const Producer& producer) { known_.erase(producer); }
  void clear() { known_.clear(); }
  const std::map<Producer, State>& all() const { return known_; }

 private:
  std::map<Producer, State> known_;
};

}  // namespace ringtail::queue
