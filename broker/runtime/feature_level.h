// Feature levels. A cluster uses only the formats, commands and rules of its enabled level, so that
// nodes can be upgraded one at a time.
#pragma once

#include <cstdint>

namespace ringtail::runtime {

using FeatureLevel = std::uint32_t;

// The first release.
inline constexpr FeatureLevel kBaseLevel = 0;
// Recovery from disk faults, and quorum queues that confirm on a majority.
inline constexpr FeatureLevel kDiskFaultLevel = 1;
// Policies match names as RabbitMQ's do, and may have a negative delivery limit.
inline constexpr FeatureLevel kPolicySyntaxLevel = 2;
// Shovels and federation, browsing, queue argument changes, replica moves, zones, witnesses.
inline constexpr FeatureLevel kRelocationLevel = 3;
// Messages in other formats than AMQP 0-9-1, and the cluster-wide state of MQTT.
inline constexpr FeatureLevel kContainerLevel = 4;
// Annotations that consumers add to messages in a queue.
inline constexpr FeatureLevel kAnnotationLevel = 5;
// Fenced queue deletions, and further protection against the loss of messages (docs/FORMATS.md).
inline constexpr FeatureLevel kLossProtectionLevel = 6;
// Direct replication, confirms on a majority, and replicas that catch up in place.
inline constexpr FeatureLevel kMajorityConfirmLevel = 7;
// Streams.
inline constexpr FeatureLevel kStreamLevel = 8;
// Retry back-off, message groups, deduplication, paused queues, and cancelling delayed messages.
inline constexpr FeatureLevel kQueueFeaturesLevel = 9;
// The formats and rules that 0.4.0 adds (docs/FORMATS.md).
inline constexpr FeatureLevel kDeliverySafetyLevel = 10;
// The highest level that this build supports.
inline constexpr FeatureLevel kSupportedLevel = kDeliverySafetyLevel;

// By level, the feature flag that enables it.
inline constexpr const char* kLevelFlags[kSupportedLevel + 1] = {"",
                                                                 "disk_fault_recovery",
                                                                 "policy_syntax",
                                                                 "relocation",
                                                                 "message_containers",
                                                                 "modified_annotations",
                                                                 "loss_protection",
                                                                 "majority_confirms",
                                                                 "stream_queue",
                                                                 "queue_features",
                                                                 "delivery_safety"};
static_assert(kLevelFlags[kSupportedLevel] != nullptr);

}  // namespace ringtail::runtime
