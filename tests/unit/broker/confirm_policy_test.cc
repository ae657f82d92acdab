// The policy key ha-confirm, as the API and imports of definitions check it.
#include <doctest/doctest.h>

#include <string>
#include <utility>

#include "broker/definitions/definitions_checks.h"

namespace ringtail::broker::confirm_policy_test {
namespace {

struct ConfirmPolicy {
  ConfirmPolicy() {
    set("ha-mode", "all");
    set("ha-confirm", "majority");
  }
  void set(const char* key, std::string value) { record.definition[key] = std::move(value); }
  std::string fault(runtime::FeatureLevel level = runtime::kMajorityConfirmLevel) const {
    return fault_of_policy(record, level).value_or("");
  }

  cluster::metadata::PolicyRecord record;
};

TEST_CASE_FIXTURE(ConfirmPolicy, "ha-confirm is all or majority, and needs its feature flag") {
  for (const char* value : {"all", "majority"}) {
    set("ha-confirm", value);
    CHECK(fault() == "");
    CHECK(fault(runtime::kLossProtectionLevel) ==
          "ha-confirm needs the feature flag majority_confirms: run enable_feature_flag all");
  }
  record.definition.erase("ha-mode");  // the queue's arguments may ask for mirrors
  CHECK(fault() == "");
  set("ha-confirm", "most");
  CHECK(fault() == R"(<<"most">> is not a valid ha-confirm value; it must be "all" or "majority")");
  record.definition["ha-confirm"] = std::int64_t{2};
  CHECK(fault().starts_with("2 is not a valid ha-confirm value"));
}

TEST_CASE_FIXTURE(ConfirmPolicy, "ha-confirm majority excludes promoting unsynchronised mirrors") {
  for (const char* key : {"ha-promote-on-failure", "ha-promote-on-shutdown"}) {
    set(key, "always");
    CHECK(fault() ==
          R"(ha-confirm="majority" cannot be combined with )" + std::string(key) + R"(="always")");
    set("ha-confirm", "all");
    CHECK(fault() == "");
    set("ha-confirm", "majority");
    set(key, "when-synced");
    CHECK(fault() == "");
  }
}

TEST_CASE_FIXTURE(ConfirmPolicy, "ha-confirm is refused where it cannot match a classic queue") {
  using enum cluster::metadata::PolicyTarget;
  for (const auto target : {kAll, kQueues, kClassicQueues}) {
    record.apply_to = target;
    CHECK(fault() == "");
  }
  for (const auto target : {kExchanges, kStreams, kQuorumQueues}) {
    record.apply_to = target;
    CHECK(fault().starts_with("ha-confirm applies only to classic queues, but apply-to is"));
  }
  CHECK(fault().ends_with(R"("quorum_queues")"));
}

TEST_CASE_FIXTURE(ConfirmPolicy, "an operator policy can only require ha-confirm all") {
  record.of_operator = true;
  CHECK(fault() == R"(ha-confirm must be "all" in an operator policy, not "majority")");
  set("ha-confirm", "all");
  CHECK(fault() == "");
}

}  // namespace
}  // namespace ringtail::broker::confirm_policy_test
