#include "broker/protocol/stomp/subscriptions.h"

#include <fmt/format.h>

#include "broker/message/container.h"
#include "broker/protocol/stomp/headers.h"
#include "broker/protocol/stomp/stream_headers.h"
#include "broker/runtime/text/parse_number.h"
#include "broker/topology/generated_name.h"

namespace ringtail::broker {

namespace {

constexpr std::string_view kSeparator = "@@";
constexpr std::size_t kStompSubscriptionsMax = 10'000;
constexpr std::size_t kDeclaredMax = 1000;

// "T_" and the id, or "Q_" and the destination. Empty: the frame has neither.
std::string tag_of(const stomp::Frame& frame) {
  if (const auto id = frame.find("id")) return fmt::format("T_{}", *id);
  const auto destination = frame.find("destination");
  return destination ? fmt::format("Q_{}", *destination) : std::string();
}

std::string description_of(std::string_view tag) {
  return fmt::format("\"{}='{}'\"", tag.starts_with('T') ? "id" : "destination", tag.substr(2));
}

StompRefusal refuse_id(const stomp::Frame& frame) {
  const std::optional<std::string_view> id = frame.find("id");
  if (!id && is_durable_subscription(frame))
    return StompError{"Missing Header", "Header 'id' is required for durable subscriptions"};
  if (!id || !id->starts_with(kTemporaryQueuePrefix)) return std::nullopt;
  return StompError{"Invalid id", fmt::format("{} 'id' may not start with {}\n", frame.command,
                                              kTemporaryQueuePrefix)};
}

std::optional<std::string> receipt_of(const stomp::Frame& frame) {
  return std::optional<std::string>(frame.find("receipt"));
}

}  // namespace

// --- subscribing --------------------------------------------------------------------------------

StompRefusal StompSubscriptions::read_options(const stomp::Frame& frame, SubscribeOptions& options,
                                              Mode& mode) {
  if (StompRefusal refusal = refuse_id(frame)) return refusal;
  options.tag = tag_of(frame);
  if (by_tag_.contains(options.tag)) {
    return StompError{
        "Duplicated subscription identifier",
        fmt::format("A subscription identified by '{}' already exists.", options.tag)};
  }
  if (by_tag_.size() >= kStompSubscriptionsMax) {
    return StompError{
        "Too many subscriptions",
        fmt::format("A connection has at most {} subscriptions.\n", kStompSubscriptionsMax)};
  }
  const std::string_view ack = frame.find("ack").value_or("auto");
  mode = ack == "auto" ? Mode::kAuto : ack == "client" ? Mode::kCumulative : Mode::kIndividual;
  if (mode == Mode::kIndividual && ack != "client-individual") {
    return StompError{
        "Invalid header",
        fmt::format("'ack' must be auto, client or client-individual, not '{}'\n", ack)};
  }
  amqp::FieldTable arguments;
  if (StompRefusal refusal = read_stream_headers(frame, arguments)) return refusal;
  options.no_ack = mode == Mode::kAuto;
  options.cancel_on_failover = false;
  std::optional<std::int64_t> priority;
  std::optional<std::int64_t> prefetch;
  std::optional<std::int64_t> timeout_ms;
  if (StompRefusal refusal =
          read_number_header(frame, "x-priority", INT32_MIN, INT32_MAX, priority))
    return refusal;
  if (StompRefusal refusal = read_number_header(frame, "prefetch-count", 0, UINT16_MAX, prefetch))
    return refusal;
  if (StompRefusal refusal =
          read_number_header(frame, "x-consumer-timeout", 1, INT64_MAX, timeout_ms))
    return refusal;
  if (priority) arguments.set("x-priority", *priority);
  if (timeout_ms) arguments.set("x-consumer-timeout", *timeout_ms);
  options.arguments = arguments.encode();
  if (prefetch)
    client_.session().subscriptions().set_consumer_prefetch(static_cast<std::uint16_t>(*prefetch),
                                                            false);
  return std::nullopt;
}

void StompSubscriptions::subscribe(const stomp::Frame& frame, const StompDestination& destination) {
  SubscribeOptions options;
  Mode mode = Mode::kAuto;
  QueueDeclaration queue{destination.key};
  if (!client_.accepts(read_options(frame, options, mode))) return;
  if (destination.has_own_queue()) {
    queue.name = subscription_queue_name(destination, frame);
    if (queue.name.empty())
      queue.name = generate_name(client_.services().shard.env().rng(), "stomp-subscription-");
    if (queue.name.size() > runtime::kShortStringMax) {
      return client_.fail(
          {"Invalid header", fmt::format("The value of 'x-queue-name' has more than {} bytes\n",
                                         runtime::kShortStringMax)});
    }
    if (!client_.accepts(read_queue_headers(destination, frame, queue))) return;
    add_own_queue_steps(queue, destination);
  }
  is_declared(frame, destination);
  by_tag_.emplace(options.tag, Subscription{destination, mode, queue.name});
  if (frame.find("x-stream-filter")) add_stream_check_step(queue.name);
  client_.steps().add([this, name = queue.name, options, receipt = receipt_of(frame)] {
    client_.session().subscribe(name, options, [this, receipt] { client_.add_receipt(receipt); });
  });
}

// Over AMQP 0-9-1, other queues ignore the filter.
void StompSubscriptions::add_stream_check_step(const std::string& name) {
  client_.steps().add([this, name] {
    const ReadableQueue queue = client_.session().topology().readable_queue(name);
    if (!queue || queue.record()->type().is_log) return;
    client_.fail(
        {"Invalid header", fmt::format("'x-stream-filter' needs a stream, but '{}' is a {} queue\n",
                                       name, queue.record()->type().name)});
  });
}

// Everything is checked first, so that a refused subscription leaves no queue.
void StompSubscriptions::add_own_queue_steps(const QueueDeclaration& queue,
                                             const StompDestination& destination) {
  Session& session = client_.session();
  const cluster::metadata::BindingRecord binding{client_.vhost(), destination.exchange,
                                                 cluster::metadata::DestinationKind::kQueue,
                                                 queue.name, destination.key};
  client_.steps().add([&session, binding] {
    if (!session.require(refuse_binding(session.declarer(), binding, false))) return;
    session.require(refuse_permission(session.declarer(), amqp::Permission::kRead, "queue",
                                      binding.destination));
  });
  client_.steps().add(
      [&session, queue] { session.topology().declare_queue(queue, [](const QueueStatus&) {}); });
  client_.steps().add([&session, binding] { session.topology().bind(binding, [] {}); });
}

bool StompSubscriptions::is_declared(const stomp::Frame& frame,
                                     const StompDestination& destination) {
  if (destination.kind != StompDestination::Kind::kQueue) return true;
  if (declared_.contains(destination.key) &&
      client_.services().view.queue(client_.vhost(), destination.key) != nullptr)
    return true;
  QueueDeclaration queue{destination.key};
  if (!client_.accepts(read_queue_headers(destination, frame, queue))) return false;
  if (declared_.size() >= kDeclaredMax) declared_.clear();
  client_.steps().add([this, queue] {
    client_.session().topology().declare_queue(
        queue, [this, name = queue.name](const QueueStatus&) { declared_.insert(name); });
  });
  return false;
}

const std::string* StompSubscriptions::reply_queue(const std::string& name) {
  const std::string tag = fmt::format("T_{}{}", kTemporaryQueuePrefix, name);
  if (const auto found = by_tag_.find(tag); found != by_tag_.end() && !found->second.queue.empty())
    return &found->second.queue;
  if (by_tag_.size() >= kStompSubscriptionsMax) {
    client_.fail(
        {"Too many subscriptions",
         fmt::format("A connection has at most {} subscriptions.\n", kStompSubscriptionsMax)});
    return nullptr;
  }
  by_tag_.try_emplace(tag);
  client_.steps().add([this, tag] {
    client_.session().topology().declare_queue(
        {.name = "", .exclusive = true, .auto_delete = true},
        [this, tag](const QueueStatus& queue) { by_tag_.at(tag).queue = queue.name; });
  });
  client_.steps().add([this, tag] {
    client_.session().subscribe(by_tag_.at(tag).queue, {tag, true}, [] {});
  });
  return nullptr;
}

void StompSubscriptions::unsubscribe(const stomp::Frame& frame) {
  if (!client_.accepts(refuse_id(frame))) return;
  const std::string tag = tag_of(frame);
  if (tag.empty())
    return client_.fail(
        {"Missing destination or id", "UNSUBSCRIBE must include a 'destination' or 'id' header"});
  const auto found = by_tag_.find(tag);
  if (found == by_tag_.end()) {
    return client_.fail(
        {"No subscription found",
         fmt::format(
             "UNSUBSCRIBE must refer to an existing subscription.\nSubscription to {} not found.\n",
             description_of(tag))});
  }
  client_.steps().add([this, tag] { client_.session().cancel(tag, [] {}); });
  // Its messages cannot be acknowledged any more.
  client_.steps().add([this, tag] {
    settle_up_to(by_tag_.extract(tag).mapped(), UINT64_MAX, Settlement::kRequeue);
  });
  if (found->second.destination.kind == StompDestination::Kind::kTopic &&
      is_durable_subscription(frame)) {
    add_deletion_step(found->second.queue);
  }
  client_.steps().add([this, receipt = receipt_of(frame)] { client_.add_receipt(receipt); });
}

// While the node was considered down, the client may have subscribed again on another one.
void StompSubscriptions::add_deletion_step(const std::string& queue) {
  client_.steps().add([this, queue, asked_in = client_.node_incarnation()] {
    if (asked_in == 0 || asked_in != client_.node_incarnation()) {
      return client_.fail(
          {"Subscription not deleted",
           fmt::format("Queue '{}' was not deleted, because the cluster declared this node down "
                       "during the UNSUBSCRIBE.\n",
                       queue)});
    }
    client_.session().topology().delete_queue(queue, false, false, [](std::uint64_t) {});
  });
}

void StompSubscriptions::on_cancelled(std::string_view tag) {
  client_.fail(
      {"Server cancelled subscription",
       fmt::format(
           "The server has canceled a subscription.\nNo more messages will be delivered for {}.\n",
           description_of(tag))},
      stomp::Frame::Header("subscription", tag.substr(2)));
}

// --- messages -----------------------------------------------------------------------------------

void StompSubscriptions::on_deliveries(std::string_view tag,
                                       std::span<const queue::Delivery> deliveries,
                                       DeliveryId first) {
  Subscription& subscription = by_tag_.find(tag)->second;
  const stomp::Version version = client_.version();
  if (subscription.mode != Mode::kAuto) {
    if (subscription.delivered.size() >= subscription.compact_at) drop_settled_ranges(subscription);
    if (subscription.delivered.empty() || subscription.delivered.back().end != first)
      subscription.delivered.push_back({first, first});
    subscription.delivered.back().end += deliveries.size();
  }
  std::string start = "MESSAGE\n";
  if (tag.starts_with('T')) stomp::append_header(start, "subscription", tag.substr(2), version);
  std::string id_prefix;  // ':' and the escaped message id without its number
  stomp::append_header(id_prefix, "ack",
                       fmt::format("{0}{1}{2}{1}", tag, kSeparator, client_.session_id()), version);
  id_prefix = id_prefix.substr(3, id_prefix.size() - 4);
  std::string head;
  std::string destination;
  runtime::OutChain& out = client_.out();
  for (const queue::Delivery& delivery : deliveries) {
    const queue::MessageRef message = as_basic(delivery.message);
    const fmt::format_int number(first++);
    head = start;
    destination.clear();
    append_destination(destination, message->exchange(), message->routing_key());
    stomp::append_header(head, "destination", destination, version);
    head.append("message-id").append(id_prefix).append(number.data(), number.size());
    head += delivery.redelivered ? "\nredelivered:true\n" : "\nredelivered:false\n";
    if (subscription.mode != Mode::kAuto && version == stomp::Version::kV12) {
      head.append("ack").append(id_prefix).append(number.data(), number.size()).append(1, '\n');
    }
    if (delivery.delivery_count != 0)
      head += fmt::format("x-delivery-count:{}\n", delivery.delivery_count);
    append_stomp_headers(head, message->properties(), version);
    if (message->body_size() != 0)
      head.append("content-length:")
          .append(fmt::format_int(message->body_size()).c_str())
          .append(1, '\n');
    head += '\n';
    out.append_copy(head.data(), head.size());
    append_body(out, *message);
    out.append_copy("\0\n", 2);
  }
}

std::optional<StompAcknowledgement> StompSubscriptions::read_acknowledgement(
    const stomp::Frame& frame) {
  const std::string_view header = client_.version() == stomp::Version::kV12 ? "id" : "message-id";
  const std::string_view value = frame.find(header).value_or("");
  const std::size_t second = value.rfind(kSeparator);
  const std::size_t first =
      second == std::string_view::npos ? second : value.substr(0, second).rfind(kSeparator);
  StompAcknowledgement read{std::string(value.substr(0, first))};
  if (!frame.find(header)) {
    client_.fail({"Missing header",
                  fmt::format("\"{}\" must include the \"{}\" header\n", frame.command, header)});
  } else if (first == std::string_view::npos ||
             !runtime::parse_number(value.substr(second + 2), read.id) ||
             value.substr(first + 2, second - first - 2) != client_.session_id()) {
    client_.fail({"Invalid header", fmt::format("\"{}\" must include a valid \"{}\" header\n",
                                                frame.command, header)});
  } else if (!by_tag_.contains(read.tag)) {
    client_.fail({"Subscription not found",
                  fmt::format("Message with id \"{}\" has no subscription", value)});
  } else if (by_tag_.at(read.tag).mode == Mode::kAuto ||
             !client_.session().subscriptions().is_unacked(read.id)) {
    client_.session().require(amqp::unknown_delivery_tag(read.id));
  }
  if (frame.command == "NACK")
    read.how = frame.flag("requeue").value_or(client_.config().nack_requeues) ? Settlement::kReturn
                                                                              : Settlement::kReject;
  return client_.ending() ? std::nullopt : std::optional(std::move(read));
}

// In a transaction, an earlier frame may have covered it since.
void StompSubscriptions::settle(const StompAcknowledgement& acknowledgement) {
  const auto found = by_tag_.find(acknowledgement.tag);
  if (found == by_tag_.end()) return;
  Subscription& subscription = found->second;
  if (subscription.mode == Mode::kCumulative)
    return settle_up_to(subscription, acknowledgement.id, acknowledgement.how);
  const Subscriptions& consumers = client_.session().subscriptions();
  if (consumers.is_unacked(acknowledgement.id))
    client_.session().settle(acknowledgement.id, false, acknowledgement.how);
  auto& delivered = subscription.delivered;
  while (!delivered.empty() && !consumers.is_unacked(delivered.front().first)) {
    if (++delivered.front().first == delivered.front().end) delivered.pop_front();
  }
}

// One message that is never acknowledged would otherwise keep all ranges behind it.
void StompSubscriptions::drop_settled_ranges(Subscription& subscription) {
  const Subscriptions& consumers = client_.session().subscriptions();
  for (Range range : std::exchange(subscription.delivered, {})) {
    while (range.first != range.end && !consumers.is_unacked(range.first)) ++range.first;
    if (range.first != range.end) subscription.delivered.push_back(range);
  }
  subscription.compact_at = std::max(subscription.compact_at, 2 * subscription.delivered.size());
}

void StompSubscriptions::settle_up_to(Subscription& subscription, DeliveryId last, Settlement how) {
  Session& session = client_.session();
  auto& delivered = subscription.delivered;
  while (!delivered.empty() && delivered.front().first <= last) {
    const DeliveryId id = delivered.front().first++;
    if (id + 1 == delivered.front().end) delivered.pop_front();
    if (session.subscriptions().is_unacked(id)) session.settle(id, false, how);
  }
}

}  // namespace ringtail::broker
