// The whole product under random features, faults and operator procedures, judged by one ledger.
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <map>
#include <string>

#include "broker/runtime/log/log.h"
#include "tests/sim/product/workload.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::product {

namespace {

constexpr Ms kRecoveryLimit = 90'000;

void report_ended_nodes(Scenario& s) {
  for (const std::uint32_t number : s.all_nodes()) {
    const BrokerNode* const node = s.cluster.node(number);
    if (node == nullptr || (node->failed().ok() && node->lost().ok())) continue;
    s.ledger.fail(
        fmt::format("node {} has ended: {}{}", number, node->failed().text(), node->lost().text()));
  }
}

void report_unavailable_queues(Scenario& s) {
  for (const QueueRecordPtr& queue : s.list_queues()) {
    if (queue->view != nullptr && queue->view->vacant()) s.ledger.fail(queue->name + " is down");
  }
}

void play(Scenario& s, Workload& workload) {
  using Phase = Scenario::Phase;
  start_faults(s);
  s.cluster.start_all();
  if (!s.await_whole_cluster(kRecoveryLimit)) return s.ledger.fail(s.cluster.why_not_one());
  start_operator(s);
  add_features(workload);
  workload.start();
  if (!s.fibers.wait([&] { return workload.is_declared(); }, kRecoveryLimit)) {
    return s.ledger.fail("the queues cannot be declared");
  }

  s.phase = Phase::kFaults;
  s.pause(8000, 20'000);

  s.phase = Phase::kHealing;
  s.fibers.wait([&s] { return s.faults_under_way == 0 && !s.procedure_under_way; }, kNever);
  const bool whole = s.await_whole_cluster(kRecoveryLimit);
  report_ended_nodes(s);
  if (!whole) return s.ledger.fail("the cluster does not heal: " + s.cluster.why_not_one());
  s.fibers.pass(1500);

  s.phase = Phase::kDraining;
  s.fibers.pass(500);  // for the last confirms
  s.fibers.wait([&s] { return s.ledger.all_accounted_for(); }, kRecoveryLimit);
  s.ledger.close();
  workload.check_topology();
  report_unavailable_queues(s);
}

struct Result {
  std::vector<std::string> violations;
  std::map<std::string, std::uint64_t> counts;
  std::uint64_t digest = 0;
};

Result run_seed(std::uint64_t seed) {
  const bool trace = environment_number("RINGTAIL_SIM_TRACE", 0) != 0;
  runtime::set_log_level(trace ? runtime::LogLevel::kInfo : runtime::LogLevel::kNone);
  Scenario scenario(seed);
  Workload workload(scenario);
  scenario.fibers.run([&] { play(scenario, workload); });
  return {scenario.ledger.violations(), scenario.ledger.counts(), scenario.cluster.world.digest()};
}

void run_seeds(std::uint64_t count) {
  std::map<std::string, std::uint64_t> counts;
  for (std::uint64_t seed = first_seed(); seed < first_seed() + count; ++seed) {
    CAPTURE(seed);
    Result result = run_seed(seed);
    result.violations.resize(std::min<std::size_t>(result.violations.size(), 5));
    const std::string violations = fmt::format("{}", fmt::join(result.violations, "\n"));
    CHECK_MESSAGE(violations.empty(), violations);
    for (const auto& [event, times] : result.counts) counts[event] += times;
  }
  MESSAGE(fmt::format("{}", counts));
  if (count == 1) return;
  // A workload that has stopped doing these things would pass without proving anything.
  for (const char* event :
       {"confirmed", "delivered from another queue", "queue deleted", "purged", "committed",
        "shovel defined", "move", "session resumed", "node forgotten", "disk lost", "restore",
        "will set", "message backed up", "backup page restored", "forwarding defined",
        "majority confirms"}) {
    CHECK_MESSAGE(counts[event] > 0, std::string(event));
  }
}

}  // namespace

TEST_CASE("the whole product loses nothing without a true reason") { run_seeds(seeds(100)); }

TEST_CASE("500 seeds, for the mutants" * doctest::skip()) { run_seeds(500); }

TEST_CASE("a seed of the product simulation repeats exactly") {
  const std::uint64_t digest = run_seed(4).digest;
  CHECK(run_seed(4).digest == digest);
  CHECK(run_seed(5).digest != digest);
}

}  // namespace ringtail::sim::product
