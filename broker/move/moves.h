// The moves that run on a shard, and the reports of the latest ones that have ended. They are not
// persisted. The HTTP API uses those of shard 0.
#pragma once

#include <list>
#include <string_view>
#include <vector>

#include "broker/move/move.h"
#include "broker/move/status.h"
#include "broker/queue_client/queue_calls.h"
#include "broker/runtime/status.h"
#include "broker/session/services.h"

namespace ringtail::broker {

// Owned by its BrokerShard.
class Moves {
 public:
  Moves(const SessionServices& services, QueueCalls& calls) : services_(services), calls_(calls) {}

  // The caller has checked the request. It fails if too many moves are running.
  runtime::Result<MoveStatus> start(MoveRequest request, runtime::Qid source);
  std::vector<MoveStatus> of_queue(std::string_view vhost, std::string_view source) const;
  // False: that queue has no such move.
  bool cancel(std::string_view vhost, std::string_view source, std::string_view id);
  void cancel_all();
  void peer_changed(runtime::NodeId node);

 private:
  const SessionServices& services_;
  QueueCalls& calls_;
  std::list<Move> moves_;  // oldest first
};

}  // namespace ringtail::broker
