// Starts, lists and cancels moves and redrives. Each runs on the node that was asked to start it.
#include "broker/move/moves.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/http/body.h"
#include "broker/http/declaring.h"
#include "broker/http/queue_access.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/shard/broker_shard.h"

namespace ringtail::broker::http {

namespace {

Json move_json(const Call& call, const MoveStatus& status) {
  const MoveRequest& request = status.request;
  Json kept = Json::array();
  for (const auto& [key, count] : status.kept_by_reason) {
    const auto& [reason, destination] = key;
    kept.push_back({{"reason", keep_reason_name(reason)},
                    {"queue", destination.empty() ? Json() : Json(destination)},
                    {"description", keep_reason_text(reason, destination)},
                    {"messages", count}});
  }
  return {{"id", status.id},
          {"type", request.destination ? "move" : "redrive"},
          {"vhost", request.vhost},
          {"source", request.source},
          {"destination", request.destination ? Json(*request.destination) : Json()},
          {"user", request.user},
          {"node", call.config().node_name},
          {"state", move_state_name(status.state)},
          {"total", status.total ? Json(*status.total) : Json()},
          {"moved", status.moved},
          {"kept", status.kept},
          {"kept_details", std::move(kept)},
          {"error", status.error.empty() ? Json() : Json(status.error)},
          {"started_at", status.started_at_ms},
          {"ended_at", status.active() ? Json() : Json(status.ended_at_ms)}};
}

// The queue need not exist any more.
std::optional<Response> refuse_move_reader(Call& call) {
  return refusal_of(call, call.part(0), [&call](const Declarer& who) {
    return refuse_permission(who, amqp::Permission::kRead, "queue", call.part(1));
  });
}

Json local_moves(Call& call) {
  std::vector<MoveStatus> here;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    here = shard.moves().of_queue(call.part(0), call.part(1));
  });
  Json moves = Json::array();
  for (const MoveStatus& status : here) moves.push_back(move_json(call, status));
  return moves;
}

// Newest first.
Json cluster_moves(Call& call) {
  Json moves = local_moves(call);
  for (const Call::Share& share : call.ask_others()) {
    if (share.status != 200 || !share.json.is_array()) continue;
    moves.insert(moves.end(), share.json.begin(), share.json.end());
  }
  std::stable_sort(moves.begin(), moves.end(), [](const Json& left, const Json& right) {
    return left["started_at"] > right["started_at"];
  });
  return moves;
}

Response list_moves(Call& call) {
  if (auto refusal = refuse_move_reader(call)) return *refusal;
  return json_response(cluster_moves(call));
}

// The reply of the node that has the move, if it is another one.
Response ask_move_owner(Call& call) {
  for (const Call::Share& share : call.ask_others()) {
    if (share.status == 200) return json_response(share.json);
    if (share.status == 204) return no_content();
  }
  if (!call.silent_nodes().empty()) {
    return failure(503, "service_unavailable", "a node that may have the move did not reply");
  }
  return failure(
      404, "not_found",
      fmt::format("no running node has move '{}'; a move ends when its node stops", call.part(2)));
}

Response get_move(Call& call) {
  if (auto refusal = refuse_move_reader(call)) return *refusal;
  for (const Json& move : local_moves(call)) {
    if (move["id"] == call.part(2)) return json_response(move);
  }
  return ask_move_owner(call);
}

Response cancel_move(Call& call) {
  if (auto refusal = refuse_move_reader(call)) return *refusal;
  bool found = false;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    found = shard.moves().cancel(call.part(0), call.part(1), call.part(2));
  });
  return found ? no_content() : ask_move_owner(call);
}

std::optional<Response> refuse_move(BrokerShard& shard, const MoveRequest& request) {
  if (!request.destination) return std::nullopt;
  if (request.destination == request.source) {
    return bad_request("the destination must differ from the source");
  }
  const auto destination = shard.view().queue(request.vhost, *request.destination);
  if (destination == nullptr) {
    return amqp_failure(amqp::not_found_queue(request.vhost, *request.destination));
  }
  if (const Refusal internal = refuse_internal_queue(*destination))
    return bad_request(internal->text);
  return std::nullopt;
}

// Two moves from one queue would lose nothing, but would mix up the order.
std::optional<Response> refuse_second_move(Call& call) {
  for (const Json& move : cluster_moves(call)) {
    if (!move["ended_at"].is_null()) continue;
    return failure(409, "conflict",
                   fmt::format("move {} from this queue is still running", move.value("id", "")));
  }
  return std::nullopt;
}

Response start_move_job(Call& call, Body& body, std::optional<std::string> destination) {
  // The request is forwarded only to find a move that is already running.
  if (call.for_peer()) return list_moves(call);
  const std::int64_t limit = body.integer("limit", INT64_MAX);
  if (limit < 1) body.fail(fmt::format("limit must be at least 1, not {}", limit));
  if (!body.ok()) return body.fault();
  Call::QueuePtr source;
  if (auto refusal = open_queue(call, amqp::Permission::kRead, source)) return *refusal;
  if (const Refusal refusal = refuse_for_stream("moving messages", *source)) {
    return bad_request(refusal->text + ": a shovel can copy them");
  }
  const MoveRequest request{
      source->vhost,          source->name,
      std::move(destination), static_cast<std::uint64_t>(limit),
      call.user().name,       call.is_local_operator() || call.authorised_externally()};
  if (const Refusal denied = call.check(request.vhost, [&request](const Declarer& who) {
        return refuse_move_access(who, request.source);
      })) {
    return access_failure(*denied);
  }
  std::optional<Response> refusal;
  call.on_shard(runtime::ShardId{0},
                [&](BrokerShard& shard) { refusal = refuse_move(shard, request); });
  if (!refusal) refusal = refuse_second_move(call);
  if (refusal) return *refusal;
  runtime::Result<MoveStatus> started = runtime::Status(runtime::Code::kUnavailable, "");
  call.on_shard(runtime::ShardId{0},
                [&](BrokerShard& shard) { started = shard.moves().start(request, source->qid); });
  if (!started.ok()) return failure(503, "service_unavailable", started.status().text());
  call.add_audit_detail(fmt::format(
      "move {} of {} messages to {}", started.value().id,
      limit == INT64_MAX ? "all" : fmt::format("up to {}", limit),
      request.destination ? fmt::format("queue '{}'", *request.destination) : "where they died"));
  return json_response(move_json(call, started.value()), 202);
}

Response start_move(Call& call) {
  Body body(call.request());
  allow_only(body, {"destination", "limit"});
  const Json* const destination = body.find("destination");
  if (destination == nullptr || !destination->is_string() ||
      destination->get_ref<const std::string&>().size() > runtime::kShortStringMax) {
    body.fail("destination must be the name of a queue");
  }
  return start_move_job(call, body, body.text("destination", ""));
}

Response start_redrive(Call& call) {
  Body body(call.request());
  allow_only(body, {"limit"});
  return start_move_job(call, body, std::nullopt);
}

}  // namespace

void add_move_routes(Router& router) {
  router.add({"POST", "/api/queues/{vhost}/{queue}/move", Access::kVhost, start_move,
              own_route("Begins to move ready messages to another queue",
                        "Needs read permission on the queue and write permission on `amq.default`. "
                        "Body: `destination` and, optionally, `limit`. Returns 202 with the "
                        "[move](#browsing-and-moves), or 409 if one is running.")});
  router.add(
      {"POST", "/api/queues/{vhost}/{queue}/redrive", Access::kVhost, start_redrive,
       own_route("Begins to return dead letters to their queues",
                 "Body: optionally `limit`. Permissions and responses are those of `move`.")});
  router.add({"GET", "/api/queues/{vhost}/{queue}/moves", Access::kVhost, list_moves,
              own_route("Lists running and recent moves from a queue, newest first",
                        "Needs the read permission.")});
  router.add({"GET", "/api/queues/{vhost}/{queue}/moves/{id}", Access::kVhost, get_move,
              own_route("Shows a move", "Needs the read permission.")});
  router.add({"DELETE", "/api/queues/{vhost}/{queue}/moves/{id}", Access::kVhost, cancel_move,
              own_route("Stops a move after its current batch", "Needs the read permission.")});
}

}  // namespace ringtail::broker::http
