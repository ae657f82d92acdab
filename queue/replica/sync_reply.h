// A master's answers to one joining replica (sync_request.h). Each request is answered once. From
// before an answer is read until it has arrived, it counts against a window that all catch-ups from
// this shard to that node share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "queue/replica/membership.h"

namespace ringtail::queue {

// Owned by a donor, on its master's shard.
class SyncReply {
 public:
  enum class Request : std::uint8_t {
    kNew,          // it replaces the previous one
    kInProgress,   // a repeat, to be ignored
    kAlreadySent,  // a repeat, to be answered with a notice only
  };

  SyncReply(Membership& own, runtime::NodeId to);

  Request receive(std::uint64_t number, bool repeated);
  // Returns whether an answer of about this size may be prepared. If not, the replica gets a turn
  // when it may.
  bool reserve(std::size_t bytes);
  // The answer has just been posted.
  void sent(std::size_t bytes);
  // The answer cannot be prepared. A repeat of the request counts as a new one.
  void abandon();
  // Frees the window if the answer has arrived. Call it in each turn.
  void release_if_arrived();

 private:
  enum class State : std::uint8_t { kIdle, kWaiting, kPreparing, kSent };

  Membership& own_;
  const runtime::NodeId to_;
  State state_ = State::kIdle;
  std::uint64_t number_ = 0;
  std::uint64_t link_position_ = 0;  // of the end of the answer
  std::optional<store::WriteWindow::Share> share_;
};

}  // namespace ringtail::queue
