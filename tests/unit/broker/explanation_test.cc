#include "broker/http/views/explanation.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "broker/http/views/incidents.h"
#include "broker/queue_client/recent_unroutable.h"
#include "queue/common/backlog_trend.h"

namespace ringtail::broker::http::explanation_test {
namespace {

using queue::HolderState;

constexpr std::uint64_t kMinuteMs = 60'000;

struct Facts : QueueFacts {
  Facts() {
    stats.emplace();
    flow.emplace();
    replicas.master = "a";
  }
  void stall(std::uint64_t ready, std::uint64_t ms = 3 * kMinuteMs) {
    stats->messages_ready = ready;
    flow->stalled_ms = ms;
  }
  queue::ConsumerStats& hold(HolderState state, std::uint32_t unacked, std::uint32_t prefetch = 0,
                             std::uint64_t oldest_ms = 3 * kMinuteMs) {
    queue::ConsumerStats& holder = holders.emplace_back();
    holder.state = state;
    holder.active = state < HolderState::kStandby;
    holder.unacked = unacked;
    holder.prefetch = prefetch;
    if (unacked > 0) holder.oldest_ms = oldest_ms;
    stats->messages_unacknowledged += unacked;
    if (holder.is_consumer()) ++stats->consumers;
    return holder;
  }
  float& rate(queue::MessageEvent event) { return stats->rates[static_cast<std::size_t>(event)]; }

  // A line for each finding: "!" marks a problem, and X stands for the client.
  std::string text() const {
    const std::vector<Finding> findings = explain(*this, kMinuteMs);
    QueueFacts survey = *this;
    survey.holders.clear();
    CHECK(explain(survey, kMinuteMs).front().problem == findings.front().problem);
    const Finding& first = findings.front();
    if (first.problem && flow && first.cause >= Cause::kKeysFull) {
      CHECK(may_have_problem(*flow, stats.value_or(queue::QueueStats()).features, kMinuteMs));
    }
    std::string all;
    for (const Finding& one : findings) {
      CHECK(cause_named(name_of(one.cause)) == one.cause);
      all += std::string(all.empty() ? "" : "\n") + (one.problem ? "!" : "") +
             (one.client ? "X " : "") + one.text;
    }
    return all;
  }
};

TEST_CASE_FIXTURE(Facts, "explanation: a standby's backlog is no problem, but its outage is") {
  stall(10);
  flow->full = true;
  CHECK(text().starts_with("!"));
  standby = true;
  CHECK(text() ==
        "This site is not the primary of the virtual host, so the queue serves no clients.");
  replicas.down = true;
  CHECK(text().starts_with("!The queue is down"));
}

TEST_CASE_FIXTURE(Facts, "explanation: discards are a problem while they continue") {
  using enum queue::DeathReason;
  const auto discards = [this](queue::DeathReason reason, runtime::Burst::Summary burst) {
    flow->discarded = {};
    flow->discarded[static_cast<std::size_t>(reason)] = burst;
    return text();
  };
  CHECK(discards(kExpired, {1200, 30'000, 100, 1300}) ==
        "!The queue has discarded 1,200 messages whose TTL expired in the last 30 seconds.");
  CHECK(discards(kExpired, {1, 20'000, 20'000, 1}).starts_with("The queue has discarded 1 mes"));
  CHECK(discards(kDeliveryLimit, {1, 20'000, 20'000, 1}).starts_with("!"));
  CHECK(discards(kRejected, {5, 100, 100, 5}).starts_with("The queue has discarded 5 messages"));
  CHECK(discards(kMaxLength, {0, 0, 3 * kMinuteMs, 7}) ==
        "The queue has discarded 7 messages at its length limit, most recently 3 minutes ago.\n"
        "The queue is empty.");
  mqtt_session = true;
  CHECK(discards(kExpired, {9, 100, 100, 9}).starts_with("The queue has discarded"));
}

TEST_CASE_FIXTURE(Facts, "explanation: retention has overtaken a stream's consumer") {
  options.type = cluster::metadata::QueueType::kStream;
  hold(HolderState::kAtPrefetch, 1, 1).stream = queue::StreamProgress{.lag = 61};
  flow->overtaken = {613, 10'000, 50, 613};
  const std::string found = text();
  CHECK(found.starts_with(
      "!Retention has removed 613 messages that a consumer had not read in the last 10 seconds."));
  CHECK(found.ends_with("X is furthest behind, by 61 messages; its prefetch is used up."));
}

TEST_CASE_FIXTURE(Facts, "explanation: a requeue loop among messages that are consumed") {
  hold(HolderState::kReady, 1, 0, 10);
  flow->looping = {3, 1000, 10, 3};
  CHECK(text().starts_with("The queue has 0 messages ready"));
  flow->looping = {300, 10'000, 10, 300};
  CHECK(text().starts_with("!Messages are in a requeue loop: 300 requeues in the last 10 seconds"));
  flow->looping.last_ms_ago = 20'000;
  CHECK(text().starts_with("The queue has 0 messages ready"));
}

TEST_CASE_FIXTURE(Facts, "explanation: a backlog that grows for long enough") {
  stall(9000, 0);
  hold(HolderState::kAtPrefetch, 1, 1, 10);
  flow->growth = {2 * kMinuteMs, 9000, 10'000};
  CHECK(text() ==
        "!The backlog has been growing for 2 minutes: 10,000 messages arrived and 1,000 left.");
  for (const queue::BacklogGrowth harmless :
       {queue::BacklogGrowth{kMinuteMs - 1, 9000, 10'000}, queue::BacklogGrowth{kMinuteMs, 99, 100},
        queue::BacklogGrowth{kMinuteMs, 9000, 1'000'000}}) {
    flow->growth = harmless;
    CHECK(text().starts_with("The queue has 9,000 messages ready"));
  }
  flow->growth = {2 * kMinuteMs, 9000, 10'000};
  features.paused = true;
  CHECK(text().starts_with("The queue is paused"));
}

TEST_CASE("a backlog's growth survives small dips, and ends with a fall or a pause") {
  queue::BacklogTrend trend;
  trend.note(1000, 0, 0);
  trend.note(21'000, 500, 500);
  CHECK(trend.growth(21'000, 500, 500).duration_ms == 0);  // one burst, long ago
  trend.note(24'000, 1000, 1100);
  trend.note(27'000, 900, 1200);
  trend.note(30'000, 2000, 2500);
  const queue::BacklogGrowth growth = trend.growth(30'000, 2000, 2500);
  CHECK(growth.duration_ms == 26'000);
  CHECK(growth.messages == 2000);
  CHECK(growth.published == 2500);
  CHECK(trend.growth(31'000, 1499, 2500).duration_ms == 0);
  CHECK(trend.growth(27'000 + queue::BacklogTrend::kPauseMs, 2000, 2500).duration_ms == 0);
  trend.note(33'000, 100, 2500);
  CHECK(trend.growth(34'000, 3000, 5400).duration_ms == 0);
}

TEST_CASE_FIXTURE(Facts, "explanation: a hold names its node, usage and limit") {
  holds.push_back({"b", {.vhost = "v", .usage = 3 << 19, .limit = 1 << 20}});
  CHECK(text() ==
        "!Publishers to the queue are held: the vhost uses 1.5 MiB on node b, and its "
        "max-disk-bytes is 1.0 MiB.");
  CHECK(hold_summary(holds[0]).starts_with("Publishers to vhost 'v' are held: "));
  holds[0].hold = {HoldCause::kDiskReserve, {}, "v", runtime::Qid{7}, "q", "dead", 512, 2048};
  CHECK(hold_summary(holds[0]) ==
        "Publishers to queue 'q' in vhost 'v' are held: it feeds queue 'dead', and node b has 512 "
        "bytes of disk space free, and holds large queues below 2.0 KiB.");
}

TEST_CASE_FIXTURE(Facts, "explanation: a paused or retrying queue is not stalled") {
  stall(5);
  hold(HolderState::kReady, 0);
  REQUIRE(text().starts_with("!The queue has 5 messages ready"));
  features.paused = true;
  CHECK(text() == "The queue is paused, with 5 messages ready and 0 unacknowledged.");
  features.paused = false;
  stats->features.retries_waiting = 5;
  stats->features.next_retry_ms = 9000;
  CHECK(text() ==
        "5 messages wait for a retry; the next is due in 9 seconds.\n"
        "The queue has 5 messages ready and 0 unacknowledged.");
  stats->features.retries_waiting = 4;
  CHECK(text().starts_with("!The queue has 5 messages ready"));
}

TEST_CASE_FIXTURE(Facts, "explanation: a blocked group is a problem if a client holds it up") {
  features.groups.emplace();
  stall(4);
  hold(HolderState::kReady, 0).ack_required = false;
  stats->features = {.retries_waiting = 1, .groups_blocked = 1, .messages_blocked = 3};
  CHECK(text() ==
        "1 message waits for a retry; the next is due in less than a second.\n"
        "3 messages in 1 group wait behind an earlier message with the same key.\n"
        "The queue has 4 messages ready and 0 unacknowledged.\n"
        "X consumes without acknowledgements, so two consumers can work on messages of one group "
        "at once.");
  stall(3);
  stats->features.retries_waiting = 0;
  hold(HolderState::kReady, 1);
  CHECK(text().starts_with("!X has held 1 message for 3 minutes.\n3 messages in 1 group wait"));
}

TEST_CASE_FIXTURE(Facts, "explanation: an exhausted look-ahead is a problem once it lasts") {
  features.groups.emplace();
  hold(HolderState::kReady, 0);
  stats->features = {.groups_blocked = 2, .messages_blocked = 10, .look_ahead_exhausted = true};
  const std::string finding =
      "The look-ahead is exhausted, so a consumer stays idle: 10 messages in 2 groups wait behind "
      "an earlier message with the same key.";
  stall(50, 1000);
  CHECK(text().starts_with(finding));
  stall(50);
  CHECK(text() == "!" + finding);
}

TEST_CASE_FIXTURE(Facts, "explanation: the limit of waiting retries is the only problem") {
  features.retry.emplace();
  hold(HolderState::kReady, 0);
  stats->features = {.retries_waiting = 10'000, .next_retry_ms = 5000, .retry_limit_reached = true};
  for (const std::uint64_t stalled_ms : {std::uint64_t{0}, 3 * kMinuteMs}) {
    stall(50'000, stalled_ms);
    CHECK(text() ==
          "!The limit of waiting retries is reached, so no new message is delivered: 10,000 "
          "messages wait for a retry; the next is due in 5 seconds.");
  }
  CHECK(explain(*this, kMinuteMs).front().advice.find("paging ratio") != std::string::npos);
  stats->features.retries_waiting = runtime::kWaitingRetriesMax;
  CHECK(explain(*this, kMinuteMs).front().advice.find("paging ratio") == std::string::npos);
}

TEST_CASE_FIXTURE(Facts, "explanation: consumers that requeue a whole backlog for retries") {
  features.retry.emplace();
  hold(HolderState::kAtPrefetch, 8, 8, 5);
  stats->features.retries_waiting = 100;
  stall(50'000);
  CHECK(text().starts_with("!X has held"));
  rate(queue::MessageEvent::kDeliver) = 500;
  CHECK(text().starts_with(
      "!Messages are delivered and requeued for a retry, but none has been acknowledged for 3 "
      "minutes."));
}

TEST_CASE_FIXTURE(Facts, "explanation: a consumer that the node limits is not blamed") {
  hold(HolderState::kAtPrefetch, 256, 5000).is_rationed = true;
  stall(50'000);
  CHECK(text().find("because memory is short") != std::string::npos);
  CHECK(explain(*this, kMinuteMs).front().advice.find("watermark") != std::string::npos);
}

TEST_CASE_FIXTURE(Facts, "explanation: duplicates, evicted keys and the limit of keys") {
  features.deduplication.emplace();
  stats->features = {.deduplication_keys = 5, .duplicates = 2, .keys_refused = 1};
  CHECK(text() == "The queue is empty.\nThe queue's current master has dropped 2 duplicates.");
  stats->features = {.keys_evicted = 1};
  CHECK(text().ends_with("has evicted 1 key for room, so a late duplicate can be accepted."));
  stats->features = {.deduplication_keys = runtime::kDeduplicationKeysMax, .keys_refused = 1};
  CHECK(text() ==
        "!The queue holds 2,000,000 deduplication keys, which is the limit, and rejects publishes "
        "with new keys.");
}

TEST_CASE_FIXTURE(Facts, "explanation: a lagging replica is noted with its cause and effect") {
  using Lag = queue::ReplicaLag::Cause;
  replicas.mirrored = true;
  replicas.mirrors = {"b", "c"};
  replicas.statuses = {{"a", true}, {"b"}, {"c"}};
  CHECK(text() == "The queue is empty.");
  const auto note = [this] { return explain(*this, kMinuteMs).back(); };

  ReplicaStatus& slow = replicas.statuses.back();
  slow.lag.delay_ms = 1200;
  slow.lag.cause = Lag::kDisk;
  CHECK(text() ==
        "The queue is empty.\nThe mirror on node c lags by 1,200 ms because its disk is slow; "
        "confirms wait for it.");
  CHECK(name_of(note().cause) == "replica_lag");
  CHECK(note().advice == "Check that node's disk, or move the replica to another node.");

  replicas.slack = 1;
  slow.lag.cause = Lag::kUnresponsive;
  CHECK(note().text.ends_with("because it does not respond; confirms do not wait for it."));
  replicas.statuses.front().lag.cause = Lag::kDisk;
  CHECK(note().text.ends_with("; confirms wait for it."));
  CHECK(text().find("The master on node a lags") != std::string::npos);

  slow.in_sync = false;
  slow.lag.cause = Lag::kNone;
  CHECK(note().text ==
        "The mirror on node c lags by 1,200 ms and is catching up; it is out of sync until it "
        "keeps up, and confirms do not wait for it.");
}

TEST_CASE_FIXTURE(Facts, "explanation: a late confirm of a majority names how many it needs") {
  replicas.mirrored = true;
  replicas.mirrors = {"b", "c"};
  replicas.slack = 1;
  flow->confirm_wait_ms = 6000;
  CHECK(text() ==
        "!A publish has waited 6 seconds for its confirm, which needs 2 of the replicas on a, b "
        "and c.");
}

TEST_CASE_FIXTURE(Facts, "explanation: a busy queue with a backlog has no problem") {
  CHECK(text() == "The queue is empty.");
  stall(1'000'000, 20);
  hold(HolderState::kAtPrefetch, 5, 5, 40);
  rate(queue::MessageEvent::kAck) = 120;
  CHECK(!may_have_problem(*flow, stats->features, kMinuteMs));
  CHECK(text() ==
        "The queue has 1,000,000 messages ready and 5 unacknowledged, and 120.0 a second are "
        "consumed.");
}

TEST_CASE_FIXTURE(Facts, "explanation: a consumer at its prefetch stalls the queue") {
  hold(HolderState::kAtPrefetch, 5, 5);
  stall(2000, kMinuteMs - 1);
  CHECK(text().starts_with("X holds its 5 of 5 messages, the oldest for 3 minutes.\n"));
  stall(2000, kMinuteMs);
  CHECK(text() == "!X has held its 5 of 5 messages for 3 minutes.");
  options.single_active_consumer = true;
  hold(HolderState::kStandby, 0);
  hold(HolderState::kStandby, 0);
  CHECK(text().ends_with(
      "\n!X is the single active consumer, so 2 other consumers are sent nothing."));
}

TEST_CASE_FIXTURE(Facts, "explanation: one long job is a note, and a hoard is a problem") {
  stall(0);
  hold(HolderState::kReady, 1, 0, 5 * 60 * kMinuteMs);
  CHECK(text().starts_with("X has held 1 message for 5 hours.\n"));
  hold(HolderState::kGetting, 2000, 0, 72 * 60 * kMinuteMs);
  CHECK(text().starts_with("!X holds 2,000 messages from basic.get, the oldest for 3 days.\n"));
}

TEST_CASE_FIXTURE(Facts, "explanation: each kind of holder has its sentence") {
  stall(9);
  hold(HolderState::kNoCredit, 0);
  hold(HolderState::kNotReading, 0);
  hold(HolderState::kAtPrefetch, 0);
  hold(HolderState::kMoving, 7);
  hold(HolderState::kCancelled, 2).oldest_ms.reset();
  CHECK(text() ==
        "!A move holds 7 messages, the oldest for 3 minutes.\n"
        "!X has used up its channel's prefetch with other unacknowledged messages.\n"
        "!X holds 2 messages of a cancelled consumer.\n"
        "!X does not read from its connection, so it is sent no more messages.\n"
        "!X grants no credit, so it is sent no messages.");
  for (int more = 0; more < 1000; ++more) hold(HolderState::kAtPrefetch, 1, 1);
  CHECK(explain(*this, kMinuteMs).size() == 6);
  CHECK(text().ends_with("!1,000 other consumers also hold messages or take none."));
}

TEST_CASE_FIXTURE(Facts, "explanation: a queue without a consumer may wait by design") {
  stall(1, 10);
  CHECK(text() == "The queue has 1 ready message and no consumer.");
  stall(2);
  const std::string abandoned =
      "!The queue has 2 ready messages and no consumer, and none has been consumed for 3 minutes.";
  CHECK(text() == abandoned);
  flow->expiring = true;
  CHECK(text() == abandoned);
  options.dead_letter_exchange = "work";
  CHECK(text().ends_with("no consumer: messages are dead-lettered when they expire."));
  flow->had_consumer = true;
  CHECK(text() == abandoned);
  internal = true;
  CHECK(!explain(*this, kMinuteMs).front().problem);
}

TEST_CASE_FIXTURE(Facts, "explanation: a stream is healthy, whatever its consumers do") {
  options.type = cluster::metadata::QueueType::kStream;
  options.max_length_bytes = 0;
  stall(2000);
  CHECK(text() == "The stream has 2,000 messages and 0 consumers.");
  hold(HolderState::kAtPrefetch, 5, 5).stream = queue::StreamProgress{.offset = 5, .lag = 1995};
  hold(HolderState::kReady, 1, 5).stream = queue::StreamProgress{.offset = 1990, .lag = 10};
  CHECK(text() ==
        "The stream has 2,000 messages and 2 consumers.\n"
        "X is furthest behind, by 1,995 messages; its prefetch is used up.");
}

TEST_CASE_FIXTURE(Facts, "explanation: a full drop-head queue is named without recent drops") {
  options.max_length = 3;
  stall(2, 10);
  CHECK(text() == "The queue has 2 ready messages and no consumer.");
  stall(3, 10);
  CHECK(text() ==
        "The queue is at its limit of 3 messages, so the next publish drops its oldest message.\n"
        "The queue has 3 ready messages and no consumer.");
}

TEST_CASE_FIXTURE(Facts, "explanation: rejections stop being a problem when they are over") {
  options.max_length = 100;
  options.max_length_bytes = 4096;
  flow->rejected = {230, 23'000, 100};
  const std::string sentence =
      "The queue reached its limit of 100 messages or 4,096 bytes and has rejected 230 publishes "
      "in the last 23 seconds.";
  CHECK(text() == "!" + sentence);
  flow->rejected.last_ms_ago = 20'000;
  CHECK(text() == sentence + "\nThe queue is empty.");
}

TEST_CASE_FIXTURE(Facts, "explanation: problems come first, the most serious at the top") {
  options.dead_letter_exchange = "";
  flow->blocked_targets.push_back({queue::BlockedTarget::Reason::kDown, "dlq", 1, {}});
  flow->stopped = true;
  flow->confirm_wait_ms = 8000;
  alarms.push_back({"b", true});
  replicas.mirrored = true;
  replicas.quorum = 2;
  replicas.absent = {"b", "c"};
  CHECK(text() ==
        "!The queue does not confirm publishes because only 1 of the 2 replicas that it needs is "
        "in sync.\n"
        "!A publish has waited 8 seconds for its confirm, which needs the disk of a.\n"
        "!A memory alarm on node b blocks publishers on all nodes.\n"
        "!1 dead letter is waiting because queue 'dlq' is down or does not answer, and the queue "
        "delivers nothing until they can leave.");
}

TEST_CASE_FIXTURE(Facts, "explanation: missing facts are admitted") {
  flow.reset();
  CHECK(text() ==
        "The queue is empty.\nNode a reports only the queue's counts, so a cause may be missing.");
  stats.reset();
  CHECK(text() == "!The queue on node a does not answer.");
  replicas.down = true;
  replicas.awaited = {"a", "b", "c"};
  CHECK(text() == "!The queue is down until node a, b or c is running.");
}

TEST_CASE("explanation: unroutable publishes") {
  CHECK(explain(UnroutableFacts{"", "q", {1, 0, 0}, 1}) ==
        "1 message published to the default exchange in the last 2 seconds reached no queue and "
        "was returned. It had routing key 'q'.");
  CHECK(explain(UnroutableFacts{"x", std::nullopt, {1200, 125'000, 0}, 0}) ==
        "1,200 messages published to exchange 'x' in the last 2 minutes reached no queue and were "
        "dropped.");
}

TEST_CASE("unroutable publishes are remembered for the exchanges that were used last") {
  RecentUnroutable recent;
  for (std::uint64_t at = 0; at < 100; ++at) {
    recent.add("/", "busy", "k", true, at);
    recent.add("/", std::to_string(at), "k", true, at);
  }
  REQUIRE(recent.exchanges().size() == RecentUnroutable::kExchangesMax);
  const RecentUnroutable::Exchange& busy = recent.exchanges().front();
  CHECK(busy.publishes.summary(100).count == 100);
  CHECK(recent.exchanges().back().returned == 1);
  CHECK(busy.publishes.summary(99 + runtime::kBurstGapMs).count == 0);
  recent.add("/", "busy", "again", false, 99 + runtime::kBurstGapMs);
  CHECK(busy.publishes.summary(99 + runtime::kBurstGapMs).count == 1);
  CHECK(busy.returned == 0);
  CHECK(busy.routing_key == "again");
}

}  // namespace
}  // namespace ringtail::broker::http::explanation_test
