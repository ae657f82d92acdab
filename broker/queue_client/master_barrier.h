// Waits until other shards have acted on the changes of master that this shard knows of. A wait is
// for an index of the metadata log, so all queues that moved together share one round trip.
//
// It relies on the order of all letters from one shard to another: an answer arrives behind the
// deliveries, claims and publishes that preceded it. The index of retained MQTT messages uses the
// same rounds to wait for the publishes that were routed before a subscription.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/queue_client/letter_kinds.h"
#include "broker/queue_client/peers.h"
#include "broker/runtime/shard.h"
#include "cluster/metadata/view.h"
#include "queue/common/waiter.h"

namespace ringtail::broker {

// kAwaitMasters, and its answer kMastersKnown.
struct MasterBarrierLetter : runtime::Letter {
  explicit MasterBarrierLetter(BrokerLetterKind what) : Letter(what) {}
  std::uint64_t index = 0;
  bool claims = false;        // the shard's sessions must also have made their claims
  std::uint64_t applied = 0;  // in the answer: the index that the shard has reached
};

// One for each shard, on its thread. It wakes waiters at the end of a turn.
class MasterBarrier final : public runtime::Actor, private runtime::TurnTask {
 public:
  MasterBarrier(runtime::Shard& shard, const cluster::metadata::View& view, const Peers& peers);
  ~MasterBarrier() override;

  // RC1. Until the sessions of every reachable shard have made their claims.
  void await_claims(queue::Waiter& waiter);
  // RC6. Until that former master has stepped down. False: its node is out of reach.
  bool await_step_down(const runtime::Address& master, queue::Waiter& waiter);
  // Wakes `sender` once before this shard's next answer, so that what it sends precedes the answer.
  void before_answering(queue::Waiter& sender) { senders_.push_back(sender); }
  // The view has reached a higher index.
  void metadata_applied();

  void receive(runtime::LetterPtr letter) noexcept override;

 private:
  struct Awaited {
    cluster::metadata::Life life = 0;
    std::uint64_t silent_ms = 0;
  };
  struct Round {
    std::map<runtime::Address, Awaited> awaited;
    std::uint64_t applied = 0;  // the highest index in the answers
    std::uint64_t waited_ms = 0;
    queue::Waiters waiters;
  };
  // The index, and the former master's shard; none: the round awaits claims.
  using RoundKey = std::pair<std::uint64_t, std::optional<runtime::Address>>;
  struct Question {
    runtime::Address from;
    std::uint64_t index = 0;
    bool claims = false;
    std::optional<std::uint64_t> reached_at = {};  // the view's index when it first had `index`
    bool ready = false;  // nothing held it back at the end of the last turn
    std::uint64_t waited_ms = 0;
  };

  // The node's incarnation; none: it is down or out of reach.
  std::optional<cluster::metadata::Life> reachable(runtime::NodeId id) const;
  void ask(const RoundKey& key, const runtime::Address& to, cluster::metadata::Life life);
  void take_answer(const MasterBarrierLetter& answer);
  bool may_answer(const Question& question) const;
  void send_answers();
  void tick();
  void turn_end() noexcept override;

  runtime::Shard& shard_;
  const cluster::metadata::View& view_;
  const Peers& peers_;
  const runtime::Address address_;
  const std::unique_ptr<runtime::Timer> timer_;
  bool ticking_ = false;
  // All up to here is applied. The view's own index runs ahead during a sliced change.
  std::uint64_t applied_index_ = view_.log_index();
  std::map<RoundKey, Round> rounds_;
  std::vector<Question> questions_;
  queue::Waiters senders_;
};

}  // namespace ringtail::broker
