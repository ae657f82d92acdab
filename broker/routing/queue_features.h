// Reads the settings of retry back-off, message groups and deduplication from a queue's arguments
// and policies. Records hold no decoded form of them, so queues of earlier releases have them too.
// Their rows in the table of settings name a `feature`. The free functions are pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/codec/amqp091/field_table.h"
#include "cluster/metadata/view.h"
#include "queue/common/features.h"

namespace ringtail::cluster::metadata {
struct QueueSetting;
}

namespace ringtail::broker {

// An argument of the deduplication plug-in that has no meaning here.
inline constexpr std::string_view kCachePersistenceArgument = "x-cache-persistence";

bool is_feature_argument(std::string_view name);
std::optional<std::string_view> first_feature_argument(std::span<const std::uint8_t> arguments);
// The first argument of a feature that needs more than `level`; null: none.
const cluster::metadata::QueueSetting* first_argument_above(std::span<const std::uint8_t> arguments,
                                                            runtime::FeatureLevel level);
// None: no setting takes a value of that type.
std::optional<cluster::metadata::PolicyValue> feature_value_of(const amqp::ValueView& argument);

// A sentence for each argument that is invalid, or has no effect together with the other arguments
// and the policy (null: none). Settings above `level` are not checked.
std::vector<std::string> feature_argument_faults(
    std::span<const std::uint8_t> arguments, const cluster::metadata::EffectivePolicy* policy,
    runtime::FeatureLevel level = runtime::kSupportedLevel);

// MQTT derives packet ids and the state of QoS 2 from the order of a session's queue, so such a
// queue can only be paused. The queues of shared subscriptions do not count.
bool is_mqtt_session_queue(const cluster::metadata::QueueRecord& queue);

// The features that act on the queue in a cluster at that level. One with an invalid argument is
// off.
queue::QueueFeatures features_in_force(const cluster::metadata::QueueRecord& queue,
                                       runtime::FeatureLevel level);

// One per shard, owned by its DeadLetters.
class QueueFeatureSource final : public queue::FeatureSource {
 public:
  explicit QueueFeatureSource(const cluster::metadata::View& view) : view_(view) {}

  queue::QueueFeatures features_of(const cluster::metadata::QueueRecord& queue) const override;
  std::string_view header_of(const queue::Message& message, std::string_view name,
                             std::string& buffer) const override;
  std::uint64_t delivery_time_in(std::string_view annotations) const override;

 private:
  const cluster::metadata::View& view_;
};

}  // namespace ringtail::broker
