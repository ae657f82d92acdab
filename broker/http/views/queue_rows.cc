#include "broker/http/views/queue_rows.h"

#include <algorithm>
#include <iterator>
#include <tuple>

#include "broker/http/transport/pace.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/http/views/shapes.h"
#include "broker/shard/broker_shard.h"
#include "cluster/metadata/store.h"
#include "cluster/metadata/views/queue_view.h"
#include "queue/registry/queue_registry.h"

namespace ringtail::broker::http {

using cluster::metadata::QueueRecord;
using cluster::metadata::View;
using queue::QueueStats;
using runtime::Qid;
using runtime::ShardId;

namespace {

using RecordPtr = std::shared_ptr<const QueueRecord>;

// What a restart has found of a mirrored queue is none of its master.
bool serves(const queue::ServedQueue& queue, runtime::NodeId node) {
  const QueueRecord& record = queue.record();
  return record.view == nullptr || (record.home == node && !record.view->vacant());
}

std::vector<std::string> all_vhosts(Call& call) {
  std::vector<std::string> names;
  call.read([&](const View& view) {
    view.for_each_vhost([&](const auto& vhost) { names.push_back(vhost->name); });
  });
  return names;
}

// Of those that the shard serves.
void read_near_figures(Call& call, ShardId shard, std::span<QueueRow* const> rows) {
  Pace pace(kFiguresCost);
  while (!rows.empty() && !call.failed()) {
    const auto some = rows.first(std::min(pace.portion(), rows.size()));
    call.on_shard(shard, [&](BrokerShard& there) {
      for (QueueRow* row : some) {
        const queue::ServedQueue* queue = served_queue(there, row->record->qid);
        row->known = queue != nullptr;
        if (row->known) row->stats = queue->stats();
      }
    });
    rows = rows.subspan(some.size());
  }
}

// Of those that have none yet: they live elsewhere, or are about to serve here.
void ask_for_figures(Call& call, std::span<QueueRow* const> rows) {
  std::vector<RecordPtr> asked;
  for (const QueueRow* row : rows) {
    if (!row->known) asked.push_back(row->record);
  }
  const std::vector<QueueAnswer> answers = call.ask_queues(asked, {QueueQuestion::What::kInspect});
  auto answer = answers.begin();
  for (QueueRow* row : rows) {
    if (row->known) continue;
    row->known = answer->answer == queue::Answer::kOk;
    row->gone = answer->answer == queue::Answer::kNotFound && !answer->node_down;
    row->stats = (answer++)->stats;
  }
}

}  // namespace

// The long list grows here, not on the shard.
std::vector<RecordPtr> records_in(Call& call, const std::vector<std::string>& vhosts) {
  std::vector<RecordPtr> records;
  std::vector<RecordPtr> some;
  Pace pace(kRecordCost);
  std::size_t place = 0;
  for (auto vhost = vhosts.begin(); vhost != vhosts.end() && !call.failed();) {
    const std::size_t portion = pace.portion();
    call.on_shard(ShardId{0}, [&](BrokerShard& shard) {
      while (vhost != vhosts.end() && some.size() < portion) {
        place = shard.view().visit_some_queues(*vhost, place, portion - some.size(),
                                               [&](const RecordPtr& one) { some.push_back(one); });
        if (place == 0) ++vhost;
      }
    });
    std::move(some.begin(), some.end(), std::back_inserter(records));
    some.clear();
  }
  return records;
}

void for_each_queue(Call& call,
                    const std::function<void(const QueueRecord&, const QueueStats&)>& visit) {
  for_each_queue_row(call, [&](const QueueRow& row) {
    if (!row.record->internal()) visit(*row.record, row.stats);
  });
}

void for_each_queue_row(Call& call, const std::function<void(QueueRow)>& visit) {
  std::vector<QueueRow> some;
  visit_served_queues(
      call,
      [&](const queue::ServedQueue& queue) {
        some.push_back({.record = queue.shared_record(), .stats = queue.stats(), .known = true});
      },
      [&] {
        for (QueueRow& row : some) visit(std::move(row));
        some.clear();
      });
}

void visit_served_queues(Call& call, const std::function<void(const queue::ServedQueue&)>& visit,
                         const std::function<void()>& after_trip) {
  for (std::uint16_t shard = 0; shard < call.gateway().shards(); ++shard) {
    Pace pace(kFiguresCost);
    Qid at{0};
    do {
      const std::size_t portion = pace.portion();
      call.on_shard(ShardId{shard}, [&](BrokerShard& there) {
        at = there.queues().visit_some(at, portion, [&](queue::ServedQueue& queue) {
          if (serves(queue, there.shard().node())) visit(queue);
        });
      });
      if (after_trip) after_trip();
    } while (at != Qid{0} && !call.failed());
  }
}

const queue::ServedQueue* served_queue(BrokerShard& shard, Qid qid) {
  const queue::ServedQueue* const queue = shard.queues().find(qid);
  return queue != nullptr && serves(*queue, shard.shard().node()) ? queue : nullptr;
}

void read_figures(Call& call, std::span<QueueRow* const> rows) {
  const runtime::NodeId own = ClusterNodes(call).own().id;
  std::vector<std::vector<QueueRow*>> by_shard(call.gateway().shards());
  for (QueueRow* row : rows) {
    if (row->record->home == own) by_shard[call.nearest_shard(*row->record).value].push_back(row);
  }
  for (std::uint16_t shard = 0; shard < by_shard.size(); ++shard) {
    read_near_figures(call, ShardId{shard}, by_shard[shard]);
  }
  ask_for_figures(call, rows);
}

std::vector<std::string> visible_vhosts(Call& call) {
  std::vector<std::string> names;
  call.read([&](const View& view) {
    view.for_each_vhost([&](const auto& vhost) {
      if (call.may_see(view, vhost->name)) names.push_back(vhost->name);
    });
  });
  return names;
}

std::vector<QueueRow> queue_rows(Call& call, std::string_view vhost) {
  // Of one vhost: its route has looked whether the user may.
  std::vector<RecordPtr> records =
      records_in(call, vhost.empty() ? visible_vhosts(call) : std::vector{std::string(vhost)});
  std::sort(records.begin(), records.end(), [](const RecordPtr& a, const RecordPtr& b) {
    return std::tie(a->vhost, a->name) < std::tie(b->vhost, b->name);
  });
  std::vector<QueueRow> rows;
  rows.reserve(records.size());
  for (RecordPtr& record : records) rows.push_back({std::move(record)});
  return rows;
}

std::vector<RecordPtr> queue_records(Call& call, std::string_view vhost) {
  std::vector<RecordPtr> records =
      records_in(call, vhost.empty() ? all_vhosts(call) : std::vector{std::string(vhost)});
  std::sort(records.begin(), records.end(), [](const auto& a, const auto& b) {
    return std::tie(a->vhost, a->qid.value) < std::tie(b->vhost, b->qid.value);
  });
  return records;
}

Json active_consumer_tags(Call& call, const QueueRecord& queue) {
  Json tags;
  call.on_shard(call.nearest_shard(queue), [&](BrokerShard& shard) {
    const auto* process = shard.queues().find(queue.qid);
    if (process == nullptr || queue.home != shard.shard().node()) return;
    tags = Json::array();
    for (const queue::ConsumerStats& consumer : process->consumer_stats()) {
      if (consumer.active) tags.push_back(consumer.tag);
    }
  });
  return tags;
}

void QueueTotals::add(const QueueStats& stats) {
  ++queues;
  ready += stats.messages_ready;
  unacknowledged += stats.messages_unacknowledged;
  for (std::size_t i = 0; i < counts.all.size(); ++i) counts.all[i] += stats.counts.all[i];
  for (std::size_t i = 0; i < rates.size(); ++i) rates[i] += stats.rates[i];
  consumers += stats.consumers;
}

std::uint64_t ready_in_memory(const QueueStats& stats) {
  return stats.messages_ready - std::min(stats.messages_ready, stats.messages_paged_out);
}

std::uint64_t bytes_in_memory(const QueueStats& stats) {
  const std::uint64_t here = ready_in_memory(stats);
  if (here == stats.messages_ready) return stats.message_bytes_ready;
  return stats.message_bytes_ready / stats.messages_ready * here;
}

std::uint64_t memory_of(const QueueStats& stats) {
  // Beside the bodies.
  constexpr std::uint64_t kMessage = 256;
  constexpr std::uint64_t kEmptyQueue = 2048;
  return kEmptyQueue + bytes_in_memory(stats) + stats.message_bytes_unacknowledged +
         kMessage * (ready_in_memory(stats) + stats.messages_unacknowledged);
}

int consumer_capacity(const QueueRow& row) {
  const bool waiting = row.stream ? row.stream->max_consumer_lag > 0
                                  : row.stats.features.deliverable(row.stats.messages_ready) > 0;
  return row.stats.consumers > 0 && !waiting ? 1 : 0;
}

void put_depth(Json& object, const QueueTotals& totals) {
  const float ready_rate = totals.rates[queue::kQueueEvents];
  const float unacknowledged_rate = totals.rates[queue::kQueueEvents + 1];
  put_count(object, "messages", totals.ready + totals.unacknowledged,
            ready_rate + unacknowledged_rate);
  put_count(object, "messages_ready", totals.ready, ready_rate);
  put_count(object, "messages_unacknowledged", totals.unacknowledged, unacknowledged_rate);
}

Json message_stats_json(const QueueTotals& totals) {
  return message_stats_json(totals.counts.all, totals.rates);
}

Json former_arguments_json(const cluster::metadata::QueueRecord& queue) {
  Json tables = Json::array();
  for (const std::string& table : queue.former_arguments.value_or({})) {
    tables.push_back(json_of_arguments(table));
  }
  return tables;
}

}  // namespace ringtail::broker::http
