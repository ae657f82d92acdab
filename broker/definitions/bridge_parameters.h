// The runtime parameters that define shovels and federation, as they come from an operator.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/bridge/amqp_uri.h"
#include "broker/runtime/rng.h"
#include "cluster/metadata/view.h"

namespace ringtail::broker {

// Whether parameters of this component run, and so can be paused.
bool is_bridge_component(std::string_view component);

// Validates the value of a shovel, an upstream or an upstream set, and returns its URIs. Any value
// of another component is accepted.
runtime::Result<std::vector<AmqpUri>> check_bridge_parameter(
    const cluster::metadata::ParameterRecord& parameter, runtime::FeatureLevel level);

// Names the query parameters of these URIs that have no effect. Empty: there are none.
std::string ignored_parameters_warning(const std::vector<AmqpUri>& uris);

// Fails if the cluster's feature level does not allow bridges.
runtime::Status check_bridge_level(const cluster::metadata::View& view);

// A value for ParameterRecord::run.
std::uint64_t new_run(runtime::Rng& rng);

// Null: there is none.
std::shared_ptr<const cluster::metadata::ParameterRecord> find_parameter(
    const cluster::metadata::View& view, std::string_view component, std::string_view vhost,
    std::string_view name);

// Marks a valid parameter as started. A redefined bridge stays with its owner, and a new shovel
// goes to the master of its local source queue.
void start_bridge_parameter(const cluster::metadata::View& view, runtime::Rng& rng,
                            cluster::metadata::ParameterRecord& parameter);

}  // namespace ringtail::broker
