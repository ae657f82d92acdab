#include "broker/standby/operations.h"

#include <fmt/format.h>

#include <memory>
#include <utility>

#include "broker/bridge/amqp_uri.h"
#include "broker/routing/stable_hash.h"
#include "broker/standby/pairing.h"

namespace ringtail::broker::standby {

namespace {

constexpr std::size_t kStandbyUriBytesMax = 4096;

template <typename... Arguments>
runtime::Status refusal(fmt::format_string<Arguments...> text, Arguments&&... arguments) {
  return {runtime::Code::kInvalid, fmt::format(text, std::forward<Arguments>(arguments)...)};
}

cluster::metadata::SetSiteRole role_command(const std::string& vhost, SiteRole role,
                                            bool keeps_progress = true) {
  const std::uint64_t revision = role.revision;
  return {vhost, revision, share(std::move(role)), keeps_progress};
}

runtime::Result<SiteRole> role_of(const cluster::metadata::View& view, const std::string& vhost) {
  const auto record = view.vhost(vhost);
  if (record == nullptr) return refusal("vhost '{}' does not exist", vhost);
  if (record->role == nullptr) return refusal("vhost '{}' is not paired with another site", vhost);
  return *record->role;
}

runtime::Status check_site_uri(const std::string& text, const std::string& vhost) {
  if (text.size() > kStandbyUriBytesMax) {
    return refusal("the URI has {} bytes; the limit is {}", text.size(), kStandbyUriBytesMax);
  }
  for (const std::string_view one : split_site_uris(text)) {
    const auto parsed = parse_amqp_uri(one);
    RT_TRY(parsed.status());
    const AmqpUri& uri = parsed.value();
    if (uri.is_local()) return refusal("the URI must name a host of the other cluster");
    if (uri.has_path && uri.vhost != vhost) {
      return refusal("the URI names vhost '{}', but both sites must use the name '{}'", uri.vhost,
                     vhost);
    }
    if (uri.heartbeat_s == 0) return refusal("the URI's heartbeat is 0; it must be at least 1");
    if (!uri.ignored.empty()) {
      return refusal("the URI has the parameter '{}', which has no effect", uri.ignored.front());
    }
  }
  return {};
}

}  // namespace

std::vector<std::string_view> split_site_uris(std::string_view text) {
  std::vector<std::string_view> uris;
  for (std::size_t end = 0; (end = text.find(' ')) != std::string_view::npos;) {
    uris.push_back(text.substr(0, end));
    text.remove_prefix(end + 1);
  }
  uris.push_back(text);
  return uris;
}

Operation start_standby(const cluster::metadata::View& view, const std::string& vhost,
                        const std::string& uri, std::uint64_t random) {
  if (view.feature_level() < runtime::kDeliverySafetyLevel) {
    return refusal("a standby needs feature level {}, and this cluster has {}",
                   runtime::kDeliverySafetyLevel, view.feature_level());
  }
  RT_TRY(check_site_uri(uri, vhost));
  const auto record = view.vhost(vhost);
  if (record != nullptr && record->role != nullptr) {
    SiteRole role = *record->role;
    if (role.uri.empty()) {
      return refusal("vhost '{}' is already paired with cluster '{}', which connects to this one",
                     vhost, role.peer);
    }
    role.uri = uri;
    return role_command(vhost, std::move(role));
  }
  if (const std::size_t queues = view.queue_count(vhost); queues != 0) {
    return refusal("vhost '{}' has {} queues; a standby must begin without any", vhost, queues);
  }
  return role_command(vhost,
                      {.state = SiteState::kStandby,
                       .pair = random,
                       .site = mix_hash(random + 1),
                       .generation = 1,
                       .history = mix_hash(random + 2),
                       .uri = uri},
                      false);
}

Operation request_switch(const cluster::metadata::View& view, const std::string& vhost,
                         std::uint64_t random) {
  auto found = role_of(view, vhost);
  RT_TRY(found.status());
  SiteRole& role = found.value();
  if (role.state != SiteState::kStandby) {
    return refusal("vhost '{}' is {} here; a planned switch is asked for at the standby", vhost,
                   name_of(role.state));
  }
  if (!role.halt.empty()) return refusal("the standby has stopped: {}", role.halt);
  if (role.switch_id == 0) role.switch_id = random | 1;
  role.switch_error.clear();
  return role_command(vhost, std::move(role));
}

Operation force_promotion(const cluster::metadata::View& view, const std::string& vhost,
                          std::uint64_t random) {
  auto found = role_of(view, vhost);
  RT_TRY(found.status());
  SiteRole& role = found.value();
  if (role.state == SiteState::kPrimary || role.state == SiteState::kPromoting) {
    return refusal("vhost '{}' is already the primary", vhost);
  }
  // The other site cannot have been promoted, so this only cancels the switch.
  if (role.state == SiteState::kDraining) {
    role.state = SiteState::kPrimary;
    return role_command(vhost, std::move(role));
  }
  // After a demotion, the other site may have the next generation already.
  role.generation += role.state == SiteState::kDemoted ? 2 : 1;
  role.history = random;
  role.state = SiteState::kPromoting;
  role.switch_id = 0;
  role.replaces = false;
  role.paired = true;
  role.halt.clear();
  role.switch_error.clear();
  role.progress = {};
  return role_command(vhost, std::move(role), false);
}

Operation resume_standby(const cluster::metadata::View& view, const std::string& vhost,
                         bool replace) {
  auto found = role_of(view, vhost);
  RT_TRY(found.status());
  SiteRole& role = found.value();
  if (role.state == SiteState::kStandby && role.halt.empty() && role.switch_id != 0 && !replace) {
    role.switch_id = 0;
    role.switch_error = "an operator has withdrawn it";
    return role_command(vhost, std::move(role));
  }
  const bool is_superseded = role.state == SiteState::kSuperseded;
  if (!is_superseded && (role.state != SiteState::kStandby || role.halt.empty())) {
    return refusal("vhost '{}' is {} here and has not stopped following", vhost,
                   name_of(role.state));
  }
  if (is_superseded && !replace) {
    return refusal(
        "vhost '{}' was superseded by the other site, and can follow it only if its queues are "
        "replaced. Back up what you need, then resume with --replace",
        vhost);
  }
  role.halt.clear();
  role.replaces = replace;
  if (replace) {
    role.paired = role.paired && (is_superseded || role.uri.empty());
    role.progress = {};
  }
  return role_command(vhost, std::move(role), !replace);
}

Operation stop_standby(const cluster::metadata::View& view, const std::string& vhost) {
  const auto found = role_of(view, vhost);
  RT_TRY(found.status());
  const bool has_not_begun = !found.value().paired && view.queue_count(vhost) == 0;
  if (found.value().state != SiteState::kPrimary && !has_not_begun) {
    return refusal("vhost '{}' is {} here; promote it first, or delete it", vhost,
                   name_of(found.value().state));
  }
  return cluster::metadata::SetSiteRole{vhost, found.value().revision, nullptr};
}

}  // namespace ringtail::broker::standby
