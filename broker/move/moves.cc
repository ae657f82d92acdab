#include "broker/move/moves.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <utility>

namespace ringtail::broker {

namespace {

constexpr std::ptrdiff_t kRunningMovesMax = 16;
constexpr std::size_t kListedMovesMax = 100;

bool is_move_of(const Move& move, std::string_view vhost, std::string_view source) {
  return move.status().request.vhost == vhost && move.status().request.source == source;
}

}  // namespace

runtime::Result<MoveStatus> Moves::start(MoveRequest request, runtime::Qid source) {
  const auto running = [](const Move& move) { return !move.may_be_destroyed(); };
  if (std::count_if(moves_.begin(), moves_.end(), running) >= kRunningMovesMax) {
    return runtime::Status(
        runtime::Code::kUnavailable,
        fmt::format("this node already runs {} moves, which is the limit", kRunningMovesMax));
  }
  if (moves_.size() >= kListedMovesMax) {
    moves_.erase(std::find_if_not(moves_.begin(), moves_.end(), running));
  }
  runtime::Env& env = services_.shard.env();
  MoveStatus status{.id = fmt::format("{:016x}", env.rng().next()),
                    .request = std::move(request),
                    .started_at_ms = env.clock().wall_ms()};
  return moves_.emplace_back(services_, calls_, std::move(status), source).status();
}

std::vector<MoveStatus> Moves::of_queue(std::string_view vhost, std::string_view source) const {
  std::vector<MoveStatus> found;
  for (const Move& move : moves_) {
    if (is_move_of(move, vhost, source)) found.push_back(move.status());
  }
  return found;
}

bool Moves::cancel(std::string_view vhost, std::string_view source, std::string_view id) {
  for (Move& move : moves_) {
    if (!is_move_of(move, vhost, source) || move.status().id != id) continue;
    move.cancel();
    return true;
  }
  return false;
}

void Moves::cancel_all() {
  for (Move& move : moves_) move.cancel();
}

void Moves::peer_changed(runtime::NodeId node) {
  for (Move& move : moves_) move.peer_changed(node);
}

}  // namespace ringtail::broker
