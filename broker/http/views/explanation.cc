#include "broker/http/views/explanation.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

#include "broker/http/views/incidents.h"
#include "broker/http/views/phrases.h"

namespace ringtail::broker::http {

namespace {

using queue::BlockedTarget;
using queue::ConsumerStats;
using queue::HolderState;

constexpr std::array<std::string_view, 37> kCauseNames = {"needs_promotion",
                                                          "down",
                                                          "no_majority",
                                                          "damaged",
                                                          "below_minimum",
                                                          "confirms_waiting",
                                                          "alarm",
                                                          "publishers_held",
                                                          "standby",
                                                          "paused",
                                                          "keys_full",
                                                          "names_full",
                                                          "rejecting",
                                                          "discarding",
                                                          "retention",
                                                          "dropping",
                                                          "dead_letter_target",
                                                          "requeued",
                                                          "held",
                                                          "not_reading",
                                                          "no_credit",
                                                          "single_active",
                                                          "no_consumer",
                                                          "not_delivering",
                                                          "retry_limit",
                                                          "growing",
                                                          "no_room",
                                                          "look_ahead",
                                                          "retrying",
                                                          "groups_blocked",
                                                          "ok",
                                                          "auto_ack",
                                                          "duplicates",
                                                          "arguments",
                                                          "replica_down",
                                                          "replica_lag",
                                                          "incomplete"};
static_assert(kCauseNames.size() == static_cast<std::size_t>(Cause::kIncomplete) + 1);

// A confirm is slow after `stalled_after_ms`, but within these bounds.
constexpr std::uint64_t kSlowConfirmMinMs = 1000;
constexpr std::uint64_t kSlowConfirmMaxMs = 5000;
constexpr std::size_t kClientsNamedMax = 5;
constexpr std::size_t kTargetsNamedMax = 5;

// Whether the queue rejects publishes with new deduplication keys.
bool is_out_of_keys(const queue::FeatureStats& stats) {
  return stats.keys_refused > 0 && stats.deduplication_keys >= runtime::kDeduplicationKeysMax;
}

std::string exchange_phrase(std::string_view name) {
  return name.empty() ? "the default exchange" : fmt::format("exchange '{}'", name);
}

struct LagWords {
  const char* reason;
  const char* advice;
};

LagWords lag_words(queue::ReplicaLag::Cause cause) {
  using enum queue::ReplicaLag::Cause;
  switch (cause) {
    case kNetwork:
      return {" because messages reach it late",
              "Check the network to that node, and its CPU load."};
    case kDisk:
      return {" because its disk is slow",
              "Check that node's disk, or move the replica to another node."};
    case kUnresponsive:
      return {" because it does not respond",
              "Check whether that node is paused, overloaded or unreachable."};
    case kNone:
      break;
  }
  return {" and is catching up", ""};
}

// What the counts of a master without FlowFacts imply.
queue::FlowFacts flow_from_counts(const QueueFacts& facts) {
  using cluster::metadata::Overflow;
  queue::FlowFacts flow;
  if (!facts.stats) return flow;
  const auto& options = facts.options;
  flow.full = options.overflow.value_or(Overflow::kDropHead) != Overflow::kDropHead &&
              options.max_length && facts.stats->messages_ready >= *options.max_length;
  return flow;
}

class Explainer {
 public:
  Explainer(const QueueFacts& facts, std::uint64_t stalled_after_ms)
      : facts_(facts),
        stats_(facts.stats.value_or(queue::QueueStats())),
        flow_(facts.flow ? *facts.flow : flow_from_counts(facts)),
        stalled_after_ms_(stalled_after_ms) {}

  std::vector<Finding> run() && {
    explain_replicas();
    explain_blocks();
    if (facts_.standby) {
      add(Cause::kStandby, false,
          "This site is not the primary of the virtual host, so the queue serves no clients.",
          "Run `ringtailctl standby_status`.");
    } else if (facts_.stats && !facts_.replicas.down && is_stream()) {
      explain_confirms();
      explain_stream();
    } else if (facts_.stats && !facts_.replicas.down) {
      explain_confirms();
      explain_limits();
      add_discard_findings(flow_, facts_.mqtt_session, findings_);
      explain_dead_letters();
      if (!facts_.internal) explain_consumption();
      if (!facts_.internal) explain_trends();
      explain_waiting();
      explain_groups();
      explain_deduplication();
      if (!has_problem() && !has(Cause::kNoConsumer) && !has(Cause::kPaused)) explain_health();
    }
    for (const std::string& fault : facts_.feature_faults) {
      add(Cause::kArguments, false, fmt::format("An argument has no effect: {}.", fault));
    }
    if (!facts_.flow && !facts_.replicas.down) explain_missing_facts();
    std::stable_sort(findings_.begin(), findings_.end(), [](const Finding& a, const Finding& b) {
      return std::tie(b.problem, a.cause) < std::tie(a.problem, b.cause);
    });
    return std::move(findings_);
  }

 private:
  void add(Cause cause, bool problem, std::string text, std::string advice = {}) {
    findings_.push_back({cause, problem, std::move(text), std::move(advice)});
  }
  bool has(Cause cause) const {
    return std::ranges::any_of(findings_, [cause](const auto& one) { return one.cause == cause; });
  }
  bool is_stream() const { return type_info(facts_.options.type).is_log; }
  bool has_problem() const { return std::ranges::any_of(findings_, &Finding::problem); }
  float rate(queue::MessageEvent event) const {
    return stats_.rates[static_cast<std::size_t>(event)];
  }

  void explain_replicas() {
    const ReplicaFacts& replicas = facts_.replicas;
    if (!facts_.cut_off_node.empty() && (replicas.mirrored || replicas.down)) {
      return add(Cause::kNoMajority, true,
                 fmt::format("Node {} reaches no majority of the cluster, so the queue cannot be "
                             "used through it.",
                             facts_.cut_off_node),
                 "Start the other nodes, or repair the network between them.");
    }
    if (replicas.needs_promotion) {
      return add(Cause::kNeedsPromotion, true,
                 "The queue is down, and no replica is known to have every confirmed message.",
                 "Run `ringtailctl promote_replica`.");
    }
    if (replicas.down) {
      return add(Cause::kDown, true,
                 replicas.awaited.empty()
                     ? "The queue is down while its replicas elect a master."
                     : fmt::format("The queue is down until node {} is running.",
                                   enumeration(replicas.awaited, "or")));
    }
    if (flow_.damaged) {
      add(Cause::kDamaged, true,
          fmt::format("The queue's files on node {} are damaged or cannot be written.",
                      replicas.master),
          "The log of that node has the error.");
    }
    explain_minimum();
    if (!replicas.no_room.empty()) {
      add(Cause::kNoRoom, true,
          fmt::format("A replica cannot be placed for lack of disk space: {}.", replicas.no_room),
          "Free disk space, add a node or shorten the queue. Placement then continues by itself.");
    }
    for (const ReplicaStatus& replica : replicas.statuses) {
      if (replica.is_lagging()) explain_lag(replica);
    }
  }

  std::string_view effect_of_lag(const ReplicaStatus& replica) const {
    if (!replica.in_sync) return "it is out of sync until it keeps up, and confirms do not wait";
    const auto slow = std::ranges::count_if(facts_.replicas.statuses, [](const ReplicaStatus& one) {
      return one.in_sync && one.is_lagging();
    });
    return std::cmp_less_equal(slow, facts_.replicas.slack) ? "confirms do not wait"
                                                            : "confirms wait";
  }

  void explain_lag(const ReplicaStatus& replica) {
    const LagWords words = lag_words(replica.lag.cause);
    add(Cause::kReplicaLag, false,
        fmt::format("The {} on node {} lags by {} ms{}; {} for it.",
                    replica.master ? "master" : "mirror", replica.node,
                    fmt::group_digits(replica.lag.delay_ms), words.reason, effect_of_lag(replica)),
        words.advice);
  }

  void explain_minimum() {
    const ReplicaFacts& replicas = facts_.replicas;
    const std::uint64_t in_sync = replicas.mirrors.size() + 1;
    const std::uint64_t needed = std::max(replicas.minimum, replicas.quorum);
    const std::string absent = enumeration(replicas.absent, "and");
    if (replicas.mirrored && in_sync < needed) {
      add(Cause::kBelowMinimum, true,
          fmt::format("The queue {} publishes because only {} of the {} replicas that it needs {} "
                      "in sync.",
                      in_sync < replicas.minimum && !is_stream() ? "rejects" : "does not confirm",
                      in_sync, needed, by_number(in_sync, "is", "are")),
          absent.empty() ? "Synchronise its replicas, or add nodes for them."
                         : fmt::format("Start {}.", absent));
    } else if (!absent.empty()) {
      add(Cause::kReplicaDown, false,
          fmt::format("The {} on {} {} down; {} {} in sync.",
                      by_number(replicas.absent.size(), "replica", "replicas"), absent,
                      by_number(replicas.absent.size(), "is", "are"), quantity(in_sync, "replica"),
                      by_number(in_sync, "is", "are")),
          replicas.grace_ms == 0
              ? ""
              : fmt::format(
                    "A spare node takes over after an absence of {} (replica_grace_period).",
                    time_span(replicas.grace_ms)));
    }
  }

  void explain_blocks() {
    for (const AlarmFacts& alarm : facts_.alarms) findings_.push_back(finding_of_alarm(alarm));
    for (const HoldFacts& hold : facts_.holds) findings_.push_back(finding_of_hold(hold));
  }

  // A stall that is already explained also explains a loop and a growing backlog.
  void explain_trends() {
    if (is_stalled()) return;
    if (auto loop = finding_of_loop(flow_.looping, is_retrying())) {
      findings_.push_back(std::move(*loop));
    }
    if (facts_.features.paused || waits_by_design()) return;
    if (auto growth = finding_of_growth(flow_.growth, stalled_after_ms_)) {
      findings_.push_back(std::move(*growth));
    }
  }

  void explain_confirms() {
    if (flow_.confirm_wait_ms < std::clamp(stalled_after_ms_, kSlowConfirmMinMs, kSlowConfirmMaxMs))
      return;
    std::vector<std::string> nodes = facts_.replicas.mirrors;
    nodes.insert(nodes.begin(), facts_.replicas.master);
    const std::uint64_t slack = facts_.replicas.slack;
    add(Cause::kConfirmsWaiting, true,
        fmt::format("A publish has waited {} for its confirm, which needs {}{} {}.",
                    time_span(flow_.confirm_wait_ms),
                    slack == 0 ? "" : fmt::format("{} of ", nodes.size() - slack),
                    by_number(nodes.size(), "the disk of", "the replicas on"),
                    enumeration(nodes, "and")),
        nodes.size() == 1 ? "" : "Check those nodes' disks and the network between them.");
  }

  std::string limit_phrase() const {
    std::vector<std::string> limits;
    const auto& options = facts_.options;
    if (options.max_length) limits.push_back(quantity(*options.max_length, "message"));
    if (options.max_length_bytes) limits.push_back(quantity(*options.max_length_bytes, "byte"));
    return limits.empty() ? "a former length limit" : "its limit of " + enumeration(limits, "or");
  }

  // Drops are forgotten a minute after the last one.
  void explain_full_drop_head() {
    using cluster::metadata::Overflow;
    const auto& options = facts_.options;
    if (options.overflow.value_or(Overflow::kDropHead) != Overflow::kDropHead ||
        stats_.messages_ready == 0 ||
        (stats_.messages_ready < options.max_length.value_or(UINT64_MAX) &&
         stats_.message_bytes_ready < options.max_length_bytes.value_or(UINT64_MAX))) {
      return;
    }
    add(Cause::kDropping, false,
        fmt::format("The queue is at {}, so the next publish {} its oldest message.",
                    limit_phrase(), options.dead_letter_exchange ? "dead-letters" : "drops"));
  }

  void explain_limits() {
    constexpr const char* kAdvice = "Consume faster, or raise the limit.";
    const bool limited = facts_.options.max_length || facts_.options.max_length_bytes;
    if (flow_.rejected.count > 0) {
      const bool problem = flow_.full || (limited && is_ongoing(flow_.rejected));
      add(Cause::kRejecting, problem,
          fmt::format(
              "The queue {} {} and has rejected {} {} {}.", flow_.full ? "is at" : "reached",
              limit_phrase(), fmt::group_digits(flow_.rejected.count),
              by_number(flow_.rejected.count, "publish", "publishes"), in_the_last(flow_.rejected)),
          problem ? kAdvice : "");
    } else if (flow_.full) {
      add(Cause::kRejecting, true,
          fmt::format("The queue is at {} and rejects publishes.", limit_phrase()), kAdvice);
    }
    if (flow_.dropped.count == 0) return explain_full_drop_head();
    const bool problem = limited && is_ongoing(flow_.dropped);
    add(Cause::kDropping, problem,
        fmt::format("The queue reached {} and has {} {} from its head {}.", limit_phrase(),
                    facts_.options.dead_letter_exchange ? "dead-lettered" : "dropped",
                    quantity(flow_.dropped.count, "message"), in_the_last(flow_.dropped)),
        problem ? kAdvice : "");
  }

  std::string why_no_route() const {
    if (!facts_.options.dead_letter_exchange) return "the queue has no dead-letter exchange now";
    return fmt::format("{} {}", exchange_phrase(*facts_.options.dead_letter_exchange),
                       facts_.dead_letter_exchange_missing ? "does not exist"
                                                           : "has no route to a queue for them");
  }

  void add_dropped_letters(const runtime::Burst::Summary& dropped, const std::string& why,
                           std::string advice) {
    add(Cause::kDeadLetterTarget, is_ongoing(dropped),
        fmt::format("The queue has dropped {} {} because {}.",
                    quantity(dropped.count, "dead letter"), in_the_last(dropped), why),
        std::move(advice));
  }

  void explain_target(const BlockedTarget& target) {
    const bool no_route = target.reason == BlockedTarget::Reason::kNoRoute;
    const bool full = target.reason == BlockedTarget::Reason::kFull;
    const std::string why = no_route
                                ? why_no_route()
                                : fmt::format("queue '{}' is {}", target.queue,
                                              full ? "full or damaged" : "down or does not answer");
    const char* const advice = no_route ? kRouteAdvice : "Ask for that queue's explanation.";
    if (target.waiting == 0) return add_dropped_letters(target.dropped, why, advice);
    add(Cause::kDeadLetterTarget, true,
        fmt::format("{} {} waiting because {}{}.", quantity(target.waiting, "dead letter"),
                    by_number(target.waiting, "is", "are"), why,
                    flow_.stopped ? ", and the queue delivers nothing until they can leave" : ""),
        advice);
  }

  void explain_dead_letters() {
    const std::size_t named = std::min(flow_.blocked_targets.size(), kTargetsNamedMax);
    for (std::size_t at = 0; at < named; ++at) explain_target(flow_.blocked_targets[at]);
    if (facts_.internal) return;  // whose messages leave as dead letters, and need no target
    if (flow_.unrouted.count > 0) add_dropped_letters(flow_.unrouted, why_no_route(), kRouteAdvice);
    if (facts_.dead_letter_exchange_missing && !has(Cause::kDeadLetterTarget)) {
      add(Cause::kDeadLetterTarget, false,
          fmt::format("Dead letters will have no target because {}.", why_no_route()),
          kRouteAdvice);
    }
  }

  // A retry queue, whose messages expire into another one, or an offline MQTT session.
  bool waits_by_design() const {
    if (stats_.consumers > 0 || stats_.messages_unacknowledged > 0) return false;
    return facts_.mqtt_session ||
           (flow_.expiring && facts_.options.dead_letter_exchange && !flow_.had_consumer);
  }

  // Redeliveries are expected while messages wait for retries.
  bool is_retrying() const {
    const auto& retry = facts_.features.retry;
    return stats_.features.retries_waiting > 0 ||
           (retry && retry->type == queue::RetrySettings::Type::kAll &&
            rate(queue::MessageEvent::kRedeliver) > 0);
  }

  bool has_deliverable() const { return stats_.features.deliverable(stats_.messages_ready) > 0; }

  // Consumers that each work on one long job keep no other message waiting.
  bool is_stalled() const {
    const bool blocks_group = stats_.features.messages_blocked > 0 &&
                              stats_.messages_unacknowledged > 0 && !is_retrying();
    const bool backlog = has_deliverable() || blocks_group ||
                         stats_.messages_unacknowledged > std::max(stats_.consumers, 1U);
    const bool circles = stats_.messages_unacknowledged > 0 &&
                         rate(queue::MessageEvent::kRedeliver) > 0 && !is_retrying();
    return (backlog || circles) && flow_.stalled_ms >= stalled_after_ms_ && !waits_by_design() &&
           !facts_.features.paused;
  }

  void explain_waiting() {
    if (facts_.features.paused) {
      add(Cause::kPaused, false,
          fmt::format("The queue is paused, with {} ready and {} unacknowledged.",
                      quantity(stats_.messages_ready, "message"),
                      fmt::group_digits(stats_.messages_unacknowledged)),
          "Run `ringtailctl resume_queue` to deliver again.");
    }
    const std::uint64_t retries = stats_.features.retries_waiting;
    if (retries == 0) return;
    const std::string waiting =
        fmt::format("{} {} for a retry; the next is due in {}.", quantity(retries, "message"),
                    by_number(retries, "waits", "wait"), time_span(stats_.features.next_retry_ms));
    if (!stats_.features.retry_limit_reached) return add(Cause::kRetrying, false, waiting);
    std::string advice = kRequeueAdvice;
    if (retries < runtime::kWaitingRetriesMax) {
      advice += fmt::format(
          " The limit is {} because the node is above its paging ratio; a higher memory watermark "
          "raises it.",
          fmt::group_digits(runtime::kWaitingRetriesWhenMemoryIsShort));
    }
    add(Cause::kRetryLimit, true,
        "The limit of waiting retries is reached, so no new message is delivered: " + waiting,
        std::move(advice));
  }

  void explain_groups() {
    if (!facts_.features.groups) return;
    const queue::FeatureStats& held = stats_.features;
    const std::string blocked = fmt::format(
        "{} in {} {} behind an earlier message with the same key",
        quantity(held.messages_blocked, "message"), quantity(held.groups_blocked, "group"),
        by_number(held.messages_blocked, "waits", "wait"));
    if (held.look_ahead_exhausted && !facts_.features.paused) {
      add(Cause::kLookAhead, flow_.stalled_ms >= stalled_after_ms_,
          fmt::format("The look-ahead is exhausted, so a consumer stays idle: {}.", blocked),
          "Raise message-group-look-ahead, or spread the messages over more keys.");
    } else if (held.messages_blocked > 0) {
      add(Cause::kGroupsBlocked, false, blocked + ".");
    }
    const auto automatic = std::ranges::find_if(facts_.holders, [](const ConsumerStats& one) {
      return one.is_consumer() && !one.ack_required;
    });
    if (automatic == facts_.holders.end()) return;
    findings_.push_back({Cause::kAutoAck, false,
                         "consumes without acknowledgements, so two consumers can work on "
                         "messages of one group at once.",
                         "Use manual acknowledgements.", automatic->channel});
  }

  void explain_deduplication() {
    const queue::FeatureStats& keys = stats_.features;
    if (facts_.features.deduplication && is_out_of_keys(keys)) {
      add(Cause::kKeysFull, true,
          fmt::format(
              "The queue holds {}, which is the limit, and rejects publishes with new keys.",
              quantity(keys.deduplication_keys, "deduplication key")),
          "Consume faster, or set cache-size so that the oldest keys are evicted.");
    }
    if (keys.duplicates > 0) {
      add(Cause::kDuplicates, false,
          fmt::format("The queue's current master has dropped {}.",
                      quantity(keys.duplicates, "duplicate")));
    }
    if (keys.keys_evicted == 0) return;
    add(Cause::kDuplicates, false,
        fmt::format("The deduplication window has evicted {} for room, so a late duplicate can "
                    "be accepted.",
                    quantity(keys.keys_evicted, "key")),
        "Raise cache-size if publishers resend that late.");
  }

  // Of a stalled queue.
  void explain_requeues() {
    using enum queue::MessageEvent;
    const float redeliveries = rate(kRedeliver);
    if (is_retrying() && rate(kDeliver) + rate(kGet) > 0) {
      add(Cause::kRequeued, true,
          fmt::format("Messages are delivered and requeued for a retry, but none has been "
                      "acknowledged for {}.",
                      time_span(flow_.stalled_ms)),
          kRequeueAdvice);
    } else if (!is_retrying() && redeliveries > 0) {
      add(Cause::kRequeued, true,
          fmt::format("Messages are requeued and delivered again {:.1f} times a second, but none "
                      "has been acknowledged for {}.",
                      redeliveries, time_span(flow_.stalled_ms)),
          kRequeueAdvice);
    }
  }

  void explain_consumption() {
    const bool stalled = is_stalled();
    const std::size_t before = findings_.size();
    if (stalled) explain_requeues();
    explain_holders(stalled);
    if (stats_.consumers == 0 && stats_.messages_ready > 0) explain_no_consumer(stalled);
    if (stalled && findings_.size() == before) {
      add(Cause::kNotDelivering, true,
          fmt::format("The queue has {} ready and {} unacknowledged, and none has been consumed "
                      "for {}.",
                      quantity(stats_.messages_ready, "message"),
                      fmt::group_digits(stats_.messages_unacknowledged),
                      time_span(flow_.stalled_ms)));
    }
    explain_single_active(stalled);
  }

  void explain_no_consumer(bool stalled) {
    std::string text = fmt::format("The queue has {} and no consumer",
                                   quantity(stats_.messages_ready, "ready message"));
    if (stalled) {
      text += fmt::format(", and none has been consumed for {}", time_span(flow_.stalled_ms));
    } else if (waits_by_design()) {
      text += facts_.mqtt_session ? ": its MQTT client is offline"
                                  : ": messages are dead-lettered when they expire";
    }
    add(Cause::kNoConsumer, stalled, text + ".", stalled ? "Start a consumer." : "");
  }

  static std::string held_phrase(const ConsumerStats& holder, bool stalled) {
    std::string held = quantity(holder.unacked, "message");
    if (holder.prefetch != 0 && holder.unacked >= holder.prefetch) {
      held = fmt::format("its {} of {}", fmt::group_digits(holder.unacked),
                         quantity(holder.prefetch, "message"));
    }
    if (holder.state == HolderState::kGetting) held += " from basic.get";
    if (holder.state == HolderState::kCancelled) held += " of a cancelled consumer";
    if (!holder.oldest_ms) return "holds " + held;
    const std::string age = time_span(*holder.oldest_ms);
    // Only one that is sent no more and acknowledges nothing has had all of them for long.
    if (holder.unacked == 1 || (stalled && holder.state == HolderState::kAtPrefetch)) {
      return fmt::format("has held {} for {}", held, age);
    }
    return fmt::format("holds {}, the oldest for {}", held, age);
  }

  std::optional<Finding> finding_of(const ConsumerStats& holder, bool stalled) const {
    const bool starves = stalled && has_deliverable();
    if (starves && holder.state == HolderState::kNotReading) {
      return Finding{Cause::kNotReading, true,
                     "does not read from its connection, so it is sent no more messages.",
                     "Check whether the client is blocked, or close its connection.",
                     holder.channel};
    }
    if (holder.is_rationed && holder.state == HolderState::kAtPrefetch && has_deliverable()) {
      return Finding{Cause::kHeld, stalled,
                     held_phrase(holder, false) +
                         ". The node limits unacknowledged messages because memory is short.",
                     "Acknowledge in smaller batches, or raise the memory watermark.",
                     holder.channel};
    }
    if (holder.unacked > 0 && (stalled || holder.oldest_ms.value_or(0) >= stalled_after_ms_)) {
      if (holder.state == HolderState::kMoving) {
        return Finding{Cause::kHeld, stalled, fmt::format("A move {}.", held_phrase(holder, false)),
                       "Check the queue that it moves them to, or cancel the move."};
      }
      return Finding{Cause::kHeld, stalled, held_phrase(holder, stalled) + ".",
                     facts_.options.consumer_timeout_ms
                         ? "Close its connection to requeue what it holds."
                         : "Close its connection to requeue what it holds, or set a consumer "
                           "timeout.",
                     holder.channel};
    }
    if (starves && holder.state == HolderState::kAtPrefetch) {
      return Finding{Cause::kHeld, true,
                     "has used up its channel's prefetch with other unacknowledged messages.", "",
                     holder.channel};
    }
    if (starves && holder.state == HolderState::kNoCredit) {
      return Finding{Cause::kNoCredit, true, "grants no credit, so it is sent no messages.", "",
                     holder.channel};
    }
    return std::nullopt;
  }

  void explain_holders(bool stalled) {
    std::vector<const ConsumerStats*> holders;
    holders.reserve(facts_.holders.size());
    for (const ConsumerStats& holder : facts_.holders) holders.push_back(&holder);
    std::stable_sort(holders.begin(), holders.end(), [](const auto* a, const auto* b) {
      return a->oldest_ms.value_or(0) > b->oldest_ms.value_or(0);
    });
    std::uint64_t found = 0;
    Cause last = Cause::kHeld;
    for (const ConsumerStats* holder : holders) {
      std::optional<Finding> finding = finding_of(*holder, stalled);
      if (!finding || ++found > kClientsNamedMax) continue;
      last = std::max(last, finding->cause);
      findings_.push_back(std::move(*finding));
    }
    if (found <= kClientsNamedMax) return;
    add(last, stalled,
        fmt::format("{} also {} messages or {} none.",
                    quantity(found - kClientsNamedMax, "other consumer"),
                    by_number(found - kClientsNamedMax, "holds", "hold"),
                    by_number(found - kClientsNamedMax, "takes", "take")));
  }

  void explain_single_active(bool stalled) {
    if (!facts_.options.single_active_consumer || stats_.consumers < 2) return;
    const auto active = std::ranges::find_if(facts_.holders, &ConsumerStats::active);
    if (active == facts_.holders.end() || stats_.messages_ready == 0) return;
    const std::uint64_t others = stats_.consumers - 1;
    findings_.push_back(
        {Cause::kSingleActive, stalled,
         fmt::format("is the single active consumer, so {} {} sent nothing.",
                     quantity(others, "other consumer"), by_number(others, "is", "are")),
         "", active->channel});
  }

  void explain_health() {
    using enum queue::MessageEvent;
    if (stats_.messages_ready + stats_.messages_unacknowledged == 0) {
      return add(Cause::kOk, false, "The queue is empty.");
    }
    const float consumed = rate(kAck) + rate(kDeliverNoAck) + rate(kGetNoAck);
    add(Cause::kOk, false,
        fmt::format(
            "The queue has {} ready and {} unacknowledged{}.",
            quantity(stats_.messages_ready, "message"),
            fmt::group_digits(stats_.messages_unacknowledged),
            consumed > 0 ? fmt::format(", and {:.1f} a second are consumed", consumed) : ""));
  }

  // Reading removes nothing from a stream, so neither its messages nor a slow consumer are a
  // problem of the stream, until retention overtakes the consumer.
  void explain_stream() {
    const bool troubled = has_problem();
    if (auto full = finding_of_names(flow_.refused_names)) findings_.push_back(std::move(*full));
    if (auto loss = finding_of_retention(flow_.overtaken)) findings_.push_back(std::move(*loss));
    if (troubled) return;
    add(Cause::kOk, false,
        fmt::format("The stream has {} and {}.", quantity(stats_.messages_ready, "message"),
                    quantity(stats_.consumers, "consumer")));
    const auto lag = [](const ConsumerStats& one) { return one.stream ? one.stream->lag : 0; };
    const auto slowest = std::ranges::max_element(facts_.holders, {}, lag);
    if (slowest == facts_.holders.end() || lag(*slowest) == 0) return;
    findings_.push_back(
        {Cause::kOk, false,
         fmt::format("is furthest behind, by {}{}.", quantity(lag(*slowest), "message"),
                     why_reader_waits(slowest->state)),
         "", slowest->channel});
  }

  static std::string_view why_reader_waits(HolderState state) {
    if (state == HolderState::kAtPrefetch) return "; its prefetch is used up";
    if (state == HolderState::kNoCredit) return "; it grants no credit";
    return state == HolderState::kNotReading ? "; its connection is busy or not being read" : "";
  }

  void explain_missing_facts() {
    const std::string& node = facts_.replicas.master;
    if (!facts_.stats) {
      return add(Cause::kIncomplete, true,
                 fmt::format("The queue on node {} does not answer.", node));
    }
    add(Cause::kIncomplete, false,
        fmt::format("Node {} reports only the queue's counts, so a cause may be missing.", node));
  }

  static constexpr const char* kRouteAdvice =
      "Declare the dead-letter exchange and bind a queue to it.";

  const QueueFacts& facts_;
  const queue::QueueStats stats_;
  const queue::FlowFacts flow_;
  const std::uint64_t stalled_after_ms_;
  std::vector<Finding> findings_;
};

}  // namespace

std::string_view name_of(Cause cause) { return kCauseNames[static_cast<std::size_t>(cause)]; }

std::optional<Cause> cause_named(std::string_view name) {
  const auto* const found = std::ranges::find(kCauseNames, name);
  if (found == kCauseNames.end()) return std::nullopt;
  return static_cast<Cause>(found - kCauseNames.begin());
}

std::vector<Finding> explain(const QueueFacts& facts, std::uint64_t stalled_after_ms) {
  return Explainer(facts, stalled_after_ms).run();
}

bool may_have_problem(const queue::FlowFacts& flow, const queue::FeatureStats& features,
                      std::uint64_t stalled_after_ms) {
  return flow.stalled_ms >= stalled_after_ms || flow.confirm_wait_ms >= kSlowConfirmMinMs ||
         flow.full || flow.damaged || !flow.blocked_targets.empty() || is_ongoing(flow.rejected) ||
         is_ongoing(flow.dropped) || is_ongoing(flow.unrouted) || features.retry_limit_reached ||
         is_out_of_keys(features) || may_have_incident(flow, stalled_after_ms);
}

std::string explain(const UnroutableFacts& facts) {
  const std::uint64_t count = facts.publishes.count;
  const std::string_view were = by_number(count, "was", "were");
  std::string fate = fmt::format("{} {}", were, facts.returned == 0 ? "dropped" : "returned");
  if (facts.returned != 0 && facts.returned != count) {
    fate = fmt::format("were returned ({}) or dropped ({})", fmt::group_digits(facts.returned),
                       fmt::group_digits(count - facts.returned));
  }
  std::string text =
      fmt::format("{} published to {} {} reached no queue and {}.", quantity(count, "message"),
                  exchange_phrase(facts.exchange), in_the_last(facts.publishes), fate);
  if (facts.routing_key) {
    text += fmt::format(" {} had routing key '{}'.", by_number(count, "It", "The latest"),
                        *facts.routing_key);
  }
  return text;
}

}  // namespace ringtail::broker::http
