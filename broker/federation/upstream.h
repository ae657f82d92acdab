// Federation upstreams and upstream sets, with RabbitMQ's keys.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/bridge/amqp_uri.h"
#include "broker/bridge/relay.h"
#include "broker/message/json_table.h"
#include "broker/runtime/feature_level.h"

namespace ringtail::broker {

inline constexpr std::string_view kUpstreamComponent = "federation-upstream";
inline constexpr std::string_view kUpstreamSetComponent = "federation-upstream-set";

struct Upstream {
  std::vector<AmqpUri> uris;
  // The upstream's names; empty: those of the downstream.
  std::string exchange;
  std::string queue;
  std::string consumer_tag;
  std::uint16_t prefetch = 1000;
  std::uint64_t reconnect_delay_ms = 5000;
  AckMode ack_mode = AckMode::kOnConfirm;
  bool trust_user_id = false;

  // For exchanges only.
  std::int16_t max_hops = 1;
  bool clean_up = true;
  std::optional<std::int64_t> expires_ms;
  std::optional<std::int64_t> message_ttl_ms;
  std::string ha_policy;
  std::string queue_type;
};

// `level` is that of the cluster in which the value is to be stored. The text of an error never
// contains a password.
runtime::Result<Upstream> parse_upstream(const Json& value,
                                         runtime::FeatureLevel level = runtime::kSupportedLevel);
runtime::Status check_upstream_set(const Json& value,
                                   runtime::FeatureLevel level = runtime::kSupportedLevel);
// Gives each URI without a path the vhost that the upstream is defined in, as RabbitMQ does. Below
// runtime::kLossProtectionLevel it stays "/", as on nodes of release 0.2.0.
void apply_default_vhost(Upstream& upstream, const std::string& vhost, runtime::FeatureLevel level);
// The upstream with the settings of a valid member of an upstream set.
Upstream with_overrides(Upstream upstream, const Json& member);

}  // namespace ringtail::broker
