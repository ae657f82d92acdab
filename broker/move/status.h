// What a move or redrive is asked to do, and how far it has got.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace ringtail::broker {

inline constexpr std::uint64_t kMoveAll = std::numeric_limits<std::uint64_t>::max();

struct MoveRequest {
  std::string vhost;
  std::string source;
  std::optional<std::string> destination;  // none: a redrive
  std::uint64_t limit = kMoveAll;          // counts the messages that are kept, too
  std::string user;
  bool unchecked = false;  // by the local operator, or allowed at its start by an external back end
};

enum class MoveState : std::uint8_t { kRunning, kBlocked, kFinished, kCancelled, kFailed };

// Why a message stays in the source queue.
enum class KeepReason : std::uint8_t {
  kNoDeath,
  kSameQueue,
  kQueueMissing,
  kQueueFull,
  kQueueUnavailable,
  kRejected,
};

struct MoveStatus {
  std::string id;
  MoveRequest request;
  MoveState state = MoveState::kRunning;
  std::optional<std::uint64_t> total = {};  // none until the source has replied
  std::uint64_t moved = 0;
  std::uint64_t kept = 0;
  // By reason and destination. The destination is empty if there is none, or there are too many.
  std::map<std::pair<KeepReason, std::string>, std::uint64_t> kept_by_reason = {};
  std::string error = {};
  std::uint64_t started_at_ms = 0;  // since 1970
  std::uint64_t ended_at_ms = 0;

  bool active() const { return state == MoveState::kRunning || state == MoveState::kBlocked; }
};

std::string_view move_state_name(MoveState state);
std::string_view keep_reason_name(KeepReason reason);
// A phrase for people, such as "queue 'work' is full".
std::string keep_reason_text(KeepReason reason, std::string_view destination);

}  // namespace ringtail::broker
