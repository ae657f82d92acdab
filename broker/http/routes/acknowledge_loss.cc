// Acknowledging that queues may have lost messages, which ends the alert and the failing check.
#include <fmt/format.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "broker/codec/amqp091/errors.h"
#include "broker/http/body.h"
#include "broker/http/losses.h"
#include "broker/http/router.h"
#include "broker/runtime/log/log.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker::http {

namespace {

// Answers with the queues whose loss this request has acknowledged.
Response acknowledge_losses_of(Call& call, const std::vector<Call::QueuePtr>& queues) {
  if (!has_loss_protection(call)) {
    return bad_request(
        "acknowledging a loss needs the feature flag loss_protection: run enable_feature_flag all");
  }
  std::vector<cluster::metadata::Command> commands;
  commands.reserve(queues.size());
  for (const Call::QueuePtr& queue : queues) {
    commands.emplace_back(cluster::metadata::AcknowledgeLoss{queue->vhost, queue->name, queue->qid,
                                                             queue->view->loss.epoch()});
  }
  const auto outcomes = call.propose_all(commands);
  Json acknowledged = Json::array();
  for (std::size_t at = 0; at < outcomes.size(); ++at) {
    if (outcomes[at] != cluster::metadata::Outcome::kDone) continue;
    const cluster::metadata::QueueRecord& queue = *queues[at];
    runtime::log(runtime::LogLevel::kInfo, "cluster",
                 "the possible loss of messages of {} in epoch {} was acknowledged",
                 amqp::queue_text(queue.vhost, queue.name), queue.view->loss.epoch());
    acknowledged.push_back(
        {{"vhost", queue.vhost}, {"name", queue.name}, {"lossy_epoch", queue.view->loss.epoch()}});
  }
  return json_response(acknowledged);
}

Response acknowledge_loss(Call& call) {
  Call::QueuePtr queue;
  call.read([&](const auto& view) { queue = view.queue(call.part(0), call.part(1)); });
  if (queue == nullptr) return not_found();
  const std::uint64_t epoch = queue->view == nullptr ? 0 : queue->view->loss.epoch();
  Body body(call.request());
  const std::int64_t seen = body.integer("lossy_epoch", static_cast<std::int64_t>(epoch));
  if (!body.ok()) return body.fault();
  if (epoch == 0 && queue->view != nullptr && queue->view->needs_promotion()) {
    return bad_request("no possible loss is recorded yet: the queue waits for promote_replica");
  }
  if (epoch == 0) return bad_request("no possible loss is recorded for the queue");
  if (static_cast<std::uint64_t>(seen) != epoch) {
    return failure(409, "conflict",
                   fmt::format("the queue's lossy_epoch is {}, not {}", epoch, seen));
  }
  return acknowledge_losses_of(call, {queue});
}

Response acknowledge_all_losses(Call& call) {
  return acknowledge_losses_of(call, unacknowledged_losses(call));
}

}  // namespace

void add_loss_routes(Router& router) {
  constexpr Access kAdmin = Access::kAdministrator;
  router.add({"POST", "/api/queues/{vhost}/{queue}/acknowledge-loss", kAdmin, acknowledge_loss,
              own_route("Acknowledges a queue's possible loss of messages",
                        "Body: optionally `lossy_epoch`; 409 if the queue has another. Lists the "
                        "queues that changed.")});
  router.add(
      {"POST", "/api/queues/acknowledge-losses", kAdmin, acknowledge_all_losses,
       own_route(
           "Acknowledges the possible losses of all queues, and lists the queues that changed")});
}

}  // namespace ringtail::broker::http
