#include "broker/federation/upstream.h"

#include <fmt/format.h>

#include <limits>

#include "broker/bridge/settings_reader.h"

namespace ringtail::broker {

namespace {

constexpr std::int64_t kUpstreamTimeMaxMs = std::int64_t{10} * 365 * 24 * 3600 * 1000;
constexpr std::size_t kSetMembersMax = 1000;
// For a reconnect-delay of 0, which means "at once" here and "never" only for a shovel.
constexpr std::uint64_t kPromptReconnectMs = 1000;

// Leaves what is absent as it is.
void read_link_settings(SettingsReader& reader, Upstream& to) {
  to.exchange = reader.name("exchange").value_or(to.exchange);
  to.queue = reader.name("queue").value_or(to.queue);
  to.consumer_tag = reader.name("consumer-tag").value_or(to.consumer_tag);
  to.prefetch = static_cast<std::uint16_t>(
      reader.capped("prefetch-count", std::numeric_limits<std::uint16_t>::max())
          .value_or(to.prefetch));
  to.reconnect_delay_ms = reader.reconnect_delay_ms().value_or(to.reconnect_delay_ms);
  if (to.reconnect_delay_ms == 0) to.reconnect_delay_ms = kPromptReconnectMs;
  to.ack_mode = reader.ack_mode().value_or(to.ack_mode);
  to.trust_user_id = reader.flag("trust-user-id").value_or(to.trust_user_id);
  to.max_hops = static_cast<std::int16_t>(
      reader.positive("max-hops", std::numeric_limits<std::int16_t>::max()).value_or(to.max_hops));
  if (const auto mode = reader.choice("resource-cleanup-mode", {"default", "never"})) {
    to.clean_up = *mode == "default";
  }
  if (const auto ms = reader.positive("expires", kUpstreamTimeMaxMs)) to.expires_ms = ms;
  if (const auto ms = reader.capped("message-ttl", kUpstreamTimeMaxMs)) to.message_ttl_ms = ms;
  to.ha_policy = reader.name("ha-policy").value_or(to.ha_policy);
  to.queue_type = reader.choice("queue-type", {"classic", "quorum"}).value_or(to.queue_type);
  // Both avoid waits and channels that a link here never has: it pipelines bindings on one channel.
  reader.flag("bind-nowait");
  reader.choice("channel-use-mode", {"multiple", "single"});
}

}  // namespace

runtime::Result<Upstream> parse_upstream(const Json& value, runtime::FeatureLevel level) {
  SettingsReader reader(value, level);
  Upstream upstream;
  upstream.uris = reader.uris("uri");
  read_link_settings(reader, upstream);
  RT_TRY(reader.finish());
  return upstream;
}

runtime::Status check_upstream_set(const Json& value, runtime::FeatureLevel level) {
  if (!value.is_array() || value.size() > kSetMembersMax) {
    return {runtime::Code::kInvalid,
            fmt::format("an upstream set is a list of at most {} objects", kSetMembersMax)};
  }
  for (const Json& member : value) {
    SettingsReader reader(member, level);
    if (!reader.name("upstream")) reader.fail("each member of an upstream set needs an upstream");
    Upstream unused;
    read_link_settings(reader, unused);
    RT_TRY(reader.finish());
  }
  return {};
}

void apply_default_vhost(Upstream& upstream, const std::string& vhost,
                         runtime::FeatureLevel level) {
  if (level < runtime::kLossProtectionLevel) return;
  for (AmqpUri& uri : upstream.uris) {
    if (!uri.has_path) uri.vhost = vhost;
  }
}

Upstream with_overrides(Upstream upstream, const Json& member) {
  SettingsReader reader(member, runtime::kSupportedLevel);
  read_link_settings(reader, upstream);
  return upstream;
}

}  // namespace ringtail::broker
