#include "tests/sim/replication_modes.h"

#include <array>

#include "tests/sim/seeds.h"

namespace ringtail::sim {
namespace {

struct NamedMode {
  unsigned bit;
  const char* name;
  ReplicationMode mode;
};

// The released levels are those of 0.3.0, 0.2.0 and 0.1.0.
constexpr std::array kNamedModes = {
    NamedMode{modes::kTopAll, "top level with all", {}},
    NamedMode{modes::kTopMajority, "top level with majority", {runtime::kSupportedLevel, true}},
    NamedMode{modes::kLevel9All, "released level 9 with all", {runtime::kQueueFeaturesLevel}},
    NamedMode{modes::kLevel9Majority,
              "released level 9 with majority",
              {runtime::kQueueFeaturesLevel, true}},
    NamedMode{modes::kLevel5, "released level 5", {runtime::kAnnotationLevel}},
    NamedMode{modes::kLevel0, "released level 0", {runtime::kBaseLevel}},
};

ReplicationMode active_mode;

// Restores the default even if a failed REQUIRE ends the case.
struct ModeScope {
  explicit ModeScope(ReplicationMode mode) { active_mode = mode; }
  ~ModeScope() { active_mode = {}; }
};

}  // namespace

ReplicationMode current_mode() { return active_mode; }

std::uint64_t seeds_in_mode(std::uint64_t usual) {
  const bool between =
      active_mode.level != runtime::kBaseLevel && active_mode.level != runtime::kSupportedLevel;
  return seeds(between ? usual / 4 : usual);
}

void run_in_modes(unsigned set, void (*body)()) {
  REQUIRE(set != 0);
  for (const NamedMode& one : kNamedModes) {
    if ((set & one.bit) == 0) continue;
    SUBCASE(one.name) {
      const ModeScope scope(one.mode);
      body();
    }
  }
}

}  // namespace ringtail::sim
