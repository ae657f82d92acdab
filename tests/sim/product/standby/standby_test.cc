// Two sites under random workloads, faults, switches and disasters, judged by the standby's
// promises.
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/runtime/log/log.h"
#include "tests/sim/product/standby/story.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::product::paired {

namespace {

void play_story(Sites& s) {
  const bool trace = environment_number("RINGTAIL_SIM_TRACE", 0) != 0;
  runtime::set_log_level(trace ? runtime::LogLevel::kInfo : runtime::LogLevel::kNone);
  Story story(s);
  s.fibers.run([&] {
    try {
      story.play();
    } catch (const Stuck& stuck) {
      if (!stuck.why.empty()) s.fail(stuck.why);
    } catch (const ClientError& error) {
      s.fail(fmt::format("a healthy site has failed a client with code {}", error.code));
    }
  });
}

EventCounts play_seeds(std::uint64_t count) {
  EventCounts counts;
  for (std::uint64_t seed = first_seed(); seed < first_seed() + count; ++seed) {
    CAPTURE(seed);
    Sites s(seed);
    play_story(s);
    s.violations.resize(std::min<std::size_t>(s.violations.size(), 3));
    const std::string violations = fmt::format("{}", fmt::join(s.violations, "\n"));
    CHECK_MESSAGE(violations.empty(), violations);
    for (const auto& [event, times] : s.counts) counts[event] += times;
  }
  MESSAGE(fmt::format("{}", counts));
  return counts;
}

// A run that has stopped doing these things would pass without proving anything.
void expect_all(const EventCounts& counts, std::initializer_list<const char*> events) {
  for (const char* event : events) CHECK_MESSAGE(counts.contains(event), std::string(event));
}

}  // namespace

TEST_CASE("a standby keeps its promises") {
  const std::uint64_t count = seeds(50);
  const EventCounts counts = play_seeds(count);
  if (count == 1) return;
  expect_all(counts, {"forced promotion", "required after a forced promotion",
                      "forbidden after a forced promotion", "flag checked at the other site",
                      "tokens cut by a forced promotion", "token found", "planned switch",
                      "client sent to a site that must refuse it", "feed overflowed", "requeued",
                      "purged", "queue deleted", "known key sent again", "copy converged",
                      "offset checked at the other site", "stored offset checked",
                      "refused by a length limit", "fault: full disk", "fault: clock step"});
  if (count < 500) return;
  expect_all(counts,
             {"switch interrupted while draining", "switch interrupted while demoted",
              "switch interrupted while promoting", "superseded site kept its data",
              "superseded site replaced", "halted by an emptied primary",
              "halted by a restored primary", "standby kept an expired message",
              "promoted with exempt queues", "paged copy converged", "doubtful key sent again",
              "stream trimmed by retention", "handover at the primary", "handover at the standby"});
}

TEST_CASE("200 seeds of two sites, for the mutants" * doctest::skip()) { play_seeds(200); }

TEST_CASE("a seed of two sites repeats exactly") {
  const auto digest_of = [](std::uint64_t seed) {
    Sites s(seed);
    play_story(s);
    return s.cluster.world.digest();
  };
  CHECK(digest_of(2) == digest_of(2));
}

}  // namespace ringtail::sim::product::paired
