#include "broker/http/views/usage_rows.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "broker/http/transport/pace.h"
#include "broker/http/views/incidents.h"
#include "broker/session/alarms.h"
#include "broker/shard/broker_shard.h"
#include "broker/shard/holds/node_usage.h"
#include "cluster/metadata/store.h"

namespace ringtail::broker::http {

namespace {

constexpr std::size_t kHoldsListedMax = 100;

}  // namespace

void ResourceUse::add(const ResourceUse& more) {
  disk_bytes += more.disk_bytes;
  memory_bytes += more.memory_bytes;
  publish_rate += more.publish_rate;
  deliver_rate += more.deliver_rate;
}

UsageSurvey::UsageSurvey(Call& call) {
  call.read([this](const cluster::metadata::View& view) {
    view.for_each_vhost([this](const auto& vhost) {
      vhosts_[vhost->name].disk_limit = vhost->limits.max_disk_bytes;
    });
  });
  Pace pace(kRecordCost);
  std::vector<std::pair<runtime::Qid, MeasuredReplica>> some;
  runtime::Qid after{0};
  do {
    some.clear();
    const std::size_t portion = pace.portion();
    call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
      if (shard.usage() == nullptr) return;
      const auto& all = shard.usage()->replicas;
      for (auto at = all.upper_bound(after); at != all.end() && some.size() < portion; ++at) {
        some.emplace_back(*at);
      }
    });
    for (const auto& [qid, replica] : some) {
      add(qid,
          {replica.vhost, replica.name, {replica.usage.disk_bytes, replica.usage.pinned_bytes}});
      after = qid;
    }
  } while (!some.empty());
}

void UsageSurvey::add_master(const QueueRow& row) {
  using enum queue::MessageEvent;
  const auto rate = [&row](auto... events) {
    return (static_cast<double>(row.stats.rates[static_cast<std::size_t>(events)]) + ...);
  };
  add(row.record->qid,
      {row.record->vhost,
       row.record->name,
       {0, memory_of(row.stats), rate(kPublish), rate(kDeliver, kDeliverNoAck, kGet, kGetNoAck)}});
}

void UsageSurvey::add(runtime::Qid qid, const QueueUse& queue) {
  const auto vhost = vhosts_.find(queue.vhost);
  if (vhost == vhosts_.end()) return;  // it was deleted a moment ago
  vhost->second.use.add(queue.use);
  const auto [known, is_new] = queues_.try_emplace(qid, queue);
  if (!is_new) known->second.use.add(queue.use);
}

std::vector<HoldFacts> read_holds(Call& call, const ClusterNodes& nodes) {
  std::vector<HoldFacts> holds;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    shard.alarms().holds().for_each([&](const Hold& hold) {
      if (const ClusterNode* const node = nodes.find(hold.node))
        holds.push_back({node->name, hold});
    });
  });
  return holds;
}

void put_holds(Json& answer, const std::vector<HoldFacts>& holds,
               const std::set<std::string>& vhosts) {
  std::vector<const HoldFacts*> shown;
  for (const HoldFacts& one : holds) {
    if (vhosts.contains(one.hold.vhost)) shown.push_back(&one);
  }
  // Whole vhosts come first, and queues that only feed a held one last.
  const auto rank = [](const HoldFacts* one) {
    const Hold& hold = one->hold;
    return std::tuple(!hold.covers_vhost(), !hold.feeds.empty(), std::string_view(hold.vhost),
                      std::string_view(hold.queue), std::string_view(one->node));
  };
  std::ranges::sort(shown, {}, rank);
  answer["hold_count"] = shown.size();
  shown.resize(std::min(shown.size(), kHoldsListedMax));
  Json& rows = answer["holds"] = Json::array();
  for (const HoldFacts* one : shown) {
    const Hold& hold = one->hold;
    rows.push_back({{"vhost", hold.vhost},
                    {"queue", hold.covers_vhost() ? Json() : Json(hold.queue)},
                    {"node", one->node},
                    {"cause", broker::name_of(hold.cause)},
                    {"feeds", hold.feeds.empty() ? Json() : Json(hold.feeds)},
                    {"usage", hold.usage},
                    {"limit", hold.limit},
                    {"summary", hold_summary(*one)},
                    {"advice", finding_of_hold(*one).advice}});
  }
}

bool have_all_reported(const ClusterNodes& nodes, const std::set<std::string>& reporters) {
  return std::ranges::all_of(nodes.all(), [&reporters](const ClusterNode& node) {
    return !node.running || node.witness || reporters.contains(node.name);
  });
}

}  // namespace ringtail::broker::http
