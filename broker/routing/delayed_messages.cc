#include "broker/routing/delayed_messages.h"

#include <algorithm>
#include <limits>
#include <string>

#include "broker/codec/amqp091/content_header.h"
#include "broker/message/amqp10_message.h"
#include "broker/message/container.h"
#include "broker/message/expiration.h"
#include "broker/routing/delay.h"
#include "broker/runtime/bytes.h"

namespace ringtail::broker {

using queue::Message;
using queue::MessageRef;

namespace {

constexpr std::string_view kTimeIsNoNumber = "x-opt-delivery-time is a text that holds no number";
constexpr std::string_view kDelayIsNoNumber = "x-opt-delivery-delay is a text that holds no number";
constexpr std::string_view kTimeIsTooLate =
    "x-opt-delivery-time is more than 4294967295 milliseconds ahead, the most that a message can "
    "wait";
constexpr std::string_view kDelayIsTooLong =
    "x-opt-delivery-delay is above 4294967295, the most milliseconds that a message can wait";

Delay checked_delay(std::int64_t ms, std::string_view too_long) {
  if (ms > std::numeric_limits<std::uint32_t>::max()) return {.fault = too_long};
  return {.ms = static_cast<std::uint32_t>(std::max<std::int64_t>(ms, 0))};
}

// As a header, an AMQP 1.0 timestamp has lost its milliseconds, so the annotation is read again.
std::int64_t delivery_timestamp_ms(const Routable& message, std::uint64_t seconds) {
  if (message.view != nullptr && message.view->message().format() == queue::Format::kAmqp10) {
    const amqp10::Value given = amqp10::find_in_map(
        read_amqp10(message.view->message()).message_annotations, kDeliveryTimeHeader);
    if (given.type == amqp10::Type::kTimestamp) return given.as_signed();
  }
  constexpr std::uint64_t kSecondsMax = std::numeric_limits<std::int64_t>::max() / 1000;
  return static_cast<std::int64_t>(std::min(seconds, kSecondsMax)) * 1000;
}

}  // namespace

Delay delay_of_published(const Routable& message, const runtime::Clock* clock) {
  const auto properties = message.basic_properties();
  const auto headers = amqp::PropertiesView(properties).headers();
  if (!headers) return {};
  if (clock == nullptr || amqp::find_in_table(*headers, kDelayHeader)) return delay_of(properties);
  if (const auto time = amqp::find_in_table(*headers, kDeliveryTimeHeader)) {
    const auto seconds = time->as_timestamp();
    const auto at_ms = seconds ? delivery_timestamp_ms(message, *seconds) : milliseconds_in(*time);
    if (!at_ms) return {.fault = kTimeIsNoNumber};
    const auto now_ms = static_cast<std::int64_t>(clock->wall_ms());
    return checked_delay(std::max(*at_ms, now_ms) - now_ms, kTimeIsTooLate);
  }
  const auto delay = amqp::find_in_table(*headers, kDeliveryDelayHeader);
  if (!delay) return {};
  const auto ms = milliseconds_in(*delay);
  return ms ? checked_delay(*ms, kDelayIsTooLong) : Delay{.fault = kDelayIsNoNumber};
}

Message::Traits traits_of_waiting(Message::Traits traits, std::uint64_t delay_ms) {
  traits.persistent = true;
  traits.expiration_ms = delay_ms;
  return traits;
}

MessageRef to_wait(const Message& message, std::uint64_t delay_ms) {
  return MessageRef(Message::create_around(message, message.route(), message.properties(),
                                           traits_of_waiting(message.traits(), delay_ms),
                                           message.blind_keys()));
}

MessageRef after_waiting(const Message& waited) {
  const BasicView view(waited);
  auto properties =
      amqp::BasicProperties::decode(view.properties()).value_or(amqp::BasicProperties());
  turn_delay(properties);
  Message::Traits traits = waited.traits();
  traits.persistent = properties.delivery_mode == 2;
  traits.expiration_ms = queue::kNoExpiration;
  if (properties.expiration) read_expiration(*properties.expiration, traits.expiration_ms);
  return with_basic_properties(waited, waited.route(), runtime::as_bytes(properties.encode()),
                               traits, view.blind_keys());
}

}  // namespace ringtail::broker
