#include "broker/http/views/consumer_holdings.h"

#include <deque>
#include <utility>

#include "broker/http/views/client_names.h"
#include "broker/http/views/queue_rows.h"
#include "broker/session/short_tag.h"
#include "broker/shard/broker_shard.h"

namespace ringtail::broker::http {

namespace {

using ConsumerList = std::deque<queue::ConsumerStats>;

void add_consumers(const queue::ServedQueue& process, ConsumerList& all) {
  for (queue::ConsumerStats& one : process.consumer_stats()) all.push_back(std::move(one));
}

Json holdings_json(const ConsumerList& consumers) {
  Json holdings = Json::object();
  for (const queue::ConsumerStats& one : consumers) {
    Json& holding = holdings[session_key(one.channel) + " " + one.tag];
    holding = Json::array({one.unacked, one.oldest_ms ? Json(*one.oldest_ms) : Json()});
    if (!one.stream) continue;
    holding.push_back({{"offset", one.stream->offset}, {"offset_lag", one.stream->lag}});
    if (!one.active) holding.back().update({{"active", false}, {"activity_status", "waiting"}});
  }
  return holdings;
}

}  // namespace

Json holdings_here(Call& call, std::string_view vhost) {
  ConsumerList consumers;
  visit_served_queues(call, [&](const queue::ServedQueue& process) {
    if (vhost.empty() || process.record().vhost == vhost) add_consumers(process, consumers);
  });
  return holdings_json(consumers);
}

Json holdings_here(Call& call, const cluster::metadata::QueueRecord& queue) {
  ConsumerList consumers;
  call.on_shard(call.nearest_shard(queue), [&](BrokerShard& shard) {
    if (const auto* process = served_queue(shard, queue.qid)) add_consumers(*process, consumers);
  });
  return holdings_json(consumers);
}

void put_holding(Json& consumer, const Json& holdings) {
  const auto found = holdings.find(consumer["channel_details"].value("session", "") + " " +
                                   short_tag(consumer.value("consumer_tag", "")));
  if (found == holdings.end()) return;
  consumer["messages_unacknowledged"] = found->at(0);
  consumer["oldest_unacknowledged_ms"] = found->at(1);
  if (found->size() > 2) consumer.update(found->at(2));
}

}  // namespace ringtail::broker::http
