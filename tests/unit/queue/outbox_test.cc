// A queue's dead letters on their way: numbers, what is sent again, limits.
#include "queue/classic/outbox.h"

#include "tests/unit/queue/queue_fixture.h"

namespace outbox_test {

using namespace ringtail;
using namespace ringtail::queue;
using namespace ringtail::queue::test;
using runtime::NodeId;

namespace {

constexpr NodeId kFar{7};

std::string number_in(std::uint64_t block, std::uint64_t at) {
  return std::to_string((block << 32) + at);
}

// Queue "source" here; its dead letters go to "far", a queue of another node, which is a channel
// that writes down what comes.
struct FarFixture : Fixture {
  FarFixture() {
    store.apply(cluster::metadata::NodeUp{
        {.id = kFar, .name = "far", .host = "h", .shards = 1, .boot = 1, .process = 1}});
    cluster::metadata::DeclareQueue command;
    command.record.vhost = "/";
    command.record.name = "far";
    command.record.home = kFar;
    command.record.durable = true;
    far = store.apply(command).queue;
    cluster::metadata::QueueOptions options;
    options.dead_letter_exchange = "x";
    source = declare("source", options);
    dead_letters.view = &store;
    dead_letters.targets = {"far"};
    dead_letters.counting_only = true;
    shard.add(runtime::ActorId{far->qid.value}, target);
  }
  ~FarFixture() { shard.remove(runtime::ActorId{far->qid.value}); }

  struct Target final : runtime::Actor {
    explicit Target(runtime::Shard& on) : shard(on) {}
    void receive(runtime::LetterPtr letter) noexcept override {
      if (letter->kind != kInspect) return heard.push_back(std::move(letter));
      const auto& inspect = runtime::letter_cast<Inspect>(*letter);
      auto answer = std::make_unique<Inspected>(inspect.qid);
      answer->request = inspect.request;
      answer->source_mark = mark;
      shard.post({kFar, {}, runtime::ActorId{inspect.qid.value}}, letter->from, std::move(answer));
    }
    runtime::Shard& shard;
    std::uint64_t mark = 0;
    std::vector<runtime::LetterPtr> heard;
  };

  void expire(const std::vector<std::string>& bodies) {
    channel.publish(source, bodies, of_expiration(0));
    run();
  }
  // "first number: bodies; ...", and settles what has come.
  std::string letters(bool settle = true) {
    std::string text;
    for (const runtime::LetterPtr& letter : std::exchange(target.heard, {})) {
      if (letter->kind != kPublish) continue;
      const auto& publish = runtime::letter_cast<Publish>(*letter);
      CHECK(publish.source == source);
      text += std::to_string(publish.first_number) + ":";
      for (const MessageRef& message : publish.messages) text += " " + body_of(message);
      text += "; ";
      if (!settle) continue;
      auto settled = std::make_unique<Settled>(far->qid);
      settled->up_to = publish.first_number + publish.messages.size() - 1;
      if (rejects) settled->rejected = {settled->up_to};
      shard.post(far->address(), publish.from, std::move(settled));
    }
    run();
    return text;
  }

  std::shared_ptr<const cluster::metadata::QueueRecord> far;
  Target target{shard};
  bool rejects = false;  // the last message of each letter
  Qid source;
  FakeChannel channel{*this};
};

}  // namespace

TEST_CASE_FIXTURE(FarFixture,
                  "dead letters go with their numbers, and leave when they are settled") {
  expire({"a", "b"});
  CHECK(registry->find(source)->stats().messages_ready == 0);
  CHECK(letters() == "1: a b; ");
  expire({"c"});
  CHECK(letters() == "3: c; ");
}

TEST_CASE_FIXTURE(FarFixture, "numbers are above all that others may have used") {
  store.apply_up_to(3);
  expire({"b", "c"});
  CHECK(letters() == number_in(3, 1) + ": b c; ");
}

TEST_CASE_FIXTURE(FarFixture, "letters are renumbered above a mark that they cannot have set") {
  store.apply_up_to(3);
  SUBCASE("in the same block") { target.mark = (std::uint64_t{3} << 32) + 1; }
  SUBCASE("far ahead") { target.mark = (std::uint64_t{500} << 32) + 7; }
  const std::uint64_t block = (target.mark >> 32) + 1;
  expire({"a", "b"});
  CHECK(letters() == number_in(block, 1) + ": a b; ");
  expire({"c"});
  CHECK(letters() == number_in(block, 3) + ": c; ");
}

TEST_CASE_FIXTURE(FarFixture, "letters that the target has taken keep their numbers") {
  expire({"a", "b"});
  CHECK(letters(false) == "1: a b; ");
  target.mark = 2;
  registry->peer_down(kFar);
  registry->peer_up(kFar);
  run();
  CHECK(letters() == "1: a b; ");
}

TEST_CASE_FIXTURE(FarFixture, "an at-least-once letter that is rejected comes under a new number") {
  dead_letters.at_least_once = true;
  set_policy(source, {});
  expire({"a", "b"});
  rejects = true;
  CHECK(letters() == "1: a b; ");
  CHECK(registry->find(source)->stats().messages_dlx == 1);
  rejects = false;
  pass(1000);
  CHECK(letters() == "3: b; ");
  CHECK(registry->find(source)->stats().messages_dlx == 0);
}

TEST_CASE_FIXTURE(Fixture, "waiting dead letters count towards the limits of their queue") {
  dead_letters.at_least_once = true;
  dead_letters.view = &store;
  dead_letters.targets = {"late"};
  cluster::metadata::QueueOptions options;
  options.dead_letter_exchange = "x";
  options.overflow = cluster::metadata::Overflow::kRejectPublish;
  SUBCASE("messages") { options.max_length = 2; }
  SUBCASE("bytes") { options.max_length_bytes = 5; }
  const Qid source = declare("source", options);
  FakeChannel channel(*this);
  channel.publish(source, {"aa", "bb", "cc"}, of_expiration(0));
  run();
  CHECK(channel.take<Settled>(kSettled)->rejected == std::vector<std::uint64_t>{3});
  CHECK(registry->find(source)->stats().messages_dlx == 2);
  CHECK(registry->find(source)->stats().message_bytes_dlx == 4);
  channel.send<Delete>(source, [](Delete& letter) { letter.if_empty = true; });
  run();
  CHECK(channel.take<DeleteResult>(kDeleteResult)->answer == Answer::kNotEmpty);
  channel.consume(declare("late"), 1);
  pass(1000);
  CHECK(channel.bodies() == "aa bb");
  channel.publish(source, {"dd"});
  run();
  CHECK(channel.take<Settled>(kSettled)->rejected.empty());
}

TEST_CASE_FIXTURE(Fixture, "dead letters stop waiting when a limit drops the head") {
  dead_letters.at_least_once = true;
  cluster::metadata::QueueOptions options;
  options.dead_letter_exchange = "x";
  const Qid source = declare("source", options);
  FakeChannel channel(*this);
  channel.publish(source, {"a"}, of_expiration(0));
  run();
  CHECK(registry->find(source)->stats().messages_dlx == 1);
  set_policy(source, {{"max-length", std::int64_t{1}}});
  channel.publish(source, {"b", "c"});
  run();
  CHECK(registry->find(source)->stats().messages_dlx == 0);
}

TEST_CASE_FIXTURE(Fixture, "a full queue takes no at-least-once letter out of order") {
  cluster::metadata::QueueOptions options;
  options.max_length_bytes = 3;
  options.overflow = cluster::metadata::Overflow::kRejectPublish;
  const Qid target = declare("target", options);
  FakeChannel outbox(*this);
  const auto held_from = [&](std::uint64_t after, const std::vector<std::string>& bodies) {
    outbox.heard.clear();
    outbox.send<Publish>(target, [&](Publish& letter) {
      letter.source = Qid{99};
      letter.waits = true;
      letter.after = after;
      letter.first_number = after + 1;
      for (const std::string& body : bodies) letter.messages.push_back(make_message(body));
    });
    run();
    return outbox.take<Settled>(kSettled)->held_from;
  };
  CHECK(held_from(0, {"aa", "bb"}) == 2);
  CHECK(held_from(2, {"c"}) == 3);  // it would fit
  FakeChannel consumer(*this);
  consumer.consume(target, 1);
  run();
  CHECK(held_from(0, {"aa", "bb", "c"}) == 0);
  CHECK(consumer.bodies() == "aa bb c");
}

TEST_CASE_FIXTURE(FarFixture, "numbers ascend where the log stands still for billions of letters") {
  struct Owner final : OutboxOwner {
    bool note_outbox(const OutboxRun& run) override {
      noted.push_back(run);
      return false;
    }
    bool outbox_is_held() const override { return false; }
    void left_outbox(const store::CountedMessage&) override {}
    std::optional<std::uint64_t> write_for_outbox(std::uint64_t) override { return std::nullopt; }
    void read_for_outbox(std::vector<Position>) override {}
    MessageRef letter_of(const MessageRef&, Position, DeathReason) override { return {}; }
    const DeadLetter* route_again(const Entry&, DeathReason) override { return nullptr; }
    void outbox_moved() override {}
    std::vector<OutboxRun> noted;
  };
  Outboxes shared(shard, store, dead_letters);
  const DeadLetter letter{make_message("x"), {far.get()}};
  std::uint64_t last = 0;
  // A letter before the numbers of the log's index are used up; then its successor, thrice.
  std::vector<OutboxRun> written = {
      {.first = (std::uint64_t{1} << 32) - 1, .targets = {}, .positions = {}}};
  for (int master = 0; master < 4; ++master) {
    Owner owner;
    Outbox outbox(shared, *store.queue("/", "source"), owner);
    outbox.restore(written);
    outbox.add(Entry(), Terms(), DeathReason::kExpired, letter, false);
    run();
    REQUIRE(target.heard.size() == 1);
    const std::uint64_t number = runtime::letter_cast<Publish>(*target.heard.front()).first_number;
    CHECK(number > last);
    last = number;
    target.heard.clear();
    written = owner.noted;
    REQUIRE(written.size() == 1);
    CHECK(written.front().first > number + (std::uint64_t{1} << 31));
  }
}

TEST_CASE_FIXTURE(FarFixture, "what is not settled is sent again when the node is back") {
  expire({"a", "b"});
  CHECK(letters(false) == "1: a b; ");
  registry->peer_down(kFar);
  expire({"c"});
  CHECK(letters().empty());
  registry->peer_up(kFar);
  run();
  CHECK(letters() == "1: a b c; ");
  registry->peer_up(kFar);
  run();
  CHECK(letters().empty());
}

TEST_CASE_FIXTURE(FarFixture, "nobody waits for a target that is deleted") {
  registry->peer_down(kFar);
  expire({"a"});
  store.apply(cluster::metadata::DeleteQueue{"/", "far", far->qid});
  run();
  expire({"b"});
  registry->peer_up(kFar);
  run();
  CHECK(letters().empty());
}

TEST_CASE_FIXTURE(FarFixture, "a queue whose dead letters go nowhere expires no more") {
  registry->peer_down(kFar);
  const std::size_t many = runtime::kOutboxMessages + 100;
  channel.publish(source, std::vector<std::string>(many, "x"), of_expiration(0));
  channel.publish(source, {"alive"});
  run();
  FakeChannel consumer(*this);
  consumer.consume(source, 1);
  run();
  CHECK(consumer.bodies().empty());
  CHECK(registry->find(source)->stats().messages_ready == 101);
  // Who asks is not kept waiting for hours.
  FakeChannel getter(*this);
  getter.send<Get>(source);
  run();
  const auto nothing = getter.take<GetResult>(kGetResult);
  REQUIRE(nothing != nullptr);
  CHECK(!nothing->message);
  registry->peer_up(kFar);
  run();
  for (int round = 0; round < 10; ++round) letters();
  CHECK(consumer.bodies() == "alive");
  CHECK(registry->find(source)->stats().messages_ready == 0);
}

TEST_CASE_FIXTURE(FarFixture, "a queue whose dead letters go nowhere hands out what is too many") {
  cluster::metadata::QueueOptions options;
  options.dead_letter_exchange = "x";
  options.max_length = 10;
  source = declare("short", options);
  registry->peer_down(kFar);
  channel.next_number = 1;
  channel.publish(source, std::vector<std::string>(runtime::kOutboxMessages + 15, "x"));
  run();
  CHECK(registry->find(source)->stats().messages_ready == 15);
  FakeChannel consumer(*this);
  consumer.consume(source, 1);
  run();
  CHECK(consumer.deliveries().size() == 15);
  registry->peer_up(kFar);
  run();
  for (int round = 0; round < 10; ++round) letters();
  CHECK(!registry->find(source)->stats().messages_ready);
}

TEST_CASE_FIXTURE(FarFixture, "a queue hands out nothing when too much was rejected") {
  registry->peer_down(kFar);
  const std::string body(runtime::kOutboxBytesMax / 32, 'x');
  FakeChannel consumer(*this);
  consumer.consume(source, 1, [](Consume& letter) { letter.prefetch = 1; });
  std::size_t rejected = 0;
  for (; rejected < 100; ++rejected) {
    channel.publish(source, {body});
    run();
    const auto deliveries = consumer.deliveries();
    if (deliveries.empty()) break;
    consumer.ack(source, {deliveries[0].token}, true);
    consumer.credit(source, 1, rejected + 1, (rejected + 1) * deliveries[0].message->footprint());
    run();
  }
  CHECK(rejected > 10);
  CHECK(rejected <= 32);
  registry->peer_up(kFar);
  run();
  for (int round = 0; round < 10; ++round) letters();
  CHECK(consumer.deliveries().size() == 1);
}

TEST_CASE_FIXTURE(FarFixture, "a queue that is deleted sends what it has") {
  expire({"a"});
  CHECK(letters(false) == "1: a; ");
  channel.publish(source, {"b"}, of_expiration(0));
  channel.send<Delete>(source);
  run();
  complete_removals();
  CHECK(letters() == "2: b; ");
}

TEST_CASE_FIXTURE(Fixture, "dead letters that come again are settled, and not enqueued") {
  const Qid target = declare("target");
  FakeChannel outbox(*this);
  const auto send = [&](std::uint64_t first, const std::vector<std::string>& bodies) {
    outbox.send<Publish>(target, [&](Publish& letter) {
      letter.source = Qid{99};
      letter.first_number = first;
      for (const std::string& body : bodies) letter.messages.push_back(make_message(body));
    });
    run();
    const auto settled = outbox.take<Settled>(kSettled);
    REQUIRE(settled != nullptr);
    return settled->up_to;
  };
  CHECK(send(5, {"a", "b"}) == 6);
  CHECK(send(5, {"a", "b", "c"}) == 7);
  CHECK(send(6, {"b"}) == 6);
  CHECK(send(20, {"d"}) == 20);  // others went elsewhere
  FakeChannel consumer(*this);
  consumer.consume(target, 1);
  run();
  CHECK(consumer.bodies() == "a b c d");
}

}  // namespace outbox_test
