#include "broker/definitions/bridge_parameters.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>
#include <utility>

#include "broker/federation/upstream.h"
#include "broker/shovel/shovel_definition.h"

namespace ringtail::broker {

using cluster::metadata::ParameterRecord;

bool is_bridge_component(std::string_view component) {
  return component == kShovelComponent || component == kUpstreamComponent;
}

runtime::Result<std::vector<AmqpUri>> check_bridge_parameter(const ParameterRecord& parameter,
                                                             runtime::FeatureLevel level) {
  std::vector<AmqpUri> uris;
  const auto value = parse_json(parameter.value);
  RT_TRY(value.status());
  if (parameter.component == kUpstreamSetComponent) {
    RT_TRY(check_upstream_set(value.value(), level));
  } else if (parameter.component == kUpstreamComponent) {
    auto upstream = parse_upstream(value.value(), level);
    RT_TRY(upstream.status());
    apply_default_vhost(upstream.value(), parameter.vhost, level);
    uris = std::move(upstream.value().uris);
  } else if (parameter.component == kShovelComponent) {
    auto shovel = parse_shovel(value.value(), level);
    RT_TRY(shovel.status());
    uris = std::move(shovel.value().source.uris);
    for (AmqpUri& uri : shovel.value().destination.uris) uris.push_back(std::move(uri));
  }
  return uris;
}

std::string ignored_parameters_warning(const std::vector<AmqpUri>& uris) {
  std::set<std::string_view> names;
  for (const AmqpUri& uri : uris) {
    for (const std::string& name : uri.ignored) {
      names.insert(name.empty() ? std::string_view("(name not shown)") : name);
    }
  }
  if (names.empty()) return {};
  return fmt::format("these query parameters of a URI have no effect: {:.200}",
                     fmt::format("{}", fmt::join(names, ", ")));
}

runtime::Status check_bridge_level(const cluster::metadata::View& view) {
  if (view.feature_level() >= runtime::kRelocationLevel) return {};
  return {runtime::Code::kUnsupported,
          "shovels and federation need the feature flag relocation: run enable_feature_flag all"};
}

std::uint64_t new_run(runtime::Rng& rng) { return rng.next() | 1; }

std::shared_ptr<const ParameterRecord> find_parameter(const cluster::metadata::View& view,
                                                      std::string_view component,
                                                      std::string_view vhost,
                                                      std::string_view name) {
  std::shared_ptr<const ParameterRecord> found;
  view.for_each_parameter([&](const auto& one) {
    if (one->name == name && one->vhost == vhost && one->component == component) found = one;
  });
  return found;
}

void start_bridge_parameter(const cluster::metadata::View& view, runtime::Rng& rng,
                            ParameterRecord& parameter) {
  parameter.run = new_run(rng);
  const auto current = find_parameter(view, parameter.component, parameter.vhost, parameter.name);
  if (current != nullptr && !current->paused()) {
    parameter.owner = current->owner;
    // Tools apply their configuration again and again; that must not restart anything.
    if (current->value == parameter.value) parameter.run = current->run;
    return;
  }
  if (parameter.component != kShovelComponent) return;
  const ShovelDefinition::Source source =
      parse_shovel(parse_json(parameter.value).value()).value().source;
  if (!source.queue || !source.uris.front().is_local()) return;
  if (const auto queue = view.queue(source.uris.front().vhost, *source.queue)) {
    parameter.owner = queue->home;
  }
}

}  // namespace ringtail::broker
