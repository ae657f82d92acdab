#include "broker/http/views/unroutable_rows.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "broker/http/views/explanation.h"
#include "broker/queue_client/traffic.h"
#include "broker/shard/broker_shard.h"

namespace ringtail::broker::http {

namespace {

Json unroutable_json(const std::string& vhost, const UnroutableFacts& facts) {
  return {{"vhost", vhost},
          {"exchange", facts.exchange},
          {"dropped", facts.publishes.count - facts.returned},
          {"returned", facts.returned},
          {"first_ms_ago", facts.publishes.first_ms_ago},
          {"last_ms_ago", facts.publishes.last_ms_ago},
          {"routing_key", facts.routing_key ? Json(*facts.routing_key) : Json()}};
}

void add_unroutable(UnroutableFacts& sum, const Json& row) {
  const auto number = [&row](const char* name) { return row.value(name, std::uint64_t{0}); };
  runtime::Burst::Summary& publishes = sum.publishes;
  if (publishes.count == 0 || number("last_ms_ago") < publishes.last_ms_ago) {
    publishes.last_ms_ago = number("last_ms_ago");
    if (const Json key = row.value("routing_key", Json()); key.is_string()) {
      sum.routing_key = key.get<std::string>();
    }
  }
  publishes.first_ms_ago = std::max(publishes.first_ms_ago, number("first_ms_ago"));
  publishes.count += number("dropped") + number("returned");
  sum.returned += number("returned");
  sum.exchange = row.value("exchange", "");
}

}  // namespace

Json unroutable_here(Call& call, const std::set<std::string>& vhosts) {
  std::vector<std::pair<std::string, UnroutableFacts>> found;
  call.on_every_shard([&](BrokerShard& shard) {
    const std::uint64_t now_ms = shard.shard().env().clock().monotonic_ms();
    for (const Traffic& traffic : shard.traffic()) {
      for (const RecentUnroutable::Exchange& one : traffic.unroutable.exchanges()) {
        if (one.publishes.is_over(now_ms) || !vhosts.contains(one.vhost)) continue;
        found.emplace_back(one.vhost, UnroutableFacts{one.name, one.routing_key,
                                                      one.publishes.summary(now_ms), one.returned});
      }
    }
  });
  Json rows = Json::array();
  for (auto& [vhost, facts] : found) {
    // It is a part of another user's message.
    if (!call.is_monitor()) facts.routing_key.reset();
    rows.push_back(unroutable_json(vhost, facts));
  }
  return rows;
}

Json sum_unroutable(const Json& rows, std::size_t count_max) {
  std::map<std::pair<std::string, std::string>, UnroutableFacts> sums;
  for (const Json& row : rows) {
    add_unroutable(sums[{row.value("vhost", ""), row.value("exchange", "")}], row);
  }
  std::vector<std::pair<std::string, UnroutableFacts>> sorted;
  sorted.reserve(sums.size());
  for (auto& [key, facts] : sums) sorted.emplace_back(key.first, std::move(facts));
  std::stable_sort(sorted.begin(), sorted.end(), [](const auto& a, const auto& b) {
    return a.second.publishes.count > b.second.publishes.count;
  });
  sorted.resize(std::min(sorted.size(), count_max));
  Json list = Json::array();
  for (const auto& [vhost, facts] : sorted) {
    list.push_back(unroutable_json(vhost, facts));
    list.back()["summary"] = explain(facts);
  }
  return list;
}

}  // namespace ringtail::broker::http
