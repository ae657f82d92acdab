#include "tests/sim/product/streams.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "tests/sim/product/stream_replicas.h"

namespace ringtail::sim::product {

namespace {

constexpr const char* kOffsetName = "reader";

Retention draw_retention(Scenario& s) {
  if (s.chance(0.55)) return {};
  if (s.chance(0.5)) return {.bytes = s.between(500, 10'000)};
  return {.age = 1000 * s.between(1, 6)};
}

amqp::FieldTable starting_at(amqp::FieldValue start) {
  return amqp::FieldTable().set("x-stream-offset", std::move(start));
}

}  // namespace

// A message's publishing id is its index plus one.
struct StreamWorkload::NamedPublisher {
  std::string name;
  std::vector<Message*> messages = {};
  std::size_t confirmed = 0;  // so many of the first messages are
};

StreamWorkload::StreamWorkload(Scenario& scenario, Queue& queue)
    : s_(scenario),
      queue_(queue),
      history_(scenario.ledger, scenario.fibers, queue.history, draw_retention(scenario)) {
  const auto set = [&queue](const char* name, std::uint64_t value) {
    queue.arguments.set(name, static_cast<std::int64_t>(value));
  };
  queue.arguments.set("x-queue-type", "stream");
  if (s_.chance(0.3)) {
    replicas_ = static_cast<std::uint32_t>(s_.between(1, 5));
    set("x-initial-cluster-size", replicas_);
  }
  replicas_ = std::min(replicas_, s_.data_nodes);
  const Retention& retention = history_.retention;
  if (retention.bytes != 0) set("x-max-length-bytes", retention.bytes);
  if (retention.age != 0)
    queue.arguments.set("x-max-age", fmt::format("{}s", retention.age / 1000));
  if (s_.chance(0.85)) set("x-stream-max-segment-size-bytes", s_.between(300, 4000));
  s_.ledger.note("stream",
                 fmt::format("{} {}", queue.key, broker::json_of_table(queue.arguments).dump()));

  s_.repeat(10, 2000, [this] { read_from_offset(); });
  if (s_.chance(0.5)) s_.repeat(10, 2000, [this] { read_new_messages(); });
  if (s_.chance(0.5)) s_.repeat(10, 2000, [this] { read_chunks(); });
  if (s_.chance(0.7)) {
    s_.repeat(10, 1000, [this] { read_by_name(); });
    s_.repeat(500, 3000, [this] { check_stored_offset(); });
  }
  for (std::uint64_t left = s_.between(0, 2); left > 0; --left) {
    const auto publisher = std::make_shared<NamedPublisher>();
    publisher->name = fmt::format("writer{}", left);
    s_.repeat(10, 400, [this, publisher] { publish_by_name(*publisher); });
  }
  s_.fibers.spawn([this] {
    s_.fibers.wait([this] { return s_.phase == Scenario::Phase::kDraining; }, kNever);
    for (;; s_.pause(100, 500)) Scenario::attempt([this] { read_everything(); });
  });
  if (s_.chance(0.5)) {
    s_.repeat(2000, 10'000, [this] {
      if (s_.has_bad_disk || s_.phase != Scenario::Phase::kFaults) return;
      s_.has_bad_disk = was_damaged_ = damage_stream_replica(s_, queue_.key);
    });
  }
}

// --- readers ---

StreamWorkload::Reading StreamWorkload::begin_reading() {
  if (queue_.history.available == kNever) throw ClientError();
  return {.generation = history_.generation(),
          .subscribed = s_.now(),
          .work = s_.chance(0.7) ? 0 : s_.between(1, 300)};
}

bool StreamWorkload::continues(const Reading& reading) {
  return s_.is_active() && (s_.now() < reading.subscribed + 1000 || s_.chance(0.98));
}

std::optional<StreamDelivery> StreamWorkload::receive(Amqp091Client& client,
                                                      const Reading& reading) {
  std::optional<std::string> payload = client.receive(250);
  if (history_.generation() != reading.generation) throw ClientError();
  if (!payload) return std::nullopt;
  if (client.stream_offset()) return StreamDelivery{*client.stream_offset(), std::move(*payload)};
  s_.ledger.fail(queue_.key + ": a delivery has no offset");
  throw ClientError();
}

Message* StreamWorkload::take(Reading& reading, const StreamDelivery& delivery) {
  const std::uint64_t wanted = reading.next.value_or(delivery.offset);
  if (delivery.offset > wanted) history_.skipped(wanted, delivery.offset);
  if (delivery.offset < wanted) {
    s_.ledger.fail(fmt::format("{}: a reader got offset {} instead of {}", queue_.key,
                               delivery.offset, wanted));
  }
  reading.next = delivery.offset + 1;
  Message* const message = history_.delivered(delivery.offset, delivery.payload);
  if (message == nullptr) throw ClientError();
  if (reading.work > 0) s_.pause(0, reading.work);
  return message;
}

void StreamWorkload::read_from_offset() {
  Reading reading = begin_reading();
  const bool from_first = s_.chance(0.3);
  reading.next = from_first ? 0 : s_.between(0, history_.end());
  Amqp091Client client(s_.endpoint());
  client.subscribe(
      queue_.key, static_cast<std::uint16_t>(s_.between(1, 30)),
      from_first ? starting_at("first") : starting_at(static_cast<std::int64_t>(*reading.next)));
  while (continues(reading)) {
    const std::optional<StreamDelivery> delivery = receive(client, reading);
    if (!delivery) continue;
    take(reading, *delivery);
    // A stream treats all of them alike.
    client.settle(s_.chance(0.9) ? Settlement::kAcknowledge : Settlement::kRequeue);
  }
}

void StreamWorkload::read_new_messages() {
  Reading reading = begin_reading();
  const bool from_last = s_.chance(0.3);
  const std::uint64_t end = history_.end();
  Amqp091Client client(s_.endpoint());
  client.subscribe(queue_.key, 5, starting_at(from_last ? "last" : "next"));
  reading.subscribed = s_.now();
  while (continues(reading)) {
    const std::optional<StreamDelivery> delivery = receive(client, reading);
    if (!delivery) continue;
    if (!reading.next) history_.started_at(delivery->offset, reading.subscribed);
    if (!reading.next && !from_last && delivery->offset < end) reading.next = end;  // a violation
    take(reading, *delivery);
    client.settle(Settlement::kAcknowledge);
  }
}

void StreamWorkload::read_chunks() {
  Reading reading = begin_reading();
  const std::uint64_t start = s_.between(0, history_.end());
  StreamClient client(s_.endpoint());
  client.subscribe(queue_.key, start);
  while (continues(reading)) {
    const std::optional<StreamDelivery> delivery = client.receive(250);
    if (history_.generation() != reading.generation) return;
    if (!delivery) continue;
    if (!reading.next) reading.next = std::min(start, delivery->offset);
    take(reading, *delivery);
    s_.ledger.note("read from a chunk");
  }
}

// It starts behind its stored offset, also after a failover. That may lie ahead of it, because of
// what its previous connection acknowledged. Now and then it leaves one delivery unacknowledged or
// requeues it, which must come again.
void StreamWorkload::read_by_name() {
  Reading reading = begin_reading();
  Amqp091Client client(s_.endpoint());
  client.subscribe(queue_.key, static_cast<std::uint16_t>(s_.between(2, 10)),
                   starting_at("first").set("x-stream-offset-name", kOffsetName));
  while (continues(reading)) {
    const std::optional<StreamDelivery> delivery = receive(client, reading);
    if (!delivery) continue;
    const std::uint64_t offset = delivery->offset;
    const bool resumes = reading.next && offset != *reading.next &&
                         (was_damaged_ || s_.ledger.disturbances_since(reading.subscribed) > 0);
    if (!reading.next || resumes) {
      if (offset > 0) s_.ledger.note("resumed at a stored offset");
      history_.resumes_at(offset);
      reading.next = offset;
    }
    take(reading, *delivery);
    if (history_.generation() != reading.generation) return;
    const bool acknowledges = s_.chance(0.98);
    history_.handled(offset, acknowledges);
    if (acknowledges) client.settle(Settlement::kAcknowledge);
    if (!acknowledges && s_.chance(0.5)) client.settle(Settlement::kRequeue);
  }
}

void StreamWorkload::check_stored_offset() {
  const Reading reading = begin_reading();
  const std::uint64_t stored = StreamClient(s_.endpoint()).query_offset(queue_.key, kOffsetName);
  if (history_.generation() != reading.generation) return;
  s_.ledger.note("stored offset", fmt::format("{} in {}", stored, queue_.key));
  history_.resumes_at(stored + 1);
}

// Retention may have emptied the stream, so one more message shows where it ends. On a slow link,
// retention can also remove that message before the reader gets to it.
const Message& StreamWorkload::publish_end_marker() {
  Message& marker = s_.ledger.sent(queue_.history, 0);
  if (!Amqp091Client(s_.endpoint()).publish(queue_.key, marker.body())) throw ClientError();
  s_.ledger.confirmed(marker);
  return marker;
}

// It stays subscribed, for the dead letters and delayed messages that are still on their way.
void StreamWorkload::read_everything() {
  Reading reading = begin_reading();
  reading.work = 0;
  reading.next = 0;
  finally_read_.reset();
  Amqp091Client client(s_.endpoint());
  client.subscribe(queue_.key, 50, starting_at("first"));
  const Message* last = &publish_end_marker();
  for (;;) {
    const std::optional<StreamDelivery> delivery = receive(client, reading);
    if (!delivery && !last->consumed && history_.may_be_gone(*last)) last = &publish_end_marker();
    if (!delivery) continue;
    if (delivery->offset != reading.next) history_.retained_from(delivery->offset);
    take(reading, *delivery)->consumed = true;
    if (last->consumed && reading.next == history_.end()) finally_read_ = reading.generation;
    client.settle(Settlement::kAcknowledge);
  }
}

// --- named publishers ---

// It repeats whatever has not been confirmed, and sometimes more, in several frames at a time.
void StreamWorkload::publish_by_name(NamedPublisher& publisher) {
  const Reading reading = begin_reading();
  StreamClient client(s_.endpoint());
  client.declare_publisher(queue_.key, publisher.name);
  const std::uint64_t sequence = client.query_sequence(queue_.key, publisher.name);
  if (sequence > publisher.messages.size() ||
      (sequence < publisher.confirmed && history_.generation() == 0)) {
    s_.ledger.fail(fmt::format("{}: {} has sequence {} after {} publishes and {} confirms",
                               queue_.key, publisher.name, sequence, publisher.messages.size(),
                               publisher.confirmed));
  }
  std::size_t next =
      publisher.confirmed - s_.between(0, std::min<std::size_t>(publisher.confirmed, 3));
  if (next < sequence) s_.ledger.note("stored message sent again");
  for (; continues(reading); s_.pause(0, 600)) {
    for (std::uint64_t left = s_.between(1, 4); left > 0; --left) {
      publisher.messages.push_back(&s_.ledger.sent(queue_.history, 0));
    }
    std::set<std::uint64_t> awaited;
    while (next < publisher.messages.size()) {
      const std::uint64_t first_id = next + 1;
      std::vector<std::string> bodies(s_.between(1, publisher.messages.size() - next));
      for (std::string& body : bodies) {
        body = publisher.messages[next++]->body();
        awaited.insert(next);
      }
      client.publish(first_id, bodies);
      if (s_.chance(0.3)) s_.pause(0, 5);
    }
    while (!awaited.empty()) {
      for (const std::uint64_t id : client.await_confirm()) {
        if (awaited.erase(id) == 0) {
          return s_.ledger.fail(fmt::format("{}: a needless confirm of {}", queue_.key, id));
        }
        Message& message = *publisher.messages[id - 1];
        if (message.confirmed == kNever) s_.ledger.confirmed(message);
      }
      publisher.confirmed =
          std::max<std::size_t>(publisher.confirmed, awaited.empty() ? next : *awaited.begin() - 1);
    }
  }
}

// --- the verdict ---

std::string StreamWorkload::why_not_settled() {
  if (finally_read_ != history_.generation()) return "it cannot be read to its end";
  return why_replicas_differ(s_, queue_.key, replicas_, history_.retention);
}

void StreamWorkload::close() {
  const std::string why = why_not_settled();
  if (!why.empty()) return s_.ledger.fail(queue_.key + ": " + why);
  history_.close();
}

}  // namespace ringtail::sim::product
