// The rule that says whether a node may stop.
#include "broker/http/views/stop_rule.h"

#include <doctest/doctest.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker::http::stop_rule_test {

using cluster::metadata::MirrorMode;
using cluster::metadata::Mirrors;
using runtime::NodeId;

// Node 1 is to stop. A letter for each other node: up, drained, stopped, lost or witness.
StopRule rule(std::string_view letters, bool leased = true) {
  std::vector<StopNode> others;
  for (const char letter : letters) {
    const auto number = static_cast<std::uint32_t>(others.size() + 2);
    const auto state =
        static_cast<StopNode::State>(letter == 'w' ? 0 : std::string_view("udsl").find(letter));
    others.push_back({NodeId{number}, std::to_string(number), state, letter == 'w'});
  }
  return {{NodeId{1}, "1"}, others, leased};
}

// A letter for each node from 1 on: Master, in sync, catching up, paused, ended or no replica (-).
struct Replicated {
  explicit Replicated(std::string_view letters, const Mirrors& wish = {}) {
    std::uint32_t number = 0;
    for (const char letter : letters) {
      cluster::metadata::QueueMember member;
      member.node = NodeId{++number};
      if (letter == '-') continue;
      member.in_sync = letter != 'c' && letter != 'p';
      member.waits = letter == 'p';
      member.ended = letter == 'e';
      view->members.insert(letter == 'M' ? view->members.begin() : view->members.end(), member);
    }
    record.home = view->members.front().node;
    record.options.mirrors = wish;
    record.view = view;
  }
  Replicated& minimum(std::uint64_t count) {
    record.options.min_in_sync = count;
    return *this;
  }
  Replicated& group(std::uint32_t size) {
    view->group_size = size;
    view->quorum = size / 2 + 1;
    return *this;
  }
  std::shared_ptr<cluster::metadata::QueueView> view =
      std::make_shared<cluster::metadata::QueueView>();
  cluster::metadata::QueueRecord record;
};

std::string verdict(const std::optional<StopObstacle>& obstacle) {
  if (!obstacle) return "ok";
  return std::string(obstacle->name()) + (obstacle->waiting_helps ? "" : " forever");
}
std::string verdict(std::string_view nodes, const Replicated& queue) {
  return verdict(rule(nodes).queue_obstacle(queue.record));
}
std::string advice(std::string_view nodes, const Replicated& queue) {
  return rule(nodes).queue_obstacle(queue.record).value_or(StopObstacle{}).advice;
}

TEST_CASE("stop rule: the cluster keeps a majority with a data node") {
  for (const std::string_view nodes : {"", "w", "u", "uu", "us", "ud", "uw", "uul", "uwl"}) {
    CAPTURE(nodes);
    CHECK(verdict(rule(nodes).cluster_obstacle()) == "ok");
  }
  for (const std::string_view nodes : {"s", "d", "ul", "sw", "dw", "udl", "uull"}) {
    CAPTURE(nodes);
    CHECK(verdict(rule(nodes).cluster_obstacle()) == "cluster_majority");
  }
}

TEST_CASE("stop rule: a node without a lease does not trust its metadata") {
  CHECK(verdict(rule("uu", false).cluster_obstacle()) == "no_lease");
  CHECK(verdict(rule("", false).stale_knowledge()) == "ok");
}

TEST_CASE("stop rule: enough replicas stay in sync on nodes that serve") {
  CHECK(verdict("uu", Replicated("Mii").group(3)) == "ok");
  CHECK(verdict("ud", Replicated("Mii").group(3)) == "majority");
  CHECK(verdict("ul", Replicated("iMi").group(3)) == "majority");
  CHECK(verdict("uu", Replicated("iMe").group(3)) == "majority");
  CHECK(verdict("uu", Replicated("iMi").minimum(2)) == "ok");
  CHECK(verdict("uu", Replicated("iMc").minimum(2)) == "min_in_sync");
  CHECK(verdict("uu", Replicated("Mcc")) == "last_replica");
  CHECK(verdict("ul", Replicated("-Mi").group(2)) == "ok");
  CHECK(advice("ud", Replicated("Mii").group(3)) == "Restart or revive 3.");
}

TEST_CASE("stop rule: catch-ups and elections") {
  CHECK(verdict("uu", Replicated("Mic")) == "catch_up");
  CHECK(verdict("uu", Replicated("Mip")) == "ok");
  CHECK(verdict("uu", Replicated("cMi").group(3)) == "ok");
  CHECK(verdict("us", Replicated("cM-").group(3)) == "majority");
  CHECK(verdict("ll", Replicated("eee").group(3)) == "election");
  CHECK(verdict("ll", Replicated("-ee").group(3)) == "ok");
  CHECK(advice("u", Replicated("Mp")).starts_with("Run sync_queue"));
}

TEST_CASE("stop rule: waiting helps until the queue has all its replicas") {
  const Mirrors two{.mode = MirrorMode::kExactly, .count = 2};
  CHECK(verdict("uu", Replicated("iM-", two).minimum(2)) == "min_in_sync forever");
  CHECK(verdict("uu", Replicated("Mc-", two).minimum(2)) == "last_replica");
  CHECK(verdict("uu", Replicated("iMc", two).minimum(2)) == "min_in_sync");
  CHECK(verdict("uw", Replicated("Mi").group(3)) == "majority forever");
  CHECK(verdict("us", Replicated("Mi").group(3)) == "majority");
  CHECK(verdict("us", Replicated("M", {.mode = MirrorMode::kNodes, .nodes = {"1", "3"}})) ==
        "last_replica");
  CHECK(verdict("us", Replicated("M", {.mode = MirrorMode::kNodes, .nodes = {"1", "9"}})) ==
        "last_replica forever");
  CHECK(advice("uu", Replicated("M").group(1)).starts_with("Give it 3 replicas (add_member"));
  CHECK(advice("uw", Replicated("Mi").group(3)).find("more data nodes") != std::string::npos);
}

TEST_CASE("stop rule: unmirrored queues are named and are no obstacle") {
  Replicated one("M");
  CHECK(verdict("", one) == "ok");
  CHECK(rule("").is_unmirrored_here(one.record));
  CHECK_FALSE(rule("u").is_unmirrored_here(one.record));
  one.record.options.mirrors.reset();
  CHECK(verdict("u", one) == "ok");
  CHECK(rule("u").is_unmirrored_here(one.record));
  one.record.exclusive_owner = 1;
  CHECK_FALSE(rule("u").is_unmirrored_here(one.record));
}

}  // namespace ringtail::broker::http::stop_rule_test
