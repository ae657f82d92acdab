#include "broker/topology/super_streams.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "broker/auth/auth.h"
#include "broker/codec/amqp091/field_table.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/text/parse_number.h"
#include "broker/topology/definition_budget.h"
#include "broker/topology/placement.h"
#include "broker/topology/services.h"
#include "cluster/metadata/commands_codec.h"

namespace ringtail::broker {

namespace {

// Arguments of the exchange. Earlier releases and RabbitMQ set only the first.
constexpr std::string_view kSuperStreamArgument = "x-super-stream";
constexpr std::string_view kPartitionCountArgument = "x-super-stream-partitions";
// An argument of each binding.
constexpr std::string_view kPartitionIndexArgument = "x-stream-partition-order";

// Tools give it as a number or as text.
std::optional<std::int64_t> number_argument(const std::string& arguments, std::string_view name) {
  const auto value = amqp::find_in_table(runtime::as_bytes(arguments), name);
  if (!value) return std::nullopt;
  std::int64_t number = INT64_MAX;
  if (const auto text = value->as_text()) runtime::parse_number(*text, number);
  return value->as_int().value_or(number);
}

// How many partitions an interrupted creation of `wanted` has bound. None: the exchange is
// complete, or something else.
std::optional<std::size_t> partitions_bound_so_far(
    const cluster::metadata::View& view, const cluster::metadata::ExchangeRecord& exchange,
    const SuperStream& wanted) {
  const std::int64_t count = std::ssize(wanted.partitions);
  const auto recorded = number_argument(exchange.arguments, kPartitionCountArgument);
  if (!is_super_stream(exchange) || recorded.value_or(count) != count) return std::nullopt;
  std::size_t next = 0;
  for (const BoundPartition& one : bound_partitions(view, exchange.vhost, exchange.name)) {
    if (!one.index) break;
    if (std::cmp_not_equal(*one.index, next) || one.stream->name != wanted.partitions[next] ||
        one.binding_key != wanted.binding_keys[next])
      return std::nullopt;
    if (++next == wanted.partitions.size()) return std::nullopt;
  }
  // Without a count it may be complete, and more partitions would change where each key goes.
  const bool was_interrupted =
      recorded || next == 0 || view.queue(exchange.vhost, wanted.partitions[next]) != nullptr;
  return was_interrupted ? std::optional(next) : std::nullopt;
}

// An interrupted creation may have declared one more partition than it has bound.
bool is_unbound_partition(const Declarer& who, const cluster::metadata::QueueRecord& current,
                          const cluster::metadata::QueueRecord& wanted) {
  return current.type().is_log && !refuse_other_queue(who.services.config, current, wanted) &&
         who.services.view.visit_bindings_to(who.vhost, cluster::metadata::DestinationKind::kQueue,
                                             current.name, 0, 1, [](const auto&) {}) == 0;
}

SuperStreamPlan name_in_use(const std::string& resource) {
  return {amqp::precondition_failed(resource + " already exists"), true};
}

Refusal refuse_more_queues(const Declarer& who, const cluster::metadata::DeclareSuperStream& all) {
  if (all.partitions.empty()) return std::nullopt;
  const cluster::metadata::View& view = who.services.view;
  const std::string& last = all.partitions.back().record.name;
  const auto vhost = view.vhost(who.vhost);
  const auto vhost_limit = vhost == nullptr ? std::nullopt : vhost->limits.max_queues;
  if (vhost_limit && view.queue_count(who.vhost) + all.partitions.size() > *vhost_limit)
    return amqp::queue_limit_reached(who.vhost, last, *vhost_limit);
  const std::uint64_t limit = who.services.config.cluster_queue_limit;
  std::uint64_t queues = all.partitions.size();
  view.for_each_vhost([&](const auto& record) { queues += view.queue_count(record->name); });
  if (limit == 0 || queues <= limit) return std::nullopt;
  return amqp::cluster_queue_limit_reached(last, limit);
}

Refusal admit_super_stream(const Declarer& who, cluster::metadata::DeclareSuperStream& command) {
  if (Refusal refusal = refuse_more_queues(who, command)) return refusal;
  const runtime::Status size =
      cluster::metadata::check_command_size(cluster::metadata::encoded_size(command));
  if (!size.ok()) return amqp::precondition_failed(std::string(size.text()));
  if (!command.completes) {
    if (Refusal refusal = refuse_exchange(who, command.exchange.record)) return refusal;
  }
  for (cluster::metadata::DeclareQueue& partition : command.partitions) {
    if (Refusal refusal = refuse_queue_name(partition.record.name)) return refusal;
    if (Refusal refusal = refuse_new_queue(who, partition.record)) return refusal;
    partition = placed(who.services, std::move(partition.record));
  }
  for (const cluster::metadata::Bind& bind : command.bindings) {
    if (Refusal refusal = who.may_all ? Refusal() : who.services.definitions.admit(bind.record))
      return refusal;
  }
  who.services.traffic.queues_declared += command.partitions.size();
  return std::nullopt;
}

}  // namespace

std::optional<std::int64_t> parse_stream_argument(std::string_view text) {
  if (std::int64_t number = 0; runtime::parse_number(text, number)) return number;
  if (std::uint64_t large = 0; runtime::parse_number(text, large)) return INT64_MAX;
  return std::nullopt;
}

bool is_super_stream(const cluster::metadata::ExchangeRecord& exchange) {
  return amqp::find_in_table(runtime::as_bytes(exchange.arguments), kSuperStreamArgument)
      .has_value();
}

std::vector<BoundPartition> bound_partitions(const cluster::metadata::View& view,
                                             std::string_view vhost, std::string_view exchange) {
  std::vector<BoundPartition> bound;
  view.visit_bindings_from(vhost, exchange, 0, SIZE_MAX, [&](const auto& binding) {
    if (binding.kind != cluster::metadata::DestinationKind::kQueue) return;
    auto queue = view.queue(vhost, binding.destination);
    if (queue == nullptr || !queue->type().is_log) return;
    bound.push_back({number_argument(binding.arguments, kPartitionIndexArgument),
                     binding.routing_key, std::move(queue)});
  });
  const auto is_before = [](const BoundPartition& one, const BoundPartition& other) {
    const std::int64_t first = one.index.value_or(INT64_MAX);
    const std::int64_t second = other.index.value_or(INT64_MAX);
    return std::tie(first, one.binding_key, one.stream->name) <
           std::tie(second, other.binding_key, other.stream->name);
  };
  // Bindings are visited by age, which is nearly always the order of their indexes.
  if (!std::ranges::is_sorted(bound, is_before)) std::ranges::sort(bound, is_before);
  return bound;
}

SuperStreamPlan plan_super_stream(const Declarer& who, const SuperStream& wanted) {
  const cluster::metadata::View& view = who.services.view;
  const auto exchange = view.exchange(who.vhost, wanted.name);
  const std::optional<std::size_t> first =
      exchange == nullptr ? std::size_t{0} : partitions_bound_so_far(view, *exchange, wanted);
  if (!first) return name_in_use(amqp::exchange_text(who.vhost, wanted.name));
  cluster::metadata::DeclareSuperStream command{.completes = exchange != nullptr};
  amqp::FieldTable marks;
  marks.set(kSuperStreamArgument, true)
      .set(kPartitionCountArgument, std::int64_t{std::ssize(wanted.partitions)});
  command.exchange.record = {.vhost = who.vhost,
                             .name = wanted.name,
                             .type = "direct",
                             .durable = true,
                             .arguments = marks.encode()};
  for (std::size_t index = *first; index < wanted.partitions.size(); ++index) {
    cluster::metadata::QueueRecord partition;
    partition.vhost = who.vhost;
    partition.name = wanted.partitions[index];
    partition.durable = true;
    partition.arguments = wanted.arguments;
    partition.home = wanted.home;
    amqp::FieldTable order;
    order.set(kPartitionIndexArgument, static_cast<std::int64_t>(index));
    command.bindings.push_back({{.vhost = who.vhost,
                                 .source = wanted.name,
                                 .destination = partition.name,
                                 .routing_key = wanted.binding_keys[index],
                                 .arguments = order.encode()}});
    const auto current = view.queue(who.vhost, partition.name);
    if (current == nullptr) {
      command.partitions.push_back({std::move(partition), {}});
    } else if (!command.completes || !is_unbound_partition(who, *current, partition)) {
      return name_in_use(amqp::queue_text(who.vhost, current->name));
    }
  }
  if (Refusal refusal = admit_super_stream(who, command)) return {std::move(refusal)};
  if (command.completes) {
    runtime::log(runtime::LogLevel::kWarning, "stream",
                 "super stream '{}' in vhost '{}' has {} of the {} partitions that user '{}' "
                 "declares: adding the others",
                 for_log(wanted.name), for_log(who.vhost), *first, wanted.partitions.size(),
                 for_log(who.user));
  }
  return {.command = std::move(command)};
}

Refusal super_stream_failure(const std::string& name, cluster::metadata::Outcome outcome) {
  using Result = cluster::metadata::Outcome;
  if (outcome == Result::kDone || outcome == Result::kUnchanged) return std::nullopt;
  return amqp::precondition_failed(
      fmt::format("super stream '{}' cannot be created: {}", name,
                  outcome == Result::kQueueLimit ? "the vhost is at its queue limit"
                                                 : "the cluster has changed meanwhile; try again"));
}

bool is_partition_down(const cluster::metadata::View& view,
                       const cluster::metadata::QueueRecord& stream) {
  const auto home = view.node(stream.home);
  return stream.vacant() || home == nullptr || !home->up;
}

cluster::metadata::DeleteSuperStream super_stream_deletion(
    const std::string& vhost, const std::string& name,
    const std::vector<BoundPartition>& partitions, cluster::metadata::DeletionCause cause) {
  cluster::metadata::DeleteSuperStream command{{vhost, name}};
  std::set<runtime::Qid> seen;
  for (const BoundPartition& one : partitions) {
    if (seen.insert(one.stream->qid).second)
      command.partitions.push_back({vhost, one.stream->name, one.stream->qid, cause});
  }
  return command;
}

}  // namespace ringtail::broker
