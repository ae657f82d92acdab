// Retry back-off, message groups, deduplication and pauses in a queue without mirrors or a disk.
#include <doctest/doctest.h>

#include <map>
#include <string>
#include <vector>

#include "tests/unit/queue/queue_fixture.h"

namespace queue_features_test {

using namespace ringtail::queue;
using namespace ringtail::queue::test;
using ringtail::cluster::metadata::QueueOptions;

namespace {

QueueFeatures with_retry(RetrySettings::Type type = RetrySettings::Type::kAll) {
  QueueFeatures features;
  features.retry = {.type = type, .min_ms = 1000, .max_ms = 2500};
  return features;
}
QueueFeatures with_groups(std::uint64_t look_ahead = 100, QueueFeatures features = {}) {
  features.groups = {"key", look_ahead};
  return features;
}
QueueFeatures with_keys(bool window, std::uint64_t ttl_ms = 0, std::uint64_t size = 100) {
  QueueFeatures features;
  features.deduplication = {.window = window, .ttl_ms = ttl_ms, .size = size};
  return features;
}

// One queue and one channel. Deliveries are settled by their bodies.
class Stage {
 public:
  explicit Stage(const QueueFeatures& features, QueueOptions options = {}) {
    keys.features = features;
    fixture.dead_letters.keys = &keys;
    options.dead_letter_exchange = std::string("x");
    qid = fixture.declare("q", options);
  }

  void change(const QueueFeatures& features) {
    keys.features = features;
    fixture.set_policy(qid, {});
  }
  // Returns the numbers of the rejected ones.
  std::vector<std::uint64_t> publish(const std::vector<std::string>& bodies,
                                     const Message::Traits& traits = {}) {
    channel.publish(qid, bodies, traits);
    fixture.run();
    const auto settled = channel.take<Settled>(kSettled);
    REQUIRE(settled != nullptr);
    CHECK(settled->up_to + 1 == channel.next_number);
    return settled->rejected;
  }
  std::string consume(bool no_ack = false) {
    channel.consume(qid, 1, [no_ack](Consume& letter) { letter.no_ack = no_ack; });
    return arrived();
  }
  std::string ack(const std::string& body, bool rejected = false) {
    channel.ack(qid, {tokens_.at(body)}, rejected);
    return arrived();
  }
  std::string requeue(const std::string& body, bool returned = false) {
    channel.send<Requeue>(qid, [&](Requeue& letter) {
      letter.tokens = {tokens_.at(body)};
      letter.returned = returned;
    });
    return arrived();
  }
  // Returns how many there were. The consumer gets its credit back.
  std::size_t requeue_arrived() {
    std::vector<DeliveryToken> tokens;
    for (const Delivery& one : channel.deliveries()) {
      tokens.push_back(one.token);
      written_bytes_ += one.message->footprint();
    }
    channel.send<Requeue>(qid, [&](Requeue& letter) { letter.tokens = tokens; });
    channel.credit(qid, 1, written_messages_ += tokens.size(), written_bytes_);
    fixture.run();
    return tokens.size();
  }
  std::string after(std::uint64_t ms) {
    fixture.run();
    fixture.pass(ms);
    return arrived();
  }
  std::string arrived() {
    fixture.run();
    std::string text;
    for (const Delivery& one : channel.deliveries()) {
      tokens_[body_of(one.message)] = one.token;
      text += (text.empty() ? "" : " ") + body_of(one.message) + (one.redelivered ? "*" : "");
    }
    return text;
  }
  std::string get() {
    const auto result = ask<Get, GetResult>(kGetResult);
    if (!result->message) return "none";
    tokens_[body_of(result->message)] = result->token;
    return body_of(result->message);
  }
  std::string browse(std::uint64_t skip = 0) {
    const auto reply = ask<Browse, Browsed>(kBrowsed, [skip](Browse& letter) {
      letter.range = {.skip = skip, .count = 100, .body_limit = 100};
    });
    std::string text;
    for (const BrowsedMessage& one : reply->page.messages) text += body_of(one.message) + " ";
    return text;
  }
  template <typename Request, typename Reply>
  std::unique_ptr<Reply> ask(QueueLetterKind kind, const std::function<void(Request&)>& fill = {}) {
    channel.send<Request>(qid, fill);
    fixture.run();
    auto reply = channel.take<Reply>(kind);
    REQUIRE(reply != nullptr);
    return reply;
  }
  QueueStats stats() { return fixture.registry->find(qid)->stats(); }

  BodyKeys keys;
  Fixture fixture;
  FakeChannel channel{fixture};
  Qid qid;

 private:
  std::map<std::string, DeliveryToken> tokens_;
  std::uint64_t written_messages_ = 0;
  std::uint64_t written_bytes_ = 0;
};

using Numbers = std::vector<std::uint64_t>;

}  // namespace

// --- retries ------------------------------------------------------------------------------------

TEST_CASE("retry: the delay grows to the maximum, and other messages pass meanwhile") {
  Stage stage(with_retry());
  stage.publish({"a"});
  stage.consume();
  for (const std::uint64_t delay_ms : {1000U, 2000U, 2500U, 2500U}) {
    CHECK(stage.requeue("a").empty());
    stage.publish({"b"});
    CHECK(stage.arrived() == "b");
    CHECK(stage.stats().features.retries_waiting == 1);
    CHECK(stage.stats().messages_ready == 1);
    CHECK(stage.after(delay_ms - 1).empty());
    CHECK(stage.after(2) == "a*");
  }
  CHECK(stage.stats().features == FeatureStats());
}

TEST_CASE("retry: the type says which requeues wait") {
  for (const bool returned : {false, true}) {
    Stage stage(
        with_retry(returned ? RetrySettings::Type::kReturned : RetrySettings::Type::kFailed));
    stage.publish({"a"});
    stage.consume();
    CHECK(stage.requeue("a", !returned) == "a*");
    CHECK(stage.requeue("a", returned).empty());
  }
}

TEST_CASE("retry: the delivery limit counts as before, and a time to live ends the wait") {
  QueueOptions options;
  options.delivery_limit = 1;
  Stage stage(with_retry(), options);
  stage.publish({"a"});
  stage.publish({"b"}, of_expiration(300));
  stage.consume();
  stage.requeue("a", true);
  stage.requeue("b");
  CHECK(stage.after(300).empty());
  CHECK(stage.fixture.dead_letters.take() == "b:expired");
  CHECK(stage.after(701) == "a*");
  stage.requeue("a", true);
  CHECK(stage.fixture.dead_letters.take() == "a:delivery_limit");
}

TEST_CASE("retry: a new policy shortens or ends the waits that have begun") {
  Stage stage(with_retry());
  stage.publish({"a"});
  stage.consume();
  stage.requeue("a");
  QueueFeatures shorter = with_retry();
  shorter.retry = {.min_ms = 100, .max_ms = 100};
  stage.change(shorter);
  CHECK(stage.after(99).empty());
  CHECK(stage.after(2) == "a*");
  stage.requeue("a");
  stage.change({});
  CHECK(stage.arrived() == "a*");
}

TEST_CASE("retry: more due messages than return at once all come, in order") {
  Stage stage(with_retry());
  std::vector<std::string> bodies(10'000);
  for (std::size_t at = 0; at < bodies.size(); ++at) bodies[at] = std::to_string(at);
  stage.publish(bodies);
  FakeChannel first(stage.fixture);
  first.consume(stage.qid, 1);
  first.send<ChannelGone>(stage.qid);
  stage.after(2000);
  for (const std::string& body : bodies) REQUIRE(stage.get() == body);
  CHECK(stage.get() == "none");
}

// --- groups -------------------------------------------------------------------------------------

TEST_CASE("groups: one message of a key is out at a time, however it ends") {
  Stage stage(with_groups());
  stage.publish({"a:1", "a:2", "b:1", "free", "a:3", "a:4"});
  CHECK(stage.consume() == "a:1 b:1 free");
  CHECK(stage.stats().features.groups_active == 2);
  CHECK(stage.stats().features.groups_blocked == 1);
  CHECK(stage.stats().features.messages_blocked == 3);
  CHECK(stage.get() == "none");
  CHECK(stage.requeue("a:1") == "a:1*");
  CHECK(stage.ack("a:1") == "a:2");
  CHECK(stage.ack("a:2", true) == "a:3");
  stage.publish({"b:2", "c:1"});
  CHECK(stage.arrived() == "c:1");
  CHECK(stage.ack("b:1") == "b:2");
  CHECK(stage.ack("a:3") == "a:4");
  for (const char* body : {"a:4", "b:2", "c:1"}) stage.ack(body);
  CHECK(stage.stats().features == FeatureStats());
}

TEST_CASE("groups: a message that waits for a retry holds up only its group") {
  Stage stage(with_groups(100, with_retry()));
  stage.publish({"a:1", "a:2", "b:1", "b:2"});
  stage.consume();
  CHECK(stage.requeue("a:1").empty());
  CHECK(stage.ack("b:1") == "b:2");
  CHECK(stage.after(1001) == "a:1*");
  CHECK(stage.ack("a:1") == "a:2");
}

TEST_CASE("groups: a message expires while it waits for its group") {
  Stage stage(with_groups());
  stage.publish({"a:1"});
  stage.publish({"a:2"}, of_expiration(500));
  stage.publish({"a:3"});
  stage.consume();
  CHECK(stage.after(500).empty());
  CHECK(stage.fixture.dead_letters.take() == "a:2:expired");
  CHECK(stage.stats().messages_ready == 1);
  CHECK(stage.ack("a:1") == "a:3");
}

TEST_CASE("retries: the number that wait is limited") {
  Stage stage(with_retry());
  stage.consume();
  const std::vector<std::string> bodies(1000, "failing");
  for (std::uint64_t sent = 0; sent < ringtail::runtime::kWaitingRetriesMax; sent += 1000) {
    stage.publish(bodies);
    REQUIRE(stage.requeue_arrived() == bodies.size());
  }
  stage.publish({"new"});
  CHECK(stage.arrived().empty());
  CHECK(stage.get() == "none");
  CHECK(stage.stats().features.retry_limit_reached);
}

TEST_CASE("groups: the look-ahead is bounded, and says so") {
  Stage stage(with_groups(2));
  stage.publish({"a:1", "a:2", "a:3", "a:4", "b:1"});
  CHECK(stage.consume() == "a:1");
  CHECK(stage.stats().features.look_ahead_exhausted);
  CHECK(stage.ack("a:1") == "a:2 b:1");
  CHECK_FALSE(stage.stats().features.look_ahead_exhausted);
}

TEST_CASE("groups: blocked messages of a higher priority do not hide the one with the turn") {
  QueueOptions options;
  options.max_priority = 1;
  Stage stage(with_groups(1), options);
  stage.publish({"a:low"});
  stage.consume();
  stage.publish({"a:1", "a:2", "a:3"}, of_priority(1));
  CHECK(stage.requeue("a:low") == "a:low*");
  CHECK(stage.stats().features.messages_blocked == 1);
  CHECK(stage.ack("a:low") == "a:1");
}

TEST_CASE("groups: a consumer without acknowledgements gets every message in order") {
  Stage stage(with_groups());
  stage.publish({"a:1", "a:2", "a:3"});
  CHECK(stage.get() == "a:1");
  CHECK(stage.consume(true).empty());
  CHECK(stage.ack("a:1") == "a:2 a:3");
  stage.publish({"a:4", "a:5"});
  CHECK(stage.arrived() == "a:4 a:5");
}

TEST_CASE("groups: a policy takes effect on deliveries that are out, and ends at once") {
  Stage stage({});
  stage.publish({"a:1", "a:2"});
  stage.consume();
  stage.change(with_groups());
  stage.publish({"a:3", "a:4"});
  CHECK(stage.ack("a:1").empty());
  CHECK(stage.ack("a:2") == "a:3");
  stage.change({});
  CHECK(stage.arrived() == "a:4");
}

// --- parked messages are ready messages ---------------------------------------------------------

TEST_CASE("parked messages are browsed in order, keep a queue from deletion, and are purged") {
  Stage stage(with_groups(100, with_retry()));
  stage.publish({"a:1", "b:1", "a:2", "c:1", "b:2", "d:1", "e:1"});
  for (int count = 0; count < 4; ++count) stage.get();
  stage.requeue("a:1");
  stage.ack("b:1");
  CHECK(stage.browse() == "a:1 a:2 b:2 e:1 ");
  CHECK(stage.browse(1) == "a:2 b:2 e:1 ");
  CHECK(stage.stats().message_bytes_ready == 12);
  CHECK(stage.get() == "b:2");
  CHECK(stage.get() == "e:1");
  const auto if_empty = [](Delete& letter) { letter.if_empty = true; };
  CHECK(stage.ask<Delete, DeleteResult>(kDeleteResult, if_empty)->answer == Answer::kNotEmpty);
  CHECK(stage.ask<Purge, Purged>(kPurged)->messages == 2);
  stage.publish({"a:3", "b:3"});
  CHECK(stage.consume() == "a:3");
  CHECK(stage.after(5000).empty());
}

TEST_CASE("parked messages count towards a length limit, and are its head") {
  QueueOptions options;
  options.max_length = 2;
  SUBCASE("drop-head") {
    Stage stage(with_groups(100, with_retry()), options);
    stage.consume();
    stage.publish({"a:1", "a:2"});
    stage.arrived();
    stage.requeue("a:1");
    stage.publish({"a:3"});
    CHECK(stage.fixture.dead_letters.take() == "a:1:maxlen");
    CHECK(stage.arrived() == "a:2");
    stage.publish({"a:4", "a:5"});
    CHECK(stage.fixture.dead_letters.take() == "a:3:maxlen");
    CHECK(stage.ack("a:2") == "a:4");
  }
  SUBCASE("reject-publish") {
    options.overflow = ringtail::cluster::metadata::Overflow::kRejectPublish;
    Stage stage(with_groups(), options);
    stage.consume();
    CHECK(stage.publish({"a:1", "a:2", "a:3"}).empty());
    CHECK(stage.publish({"a:4"}) == Numbers{4});
  }
}

TEST_CASE("a move takes parked messages in order, and those that it leaves wait again") {
  Stage stage(with_groups(100, with_retry()));
  stage.publish({"a:1", "a:2", "a:3"});
  stage.consume();
  stage.requeue("a:1");
  FakeChannel mover(stage.fixture);
  mover.send<Take>(stage.qid, [](Take& letter) { letter.count = 2; });
  CHECK(stage.arrived().empty());
  const auto taken = mover.take<Taken>(kTaken);
  REQUIRE(taken->deliveries.size() == 2);
  CHECK(body_of(taken->deliveries[0].message) == "a:1");
  mover.ack(stage.qid, {taken->deliveries[1].token});
  mover.send<ChannelGone>(stage.qid);
  CHECK(stage.after(999).empty());
  CHECK(stage.after(2) == "a:1*");
  CHECK(stage.ack("a:1") == "a:3");
}

TEST_CASE("a paused queue accepts and expires messages, and delivers none") {
  Stage stage({.retry = {}, .groups = {}, .deduplication = {}, .paused = true});
  stage.consume();
  stage.publish({"old"}, of_expiration(10));
  stage.publish({"a"});
  CHECK(stage.after(20).empty());
  CHECK(stage.get() == "none");
  CHECK(stage.fixture.dead_letters.take() == "old:expired");
  CHECK_FALSE(stage.fixture.registry->find(stage.qid)->is_starved());
  stage.change({});
  CHECK(stage.arrived() == "a");
  CHECK(stage.fixture.registry->find(stage.qid)->flow_facts().stalled_ms == 0);
}

// --- deduplication ------------------------------------------------------------------------------

TEST_CASE("deduplication without a window: a key is rejected while its message is in the queue") {
  Stage stage(with_keys(false));
  CHECK(stage.publish({"a:1", "a:2", "free", "free", "b:1"}) == Numbers{2});
  CHECK(stage.fixture.dead_letters.take() == "a:2:maxlen");
  CHECK(stage.get() == "a:1");
  CHECK(stage.ask<Purge, Purged>(kPurged)->messages == 3);
  CHECK(stage.publish({"a:3", "b:2"}) == Numbers{6});
  stage.ack("a:1");
  stage.consume(true);
  CHECK(stage.publish({"a:4", "a:5"}).empty());
  CHECK(stage.arrived() == "a:4 a:5");
  CHECK(stage.stats().features == FeatureStats{.duplicates = 2});
}

TEST_CASE("deduplication without a window: the number of keys is limited") {
  Stage stage(with_keys(false));
  std::vector<std::string> bodies(1000);
  for (std::uint64_t key = 0; key < ringtail::runtime::kDeduplicationKeysMax;) {
    for (std::string& body : bodies) body = std::to_string(key++) + ":";
    REQUIRE(stage.publish(bodies).empty());
  }
  const std::uint64_t first = stage.channel.next_number;
  CHECK(stage.publish({"new:1", "free"}) == Numbers{first});
  CHECK(stage.stats().features.keys_refused == 1);
  CHECK(stage.fixture.dead_letters.take().empty());
  stage.ack(stage.get());
  CHECK(stage.publish({"new:2"}).empty());
}

TEST_CASE("deduplication in a window: a duplicate is confirmed and dropped until its key expires") {
  Stage stage(with_keys(true, 5000));
  stage.consume(true);
  CHECK(stage.publish({"a:1", "a:2"}).empty());
  stage.keys.own_ttl = "100";
  stage.publish({"b:1"});
  stage.keys.own_ttl = "soon";
  stage.ask<Purge, Purged>(kPurged);
  CHECK(stage.after(4999) == "a:1 b:1");
  stage.publish({"a:3", "b:2"});
  CHECK(stage.after(1) == "b:2");
  stage.publish({"a:4", "b:3"});
  CHECK(stage.arrived() == "a:4");
  CHECK(stage.stats().features.duplicates == 3);
  CHECK(stage.stats().counts[MessageEvent::kPublish] == 4);
  stage.after(7000);
  CHECK(stage.stats().features.deduplication_keys == 0);
  CHECK(stage.fixture.env.running() == 0);
}

TEST_CASE("deduplication in a window: its size bounds the keys and their memory") {
  Stage stage(with_keys(true, 60'000, 2));
  stage.consume(true);
  stage.publish({"a:1", "b:1", "c:1", "b:2", "a:2"});
  CHECK(stage.arrived() == "a:1 b:1 c:1 a:2");
  CHECK(stage.stats().features.keys_evicted == 2);
  const std::int64_t before = ringtail::runtime::MemoryGauge::total();
  for (int key = 0; key < 1000; ++key) stage.publish({std::to_string(key) + ":"});
  stage.arrived();
  CHECK(ringtail::runtime::MemoryGauge::total() - before < 1000);
}

TEST_CASE("deduplication: a refused message leaves no key, and a full queue confirms a duplicate") {
  QueueOptions options;
  options.max_length = 1;
  options.overflow = ringtail::cluster::metadata::Overflow::kRejectPublish;
  Stage stage(with_keys(true), options);
  CHECK(stage.publish({"a:1", "b:1", "a:2"}) == Numbers{2});
  stage.consume(true);
  stage.publish({"b:2"});
  CHECK(stage.arrived() == "b:2");
}

TEST_CASE("deduplication: dead letters and moved messages are never dropped") {
  Stage stage(with_keys(true));
  stage.publish({"a:1"});
  for (const bool moved : {true, false}) {
    FakeChannel other(stage.fixture);
    other.send<Publish>(stage.qid, [moved](Publish& letter) {
      letter.first_number = 1;
      letter.moved = moved;
      if (!moved) letter.source = Qid{99};
      letter.messages.push_back(make_message(moved ? "a:moved" : "a:dead"));
      if (moved) letter.messages.push_back(make_message("b:moved"));
    });
    stage.fixture.run();
  }
  stage.publish({"b:published"});
  CHECK(stage.consume() == "a:1 a:moved b:moved a:dead");
}

TEST_CASE("deduplication: a window that is switched off is forgotten") {
  Stage stage(with_keys(true));
  stage.publish({"a:1"});
  stage.change({});
  stage.publish({"a:2"});
  stage.after(1000);
  stage.change(with_keys(true));
  stage.publish({"a:3", "a:4"});
  CHECK(stage.consume() == "a:1 a:2 a:3");
}

}  // namespace queue_features_test
