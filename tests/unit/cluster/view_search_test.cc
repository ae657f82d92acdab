// The exhaustive search of the view rules, from openings that lead close to the difficult states.
#include "tests/unit/cluster/view_search.h"

#include <doctest/doctest.h>

#include "tests/sim/seeds.h"

namespace ringtail::cluster::metadata::view_search {
namespace {

// Each factor of ten in RINGTAIL_SIM_FACTOR adds one external event.
void explore(QueueType type, const std::string& opening, unsigned depth,
             runtime::FeatureLevel level = runtime::kSupportedLevel) {
  for (auto factor = sim::seeds(1); factor >= 10; factor /= 10) ++depth;
  const SearchResult result = search(first_world(level, type), opening, depth);
  INFO("level ", level, ", depth ", depth, ", ", result.states, " states");
  REQUIRE_MESSAGE(result.failure.empty(), result.failure);
  CHECK(result.states > 1);
}

// Node 1 was the last in sync, and its disk has reverted. Node 2 is complete, node 3 outdated.
constexpr const char* kStaleClassic = "confirm crash:3 lead outdate crash:2 lead crash:1 revert:1";
constexpr const char* kStaleQuorum =
    "confirm crash:3 lead lower_slack crash:2 lead crash:1 revert:1";
// All were in sync until they crashed, and the disk of node 1 has reverted.
constexpr const char* kFullRestart = "confirm crash:3 crash:2 crash:1 revert:1";
// Node 1 has confirmed alone and crashed. Node 2 is joining, and the policy allows its promotion.
constexpr const char* kUnsynced =
    "policy:always confirm crash:3 crash:2 lead outdate confirm boot:2 report:2 crash:1";
// Node 1 serves from a reverted disk. Only node 2, which is down, has the confirmed message.
constexpr const char* kStaleServes =
    "confirm_without:3 crash:2 crash:1 revert:1 boot:1 offer:1 offer:3 end_election lead take_over";

TEST_CASE("view search: a healthy queue") {
  explore(QueueType::kClassic, "confirm", 2);
  explore(QueueType::kQuorum, "confirm", 2);
}

TEST_CASE("view search: the levels before direct views") {
  explore(QueueType::kClassic, "confirm", 2, runtime::kBaseLevel);
  explore(QueueType::kClassic, kStaleClassic, 0, runtime::kAnnotationLevel);
  explore(QueueType::kClassic, kUnsynced, 0, runtime::kAnnotationLevel);
}

TEST_CASE("view search: a master with a reverted disk") {
  explore(QueueType::kClassic, kStaleClassic, 1);
  explore(QueueType::kQuorum, kStaleQuorum, 0);
  explore(QueueType::kClassic, kFullRestart, 0);
}

TEST_CASE("view search: the only running replica lags") {
  explore(QueueType::kClassic, "policy:majority confirm_without:3 crash:2 crash:1", 0);
  explore(QueueType::kQuorum, "confirm_without:3 crash:2 crash:1 revert:1", 1);
}

TEST_CASE("view search: a master crashes while a mirror resumes") {
  explore(QueueType::kClassic,
          "confirm crash:3 crash:2 lead outdate boot:2 report:2 crash_midway:2", 1);
}

TEST_CASE("view search: histories diverge without a disk fault") {
  explore(QueueType::kQuorum,
          "confirm crash:3 lead crash_midway:1 boot:3 offer:2 offer:3 end_election lead take_over "
          "report:3 crash_midway:2 boot:1 offer:1 offer:3 end_election",
          1);
  // Both other replicas may have diverged, so the winner remains the only elector.
  explore(QueueType::kQuorum,
          "confirm crash_midway:1 crash:2 boot:2 offer:2 offer:3 end_election lead take_over "
          "report:3 crash_midway:3 boot:1 offer:1 offer:3 end_election",
          1);
}

TEST_CASE("view search: promotions after an acknowledged loss") {
  explore(QueueType::kClassic,
          std::string(kUnsynced) + " lead_unsynced:2 lead take_over acknowledge boot:3 crash:2", 1);
}

TEST_CASE("view search: corrected rules apply from their level, and older logs replay unchanged") {
  const auto corrected = [](QueueType type, const std::string& opening, const char* violation) {
    CAPTURE(opening);
    const auto failure_at = [&](runtime::FeatureLevel level) {
      const std::string failure = search(first_world(level, type), opening, 0).failure;
      return failure.substr(0, failure.find('\n'));
    };
    CHECK(failure_at(runtime::kQueueFeaturesLevel) == violation);
    CHECK(failure_at(runtime::kDeliverySafetyLevel).empty());
  };
  const char* const hidden = "the master lacks a confirmed message, and no loss is reported";
  const char* const needless = "a loss is reported although the master has the messages";
  corrected(QueueType::kClassic, std::string(kStaleClassic) + " boot:1 offer:1 policy:none",
            hidden);
  corrected(
      QueueType::kQuorum,
      std::string(kStaleServes) + " crash_midway:1 boot:2 offer:2 offer:3 end_election crash:2",
      hidden);
  // Node 3 has resumed from the stale master, and was never in sync with it.
  corrected(
      QueueType::kQuorum,
      "confirm " + std::string(kStaleServes) +
          " report:3 crash_midway:3 crash:3 boot:2 boot:1 offer:1 offer:2 end_election crash:2",
      hidden);
  corrected(QueueType::kClassic, kUnsynced, "a replica with lost messages is not set aside");
  corrected(QueueType::kClassic, kFullRestart, needless);
  corrected(QueueType::kQuorum, std::string(kStaleQuorum) + " boot:1 offer:1 crash:1", needless);
}

}  // namespace
}  // namespace ringtail::cluster::metadata::view_search
