#include "tests/sim/product/quotas.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "broker/session/alarms.h"

namespace ringtail::sim::product {

namespace {

constexpr const char* kQuotaPath = "/vhost-limits/%2F/max-disk-bytes";
// What the broker's own queues of wills and MQTT state may keep fits into this.
constexpr std::uint64_t kSmallQuotaBytes = 16 * 1024;
constexpr std::uint64_t kAmpleQuotaBytes = std::uint64_t{1} << 40;

// One hold that some shard knows of. Empty: there is none.
std::string any_hold(Scenario& s) {
  std::string found;
  for (const std::uint32_t node : s.all_nodes()) {
    if (!s.cluster.serves(node)) continue;
    s.cluster.node(node)->shard(0).alarms().holds().for_each([&](const broker::Hold& hold) {
      found =
          fmt::format("node {} knows a hold of '{}' by node {} ({}: {} of {})", node, hold.queue,
                      s.number_of(hold.node), name_of(hold.cause), hold.usage, hold.limit);
    });
  }
  return found;
}

void change_quota(Scenario& s) {
  if (s.phase != Scenario::Phase::kFaults) return;
  ++s.faults_under_way;  // the request must not overtake raise_quota()
  if (s.chance(0.3)) {
    s.request("DELETE", kQuotaPath);
  } else {
    const std::uint64_t bytes = s.chance(0.1) ? 0 : s.between(500, 1000) << s.between(0, 8);
    s.request("PUT", kQuotaPath, {{"value", bytes}});
  }
  --s.faults_under_way;
}

void require_no_hold(Scenario& s, std::uint64_t quota_bytes, Ms limit) {
  constexpr Ms kDecisionMs = 1500;
  const Ms deadline = s.now() + limit;
  while (s.request("PUT", kQuotaPath, {{"value", quota_bytes}}).status >= 300) {
    if (s.now() >= deadline) return s.ledger.fail("max-disk-bytes cannot be set");
    s.fibers.pass(250);
  }
  for (s.fibers.pass(kDecisionMs); !any_hold(s).empty(); s.fibers.pass(250)) {
    if (s.now() >= deadline) return s.ledger.fail("a hold outlasts its cause: " + any_hold(s));
  }
}

}  // namespace

void start_quotas(Scenario& s) {
  s.repeat(200, 4000, [&s] { change_quota(s); });
  s.repeat(500, 1500, [&s] {
    if (const std::string hold = any_hold(s); !hold.empty()) s.ledger.note("queue held", hold);
  });
}

void raise_quota(Scenario& s, Ms limit) { require_no_hold(s, kAmpleQuotaBytes, limit); }

// Streams keep their messages.
void check_small_quota(Scenario& s, Ms limit) {
  if (s.has_streams) return;
  require_no_hold(s, kSmallQuotaBytes, limit);
  s.ledger.note("empty queues fit a small quota");
}

}  // namespace ringtail::sim::product
