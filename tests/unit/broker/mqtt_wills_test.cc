// The stored and inter-node formats of MQTT wills, and the table that counts and schedules them.
#include <doctest/doctest.h>

#include <string>

#include "broker/codec/mqtt/properties.h"
#include "broker/message/mqtt_message.h"
#include "broker/mqtt_cluster/letters.h"
#include "broker/mqtt_cluster/will_table.h"
#include "broker/shard/letters_codec.h"

namespace ringtail::broker::mqtt_wills_test {
namespace {

using State = WillRecord::State;

queue::MessageRef will_of(const std::string& payload) {
  std::string properties;
  mqtt::append_property(properties, mqtt::PropertyId::kMessageExpiry, std::uint32_t{5});
  return make_mqtt_message("amq.topic", {"a/b", properties, payload, 0, false});
}

runtime::Result<runtime::LetterPtr> through_codec(const runtime::Letter& letter) {
  runtime::LetterCodecs codecs;
  add_codecs(codecs);
  runtime::EncodedLetter encoded;
  codecs.find(letter.kind)->encode(letter, encoded);
  std::string body;
  for (runtime::OutChain::Piece piece{}; !encoded.body.empty(); encoded.body.consume(piece.size)) {
    encoded.body.peek({&piece, 1});
    body.append(reinterpret_cast<const char*>(piece.data), piece.size);
  }
  return codecs.find(letter.kind)->decode(encoded.header, runtime::as_bytes(body));
}

}  // namespace

TEST_CASE("an entry of the queue of wills has the documented annotations") {
  const runtime::Address owner{runtime::NodeId{0xfffffff0}, runtime::ShardId{2},
                               runtime::ActorId{runtime::kInventedActorBit | 7}};
  const WillRecord record{State::kDelayed, "device", "user", owner, 3, 20, 1000};
  const queue::MessageRef entry = record.encode(will_of("gone"));
  amqp::FieldTable table;
  table.set("will-state", std::int64_t{2}).set("will-client", "device").set("will-user", "user");
  table.set("will-node", std::int64_t{0xfffffff0}).set("will-shard", std::int64_t{2});
  table.set("will-actor", std::int64_t{INT64_MIN + 7}).set("will-life", std::int64_t{3});
  table.set("will-delay", std::int64_t{20}).set("will-due", std::int64_t{1000});
  CHECK(runtime::as_text(entry->blind_keys()) == table.encode());
  CHECK(WillRecord::decode(*entry) == record);
  CHECK(entry->copy_body() == "gone");
  CHECK(entry->traits().persistent);
  CHECK(entry->traits().expiration_ms == queue::kNoExpiration);
  CHECK_FALSE(WillRecord::decode(*will_of("no entry")).has_value());
}

TEST_CASE("a will's expiry interval counts from when it is due") {
  const WillRecord record{.state = State::kDue, .client_id = "device", .due_ms = 1000};
  CHECK(Annotations::of(*record.encode(will_of(""))).expires_at_ms == 6000);
}

TEST_CASE("the table of wills counts their bytes and orders them by time") {
  WillTable table;
  table.apply({{State::kConnected, "a"}, will_of(std::string(10'000, 'x'))});
  CHECK(table.bytes() > 10'000);
  CHECK(table.next() == nullptr);
  table.apply({{State::kDelayed, "b"}, will_of(""), 50});
  table.apply({{State::kConnected, "a"}, will_of("")});
  CHECK(table.bytes() < 10'000);
  table.schedule_lost([](const WillRecord&) { return true; }, 40);
  CHECK(table.next()->record.client_id == "a");
  table.apply({{State::kDue, "a"}, will_of("")});
  CHECK(table.next()->act_at_ms == 50);
  table.apply({{State::kRemoved, "b"}, {}});
  CHECK(table.next() == nullptr);
  CHECK(table.bytes() == 0);
}

TEST_CASE("requests about wills cross between nodes, and unknown values are refused") {
  WillRequest request;
  request.action = WillRequest::Action::kResume;
  request.spares_delayed = true;
  request.client_id = "device";
  request.user = "user";
  request.life = 3;
  request.delay_s = 20;
  request.will = will_of("gone");
  const auto result = through_codec(request);
  REQUIRE(result.ok());
  const auto& got = runtime::letter_cast<WillRequest>(*result.value());
  CHECK((got.action == request.action && got.client_id == "device" && got.user == "user"));
  CHECK((got.life == 3 && got.delay_s == 20 && got.will->copy_body() == "gone"));
  CHECK(got.spares_delayed);
  request.action = WillRequest::Action{6};
  CHECK_FALSE(through_codec(request).ok());
  WillReply reply;
  reply.outcome = WillReply::Outcome::kDenied;
  CHECK(runtime::letter_cast<WillReply>(*through_codec(reply).value()).outcome == reply.outcome);
  reply.outcome = WillReply::Outcome{5};
  CHECK_FALSE(through_codec(reply).ok());
}

}  // namespace ringtail::broker::mqtt_wills_test
