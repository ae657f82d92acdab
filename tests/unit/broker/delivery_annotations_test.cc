// x-opt-delivery-time and x-opt-delivery-delay on messages to an exchange that delays.
#include <doctest/doctest.h>

#include <limits>

#include "broker/codec/amqp091/field_table.h"
#include "broker/routing/delayed_messages.h"

namespace delivery_annotations_test {

using namespace ringtail;
using namespace ringtail::broker;
using amqp::FieldTable;

namespace {

constexpr std::int64_t kNowMs = 1'800'000'000'250;
constexpr std::int64_t kLongestMs = 4'294'967'295;

struct StoppedClock final : runtime::Clock {
  std::uint64_t monotonic_ms() const override { return 0; }
  std::uint64_t monotonic_ns() const override { return 0; }
  std::uint64_t boot_ms() const override { return 0; }
  std::uint64_t wall_ms() const override { return kNowMs; }
};

Delay delay_with(const FieldTable& headers) {
  amqp::BasicProperties properties;
  properties.headers = headers;
  const StoppedClock clock;
  return delay_of_published({"key", runtime::as_bytes(properties.encode())}, &clock);
}

Delay delay_until(amqp::FieldValue time) {
  return delay_with(FieldTable().set(kDeliveryTimeHeader, std::move(time)));
}

Delay delay_for(amqp::FieldValue ms) {
  return delay_with(FieldTable().set(kDeliveryDelayHeader, std::move(ms)));
}

}  // namespace

TEST_CASE("delivery annotations: a time or a delay says how long a message waits") {
  CHECK(delay_until(kNowMs + 5000).ms == 5000);
  CHECK(delay_until(std::to_string(kNowMs + 1)).ms == 1);
  CHECK(delay_until(amqp::Timestamp{1'800'000'002}).ms == 1750);
  CHECK(delay_until(kNowMs + kLongestMs).ms == kLongestMs);
  CHECK(delay_for(std::int32_t{700}).ms == 700);
  CHECK(delay_for("700").ms == 700);
  constexpr std::int64_t kLeast = std::numeric_limits<std::int64_t>::min();
  for (const Delay& none : {delay_until(kNowMs), delay_until(kNowMs - 1), delay_until(kLeast),
                            delay_for(0), delay_for(kLeast), delay_for(true), delay_with({})}) {
    CHECK(none.ms == 0);
    CHECK(none.fault.empty());
  }
}

TEST_CASE("delivery annotations: invalid ones are refused by name") {
  for (const Delay& wrong : {delay_until(kNowMs + kLongestMs + 1), delay_until("soon"),
                             delay_until(amqp::Timestamp{UINT64_MAX})}) {
    CHECK(wrong.fault.starts_with("x-opt-delivery-time is"));
  }
  for (const Delay& wrong : {delay_for(kLongestMs + 1), delay_for("long")}) {
    CHECK(wrong.fault.starts_with("x-opt-delivery-delay is"));
  }
}

TEST_CASE("delivery annotations: x-delay comes first, then the time") {
  FieldTable headers;
  CHECK(delay_with(headers.set(kDeliveryDelayHeader, 1)).ms == 1);
  CHECK(delay_with(headers.set(kDeliveryTimeHeader, kNowMs + 2)).ms == 2);
  CHECK(delay_with(headers.set(kDelayHeader, 3)).ms == 3);
  CHECK(delay_with(headers.set(kDelayHeader, -3)).ms == 0);
}

TEST_CASE("delivery annotations: a message that has waited is not delayed again") {
  amqp::BasicProperties properties;
  properties.headers = FieldTable().set(kDeliveryDelayHeader, 500);
  turn_delay(properties);
  CHECK(*properties.headers->find(kDeliveryDelayHeader) == amqp::FieldValue(std::int64_t{-500}));
  CHECK(delay_with(*properties.headers).ms == 0);
}

}  // namespace delivery_annotations_test
