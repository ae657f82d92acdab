// Super streams: a direct exchange that is bound to one stream for each partition.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/http/body.h"
#include "broker/http/declaring.h"
#include "broker/http/queue_access.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/runtime/text/parse_number.h"
#include "broker/topology/channel_names.h"
#include "broker/topology/services.h"
#include "cluster/metadata/queue_settings.h"

namespace ringtail::broker::http {

namespace {

constexpr std::string_view kSuperStreamMark = "x-super-stream";
constexpr std::string_view kPartitionOrder = "x-stream-partition-order";

struct SuperStream {
  cluster::metadata::ExchangeRecord exchange;
  std::vector<std::string> keys;          // of the partitions, in their order
  cluster::metadata::QueueRecord common;  // a partition, without its name

  cluster::metadata::QueueRecord partition(const std::string& key) const {
    cluster::metadata::QueueRecord record = common;
    record.name = exchange.name + "-" + key;
    return record;
  }
};

std::vector<std::string> read_partition_keys(Body& body, std::uint64_t limit) {
  if (body.has("partitions") == body.has("binding-keys")) {
    body.fail("exactly one of partitions and binding-keys is required");
    return {};
  }
  std::vector<std::string> keys = body.words("binding-keys");
  const std::int64_t count = body.integer("partitions", std::ssize(keys));
  if (count < 1 || std::cmp_greater(count, limit)) {
    body.fail(
        fmt::format("the number of partitions must be from 1 to {} "
                    "(stream.max_super_stream_partitions), not {}",
                    limit, count));
    return {};
  }
  while (std::ssize(keys) < count) keys.push_back(std::to_string(keys.size()));
  std::set<std::string_view> seen;
  for (const std::string& key : keys) {
    if (key != clean_name(key)) body.fail("a binding key contains a line break");
    if (!seen.insert(key).second) body.fail(fmt::format("binding key '{}' is repeated", key));
  }
  return keys;
}

// As in the stream protocol, the names lack "x-" and numbers may be text.
std::string read_partition_arguments(Body& body) {
  std::vector<std::string_view> known;
  for (const auto* setting : queue_settings(cluster::metadata::SettingOrder::kListing)) {
    if (setting->argument.stream_protocol) known.push_back(setting->key());
  }
  amqp::FieldTable table;
  table.set("x-queue-type", "stream");
  const amqp::FieldTable given = decoded(body.arguments("arguments"));
  for (const amqp::FieldEntry& entry : given.entries()) {
    if (std::ranges::count(known, entry.name) == 0) {
      body.fail(fmt::format("unknown argument '{}': the arguments are {}", entry.name,
                            fmt::join(known, ", ")));
      break;
    }
    std::int64_t number = 0;
    if (runtime::parse_number(entry.value.as_text().value_or(""), number)) {
      table.set("x-" + entry.name, number);
    } else {
      table.set("x-" + entry.name, entry.value);
    }
  }
  return table.encode();
}

SuperStream read_super_stream(Call& call, Body& body) {
  allow_only(body, {"partitions", "binding-keys", "arguments", "node"});
  SuperStream wanted;
  wanted.exchange = {.vhost = call.part(0),
                     .name = clean_name(call.part(1)),
                     .type = "direct",
                     .durable = true,
                     .arguments = amqp::FieldTable().set(kSuperStreamMark, true).encode()};
  wanted.keys = read_partition_keys(body, call.config().stream.max_super_stream_partitions);
  wanted.common.vhost = call.part(0);
  wanted.common.durable = true;
  wanted.common.arguments = read_partition_arguments(body);
  wanted.common.home = read_home_node(call, body);
  for (const std::string& key : wanted.keys) {
    if (wanted.exchange.name.size() + 1 + key.size() <= runtime::kShortStringMax) continue;
    body.fail("the name of a partition would be longer than 255 bytes");
  }
  return wanted;
}

// Brings the decoded options into `partition`.
Refusal refuse_partition(const Declarer& who, cluster::metadata::QueueRecord& partition) {
  for (const auto permission : {amqp::Permission::kConfigure, amqp::Permission::kWrite}) {
    if (auto refusal = refuse_permission(who, permission, "queue", partition.name)) return refusal;
  }
  if (who.services.view.queue(who.vhost, partition.name) != nullptr) {
    return amqp::precondition_failed(amqp::queue_text(who.vhost, partition.name) +
                                     " already exists");
  }
  if (auto refusal = refuse_queue_name(partition.name)) return refusal;
  return refuse_new_queue(who, partition);
}

Refusal refuse_super_stream(const Declarer& who, const SuperStream& wanted) {
  const std::string& name = wanted.exchange.name;
  for (const auto permission : {amqp::Permission::kConfigure, amqp::Permission::kRead}) {
    if (auto refusal = refuse_permission(who, permission, "exchange", name)) return refusal;
  }
  if (who.services.view.exchange(who.vhost, name) != nullptr) {
    return amqp::precondition_failed(amqp::exchange_text(who.vhost, name) + " already exists");
  }
  if (auto refusal = refuse_exchange(who, wanted.exchange)) return refusal;
  // The partitions differ only in their names, so a fault in the arguments shows in the first.
  for (const std::string& key : wanted.keys) {
    cluster::metadata::QueueRecord partition = wanted.partition(key);
    if (auto refusal = refuse_partition(who, partition)) return refusal;
  }
  return std::nullopt;
}

// The checks are repeated, because the limits count the earlier partitions.
std::optional<Response> create_partition(Call& call, const SuperStream& wanted, std::size_t index,
                                         std::vector<Call::QueuePtr>& created) {
  using cluster::metadata::Outcome;
  const std::string& key = wanted.keys[index];
  cluster::metadata::QueueRecord partition = wanted.partition(key);
  const cluster::metadata::BindingRecord binding{
      .vhost = partition.vhost,
      .source = wanted.exchange.name,
      .destination = partition.name,
      .routing_key = key,
      .arguments =
          amqp::FieldTable().set(kPartitionOrder, static_cast<std::int64_t>(index)).encode()};
  if (auto refusal = refusal_of(call, partition.vhost, [&](const Declarer& who) {
        Refusal first = refuse_partition(who, partition);
        return first ? first : refuse_binding(who, binding, false);
      })) {
    return refusal;
  }
  const auto result =
      call.propose(cluster::metadata::DeclareQueue{partition, runtime::ShardId{0}, false});
  if (result.outcome == Outcome::kDone) {
    created.push_back(result.queue);
    if (call.propose(cluster::metadata::Bind{binding}).outcome == Outcome::kDone) return {};
  }
  return bad_request(fmt::format("partition '{}' cannot be created: {}", partition.name,
                                 result.outcome == Outcome::kQueueLimit
                                     ? "the vhost is at its queue limit"
                                     : "the cluster has changed meanwhile; try again"));
}

// The exchange goes last, so that a request which fails can be repeated.
std::optional<Response> remove_super_stream(Call& call, const std::string& name,
                                            const std::vector<Call::QueuePtr>& partitions) {
  for (const Call::QueuePtr& partition : partitions) {
    if (call.ask_queue(*partition, {.what = QueueQuestion::What::kDelete}).node_down) {
      return failure(503, "service_unavailable",
                     fmt::format("partition '{}' is down: start its nodes, or delete it as a queue",
                                 partition->name));
    }
  }
  call.propose(cluster::metadata::DeleteExchange{call.part(0), name, false});
  return std::nullopt;
}

Response put_super_stream(Call& call) {
  Body body(call.request());
  const SuperStream wanted = read_super_stream(call, body);
  if (!body.ok()) return body.fault();
  if (auto refusal = refusal_of(call, call.part(0), [&wanted](const Declarer& who) {
        return refuse_super_stream(who, wanted);
      })) {
    return *refusal;
  }
  if (call.propose(cluster::metadata::DeclareExchange{wanted.exchange}).outcome !=
      cluster::metadata::Outcome::kDone) {
    return bad_request(amqp::exchange_text(call.part(0), wanted.exchange.name) + " already exists");
  }
  std::vector<Call::QueuePtr> created;
  for (std::size_t index = 0; index < wanted.keys.size(); ++index) {
    if (auto refusal = create_partition(call, wanted, index, created)) {
      return remove_super_stream(call, wanted.exchange.name, created).value_or(*refusal);
    }
  }
  return no_content();
}

// Other queues that are bound to the exchange are not partitions, and stay.
std::vector<Call::QueuePtr> partitions_in(const cluster::metadata::View& view,
                                          const cluster::metadata::ExchangeRecord& exchange) {
  std::vector<Call::QueuePtr> partitions;
  view.visit_bindings_from(exchange.vhost, exchange.name, 0, SIZE_MAX, [&](const auto& binding) {
    if (binding.kind != cluster::metadata::DestinationKind::kQueue ||
        !amqp::find_in_table(runtime::as_bytes(binding.arguments), kPartitionOrder)) {
      return;
    }
    Call::QueuePtr queue = view.queue(binding.vhost, binding.destination);
    if (queue != nullptr && queue->type().is_log) partitions.push_back(std::move(queue));
  });
  return partitions;
}

Response delete_super_stream(Call& call) {
  const std::string& name = call.part(1);
  bool found = false;
  std::vector<Call::QueuePtr> partitions;
  const auto refusal = refusal_of(call, call.part(0), [&](const Declarer& who) -> Refusal {
    if (auto denied = refuse_exchange_delete(who, name)) return denied;
    const auto exchange = who.services.view.exchange(who.vhost, name);
    found = exchange != nullptr &&
            amqp::find_in_table(runtime::as_bytes(exchange->arguments), kSuperStreamMark);
    if (!found) return std::nullopt;
    partitions = partitions_in(who.services.view, *exchange);
    for (const Call::QueuePtr& partition : partitions) {
      auto denied = refuse_permission(who, amqp::Permission::kConfigure, "queue", partition->name);
      if (denied) return denied;
    }
    return std::nullopt;
  });
  if (refusal) return *refusal;
  if (!found) return failure(404, "not_found", fmt::format("'{}' is not a super stream", name));
  return remove_super_stream(call, name, partitions).value_or(no_content());
}

}  // namespace

void add_super_stream_routes(Router& router) {
  router.add(
      {"PUT", "/api/stream/super-streams/{vhost}/{name}", Access::kVhost, put_super_stream,
       rabbit_route(
           "Creates a super stream",
           "Needs the same permissions as over AMQP. Body: either the number of `partitions` or "
           "comma-separated `binding-keys`, and optionally `node` and the partitions' `arguments` "
           "without `x-`. Returns 204, or 400 if the exchange or a partition exists. A refused "
           "request leaves nothing behind, but one that fails with 503 may.")});
  router.add({"DELETE", "/api/stream/super-streams/{vhost}/{name}", Access::kVhost,
              delete_super_stream,
              own_route("Deletes a super stream's exchange and partitions",
                        "Needs the same permissions as over AMQP.")});
}

}  // namespace ringtail::broker::http
