// Queues with their figures, as lists need them: read on the queues' shards in portions, so that no
// shard is held for long however many there are.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "broker/http/call.h"
#include "broker/message/json_table.h"
#include "queue/common/queue_actor.h"

namespace ringtail::broker::http {

struct QueueRow {
  std::shared_ptr<const cluster::metadata::QueueRecord> record;
  queue::QueueStats stats = {};
  // The queue's node has been heard; otherwise the figures are not known.
  bool known = false;
  bool gone = false;                                         // it went while it was asked
  cluster::metadata::Rare<queue::StreamStatus> stream = {};  // see stream_rows.h
};

// Those of this node that clients use, for sums: what waits in queues that delay is none's to
// consume, and counted by its exchange. Calls `visit` on the caller's thread.
void for_each_queue(Call& call, const std::function<void(const cluster::metadata::QueueRecord&,
                                                         const queue::QueueStats&)>& visit);

// All of this node.
void for_each_queue_row(Call& call, const std::function<void(QueueRow)>& visit);

// The same, but `visit` runs on the queues' shards, for a few in each trip. `after_trip` runs on
// the caller's thread.
void visit_served_queues(Call& call, const std::function<void(const queue::ServedQueue&)>& visit,
                         const std::function<void()>& after_trip = nullptr);
// On that shard's thread. Null: it does not serve the queue.
const queue::ServedQueue* served_queue(BrokerShard& shard, runtime::Qid qid);

// Those that the user may see, of one vhost (empty: of all) and all nodes, by vhost and name;
// without figures.
std::vector<QueueRow> queue_rows(Call& call, std::string_view vhost);
// Gives them their figures, as far as their nodes answer.
void read_figures(Call& call, std::span<QueueRow* const> rows);
// Whoever asks; of one vhost (empty: of all) and all nodes, by vhost and age.
std::vector<std::shared_ptr<const cluster::metadata::QueueRecord>> queue_records(
    Call& call, std::string_view vhost);
// Whoever asks; of these vhosts and all nodes, in no order.
std::vector<Call::QueuePtr> records_in(Call& call, const std::vector<std::string>& vhosts);
// A list of the tags of those consumers that do not wait behind a single active one; null where
// this node does not serve the queue.
Json active_consumer_tags(Call& call, const cluster::metadata::QueueRecord& queue);
// The names of the vhosts that the user may see.
std::vector<std::string> visible_vhosts(Call& call);

struct QueueTotals {
  std::uint64_t queues = 0;
  std::uint64_t ready = 0;
  std::uint64_t unacknowledged = 0;
  queue::QueueCounts counts;
  queue::QueueRates rates{};
  std::uint64_t consumers = 0;
  void add(const queue::QueueStats& stats);
};
// Ready messages that are not paged out, and their share of the bodies' octets.
std::uint64_t ready_in_memory(const queue::QueueStats& stats);
std::uint64_t bytes_in_memory(const queue::QueueStats& stats);
// What the queue's messages take in memory, about.
std::uint64_t memory_of(const queue::QueueStats& stats);
// 1: its consumers could take more at this moment. What is ready waits for nothing else.
int consumer_capacity(const QueueRow& row);
// messages, messages_ready, messages_unacknowledged.
void put_depth(Json& object, const QueueTotals& totals);
Json message_stats_json(const QueueTotals& totals);

// The argument tables that declarations may still use, oldest first.
Json former_arguments_json(const cluster::metadata::QueueRecord& queue);

}  // namespace ringtail::broker::http
