#include "broker/routing/dead_letters.h"

#include <algorithm>
#include <array>
#include <utility>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/field_table.h"
#include "broker/codec/mqtt/properties.h"
#include "broker/message/consumer_annotations.h"
#include "broker/message/container.h"
#include "broker/message/death.h"
#include "broker/message/mqtt_message.h"
#include "broker/routing/delayed_messages.h"
#include "broker/runtime/log/log.h"

namespace ringtail::broker {

using cluster::metadata::QueueOptions;
using cluster::metadata::QueueRecord;
using queue::DeathReason;

namespace {

constexpr std::string_view kCc = "CC";

void append_keys(std::span<const std::uint8_t> array, std::vector<std::string>& keys) {
  amqp::ArrayWalk walk(array);
  amqp::ValueView item;
  while (walk.next(item)) {
    if (const auto key = item.as_text()) keys.emplace_back(*key);
  }
}

void append_keys(const amqp::FieldValue* array, std::vector<std::string>& keys) {
  if (array == nullptr || array->as_array() == nullptr) return;
  for (const amqp::FieldValue& item : array->as_array()->items()) {
    if (const auto key = item.as_text()) keys.emplace_back(*key);
  }
}

// Replaces the routing key if it was cut.
void add_extra_keys(const queue::Message& message, std::string& key,
                    std::vector<std::string>& further) {
  ExtraKeys extra = extra_keys_of(message);
  if (!extra.full_key.empty()) key = std::move(extra.full_key);
  further.insert(further.end(), extra.further.begin(), extra.further.end());
}

}  // namespace

DeadLetters::DeadLetters(runtime::Shard& shard, cluster::metadata::View& view,
                         const RouteTable& routes, RecentHistory& history, Traffic& traffic)
    : shard_(shard), view_(view), routes_(routes), history_(history), traffic_(traffic) {
  view.add_observer(*this);
}

void DeadLetters::route(const std::shared_ptr<const QueueRecord>& queue,
                        const QueueOptions& options, DeathReason reason, const queue::Message& dead,
                        queue::DeadLetter& letter) {
  if (queue->holds_mqtt_state()) return publish_mqtt(*queue, dead, letter);
  const Exchange* exchange = routes_.find(queue->vhost, *options.dead_letter_exchange);
  if (exchange == nullptr) {
    if (letter.waits) return;
    ++traffic_.dead_letters_unroutable;
    if (told_no_exchange_.insert(queue->qid).second) {
      runtime::log(runtime::LogLevel::kWarning, "queue",
                   "queue '{}' in vhost '{}': dead letters are dropped, there is no exchange '{}'",
                   queue->name, queue->vhost, *options.dead_letter_exchange);
    }
    return;
  }
  if (queue->delays) return let_go(*exchange, dead, letter);
  const Letter prepared = prepare(*queue, options, exchange, reason, dead);
  find_targets(*exchange, prepared, letter.targets);
  if (reason != DeathReason::kRejected) drop_circles(*queue, prepared.headers, letter);
  if (letter.targets.empty() && letter.waits) return;
  if (letter.targets.empty()) ++traffic_.dead_letters_unroutable;
  if (letter.targets.empty() && remembering_.empty()) return;
  letter.message = make(options, prepared, dead);
  if (!remembering_.empty()) history_.remember(remembering_, letter.message);
}

queue::MessageRef DeadLetters::make_again(const QueueRecord& queue, const QueueOptions& options,
                                          DeathReason reason, const queue::Message& dead) {
  if (queue.delays) return after_waiting(dead);
  if (queue.holds_mqtt_state()) return released_mqtt(dead);
  const Exchange* const exchange = options.dead_letter_exchange
                                       ? routes_.find(queue.vhost, *options.dead_letter_exchange)
                                       : nullptr;
  return make(options, prepare(queue, options, exchange, reason, dead), dead);
}

// Nobody is there to hear it where the message reaches nothing.
void DeadLetters::let_go(const Exchange& exchange, const queue::Message& due,
                         queue::DeadLetter& letter) {
  letter.message = after_waiting(due);
  Letter prepared;
  prepared.routing_key = due.routing_key();
  const BasicView view(*letter.message);
  prepared.properties = runtime::as_text(view.properties());
  const auto headers = amqp::PropertiesView(view.properties()).headers();
  const auto copies = headers ? amqp::find_in_table(*headers, kCc) : std::nullopt;
  const auto further = copies ? copies->as_array() : std::nullopt;
  if (further) append_keys(*further, prepared.further_keys);
  append_keys(view.blind_keys(), prepared.further_keys);
  add_extra_keys(due, prepared.routing_key, prepared.further_keys);
  find_targets(exchange, prepared, letter.targets);
  if (letter.targets.empty()) ++traffic_.dropped;
  if (!remembering_.empty()) history_.remember(remembering_, letter.message);
}

// A QoS 2 message or a delayed will leaves its publisher's session.
void DeadLetters::publish_mqtt(const QueueRecord& queue, const queue::Message& stored,
                               queue::DeadLetter& letter) {
  const Exchange* const exchange = routes_.find(queue.vhost, stored.exchange());
  if (stored.format() != queue::Format::kMqtt || exchange == nullptr) return;
  letter.message = released_mqtt(stored);
  Letter prepared;
  prepared.routing_key = stored.routing_key();
  prepared.properties = runtime::as_text(BasicView(stored).properties());
  add_extra_keys(stored, prepared.routing_key, prepared.further_keys);
  find_targets(*exchange, prepared, letter.targets);
  if (letter.targets.empty()) ++traffic_.dropped;
  if (!remembering_.empty()) history_.remember(remembering_, letter.message);
  if (!read_mqtt(stored).retain) return;
  if (const auto retained = view_.queue(queue.vhost, cluster::metadata::kRetainedQueue)) {
    letter.targets.push_back(retained.get());
  }
}

// The expiry interval starts again: the stored deadline may be of another node's clock.
queue::MessageRef DeadLetters::released_mqtt(const queue::Message& stored) const {
  Annotations annotations = Annotations::of(stored);
  annotations.sequence = annotations.packet_id = 0;
  const std::uint64_t now_ms = shard_.env().clock().wall_ms();
  const auto seconds =
      mqtt::number_property(read_mqtt(stored).properties, mqtt::PropertyId::kMessageExpiry);
  if (seconds && annotations.expires_at_ms != 0) {
    annotations.expires_at_ms = now_ms + std::uint64_t{*seconds} * 1000;
  }
  return with_remaining_expiry(stored, annotations, now_ms);
}

DeadLetters::Letter DeadLetters::prepare(const QueueRecord& queue, const QueueOptions& options,
                                         const Exchange* exchange, DeathReason reason,
                                         const queue::Message& dead) const {
  const BasicView view(dead);
  auto properties =
      amqp::BasicProperties::decode(view.properties()).value_or(amqp::BasicProperties());
  record_death({.reason = reason,
                .queue = queue.name,
                .exchange = dead.exchange(),
                .routing_key = dead.routing_key(),
                .seconds = shard_.env().clock().wall_ms() / 1000},
               properties);
  Letter letter;
  if (options.dead_letter_routing_key) {
    properties.headers->erase(kCc);
    letter.routing_key = *options.dead_letter_routing_key;
  } else {
    append_keys(properties.headers->find(kCc), letter.further_keys);
    letter.blind_keys = view.blind_keys();
    append_keys(letter.blind_keys, letter.further_keys);
    letter.routing_key = dead.routing_key();
    add_extra_keys(dead, letter.routing_key, letter.further_keys);
  }
  letter.properties = properties.encode();
  if (exchange != nullptr && RouteTable::record(*exchange).delays()) {
    letter.delay_ms = delay_of(runtime::as_bytes(letter.properties)).ms;
  }
  letter.headers = std::move(*properties.headers);
  return letter;
}

queue::MessageRef DeadLetters::make(const QueueOptions& options, const Letter& letter,
                                    const queue::Message& dead) {
  queue::Message::Traits traits = dead.traits();
  traits.expiration_ms = queue::kNoExpiration;
  if (letter.delay_ms != 0) traits = traits_of_waiting(traits, letter.delay_ms);
  // The queue may have lost its exchange since the letter was routed.
  const std::string_view exchange =
      options.dead_letter_exchange ? std::string_view(*options.dead_letter_exchange) : "";
  const std::string where = encode_route(exchange, letter.routing_key);
  return with_basic_properties(dead, runtime::as_bytes(where), runtime::as_bytes(letter.properties),
                               traits, letter.blind_keys);
}

void DeadLetters::find_targets(const Exchange& exchange, const Letter& letter, Targets& targets) {
  remembering_.clear();
  const std::vector<std::string_view> keys(letter.further_keys.begin(), letter.further_keys.end());
  Delay delay;
  routes_.route(exchange,
                {.routing_key = letter.routing_key,
                 .properties = runtime::as_bytes(letter.properties),
                 .further_keys = keys,
                 .chance = shard_.env().rng().next()},
                targets, &remembering_, letter.delay_ms != 0 ? &delay : nullptr);
}

void DeadLetters::drop_circles(const QueueRecord& queue, const amqp::FieldTable& headers,
                               queue::DeadLetter& letter) {
  const auto dropped = std::erase_if(letter.targets, [&headers](const QueueRecord* target) {
    return goes_round(headers, target->name);
  });
  if (letter.targets.empty() && letter.waits) return;
  if (dropped == 0 || !told_circle_.insert(queue.qid).second) return;
  runtime::log(runtime::LogLevel::kWarning, "queue",
               "queue '{}' in vhost '{}': a message was dropped, dead lettering forms a cycle; "
               "this is not reported again",
               queue.name, queue.vhost);
}

void DeadLetters::queue_removed(const QueueRecord& record) {
  told_no_exchange_.erase(record.qid);
  told_circle_.erase(record.qid);
}

// Read from the arguments, since records of earlier versions have no decoded form of it.
bool DeadLetters::is_at_least_once(const QueueRecord& queue) const {
  constexpr std::string_view kAtLeastOnce = "at-least-once";
  const auto argument =
      amqp::find_in_table(runtime::as_bytes(queue.arguments), "x-dead-letter-strategy");
  if (argument) return argument->as_text() == kAtLeastOnce;
  const std::string* const by_policy =
      queue.policy == nullptr ? nullptr : queue.policy->text("dead-letter-strategy");
  return by_policy != nullptr && *by_policy == kAtLeastOnce;
}

std::uint64_t DeadLetters::timestamp_of(const queue::Message& message) const {
  return amqp::PropertiesView(BasicView(message).properties()).timestamp().value_or(0);
}

const queue::MessageAnnotator* DeadLetters::annotator() const { return &consumer_annotator(); }

}  // namespace ringtail::broker
