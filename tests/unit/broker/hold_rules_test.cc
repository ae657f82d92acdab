// Which queues a node holds, and how shards look them up.
#include "broker/shard/holds/hold_rules.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "broker/shard/holds/feeders.h"
#include "cluster/metadata/commands_codec.h"
#include "tests/unit/broker/routing_fixture.h"

namespace ringtail::broker::hold_rules_test {

namespace {

using cluster::metadata::QueueRecord;
using runtime::NodeId;
using runtime::Qid;

// A node whose queues have one-letter names. Capitals are in the vhost "other".
struct Site {
  void set(char name, const queue::ReplicaUsage& taken) {
    usage.set(Qid{static_cast<std::uint64_t>(name)},
              {name < 'a' ? "other" : "shop", std::string(1, name), taken});
  }
  void disk(char name, std::uint64_t bytes) { set(name, {.disk_bytes = bytes}); }
  void memory(char name, std::uint64_t bytes) { set(name, {.pinned_bytes = bytes}); }
  // The held queues; "*" is a whole vhost.
  std::string decide() {
    holds = decide_holds(usage, limits, holds);
    std::string names;
    for (const Hold& hold : holds) names += hold.covers_vhost() ? "*" : hold.queue;
    return names;
  }
  std::string decide_at(std::uint64_t free) {
    limits.free_bytes = free;
    return decide();
  }

  NodeUsage usage;
  HoldLimits limits{NodeId{7}};
  std::vector<Hold> holds;
};

struct DeadLetterRoutes : Routes {
  void source(const std::string& name, const std::string& exchange, const char* key = nullptr) {
    cluster::metadata::DeclareQueue command;
    command.record.vhost = "/";
    command.record.name = name;
    command.record.options.dead_letter_exchange = exchange;
    if (key != nullptr) command.record.options.dead_letter_routing_key = std::string(key);
    store.apply(command);
  }
  std::set<std::string> feeders_of(const std::string& name) {
    const Hold hold{HoldCause::kVhostLimit, NodeId{1}, "/", store.queue("/", name)->qid, name};
    std::set<std::string> names;
    for (const Hold& feeder : find_feeders(store, table, {hold})) {
      CHECK(feeder.feeds == name);
      CHECK(names.insert(feeder.queue).second);
    }
    return names;
  }
};

void check_vhost_holds(const Site& site, std::uint64_t limit) {
  std::uint64_t used = 0;
  for (const auto& [qid, replica] : site.usage.replicas) {
    if (replica.vhost == "shop") used += replica.usage.disk_bytes;
  }
  std::uint64_t held = 0;
  bool whole = false;
  for (const Hold& hold : site.holds) {
    if (hold.cause != HoldCause::kVhostLimit) continue;
    CHECK(hold.vhost == "shop");
    CHECK(hold.usage == used);
    whole = whole || hold.covers_vhost();
    held += hold.covers_vhost() ? used : site.usage.replicas.at(hold.qid).usage.disk_bytes;
  }
  if (used >= limit) CHECK(whole);
  if (used < limit * 95 / 100) CHECK_FALSE(whole);
  if (used >= limit * 90 / 100) CHECK(2 * held >= used);
  if (used < limit * 85 / 100) CHECK(held == 0);
}

void check_node_holds(const Site& site) {
  const NodeUsage& usage = site.usage;
  const std::uint64_t free = *site.limits.free_bytes;
  std::set<Qid> for_disk;
  std::uint64_t unheld_memory = usage.pinned_bytes;
  for (const Hold& hold : site.holds) {
    if (hold.cause == HoldCause::kDiskReserve) {
      for_disk.insert(hold.qid);
      CHECK(free < free_bytes_without_holds(usage, site.limits.disk_free_limit));
      CHECK(usage.replicas.at(hold.qid).usage.disk_bytes >= usage.disk_reserve * 95 / 100);
    } else if (hold.cause == HoldCause::kMemory) {
      CHECK(usage.pinned_bytes >= usage.pinned_budget * 85 / 100);
      unheld_memory -= usage.replicas.at(hold.qid).usage.pinned_bytes;
    }
  }
  if (usage.pinned_bytes >= usage.pinned_budget) CHECK(unheld_memory <= usage.pinned_budget / 4);
  if (free >= site.limits.disk_free_limit + usage.disk_reserve / 2) return;
  for (const auto& [qid, replica] : usage.replicas) {
    if (replica.usage.disk_bytes >= usage.disk_reserve) CHECK(for_disk.contains(qid));
  }
}

}  // namespace

TEST_CASE("a vhost's largest queues are held at 90% of its limit, and all at 100%") {
  Site site;
  site.limits.vhosts["shop"] = 1000;
  site.disk('A', 5000);
  site.disk('a', 300);
  site.disk('b', 400);
  site.disk('c', 199);
  CHECK(site.decide().empty());
  site.disk('c', 200);
  CHECK(site.decide() == "ab");
  CHECK(site.holds[0] ==
        Hold{HoldCause::kVhostLimit, NodeId{7}, "shop", Qid{'a'}, "a", "", 900, 1000});
  site.disk('c', 300);
  CHECK(site.decide() == "*");
  site.disk('c', 250);
  CHECK(site.decide() == "*");
  site.disk('c', 249);
  CHECK(site.decide() == "ab");
  site.disk('c', 150);
  CHECK(site.decide() == "ab");
  site.disk('c', 149);
  CHECK(site.decide().empty());
  site.disk('c', 199);
  CHECK(site.decide().empty());
}

TEST_CASE("queues of about the same size do not take turns, but a drained one is released") {
  Site site;
  site.limits.vhosts["shop"] = 1000;
  site.disk('a', 455);
  site.disk('b', 450);
  CHECK(site.decide() == "a");
  site.disk('b', 460);
  CHECK(site.decide() == "ab");
  site.disk('a', 100);
  site.disk('b', 800);
  CHECK(site.decide() == "b");
}

TEST_CASE("a limit of 0 holds an empty vhost, and no other limit does") {
  Site site;
  site.limits.vhosts["shop"] = 0;
  CHECK(site.decide() == "*");
  site.limits.vhosts["shop"] = 1;
  CHECK(site.decide().empty());
}

TEST_CASE("the reserve holds the largest queues, and then all that are as large as itself") {
  Site site;
  site.usage.disk_reserve = 100;
  site.limits.disk_free_limit = 50;
  site.disk('A', 900);
  site.disk('a', 100);
  site.disk('b', 99);
  CHECK(site.decide().empty());
  CHECK(site.decide_at(150).empty());
  CHECK(site.decide_at(149) == "A");
  CHECK(site.decide_at(99) == "Aa");
  CHECK(site.decide_at(124) == "Aa");
  CHECK(site.decide_at(125) == "A");
  CHECK(site.decide_at(174) == "A");
  CHECK(site.decide_at(175).empty());
  site.limits.disk_free_limit = UINT64_MAX;
  CHECK(site.decide() == "Aa");
  site.usage.disk_reserve = 0;
  CHECK(site.decide().empty());
}

TEST_CASE("memory holds spare small queues and full windows") {
  Site site;
  site.usage.pinned_budget = 1000;
  site.set('F', {.pinned_bytes = 500, .pinned_is_bounded = true});
  site.memory('a', 250);
  site.memory('b', 140);
  site.memory('c', 9);
  CHECK(site.decide().empty());
  site.memory('c', 10);
  CHECK(site.decide() == "a");
  site.memory('b', 240);
  CHECK(site.decide() == "ab");
  site.memory('a', 0);
  CHECK(site.decide().empty());
}

TEST_CASE("holds follow their causes through random changes, and end with them") {
  constexpr std::uint64_t kLimit = 4000;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random(seed);
    const std::string names = "abcdefghABC";
    Site site;
    site.limits.vhosts["shop"] = kLimit;
    site.limits.disk_free_limit = 200;
    site.usage.disk_reserve = 400;
    site.usage.pinned_budget = 5000;
    for (int step = 0; step < 300; ++step) {
      site.set(names[random() % names.size()], {random() % 1000, random() % 1000});
      site.decide_at(random() % 1000);
      check_vhost_holds(site, kLimit);
      check_node_holds(site);
      CHECK(decide_holds(site.usage, site.limits, site.holds) == site.holds);
    }
    for (const char name : names) site.set(name, {});
    CHECK(site.decide_at(0).empty());
    CHECK(site.usage.vhosts.empty());
    CHECK(site.usage.pinned_bytes == 0);
  }
}

TEST_CASE("a node's holds replace its earlier ones, and a vhost's cover only that node's queues") {
  const QueueRecord here{.qid = Qid{1}, .home = NodeId{1}, .shard = {}, .vhost = "shop"};
  const QueueRecord there{.qid = Qid{2}, .home = NodeId{2}, .shard = {}, .vhost = "shop"};
  HoldTable table;
  Hold whole{HoldCause::kVhostLimit, NodeId{1}, "shop"};
  CHECK(table.replace(NodeId{1}, {whole}));
  CHECK(table.find(here) != nullptr);
  CHECK(table.find(there) == nullptr);
  whole.usage = 5;
  CHECK_FALSE(table.replace(NodeId{1}, {whole}));
  CHECK(table.find(here)->usage == 5);
  CHECK(table.replace(NodeId{3}, {{HoldCause::kMemory, NodeId{3}, "shop", Qid{2}}}));
  CHECK(table.replace(NodeId{1}, {}));
  CHECK(table.find(here) == nullptr);
  CHECK(table.find(there)->node == NodeId{3});
  CHECK(table.replace(NodeId{3}, {}));
  CHECK(table.empty());
}

TEST_CASE("the reason of a hold fits a short string, whatever the names") {
  std::string name;
  while (name.size() < 254) name += "\xC3\xA9";
  const QueueRecord queue{.qid = {}, .home = {}, .shard = {}, .vhost = name, .name = name};
  for (const auto cause : {HoldCause::kVhostLimit, HoldCause::kDiskReserve, HoldCause::kMemory}) {
    for (const std::string& feeds : {std::string(), name}) {
      const std::string reason = hold_reason({.cause = cause, .feeds = feeds}, queue);
      CHECK(reason.size() <= 255);
      CHECK(std::count(reason.begin(), reason.end(), '\xC3') ==
            std::count(reason.begin(), reason.end(), '\xA9'));
    }
  }
}

TEST_CASE("queues whose dead letters can reach a held queue are its feeders") {
  using Set = std::set<std::string>;
  DeadLetterRoutes routes;
  routes.exchange("dlx", "direct");
  routes.exchange("all", "fanout");
  routes.queue("dead");
  routes.queue("other");
  routes.bind("dlx", "dead", "orders");
  routes.bind("dlx", "other", "mail");
  routes.source("by key", "dlx", "orders");
  routes.source("by another key", "dlx", "mail");
  routes.source("orders", "dlx");
  routes.source("mail", "dlx");
  CHECK(routes.feeders_of("dead") == Set{"by key", "orders"});
  // A fanout brings messages with any key.
  routes.bind("amq.fanout", "mail");
  CHECK(routes.feeders_of("dead") == Set{"by key", "orders", "mail"});
  routes.source("upstream", "", "by another key");
  routes.source("cycle", "all");
  routes.bind("all", "cycle");
  routes.bind_exchange("all", "dlx");
  CHECK(routes.feeders_of("other") == Set{"by another key", "upstream", "mail", "cycle"});
  CHECK(routes.feeders_of("upstream").empty());
}

TEST_CASE("max-disk-bytes has the format of level 10, and is dropped below that level") {
  namespace metadata = cluster::metadata;
  const metadata::SetVhostLimits command{"/", {.max_queues = 2, .max_disk_bytes = 3}};
  const std::string bytes = encode(metadata::Proposal{NodeId{1}, 1, 1, 1, {command}});
  CHECK(bytes == "\x08\x01\x10\x01\x18\x01\x20\x01\x2a\x09\x1a\x07\x0a\x01/\x18\x02\x20\x03");
  const metadata::Command decoded = metadata::decode_proposal(bytes).value().commands[0];
  metadata::Store store(1);
  store.apply(decoded);
  CHECK(store.vhost("/")->limits == metadata::VhostLimits{.max_queues = 2});
  store.apply(metadata::EnableFeatureLevel{runtime::kDeliverySafetyLevel});
  store.apply(decoded);
  CHECK(store.vhost("/")->limits == command.limits);
  metadata::SavedState state;
  state.vhosts.push_back(store.vhost("/"));
  const std::string saved = encode(state);
  CHECK(saved.find("\x30\x02\x48\x03") != std::string::npos);
  CHECK(metadata::decode_state(saved).value().vhosts[0]->limits == command.limits);
}

}  // namespace ringtail::broker::hold_rules_test
