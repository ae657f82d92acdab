// Pauses and resumes the deliveries of a queue.
#include "broker/http/queue_access.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/runtime/feature_level.h"

namespace ringtail::broker::http {

namespace {

template <bool Pause>
Response set_queue_paused(Call& call) {
  using cluster::metadata::Outcome;
  Call::QueuePtr queue;
  if (auto refusal = open_queue(call, amqp::Permission::kConfigure, queue)) return *refusal;
  if (queue->type().is_log) {
    return bad_request(amqp::queue_text(queue->vhost, queue->name) +
                       " is a stream, and only classic and quorum queues can be paused");
  }
  bool enabled = false;
  call.read(
      [&](const auto& view) { enabled = view.feature_level() >= runtime::kQueueFeaturesLevel; });
  if (!enabled) {
    return bad_request(
        "pausing a queue needs the feature flag queue_features: run enable_feature_flag all");
  }
  // Proposed even if this node sees the queue in that state, because its view may be behind.
  const Outcome outcome =
      call.propose(cluster::metadata::PauseQueue{queue->vhost, queue->name, queue->qid, Pause})
          .outcome;
  return outcome == Outcome::kNoDestination ? not_found() : no_content();
}

}  // namespace

void add_pause_routes(Router& router) {
  router.add({"PUT", "/api/queues/{vhost}/{queue}/pause", Access::kVhost, set_queue_paused<true>,
              own_route("Stops a queue's deliveries",
                        "Needs the configure permission. Returns 204, also if nothing changes.")});
  router.add({"PUT", "/api/queues/{vhost}/{queue}/resume", Access::kVhost, set_queue_paused<false>,
              own_route("Resumes a queue's deliveries",
                        "Needs the configure permission. Returns 204, also if nothing changes.")});
}

}  // namespace ringtail::broker::http
