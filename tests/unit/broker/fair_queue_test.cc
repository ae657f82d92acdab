#include "broker/queue_client/fair_queue.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <map>
#include <string>

namespace ringtail::broker::fair_queue_test {

namespace {

struct Backlogged {
  std::string group;
  std::uint64_t cost;
};

// The cost that each flow is served in so many turns, if each asks again at once.
std::map<int, double> served(const std::map<int, Backlogged>& flows, int turns) {
  FairQueue<int> queue;
  for (const auto& [id, flow] : flows) queue.push(flow.group, id, flow.cost);
  std::map<int, double> totals;
  for (int turn = 0; turn < turns; ++turn) {
    const int id = queue.pop();
    totals[id] += static_cast<double>(flows.at(id).cost);
    queue.push(flows.at(id).group, id, flows.at(id).cost);
  }
  return totals;
}

}  // namespace

TEST_CASE("a group with one flow gets as much as a group with a hundred") {
  std::map<int, Backlogged> flows{{0, {"few", 1000}}};
  for (int id = 1; id <= 100; ++id) flows[id] = {"many", 1000};
  const std::map<int, double> totals = served(flows, 10'000);
  CHECK(totals.at(0) == doctest::Approx(5'000'000).epsilon(0.01));
  for (int id = 1; id <= 100; ++id) CHECK(totals.at(id) == doctest::Approx(50'000).epsilon(0.03));
}

TEST_CASE("flows get equal work, whatever the size of their requests") {
  for (const char* second_group : {"a", "b"}) {
    const auto totals = served({{1, {"a", 100}}, {2, {second_group, 5000}}}, 5100);
    CHECK(totals.at(1) == doctest::Approx(totals.at(2)).epsilon(0.02));
  }
}

TEST_CASE("a small request overtakes the large ones of its group") {
  FairQueue<int> queue;
  for (int id = 1; id <= 3; ++id) queue.push("a", id, 1000);
  queue.push("a", 4, 10);
  for (const int expected : {4, 1, 2, 3}) CHECK(queue.pop() == expected);
  CHECK(queue.empty());
}

TEST_CASE("a flow that leaves a fair queue is not served") {
  FairQueue<int> queue;
  queue.push("a", 1, 10);
  queue.push("b", 2, 20);
  queue.push("b", 3, 30);
  for (const int id : {1, 2, 7}) queue.erase(id);
  CHECK_FALSE(queue.contains(2));
  CHECK(queue.pop() == 3);
  CHECK(queue.empty());
}

}  // namespace ringtail::broker::fair_queue_test
