// The exchange that a downstream broker declares for each of its federation links, and the headers
// by which federation detects loops.
#pragma once

#include <string_view>

#include "broker/codec/amqp091/field_table.h"

namespace ringtail::broker {

inline constexpr std::string_view kFederationExchangeType = "x-federation-upstream";
// Its arguments.
inline constexpr std::string_view kMaxHopsArgument = "x-max-hops";
inline constexpr std::string_view kDownstreamNameArgument = "x-downstream-name";
inline constexpr std::string_view kDownstreamVhostArgument = "x-downstream-vhost";
// Arrays with one table for each hop, the latest first.
inline constexpr std::string_view kReceivedFromHeader = "x-received-from";
inline constexpr std::string_view kBoundFromArgument = "x-bound-from";

// Whether one of the hops names this cluster and vhost.
bool has_visited(std::span<const std::uint8_t> hops, std::string_view cluster,
                 std::string_view vhost);

}  // namespace ringtail::broker
