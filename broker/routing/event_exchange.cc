#include "broker/routing/event_exchange.h"

#include <fmt/format.h>

#include <utility>
#include <variant>
#include <vector>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/utf8.h"
#include "broker/routing/command_events.h"
#include "broker/runtime/log/log.h"

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kUnsettledEventsMax = 10'000;
constexpr std::uint64_t kDroppedEventsWarningMs = 60'000;
// A content header must fit into one frame of every client (AMQP 0-9-1, 4.2.6).
constexpr std::size_t kEventHeadersMax = 4000;

// Tables, arrays and texts longer than a name come from clients, so they may be too long or deep.
void fit_event_headers(amqp::FieldTable& headers) {
  const std::string encoded = headers.encode();
  if (encoded.size() <= kEventHeadersMax && amqp::validate_table(runtime::as_bytes(encoded)))
    return;
  std::erase_if(headers.entries(), [](const auto& entry) {
    const auto text = entry.value.as_text();
    return entry.value.as_table() != nullptr || entry.value.as_array() != nullptr ||
           (text && text->size() > runtime::kShortStringMax);
  });
  headers.set("truncated", true);
}

}  // namespace

void EventExchange::publish(std::string_view key, amqp::FieldTable headers, std::string_view user) {
  const Exchange* const exchange = enabled() ? routes_.find(vhost(), kEventExchangeName) : nullptr;
  if (exchange == nullptr) return;
  const std::uint64_t now_ms = shard_.env().clock().wall_ms();
  headers.set("node", config_.node_name).set("timestamp_in_ms", static_cast<std::int64_t>(now_ms));
  if (!user.empty()) headers.set("user_who_performed_action", user);
  fit_event_headers(headers);
  amqp::BasicProperties properties;
  properties.headers = std::move(headers);
  properties.delivery_mode = 2;
  properties.timestamp = now_ms / 1000;
  const std::string encoded = properties.encode();
  std::vector<const cluster::metadata::QueueRecord*> targets;
  routes_.route(*exchange,
                {.routing_key = key,
                 .properties = runtime::as_bytes(encoded),
                 .chance = shard_.env().rng().next()},
                targets);
  if (targets.empty() || !has_room()) return;
  const std::string_view name = kEventExchangeName;
  const std::string route = fmt::format("{}{}{}{}", static_cast<char>(name.size()), name,
                                        static_cast<char>(key.size()), key);
  const queue::MessageRef message(queue::Message::create(
      runtime::as_bytes(route), runtime::as_bytes(encoded), 0, {.persistent = true}));
  for (const auto* target : targets) publisher_.publish(*target, message);
}

bool EventExchange::has_room() {
  if (publisher_.unsettled() < kUnsettledEventsMax) return true;
  ++dropped_;
  const std::uint64_t now_ms = shard_.env().clock().monotonic_ms();
  if (now_ms < next_warning_ms_) return false;
  next_warning_ms_ = now_ms + kDroppedEventsWarningMs;
  runtime::log(runtime::LogLevel::kWarning, "events",
               "events are dropped ({} so far): the queues of {} do not keep up", dropped_,
               kEventExchangeName);
  return false;
}

void EventExchange::command_done(const cluster::metadata::Command& command,
                                 cluster::metadata::Outcome outcome, std::string_view user) {
  if (!enabled()) return;
  for (BrokerEvent& event : events_of(command, outcome)) {
    publish(event.key, std::move(event.headers), user);
  }
}

void EventExchange::login(std::string_view user, std::string_view address, bool accepted) {
  if (!enabled()) return;
  amqp::FieldTable headers;
  headers.set("name", amqp::utf8_prefix(user, runtime::kShortStringMax)).set("peer_host", address);
  publish(accepted ? "user.authentication.success" : "user.authentication.failure",
          std::move(headers), {});
}

}  // namespace ringtail::broker
