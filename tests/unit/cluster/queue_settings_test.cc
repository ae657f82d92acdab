// The rules that every row of the table of settings must keep.
#include "cluster/metadata/queue_settings.h"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <set>

namespace queue_settings_test {

using namespace ringtail;
using namespace ringtail::cluster::metadata;

constexpr QueueType kTypes[] = {QueueType::kClassic, QueueType::kQuorum, QueueType::kStream};

TEST_CASE("settings: each key has one row, and each order has every row") {
  std::set<std::string_view> keys;
  for (const QueueSetting& setting : queue_settings()) {
    CAPTURE(std::string(setting.name));
    CHECK(keys.insert(setting.key()).second);
    CHECK((setting.is_argument() || setting.is_policy_key()));
    CHECK(setting.summary.ends_with('.'));
  }
  for (const SettingOrder order : {SettingOrder::kListing, SettingOrder::kRedeclaration,
                                   SettingOrder::kSkippedPolicy, SettingOrder::kStompHeaders}) {
    const auto rows = queue_settings(order);
    CHECK(std::set(rows.begin(), rows.end()).size() == keys.size());
  }
}

TEST_CASE("settings: a fault is a valid format, and that of a policy key shows the value") {
  for (const QueueSetting& setting : queue_settings()) {
    CAPTURE(std::string(setting.name));
    CHECK_NOTHROW((void)fmt::format(fmt::runtime(setting.argument.fault), "VALUE"));
    if (setting.policy.fault.empty()) continue;
    CHECK(fmt::format(fmt::runtime(setting.policy.fault), "VALUE").find("VALUE") !=
          std::string::npos);
  }
}

TEST_CASE("settings: a form offers only what the node accepts") {
  for (const QueueSetting& setting : queue_settings()) {
    CAPTURE(std::string(setting.name));
    bool offered = setting.form.policy;
    if (offered) CHECK(setting.is_policy_key(true));
    for (const QueueType type : kTypes) {
      const bool changeable = setting.argument.changeable_on.has(type);
      if (setting.form.edit.has(type)) CHECK(changeable);
      if (changeable || setting.form.add.has(type)) {
        CHECK((setting.is_argument() && !setting.argument.refused_by.has(type)));
      }
      offered = offered || setting.form.add.has(type) || setting.form.edit.has(type);
    }
    CHECK(offered != setting.form.label.empty());
  }
}

TEST_CASE("settings: a feature has an enabling key, and its arguments need a flag") {
  for (const QueueSetting& setting : queue_settings()) {
    if (setting.feature.empty()) continue;
    CAPTURE(std::string(setting.name));
    const QueueSetting* const enabling =
        setting.is_argument() ? find_queue_argument(fmt::format("x-{}", setting.feature))
                              : find_policy_key(setting.feature);
    REQUIRE(enabling != nullptr);
    CHECK(enabling->enables_feature());
    CHECK(enabling <= &setting);
    if (!setting.is_argument()) continue;
    CHECK(setting.level >= runtime::kQueueFeaturesLevel);
    CHECK(setting.argument.refused_by.has(QueueType::kStream));
    CHECK(std::holds_alternative<std::monostate>(setting.field));
  }
}

TEST_CASE("settings: a stream's policy overrides its retention, but not its timeout or replicas") {
  QueueOptions options;
  options.max_length_bytes = std::uint64_t{5};
  options.consumer_timeout_ms = std::uint64_t{5};
  options.group_size = 5;
  const PolicyValue nine = std::int64_t{9};
  const EffectivePolicy policy{
      "p",
      "",
      {{"max-length-bytes", nine}, {"consumer-timeout", nine}, {"initial-cluster-size", nine}}};
  CHECK(*merged(options, &policy).max_length_bytes == 5);
  options.type = QueueType::kStream;
  const QueueOptions stream = merged(options, &policy);
  CHECK(*stream.max_length_bytes == 9);
  CHECK(*stream.consumer_timeout_ms == 5);
  CHECK(stream.group_size == 5);
}

}  // namespace queue_settings_test
