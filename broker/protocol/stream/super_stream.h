// A super stream is an exchange, and its partitions are the streams that are bound to it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cluster/metadata/view.h"

namespace ringtail::broker {

// An argument of each binding: the partition's index.
inline constexpr std::string_view kPartitionIndexArgument = "x-stream-partition-order";

// By index. Those without one come last, by their binding keys.
std::vector<std::string> partitions_of(const cluster::metadata::View& view, std::string_view vhost,
                                       std::string_view exchange);

}  // namespace ringtail::broker
