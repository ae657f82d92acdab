// Whether a policy is one, in RabbitMQ 3.10.8's words. Pure functions; whoever takes policies from
// outside (HTTP, definitions) asks before it proposes them.
//
// Also accepted: the keys, values and targets that RabbitMQ 4.2.5 accepts, and operator policies
// with `ha-mode`, `ha-params` and `ha-sync-mode`, as later 3.x have them.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "cluster/metadata/records.h"

namespace ringtail::cluster::metadata {

// Empty: the policy is valid. Otherwise what is wrong with it, "Validation failed\n\n" and one line
// per fault, of the definition the first.
std::string policy_fault(const PolicyRecord& policy);

// For a valid policy: what in it nodes of earlier releases do not know, if the cluster's level
// still admits such nodes.
std::optional<std::string> policy_level_fault(const PolicyRecord& policy,
                                              runtime::FeatureLevel level);

// For valid values of a QueueSetting::feature's keys: the first that has no effect without another
// key, or contradicts one; empty: none. The text names each key with `prefix` before it.
std::string feature_combination_fault(const PolicyDefinition& settings, std::string_view feature,
                                      std::string_view prefix);

// "<subject> needs the feature flag ...", with the remedy.
std::string flag_needed(std::string_view subject, runtime::FeatureLevel level);

// For input that does not fit into a PolicyRecord: the line (ending in a newline) for each part;
// join them in this order behind kValidationFailed. Empty: no fault.
inline constexpr std::string_view kValidationFailed = "Validation failed\n\n";
std::string definition_fault(const PolicyDefinition& definition, bool of_operator);
std::string target_fault(std::string_view apply_to);  // what policy_target() does not know
std::string pattern_fault(std::string_view pattern);
std::string pattern_type_fault(std::string_view term);   // a pattern that is no string
std::string priority_type_fault(std::string_view term);  // a priority that is no number

// "all", "queues", "exchanges", "classic_queues", "quorum_queues", "streams".
std::optional<PolicyTarget> policy_target(std::string_view apply_to);
std::string_view name_of(PolicyTarget target);

// As Erlang's ~p prints it: <<"text">>, 5, 1.5, true, [<<"a">>,<<"b">>].
std::string erlang_term(const PolicyValue& value);

}  // namespace ringtail::cluster::metadata
