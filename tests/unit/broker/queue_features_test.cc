// The arguments and policy keys of retry back-off, message groups and deduplication.
#include "broker/routing/queue_features.h"

#include <doctest/doctest.h>

#include <cmath>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "broker/definitions/definitions_checks.h"
#include "broker/runtime/bytes.h"

namespace ringtail::broker::queue_features_test {
namespace {

using amqp::FieldTable;
using cluster::metadata::PolicyDefinition;
using cluster::metadata::PolicyTarget;
using namespace std::string_literals;

constexpr std::int64_t kOne = 1;

struct FeatureQueue {
  void set_policy(PolicyDefinition definition) {
    record.policy = std::make_shared<cluster::metadata::EffectivePolicy>(
        cluster::metadata::EffectivePolicy{"p", "", std::move(definition)});
  }
  queue::QueueFeatures features(runtime::FeatureLevel level = runtime::kQueueFeaturesLevel) {
    record.arguments = arguments.encode();
    return features_in_force(record, level);
  }
  std::string fault() const {
    const std::string table = arguments.encode();
    const auto faults = feature_argument_faults(runtime::as_bytes(table), record.policy.get());
    return faults.empty() ? "" : faults.front();
  }

  cluster::metadata::QueueRecord record;
  FieldTable arguments;
};

std::string feature_policy_fault(PolicyDefinition definition,
                                 PolicyTarget target = PolicyTarget::kQueues,
                                 runtime::FeatureLevel level = runtime::kQueueFeaturesLevel) {
  cluster::metadata::PolicyRecord policy{.apply_to = target, .definition = std::move(definition)};
  std::string fault = fault_of_policy(policy, level).value_or("");
  policy.of_operator = true;
  CHECK(fault_of_policy(policy, level).value_or("") == fault);
  return fault;
}

}  // namespace

TEST_CASE_FIXTURE(FeatureQueue, "queue features: for each key, the argument overrides the policy") {
  CHECK(features() == queue::QueueFeatures{});
  set_policy({{"delayed-retry-type", "all"s},
              {"delayed-retry-min", 100 * kOne},
              {"message-group-header", "tenant"s},
              {"message-deduplication", true}});
  CHECK(features().retry == queue::RetrySettings{.min_ms = 100, .max_ms = 100});
  CHECK(features().groups == queue::GroupSettings{"tenant"});
  CHECK(features().deduplication == queue::DeduplicationSettings{});
  arguments.set("x-delayed-retry-type", "failed")
      .set("x-delayed-retry-max", 900 * kOne)
      .set("x-delayed-retry-multiplier", 2 * kOne)
      .set("x-delayed-retry-jitter", amqp::Decimal{2, 25})
      .set("x-message-group-look-ahead", 7 * kOne)
      .set("x-deduplication-header", "id")
      .set("x-cache-size", 50 * kOne);
  CHECK(fault() == "");
  CHECK(features().retry ==
        queue::RetrySettings{queue::RetrySettings::Type::kFailed, 100, 900, 2, 0.25});
  CHECK(features().groups == queue::GroupSettings{"tenant", 7});
  CHECK(features().deduplication == queue::DeduplicationSettings{"id", true, 0, 50});
  arguments.set("x-delayed-retry-type", "disabled").set("x-message-deduplication", false);
  CHECK(fault() == "");
  CHECK_FALSE(features().retry);
  CHECK_FALSE(features().deduplication);
}

TEST_CASE_FIXTURE(FeatureQueue, "queue features: none below the level or on the broker's queues") {
  set_policy({{"message-group-header", "tenant"s}});
  record.paused = true;
  CHECK(features(runtime::kStreamLevel) == queue::QueueFeatures{});
  record.name = "mqtt-subscription-aqos1";
  CHECK(features() ==
        queue::QueueFeatures{.retry = {}, .groups = {}, .deduplication = {}, .paused = true});
  record.name = "mqtt-subscription-a-shared";
  CHECK(features().groups);
  record.delays = true;
  CHECK(features() == queue::QueueFeatures{});
}

TEST_CASE_FIXTURE(FeatureQueue, "queue features: an invalid argument disables only its feature") {
  arguments.set("x-message-group-header", "tenant")
      .set("x-delayed-retry-type", "all")
      .set("x-delayed-retry-min", "soon");
  CHECK(fault() ==
        "x-delayed-retry-min must be an integer from 1 to 31536000000, got the text 'soon'");
  CHECK_FALSE(features().retry);
  CHECK(features().groups);
  arguments.set("x-delayed-retry-min", kOne).set("x-delayed-retry-jitter", std::nan(""));
  CHECK(fault().starts_with("x-delayed-retry-jitter must be a number from 0 to 1"));
  arguments.set("x-delayed-retry-jitter", FieldTable());
  CHECK(fault().ends_with("got a value of type table"));
}

TEST_CASE_FIXTURE(FeatureQueue, "queue features: a policy cannot make valid arguments invalid") {
  arguments.set("x-delayed-retry-type", "all").set("x-delayed-retry-min", 500 * kOne);
  set_policy({{"delayed-retry-type", "all"s},
              {"delayed-retry-min", kOne},
              {"delayed-retry-max", 20 * kOne}});
  CHECK(fault() == "");
  CHECK(features().retry == queue::RetrySettings{.min_ms = 500, .max_ms = 500});
  arguments.set("x-delayed-retry-max", 20 * kOne);
  CHECK(fault() == "x-delayed-retry-max (20) must be at least x-delayed-retry-min (500)");
  CHECK_FALSE(features().retry);
}

TEST_CASE("queue features: a policy must be valid and complete") {
  const PolicyDefinition groups = {{"message-group-header", "tenant"s}};
  CHECK(feature_policy_fault(groups) == "");
  CHECK(feature_policy_fault(groups, PolicyTarget::kAll, runtime::kStreamLevel) ==
        "message-group-header needs the feature flag queue_features: run enable_feature_flag all");
  CHECK(feature_policy_fault(groups, PolicyTarget::kStreams) ==
        "message-group-header applies only to classic and quorum queues, but apply-to is "
        "\"streams\"");
  CHECK(feature_policy_fault({{"message-group-header", ""s}}) ==
        "message-group-header must be a header name of 1 to 255 bytes, got <<>>");
  CHECK(feature_policy_fault({{"message-deduplication", true}, {"cache-size", 2'000'001 * kOne}}) ==
        "cache-size must be an integer from 1 to 2000000, got 2000001");
  CHECK(feature_policy_fault({{"cache-ttl", kOne}}) ==
        "cache-ttl has no effect without message-deduplication");
  CHECK(feature_policy_fault({{"delayed-retry-type", "all"s}}) ==
        "delayed-retry-type has no effect without delayed-retry-min");
  CHECK(feature_policy_fault({{"delayed-retry-type", "all"s},
                              {"delayed-retry-min", kOne},
                              {"delayed-retry-multiplier", 1.5}}) ==
        "delayed-retry-multiplier has no effect without delayed-retry-max");
}

}  // namespace ringtail::broker::queue_features_test
