// How many replicas a quorum queue has, and how many of them a confirm needs. Pure functions.
#pragma once

#include <cstddef>
#include <cstdint>

#include "cluster/metadata/commands.h"

namespace ringtail::cluster::metadata {

inline constexpr std::uint32_t kDefaultGroupSize = 3;

// The replicas that the queue is to have in a cluster of so many nodes, up or down.
std::uint32_t replicas_of(const QueueView& view, std::size_t nodes);

// The target-group-size of the queue's policy. 0: it has none, or the cluster's level is one at
// which earlier releases, which ignore the key, apply the same commands.
std::uint32_t target_group_size(const QueueRecord& queue, runtime::FeatureLevel level);

// Sets the group size if there is none yet, raises it to `target`, and sets the majority that
// follows from it.
void size_group(QueueView& view, std::size_t nodes, std::uint32_t target);

// Changes the group of a view that has a master. The caller adds the member of a new node.
Outcome resize_group(QueueView& view, const ResizeQuorum& command, std::size_t nodes,
                     runtime::FeatureLevel level);

}  // namespace ringtail::cluster::metadata
