#include "broker/federation/federated_exchange.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "broker/bridge/relayed_message.h"
#include "broker/message/mqtt_message.h"
#include "broker/routing/federation_exchange.h"
#include "broker/routing/stable_hash.h"
#include "broker/topology/cluster_name.h"

namespace ringtail::broker {

namespace {

constexpr std::size_t kBindingsInFlightMax = 64;
// Each is a write to the metadata of the upstream.
constexpr std::size_t kRepeatsPerCheckMax = 1000;
// Room for the suffix of the internal exchange.
constexpr std::size_t kUpstreamQueueNameMax = runtime::kShortStringMax - 2;

amqp::FieldTable federation_purpose() {
  amqp::FieldTable arguments;
  arguments.set("x-internal-purpose", "federation");
  return arguments;
}

}  // namespace

FederatedExchange::FederatedExchange(const BridgeServices& services, FederationLink link)
    : Bridge(services, link.bridge_options()),
      link_(std::move(link)),
      check_timer_(services.sessions.shard.env().timers().make([this] { repeat_bindings(); })) {}

std::string FederatedExchange::upstream_queue_name() const {
  const std::string& vhost = link_.exchange->vhost;
  std::string name = fmt::format("federation: {} -> {}", link_.upstream_name, cluster_);
  if (vhost != source_uri().vhost) {
    name += fmt::format(":{}:{}", vhost, link_.name);
  } else if (link_.name != link_.upstream_name) {
    name += ":" + link_.name;
  }
  if (name.size() <= kUpstreamQueueNameMax) return name;
  return fmt::format("federation: {:016x}", stable_hash(name));
}

// --- declarations -------------------------------------------------------------------------------

void FederatedExchange::on_connected() {
  cluster_ = cluster_name(services().view, services().config);
  upstream_cluster_ = source().cluster_name();
  queue_ = upstream_queue_name();
  ensure_upstream_exchange([this] {
    source().find_exchange(internal_exchange('A'), [this](bool exists) {
      suffix_ = exists ? 'B' : 'A';
      source().find_queue(queue_, [this](const auto& found) { declare_queue(found.has_value()); });
    });
  });
}

void FederatedExchange::ensure_upstream_exchange(const Done& done) {
  source().find_exchange(link_.upstream_name, [this, done](bool exists) {
    if (exists) return done();
    cluster::metadata::ExchangeRecord exchange = *link_.exchange;
    exchange.name = link_.upstream_name;
    exchange.policy = nullptr;
    source().declare_exchange(std::move(exchange), done);
  });
}

// An existing queue is used as it is: declaring other arguments would fail for good.
void FederatedExchange::declare_queue(bool queue_exists) {
  if (queue_exists) return declare_internal_exchange();
  const Upstream& upstream = link_.upstream;
  amqp::FieldTable arguments = federation_purpose();
  if (upstream.expires_ms) arguments.set("x-expires", *upstream.expires_ms);
  if (upstream.message_ttl_ms) arguments.set("x-message-ttl", *upstream.message_ttl_ms);
  if (!upstream.ha_policy.empty()) arguments.set("x-ha-policy", upstream.ha_policy);
  if (!upstream.queue_type.empty()) arguments.set("x-queue-type", upstream.queue_type);
  source().declare_queue({.name = queue_, .durable = true, .arguments = arguments.encode()},
                         [this](const QueueStatus&) { declare_internal_exchange(); });
}

void FederatedExchange::declare_internal_exchange() {
  amqp::FieldTable arguments = federation_purpose();
  arguments.set(kMaxHopsArgument, std::int64_t{link_.upstream.max_hops})
      .set(kDownstreamNameArgument, cluster_)
      .set(kDownstreamVhostArgument, link_.exchange->vhost);
  const std::string name = internal_exchange(suffix_);
  source().declare_exchange({.name = name,
                             .type = std::string(kFederationExchangeType),
                             .durable = true,
                             .auto_delete = true,
                             .internal = true,
                             .arguments = arguments.encode()},
                            [this, name] {
                              source().set_binding({.source = name, .destination = queue_}, true,
                                                   [this] { copy_all_bindings(); });
                            });
}

// The internal exchange is deleted with its last binding.
void FederatedExchange::clean_up(const Done& done) {
  link_.upstream.clean_up ? source().delete_queue(queue_, done) : done();
}

// --- bindings -----------------------------------------------------------------------------------

void FederatedExchange::copy_all_bindings() {
  copies_.clear();
  changed_.clear();
  bindings_in_flight_ = repeats_due_ = 0;
  replacing_ = true;
  services().view.visit_bindings_from(
      link_.exchange->vhost, link_.name, 0, std::numeric_limits<std::size_t>::max(),
      [this](const auto& binding) { record_change(binding, true); });
  replies_before_start_ = changed_.size();
  changed_.empty() ? start_relay() : send_bindings();
}

void FederatedExchange::start_relay() {
  replies_before_start_ = 0;
  const Upstream& upstream = link_.upstream;
  run({.queue = queue_, .tag = upstream.consumer_tag, .prefetch = upstream.prefetch}, [this] {
    const std::uint64_t interval_ms = binding_check_interval_ms(source_uri());
    check_timer_->start(interval_ms, interval_ms);
    set_consuming(true);
    relay().on_writable();
  });
}

// A binding that exists stays as it is. If one of its exchanges is missing, the link fails, and
// declares it on its next connection.
void FederatedExchange::repeat_bindings() {
  if (!is_running() || bindings_in_flight_ > 0) return;
  repeats_due_ = std::min(copies_.size(), kRepeatsPerCheckMax);
  ++bindings_in_flight_;
  source().set_binding({.source = internal_exchange(suffix_), .destination = queue_}, true,
                       [this] { binding_answered(); });
}

// None: the binding has made its last hop, or it came from this upstream.
std::optional<std::string> FederatedExchange::upstream_arguments(
    const std::string& arguments) const {
  std::int64_t hops = link_.upstream.max_hops;
  const auto bound_from = amqp::find_in_table(runtime::as_bytes(arguments), kBoundFromArgument);
  if (const auto path = bound_from ? bound_from->as_array() : std::nullopt) {
    if (has_visited(*path, upstream_cluster_, source_uri().vhost)) return std::nullopt;
    amqp::ValueView latest;
    const auto entry = amqp::ArrayWalk(*path).next(latest) ? latest.as_table() : std::nullopt;
    const auto left = entry ? amqp::find_in_table(*entry, "hops") : std::nullopt;
    hops = std::clamp<std::int64_t>(left ? left->as_int().value_or(1) : 1, 1, hops + 1) - 1;
  }
  if (hops == 0) return std::nullopt;
  const std::string& vhost = link_.exchange->vhost;
  amqp::FieldTable entry;
  entry.set("cluster-name", cluster_)
      .set("vhost", vhost)
      .set("exchange", fmt::format("{}:{} {}", vhost, link_.name, suffix_))
      .set("hops", static_cast<std::int16_t>(hops));
  auto table = amqp::FieldTable::decode(runtime::as_bytes(arguments)).value_or(amqp::FieldTable());
  prepend_to_array(table, kBoundFromArgument, std::move(entry));
  return table.encode();
}

void FederatedExchange::binding_changed(const cluster::metadata::BindingRecord& binding,
                                        bool added) {
  record_change(binding, added);
  // While it starts, the next reply sends the change. The next connection copies all bindings.
  if (is_running()) relay().on_writable();
}

void FederatedExchange::record_change(const cluster::metadata::BindingRecord& binding, bool added) {
  auto arguments = upstream_arguments(binding.arguments);
  if (!arguments) return;
  BindingKey key(binding.routing_key, std::move(*arguments));
  Copy& copy = copies_[key];
  std::size_t& count = copy.local_bindings;
  if (added) {
    ++count;
  } else if (count > 0) {
    --count;
  }
  // Bindings that come and go must not pile up while the upstream does not answer.
  if (count == 0 && !copy.bound) {
    changed_.erase(key);
    copies_.erase(key);
  } else {
    changed_.insert(std::move(key));
  }
}

void FederatedExchange::send_bindings() {
  while (!changed_.empty() && bindings_in_flight_ < kBindingsInFlightMax) {
    const BindingKey key = std::move(changed_.extract(changed_.begin()).value());
    Copy& copy = copies_[key];
    const bool wanted = copy.local_bindings > 0;
    const bool was_bound = std::exchange(copy.bound, wanted);
    if (!wanted) copies_.erase(key);
    if (wanted != was_bound) send_binding(key, wanted);
  }
}

void FederatedExchange::send_repeats() {
  for (; repeats_due_ > 0 && !copies_.empty() && bindings_in_flight_ < kBindingsInFlightMax;
       --repeats_due_) {
    const auto next = copies_.upper_bound(last_repeated_);
    last_repeated_ = (next == copies_.end() ? copies_.begin() : next)->first;
    send_binding(last_repeated_, true);
  }
}

void FederatedExchange::send_binding(const BindingKey& key, bool bound) {
  ++bindings_in_flight_;
  source().set_binding({.source = link_.upstream_name,
                        .kind = cluster::metadata::DestinationKind::kExchange,
                        .destination = internal_exchange(suffix_),
                        .routing_key = key.first,
                        .arguments = key.second},
                       bound, [this] { binding_answered(); });
}

void FederatedExchange::binding_answered() {
  --bindings_in_flight_;
  if (replies_before_start_ == 0) return relay().on_writable();
  extend_timeout();
  if (--replies_before_start_ == 0) return start_relay();
  send_bindings();
  if (bindings_in_flight_ == 0) start_relay();
}

void FederatedExchange::on_progress() {
  send_bindings();
  if (!changed_.empty()) return;
  send_repeats();
  if (!replacing_ || bindings_in_flight_ > 0) return;
  replacing_ = false;
  source().delete_exchange(internal_exchange(suffix_ == 'A' ? 'B' : 'A'), [] {});
}

// --- messages -----------------------------------------------------------------------------------

queue::MessageRef FederatedExchange::transform(const queue::MessageRef& message, bool redelivered) {
  amqp::BasicProperties properties = properties_with_headers(*message);
  if (!link_.upstream.trust_user_id) properties.user_id.reset();
  amqp::FieldTable hop;
  hop.set("uri", source_uri().shown)
      .set("exchange", link_.upstream_name)
      .set("redelivered", redelivered);
  if (!upstream_cluster_.empty()) hop.set("cluster-name", upstream_cluster_);
  hop.set("vhost", source_uri().vhost);
  prepend_to_array(*properties.headers, kReceivedFromHeader, std::move(hop));
  add_topic_keys(*message, *properties.headers);
  return rewritten(*message, link_.name, message->routing_key(),
                   runtime::as_bytes(properties.encode()));
}

}  // namespace ringtail::broker
