#include "cluster/offline.h"

#include <set>
#include <utility>

#include "cluster/metadata/commands_codec.h"
#include "cluster/metadata/views/queue_view.h"
#include "cluster/raft/log_loader.h"

namespace ringtail::cluster {

using metadata::Proposal;
using metadata::SavedState;
using metadata::Store;
using raft::LoadedLog;
using runtime::Result;
using runtime::Status;

namespace {

Status apply(Store& store, raft::Term term, const Proposal& proposal) {
  std::uint64_t number = proposal.first_request;
  std::uint64_t oldest = proposal.oldest_request;
  for (const metadata::Command& command : proposal.commands) {
    if (store.accept(proposal.node, proposal.life, number, std::exchange(oldest, 0)) &&
        !is_void(command, term)) {
      store.apply(command);
    }
    ++number;
  }
  return {};
}

// Applies the entries after `from`, up to and including `to`.
Status replay_entries(const LoadedLog& log, raft::Index from, raft::Index to, Store& store) {
  std::uint64_t index = log.first;
  for (const raft::StoredEntry& entry : log.entries) {
    const std::uint64_t at = index++;
    if (entry.kind != raft::EntryKind::kCommand || at <= from || at > to) continue;
    auto proposal = metadata::decode_proposal(entry.payload);
    if (!proposal.ok()) {
      return proposal.status().within("entry " + std::to_string(at) + " of the metadata's log");
    }
    RT_TRY(apply(store, entry.term, proposal.value()));
  }
  return {};
}

Status replay(const LoadedLog& log, Store& store, raft::Index to = UINT64_MAX) {
  if (!log.snapshot) return replay_entries(log, 0, to, store);
  auto state = metadata::decode_state(log.snapshot->text());
  if (!state.ok()) return state.status().within("the snapshot of the metadata");
  store.restore(state.value());
  return replay_entries(log, log.snapshot->index, to, store);
}

bool log_contains(const LoadedLog& log, raft::LogEnd point) {
  if (log.snapshot && point.index <= log.snapshot->index) {
    return point == raft::LogEnd{log.snapshot->term, log.snapshot->index};
  }
  return point.index >= log.first && point.index - log.first < log.entries.size() &&
         log.entries[point.index - log.first].term == point.term;
}

// Collects one node's durable replicas, each identified as its files are.
struct LocalReplicas final : metadata::Observer {
  using Record = std::shared_ptr<const metadata::QueueRecord>;

  void queue_added(const Record& record) override {
    if (!record->durable || record->exclusive()) return;
    std::uint64_t joined = 1;  // as an unmirrored queue has it once it is mirrored
    if (record->view == nullptr) {
      if (record->home != node) return;
    } else if (const auto* member = record->view->member_on(node)) {
      joined = member->joined;
    } else {
      return;
    }
    if (known.emplace(record->qid, joined).second) newest = record;
  }
  void queue_changed(const Record& record) override { queue_added(record); }
  void queue_moved(const Record& record) override { queue_added(record); }

  runtime::NodeId node;
  std::set<std::pair<runtime::Qid, std::uint64_t>> known;
  Record newest;
};

}  // namespace

Status check_replicas_known_at(const LoadedLog& log, raft::LogEnd point, runtime::NodeId node) {
  if (!log_contains(log, point)) {
    return {runtime::Code::kInvalid,
            "this node's log cannot be compared at entry " + std::to_string(point.index)};
  }
  LocalReplicas replicas;
  replicas.node = node;
  Store store;
  RT_TRY(replay(log, store, point.index));
  store.add_observer(replicas);
  replicas.newest = nullptr;
  RT_TRY(replay_entries(log, point.index, UINT64_MAX, store));
  if (replicas.newest == nullptr) return {};
  return {runtime::Code::kInvalid, "it does not know this node's replica of queue '" +
                                       replicas.newest->name + "' in vhost '" +
                                       replicas.newest->vhost + "'"};
}

Result<OfflineMetadata> read_offline(runtime::Disk& disk, const std::string& data_dir,
                                     const std::function<void()>& run) {
  auto identity = read_identity(disk, data_dir);
  if (!identity.ok()) return identity.status();
  Result<LoadedLog> log = Status{runtime::Code::kIo, "the metadata was not read to its end"};
  raft::LogLoader loader(disk, data_dir + "/raft", 1);
  loader.start([&log](Result<LoadedLog> loaded) { log = std::move(loaded); });
  run();
  if (!log.ok()) return log.status();
  OfflineMetadata metadata{identity.value(), std::make_unique<Store>()};
  RT_TRY(replay(log.value(), *metadata.store));
  return metadata;
}

}  // namespace ringtail::cluster
