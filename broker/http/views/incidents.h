// Findings about blocked publishers, lost messages, requeue loops and growing backlogs.
// Pure functions, for any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/http/views/explanation.h"

namespace ringtail::broker::http {

inline constexpr const char* kRequeueAdvice =
    "Check the consumers' logs. A delivery limit removes messages that always fail.";

Finding finding_of_alarm(const AlarmFacts& alarm);
// In the explanation of a queue that the hold covers.
Finding finding_of_hold(const HoldFacts& facts);
// For a list: the sentence names the queue or the vhost.
std::string hold_summary(const HoldFacts& facts);

// With `expiry_is_normal`, expired messages are only noted.
void add_discard_findings(const queue::FlowFacts& flow, bool expiry_is_normal,
                          std::vector<Finding>& findings);
std::optional<Finding> finding_of_retention(const runtime::Burst::Summary& overtaken);
std::optional<Finding> finding_of_names(const runtime::Burst::Summary& refused);
// A loop that waits between its `retries` is only noted.
std::optional<Finding> finding_of_loop(const runtime::Burst::Summary& looping, bool retries);
std::optional<Finding> finding_of_growth(const queue::BacklogGrowth& growth,
                                         std::uint64_t problem_after_ms);

// False: none of the last five functions finds a problem.
bool may_have_incident(const queue::FlowFacts& flow, std::uint64_t problem_after_ms);

}  // namespace ringtail::broker::http
