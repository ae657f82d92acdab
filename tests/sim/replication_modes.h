// Runs a test case once for each of several feature levels and confirm rules. MirrorWorld and
// DiskWorld start in the current mode. Each mode is a subcase, so `-sce='released*'` runs only the
// top level.
#pragma once

#include <doctest/doctest.h>

#include "broker/runtime/feature_level.h"

namespace ringtail::sim {

struct ReplicationMode {
  runtime::FeatureLevel level = runtime::kSupportedLevel;
  bool majority = false;  // a policy gives all queues `ha-confirm: majority`

  // Whether rings use DirectReplication rather than ChainReplication.
  bool direct() const { return level >= runtime::kMajorityConfirmLevel; }
};

// Outside TEST_CASE_IN, this is the top level with confirms on all in-sync replicas.
ReplicationMode current_mode();
// Like seeds(), but a quarter as many at the levels between the first and the top one.
std::uint64_t seeds_in_mode(std::uint64_t usual);

// Sets of modes.
namespace modes {
inline constexpr unsigned kTopAll = 1U << 0U;
inline constexpr unsigned kTopMajority = 1U << 1U;
inline constexpr unsigned kLevel9All = 1U << 2U;
inline constexpr unsigned kLevel9Majority = 1U << 3U;
inline constexpr unsigned kLevel5 = 1U << 4U;
inline constexpr unsigned kLevel0 = 1U << 5U;

inline constexpr unsigned kTop = kTopAll | kTopMajority;
inline constexpr unsigned kDirect = kTop | kLevel9All | kLevel9Majority;
inline constexpr unsigned kChain = kLevel5 | kLevel0;
inline constexpr unsigned kEveryMode = kDirect | kChain;
// The levels that track former replicas (MR14 to MR18).
inline constexpr unsigned kFromLevel5 = kDirect | kLevel5;
inline constexpr unsigned kMajority = kTopMajority | kLevel9Majority;
// A single replica may confirm only in these modes.
inline constexpr unsigned kConfirmAll = kEveryMode & ~kMajority;
inline constexpr unsigned kFromLevel5All = kFromLevel5 & kConfirmAll;
inline constexpr unsigned kDirectAll = kDirect & kConfirmAll;
// One mode for each ring protocol, for tests of gm/ alone.
inline constexpr unsigned kBothProtocols = kTopAll | kLevel0;
}  // namespace modes

struct NoFixture {};
void run_in_modes(unsigned set, void (*body)());

}  // namespace ringtail::sim

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments name types
#define RINGTAIL_CASE_IN(set, Fixture, name, Case)                  \
  namespace {                                                       \
  struct Case : Fixture {                                           \
    void test_body();                                               \
  };                                                                \
  }                                                                 \
  TEST_CASE(name) {                                                 \
    using namespace ::ringtail::sim::modes;                         \
    ::ringtail::sim::run_in_modes(set, [] { Case().test_body(); }); \
  }                                                                 \
  void Case::test_body()
// NOLINTEND(bugprone-macro-parentheses)

// Like TEST_CASE_FIXTURE and TEST_CASE. `set` is one of the constants in `modes`.
#define TEST_CASE_FIXTURE_IN(set, Fixture, name) \
  RINGTAIL_CASE_IN(set, Fixture, name, DOCTEST_ANONYMOUS(ModeCase))
#define TEST_CASE_IN(set, name) TEST_CASE_FIXTURE_IN(set, ::ringtail::sim::NoFixture, name)
