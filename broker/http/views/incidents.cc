#include "broker/http/views/incidents.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "broker/http/views/phrases.h"

namespace ringtail::broker::http {

namespace {

// Less growth is normal for a queue whose consumers keep up.
constexpr std::uint64_t kGrowthMessagesMin = 100;
constexpr std::uint64_t kGrowthPercentOfPublishesMin = 10;

struct DiscardWords {
  const char* why;
  const char* advice;
};

// By queue::DeathReason.
constexpr std::array<DiscardWords, queue::kDeathReasons> kDiscardWords = {{
    {"that consumers rejected", "Set a dead-letter exchange to keep such messages."},
    {"whose TTL expired", "Consume faster, raise the TTL, or set a dead-letter exchange."},
    {"at its length limit", "Consume faster, or raise the limit."},
    {"at its delivery limit",
     "Check the consumers' logs. Set a dead-letter exchange to keep such messages."},
}};

std::string how_many_when(const runtime::Burst::Summary& burst, std::string_view which) {
  if (burst.count > 0) {
    return fmt::format("{} {} {}", quantity(burst.count, "message"), which, in_the_last(burst));
  }
  return fmt::format("{} {}, most recently {} ago", quantity(burst.total, "message"), which,
                     time_span(burst.last_ms_ago));
}

bool is_discard_problem(queue::DeathReason reason, const runtime::Burst::Summary& burst) {
  if (reason == queue::DeathReason::kDeliveryLimit) return burst.count > 0;
  return reason == queue::DeathReason::kExpired && is_ongoing(burst);
}

std::string why_held(const HoldFacts& facts) {
  const Hold& hold = facts.hold;
  const std::string usage = size_phrase(hold.usage);
  const std::string limit = size_phrase(hold.limit);
  const std::string feeds =
      hold.feeds.empty() ? "" : fmt::format("it feeds queue '{}', and ", hold.feeds);
  switch (hold.cause) {
    case HoldCause::kVhostLimit:
      return fmt::format("{}the vhost uses {} on node {}, and its max-disk-bytes is {}", feeds,
                         usage, facts.node, limit);
    case HoldCause::kDiskReserve:
      return fmt::format("{}node {} has {} of disk space free, and holds large queues below {}",
                         feeds, facts.node, usage, limit);
    case HoldCause::kMemory:
      break;
  }
  return fmt::format("{}node {} has {} of queue state that it cannot page out, and a budget of {}",
                     feeds, facts.node, usage, limit);
}

const char* hold_advice(HoldCause cause) {
  switch (cause) {
    case HoldCause::kVhostLimit:
      return "Consume or purge the vhost's largest queues, or raise max-disk-bytes.";
    case HoldCause::kDiskReserve:
      return "Consume or purge the largest queues, or free disk space on that node.";
    case HoldCause::kMemory:
      break;
  }
  return "Keep fewer deduplication keys, or raise that node's memory watermark.";
}

}  // namespace

Finding finding_of_alarm(const AlarmFacts& alarm) {
  return {Cause::kAlarm, true,
          fmt::format("A {} alarm on node {} blocks publishers on all nodes.",
                      alarm.memory ? "memory" : "disk", alarm.node),
          alarm.memory ? "Consume or purge messages, or raise the memory watermark."
                       : "Free disk space on that node."};
}

Finding finding_of_hold(const HoldFacts& facts) {
  return {Cause::kPublishersHeld, true,
          fmt::format("Publishers to the queue are held: {}.", why_held(facts)),
          hold_advice(facts.hold.cause)};
}

std::string hold_summary(const HoldFacts& facts) {
  const Hold& hold = facts.hold;
  return fmt::format("Publishers to {}vhost '{}' are held: {}.",
                     hold.covers_vhost() ? "" : fmt::format("queue '{}' in ", hold.queue),
                     hold.vhost, why_held(facts));
}

void add_discard_findings(const queue::FlowFacts& flow, bool expiry_is_normal,
                          std::vector<Finding>& findings) {
  for (std::size_t at = 0; at < queue::kDeathReasons; ++at) {
    const auto reason = static_cast<queue::DeathReason>(at);
    const runtime::Burst::Summary& burst = flow.discarded[at];
    // Recent drops at a length limit have a finding of their own, which names the limit.
    if (burst.total == 0 || (reason == queue::DeathReason::kMaxLength && burst.count > 0)) continue;
    const bool problem = is_discard_problem(reason, burst) &&
                         !(expiry_is_normal && reason == queue::DeathReason::kExpired);
    findings.push_back(
        {Cause::kDiscarding, problem,
         fmt::format("The queue has discarded {}.", how_many_when(burst, kDiscardWords[at].why)),
         burst.count > 0 ? kDiscardWords[at].advice : ""});
  }
}

std::optional<Finding> finding_of_retention(const runtime::Burst::Summary& overtaken) {
  if (overtaken.total == 0) return std::nullopt;
  const bool problem = overtaken.count > 0;
  return Finding{Cause::kRetention, problem,
                 fmt::format("Retention has removed {}.",
                             how_many_when(overtaken, "that a consumer had not read")),
                 problem ? "Consume faster, or raise max-age and max-length-bytes." : ""};
}

std::optional<Finding> finding_of_names(const runtime::Burst::Summary& refused) {
  if (refused.total == 0) return std::nullopt;
  const bool problem = refused.count > 0;
  const std::string when =
      problem ? in_the_last(refused) : fmt::format("until {} ago", time_span(refused.last_ms_ago));
  return Finding{Cause::kNamesFull, problem,
                 fmt::format("The stream had no room for {} of stored offsets or publishers {}.",
                             quantity(problem ? refused.count : refused.total, "new name"), when),
                 problem ? "Delete unused offsets or streams, or raise the memory watermark." : ""};
}

std::optional<Finding> finding_of_loop(const runtime::Burst::Summary& looping, bool retries) {
  if (!is_ongoing(looping) || looping.count < queue::kLoopRequeues) return std::nullopt;
  return Finding{
      Cause::kRequeued, !retries,
      fmt::format("Messages are in a requeue loop: {} {} were of messages that had "
                  "already been requeued {} times.",
                  quantity(looping.count, "requeue"), in_the_last(looping), queue::kLoopRequeues),
      kRequeueAdvice};
}

std::optional<Finding> finding_of_growth(const queue::BacklogGrowth& growth,
                                         std::uint64_t problem_after_ms) {
  if (growth.duration_ms < std::max<std::uint64_t>(problem_after_ms, 1) ||
      growth.messages < kGrowthMessagesMin ||
      growth.messages * 100 < growth.published * kGrowthPercentOfPublishesMin) {
    return std::nullopt;
  }
  const std::uint64_t left = growth.published - std::min(growth.published, growth.messages);
  return Finding{Cause::kGrowing, true,
                 fmt::format("The backlog has been growing for {}: {} arrived and {} left.",
                             time_span(growth.duration_ms), quantity(growth.published, "message"),
                             fmt::group_digits(left)),
                 "Add consumers, raise their prefetch, or publish less."};
}

bool may_have_incident(const queue::FlowFacts& flow, std::uint64_t problem_after_ms) {
  return flow.overtaken.count > 0 || flow.refused_names.count > 0 || is_ongoing(flow.looping) ||
         flow.growth.duration_ms >= std::max<std::uint64_t>(problem_after_ms, 1) ||
         std::ranges::any_of(flow.discarded, [](const auto& burst) { return burst.count > 0; });
}

}  // namespace ringtail::broker::http
