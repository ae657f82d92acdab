// One move or redrive. It takes a batch from the source queue, sends it to the destinations, and
// acknowledges each message when its destination has confirmed it. Until then, and until the end
// for messages that cannot be moved, the source holds the message. If this node stops, the source
// puts back what it holds, so a failure can duplicate messages but cannot lose them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/move/destination.h"
#include "broker/move/status.h"
#include "broker/queue_client/queue_calls.h"
#include "broker/runtime/letter.h"
#include "broker/runtime/shard.h"
#include "broker/runtime/timer.h"
#include "broker/session/services.h"
#include "broker/topology/declarations.h"
#include "queue/common/letters.h"

namespace ringtail::broker {

// Checks that the user may read the source and publish to queues by name.
Refusal refuse_move_access(const Declarer& who, const std::string& source);

// An actor on the shard of its Moves, which own it.
class Move final : public runtime::Actor,
                   private MoveDestination::Owner,
                   private runtime::TurnTask {
 public:
  // It starts at the end of the turn.
  Move(const SessionServices& services, QueueCalls& calls, MoveStatus status, runtime::Qid source);
  ~Move() override;
  Move(const Move&) = delete;
  Move& operator=(const Move&) = delete;

  const MoveStatus& status() const { return status_; }
  // It ends when the messages that it has sent are confirmed.
  void cancel() { stop(MoveState::kCancelled, ""); }
  bool may_be_destroyed() const;
  // The link session with that node has ended or begun.
  void peer_changed(runtime::NodeId peer) {
    if (peer == link_.address.node) link_.interrupted = true;
  }

  void receive(runtime::LetterPtr letter) noexcept override;

 private:
  enum class Phase : std::uint8_t { kSending, kTaking, kReleasing, kEnded };
  // If any of this changes, requests to the source may be lost and its held messages ready again.
  struct SourceLink {
    runtime::Address address;
    std::uint64_t epoch = 0;
    std::uint64_t own_life = 0;
    bool reachable = false;
    // Incarnations cannot tell this: the metadata may show a new one before the old session ends.
    bool interrupted = false;
    bool operator==(const SourceLink&) const = default;
  };

  void turn_end() noexcept override;
  void on_moved(std::vector<queue::DeliveryToken> tokens) override;
  void on_kept(KeepReason reason, const std::string& destination, std::size_t count) override;

  bool is_transferring() const;
  void tick();
  void send_unless_held();
  void take_next();
  void taken(queue::Taken& batch);
  void assign(queue::Delivery delivery);
  // Null: there is no such queue.
  MoveDestination* destination_named(const std::string& name);
  void stop(MoveState outcome, std::string error);
  void release();
  void end();

  // Null: it has been deleted.
  MoveDestination::RecordPtr source() const;
  SourceLink current_link() const;
  bool source_is_lost() const;
  void post(std::unique_ptr<queue::QueueLetter> letter);
  std::uint64_t now_ms() const { return services_.shard.env().clock().monotonic_ms(); }

  const SessionServices& services_;
  QueueCalls& calls_;
  const runtime::Address address_;
  const runtime::Qid qid_;
  MoveStatus status_;
  Phase phase_ = Phase::kSending;
  MoveState outcome_ = MoveState::kRunning;  // anything else: it takes no more messages
  SourceLink link_;                          // at the last request
  queue::RequestId request_ = 0;
  std::uint64_t up_to_ = 0;
  std::uint64_t passed_ = 0;
  bool source_drained_ = false;
  std::uint64_t progress_at_ms_ = 0;
  std::map<std::string, MoveDestination> destinations_;
  std::unique_ptr<runtime::Timer> timer_;
};

}  // namespace ringtail::broker
