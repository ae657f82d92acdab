// The first phase of a new master: it collects the sessions' claims, gives them back their
// deliveries and restores their consumers. Other requests wait until then.
// docs/decisions/0080-reclaiming-deliveries.md numbers the rules (RC1 ...).
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "queue/mirror/copy.h"
#include "queue/mirror/master.h"

namespace ringtail::queue {

// Owned by its MirroredQueue, and destroyed before the master.
class Reclamation {
 public:
  // Whether a new master of this queue has such a phase.
  static bool applies(const Copy& copy);

  Reclamation(Copy& copy, Master& master);
  Reclamation(const Reclamation&) = delete;
  Reclamation& operator=(const Reclamation&) = delete;

  void handle(runtime::LetterPtr request);
  void peer_down(runtime::NodeId peer);
  // Does one turn's work. True: finish() is due.
  bool advance();
  // The master serves from here on. If this comes early, claims that are still missing or whose
  // messages are still on the disk are not granted.
  void finish();
  // Instead of finish(), when the master ends. Returns the requests that have waited.
  std::vector<runtime::LetterPtr> take_deferred() { return std::exchange(deferred_, {}); }

 private:
  enum class Phase : std::uint8_t { kCollecting, kCollected, kTakingOut };

  struct Claimant {
    std::uint64_t held_epoch = 0;
    std::vector<Claim> claims;
    bool complete = false;
  };
  struct Grant {
    runtime::Address channel;
    Claim claim;
  };

  bool must_wait(const runtime::Letter& request);
  void judge_claims();
  bool grant(const runtime::Address& channel, const Claimant& claimant);
  // Takes up to `limit` messages out of the queue's order. True: no granted one is left there.
  bool take_out(std::size_t limit);
  void correct_flags();
  void restore_consumers();
  void repeat_settlement(const Grant& settled);

  Copy& copy_;
  Master& master_;
  QueueParts& queue_;
  const std::uint64_t epoch_;
  Waiter on_collected_;
  Phase phase_ = Phase::kCollecting;
  bool defers_publishes_ = false;
  std::map<runtime::Address, Claimant> claimants_;
  std::map<Position, Grant> wanted_;  // not taken out yet
  std::vector<Grant> taken_;
  std::map<std::uint64_t, DeliveredSet> reports_;  // of former masters, by their epochs
  std::vector<runtime::LetterPtr> deferred_;
};

}  // namespace ringtail::queue
