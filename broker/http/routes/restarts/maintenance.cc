// Maintenance mode: the routes behind ringtailctl's drain and revive.
#include <fmt/format.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "broker/http/body.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/runtime/config/config.h"
#include "broker/runtime/shard.h"
#include "broker/session/connection/connection_set.h"
#include "broker/shard/broker_shard.h"
#include "broker/shard/client_drain.h"
#include "broker/shard/listener.h"
#include "broker/shard/master_transfers.h"
#include "cluster/metadata/placement/mirror_placement.h"
#include "cluster/metadata/store.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker::http {

namespace {

using cluster::metadata::NodeUse;
using cluster::metadata::QueueRecord;

// A request waits this long for the drain to finish. HTTP clients often give up after 10 s.
constexpr std::uint64_t kDrainAnswerMs = 4000;

struct DrainProgress {
  bool drained = true;
  std::size_t connections = 0;
  std::size_t interrupted = 0;
  std::optional<runtime::ShardId> busy_shard;
  std::uint64_t now_ms = 0;
};

DrainProgress drain_progress(Call& call) {
  DrainProgress progress;
  call.on_every_shard([&](BrokerShard& shard) {
    progress.drained = progress.drained && shard.connections().drained();
    progress.connections += shard.client_drain().connections_left();
    progress.interrupted += shard.client_drain().interrupted();
    if (shard.client_drain().running()) progress.busy_shard = shard.shard().id();
    progress.now_ms = shard.shard().env().clock().monotonic_ms();
  });
  return progress;
}

void await_drain(Call& call, std::uint64_t until_ms) {
  const auto await_tick = [](BrokerShard& shard, std::function<void()> done) {
    shard.client_drain().after_next_tick(std::move(done));
  };
  while (!call.failed() && !call.gateway().stopping()) {
    const DrainProgress progress = drain_progress(call);
    if (!progress.busy_shard || progress.now_ms >= until_ms) return;
    if (!call.gateway().on_shard_later(*progress.busy_shard, await_tick).ok()) return;
  }
}

// The number of replicated queues whose master is on this node.
std::size_t still_led(Call& call) {
  std::size_t count = 0;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    shard.view().for_each_queue([&](const std::shared_ptr<const QueueRecord>& record) {
      const bool led = record->view != nullptr && !record->view->vacant() && wish_of(*record);
      if (led && record->home == shard.shard().node()) ++count;
    });
  });
  return count;
}

std::shared_ptr<const cluster::metadata::NodeRecord> own_node_record(Call& call) {
  std::shared_ptr<const cluster::metadata::NodeRecord> own;
  call.on_shard(runtime::ShardId{0},
                [&](BrokerShard& shard) { own = shard.view().node(shard.shard().node()); });
  return own;
}

Response show_drain(Call& call) {
  const auto own = own_node_record(call);
  if (own == nullptr) return failure(503, "app", "the node is in no cluster at present");
  const DrainProgress progress = drain_progress(call);
  return json_response({{"node", own->name},
                        {"drained", progress.drained},
                        {"queues_led", still_led(call)},
                        {"finished", progress.drained && !progress.busy_shard},
                        {"connections", progress.connections},
                        {"interrupted", progress.interrupted}});
}

void use_node(Call& call, NodeUse use) {
  if (const auto own = own_node_record(call)) {
    call.propose(cluster::metadata::UseNode{own->id, own->life, use});
  }
}

std::uint64_t drain_time_ms(Body& body, const char* key, std::uint64_t max_s) {
  const std::int64_t seconds = body.integer(key, 0);
  if (seconds < 0 || std::cmp_greater(seconds, max_s)) {
    body.fail(fmt::format("{} must be 0 to {} seconds, not {}", key, max_s, seconds));
  }
  return static_cast<std::uint64_t>(seconds) * 1000;
}

DrainLimits requested_drain_limits(const Call& call, Body& body) {
  const DrainLimits limits{
      body.has("grace_period")
          ? drain_time_ms(body, "grace_period", runtime::Config::kDrainGracePeriodMaxS)
          : call.config().drain_grace_period_s * 1000};
  const std::uint64_t timeout_ms = drain_time_ms(body, "timeout", UINT32_MAX);
  return timeout_ms == 0 ? limits : limits.within(timeout_ms);
}

// False: the node was revived meanwhile.
bool transfer_masters_away(Call& call, std::uint64_t limit_ms) {
  const auto revived = std::make_shared<bool>(false);
  const runtime::Status status = call.gateway().on_shard_later(
      runtime::ShardId{0}, [revived, limit_ms](BrokerShard& shard, std::function<void()> done) {
        shard.master_transfers().start(limit_ms, [revived, done = std::move(done)](bool cancelled) {
          *revived = cancelled;
          done();
        });
      });
  return !status.ok() || !*revived;
}

Response drain(Call& call) {
  Body body(call.request());
  const DrainLimits limits = requested_drain_limits(call, body);
  if (!body.ok()) return body.fault();
  const std::uint64_t answer_at_ms = drain_progress(call).now_ms + kDrainAnswerMs;
  if (transfer_masters_away(call, limits.step_ms)) {
    call.on_every_shard([&](BrokerShard& shard) { shard.client_drain().set_limits(limits); });
    use_node(call, NodeUse::kDrained);
    await_drain(call, answer_at_ms);
  }
  return show_drain(call);
}

Response revive(Call& call) {
  call.on_shard(runtime::ShardId{0}, [](BrokerShard& shard) { shard.master_transfers().cancel(); });
  use_node(call, NodeUse::kOpen);
  // Another process may have taken a port meanwhile.
  runtime::Status listening;
  call.on_shard(runtime::ShardId{0}, [&listening](BrokerShard& shard) {
    if (shard.listener() != nullptr) listening = shard.listener()->resume();
  });
  if (listening.ok()) return show_drain(call);
  return failure(listening.code() == runtime::Code::kInvalid ? 400 : 503, "app", listening.text());
}

}  // namespace

void add_maintenance_routes(Router& router) {
  router.add({"GET", "/api/app/drain", Access::kAdministrator, show_drain,
              own_route("Shows the progress of a drain",
                        "Returns `node`, `drained`, the remaining masters as `queues_led`, the "
                        "`connections` that are yet to be closed, those closed with work "
                        "outstanding as `interrupted`, and `finished`.")});
  router.add({"POST", "/api/app/drain", Access::kAdministrator, drain,
              own_route("Begins maintenance mode",
                        "Optional body, in seconds: `grace_period` for acknowledgements, and a "
                        "`timeout` for the whole drain. Waits up to 4 s for the clients, and "
                        "answers like `GET`. `/api/nodes` shows `being_drained`.")});
  router.add({"POST", "/api/app/revive", Access::kAdministrator, revive,
              own_route("Ends maintenance mode", "Answers like `GET /api/app/drain`.")});
}

}  // namespace ringtail::broker::http
