// A durable queue whose messages expire, are rejected and pushed out by a limit, and two that get
// them, on a disk that forgets what was not synced: after crashes at any moment each confirmed
// message is in the one or in the others, and nowhere twice.
#include <doctest/doctest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/queue_client.h"
#include "tests/sim/queue_host.h"
#include "tests/sim/seeds.h"

namespace outbox_crash_test {

using namespace ringtail;
using namespace ringtail::sim;
using cluster::metadata::QueueRecord;
using runtime::letter_cast;

namespace {

enum : std::size_t { kSource, kDead, kDeadToo, kQueues };

// What is known of a message, over all starts.
struct Known {
  bool confirmed = false;
  bool acked = false;                // in the source
  std::set<std::size_t> delivered;   // by these queues
  std::set<std::size_t> fresh;       // the same, not marked as redelivered
  std::map<std::size_t, int> found;  // in the end
};

// One channel in one start of the node.
class Worker final : public runtime::Actor {
 public:
  Worker(runtime::Shard& shard, runtime::SimRng& rng, const std::vector<QueueRecord>& queues,
         std::vector<Known>& known, bool draining)
      : shard_(shard),
        rng_(rng),
        queues_(queues),
        known_(known),
        draining_(draining),
        address_(shard.add(*this)),
        first_(known.size()) {}
  ~Worker() override { shard_.remove(address_.actor); }

  void publish(std::size_t count) {
    auto letter = std::make_unique<queue::Publish>(queues_[kSource].qid);
    letter->first_number = known_.size() - first_ + 1;
    for (; count > 0; --count) {
      queue::Message::Traits traits;
      traits.persistent = true;
      if (rng_.chance(0.3)) traits.expiration_ms = rng_.between(0, 40);
      const std::string body = std::to_string(known_.size()) + " ";
      queue::Message* message = queue::Message::create({}, {}, body.size(), traits);
      message->append_body(runtime::as_bytes(body));
      letter->messages.emplace_back(message);
      known_.emplace_back();
    }
    post(kSource, std::move(letter));
  }
  void consume(std::size_t at, std::uint32_t prefetch) {
    auto letter = std::make_unique<queue::Consume>(queues_[at].qid);
    letter->consumer = static_cast<queue::ConsumerId>(at + 1);
    letter->prefetch = prefetch;
    post(at, std::move(letter));
  }

  void receive(runtime::LetterPtr letter) noexcept override {
    if (letter->kind == queue::kSettled) {
      const auto& settled = letter_cast<queue::Settled>(*letter);
      for (; settled_ < settled.up_to; ++settled_) known_[first_ + settled_].confirmed = true;
      return;
    }
    if (letter->kind != queue::kDeliver) return;
    auto& deliver = letter_cast<queue::Deliver>(*letter);
    for (std::size_t at = 0; at < kQueues; ++at) {
      if (queues_[at].qid == deliver.qid) delivered(at, deliver);
    }
  }

 private:
  void delivered(std::size_t at, const queue::Deliver& letter) {
    std::uint64_t bytes = 0;
    for (const queue::Delivery& one : letter.deliveries) {
      Known& known = known_[number_of(*one.message)];
      ++known.found[at];
      known.delivered.insert(at);
      if (!one.redelivered) {
        CHECK_MESSAGE(known.fresh.insert(at).second, "delivered again, and not marked");
      }
      ++written_[at];
      bytes += one.message->footprint();
      if (draining_ || rng_.chance(0.2)) continue;
      auto ack = std::make_unique<queue::Ack>(letter.qid);
      ack->tokens = {one.token};
      ack->rejected = at == kSource && rng_.chance(0.8);
      if (at == kSource && !ack->rejected) known.acked = true;
      post(at, std::move(ack));
    }
    auto credit = std::make_unique<queue::Credit>(letter.qid);
    credit->consumer = static_cast<queue::ConsumerId>(at + 1);
    credit->written_messages = written_[at];
    credit->written_bytes = written_bytes_[at] += bytes;
    post(at, std::move(credit));
  }
  void post(std::size_t at, runtime::LetterPtr letter) {
    shard_.post(address_, queues_[at].address(), std::move(letter));
  }

  runtime::Shard& shard_;
  runtime::SimRng& rng_;
  const std::vector<QueueRecord>& queues_;
  std::vector<Known>& known_;
  const bool draining_;
  const runtime::Address address_;
  const std::size_t first_;  // message of this worker
  std::uint64_t settled_ = 0;
  std::map<std::size_t, std::uint64_t> written_;
  std::map<std::size_t, std::uint64_t> written_bytes_;
};

class Run {
 public:
  explicit Run(std::uint64_t seed) : world_(seed), host_(world_) {
    for (const char* name : {"source", "dead", "dead too"}) {
      QueueRecord& record = queues_.emplace_back();
      record.vhost = "/";
      record.name = name;
      record.durable = true;
    }
    queues_[kSource].options.dead_letter_exchange = "x";
    queues_[kSource].options.dead_letter_routing_key = "dead";
    if (world_.rng().chance(0.5)) queues_[kSource].options.max_length = 40;
  }

  void run() {
    const std::uint64_t starts = world_.rng().between(2, 5);
    for (std::uint64_t start = 1; start <= starts; ++start) one_start(start, start == starts);
    for (std::size_t number = 0; number < known_.size(); ++number) judge(number);
  }

 private:
  queue::store::StoreOptions options() {
    runtime::SimRng& rng = world_.rng();
    queue::store::StoreOptions options;
    options.journal.file_size = rng.between(2, 64) * 1024;
    options.journal.file_size_max = 2 * options.journal.file_size;
    options.journal.file_messages = rng.between(0, 200);
    options.journal.files = static_cast<std::size_t>(rng.between(1, 3));
    options.head_messages_max = static_cast<std::size_t>(rng.between(4, 60));
    options.memory_budget_bytes = std::uint64_t{1024} << rng.between(0, 12);
    options.write_messages = static_cast<std::size_t>(rng.between(1, 64));
    options.light_messages = static_cast<std::size_t>(rng.between(0, 32));
    // So that an index can be ready before the journal is.
    if (rng.chance(0.5)) options.journal.sync_interval_ms = rng.between(10, 50);
    if (rng.chance(0.5)) options.journal.file_size_max = options.journal.file_size = 2048;
    return options;
  }

  void one_start(std::uint64_t start, bool last) {
    runtime::SimRng& rng = world_.rng();
    QueueHost node(host_, static_cast<std::uint16_t>(rng.between(1, 3)), options(), start);
    for (QueueRecord& record : queues_) record = *node.declare(record);
    REQUIRE(node.start());
    REQUIRE_MESSAGE(node.status.ok(), node.status.text());
    Worker worker(node.driver(0).shard(), rng, queues_, known_, last);
    if (last) {
      // What had died goes first.
      world_.run_for(5 * runtime::kSecondNs);
      for (Known& known : known_) known.found.clear();
      node.driver(0).run([&] {
        for (std::size_t at = 0; at < kQueues; ++at) worker.consume(at, 0);
      });
      world_.run_for(5 * runtime::kSecondNs);
      return;
    }
    node.driver(0).run([&] {
      worker.consume(kSource, static_cast<std::uint32_t>(rng.between(1, 50)));
      if (rng.chance(0.7)) worker.consume(kDead, 10);
    });
    for (std::uint64_t steps = rng.between(1, 30); steps > 0; --steps) {
      node.driver(0).run([&] { worker.publish(static_cast<std::size_t>(rng.between(1, 60))); });
      world_.run_for(rng.between(0, 20) * runtime::kMillisecondNs);
    }
    if (rng.chance(0.5)) {
      host_.drive().kill_processes();
    } else {
      host_.drive().crash();
    }
  }

  void judge(std::size_t number) {
    Known& known = known_[number];
    const int in_source = known.found[kSource];
    CHECK_MESSAGE(known.found[kDeadToo] <= 1, "message ", number, " is a dead letter twice");
    CHECK_MESSAGE(in_source + known.found[kDeadToo] <= 1, "message ", number,
                  " is in its queue and a dead letter");
    if (!known.confirmed || known.acked) return;
    CHECK_MESSAGE(in_source + known.found[kDeadToo] == 1, "message ", number, " is lost");
    const bool was_dead = known.found[kDead] == 1 || known.delivered.contains(kDead);
    CHECK_MESSAGE(in_source + static_cast<int>(was_dead) == 1, "message ", number,
                  " is not in both of its targets");
  }

  runtime::SimWorld world_;
  runtime::SimHost host_;
  std::vector<QueueRecord> queues_;
  std::vector<Known> known_;
};

}  // namespace

TEST_CASE("dead letters are neither lost nor doubled by crashes") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(200); ++seed) {
    CAPTURE(seed);
    Run(seed).run();
  }
}

}  // namespace outbox_crash_test
