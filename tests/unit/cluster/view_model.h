// A model of one durable queue on three nodes, for the exhaustive search of the view rules. The
// metadata store is the real one. The model plays the replicas, which propose what those of
// queue/replica/ do, and tracks which disks hold each message.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/metadata/store.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata::view_search {

// Each message is one letter.
using Messages = std::string;

// The complete replica on a node. The new files of a joining member count from its admission.
struct Disk {
  std::uint64_t joined = 1;  // QueueMember::joined; 0: the node has no files
  Messages log = {};
};

// A loss that the view has reported and not withdrawn.
struct ReportedLoss {
  LossRecord::Loss loss;
  Messages covered = {};  // those that were confirmed before the report
  // MR17: the messages of the replica that caused the report. None: the report is final.
  std::optional<Messages> evidence = {};
};

struct World {
  std::shared_ptr<const SavedState> metadata;
  std::array<Disk, 3> disks = {};
  std::uint64_t started_epoch = 1;  // the last one whose master has taken over
  char next_message = 'p';
  Messages confirmed = {};       // without those whose loss the guarantees allow to go unnoticed
  Messages on_one_replica = {};  // confirmed by a master alone, and no mirror admitted since
  Messages unwritten = {};       // a joining mirror has them from a master that never wrote them
  bool disk_failed = false;      // the guarantees allow one faulty disk
  // A replica has missed two elections, and the second winner was shorter. No replica of the first
  // winner's history covers it (MR17), so it may report a loss that such a replica has repaired.
  bool may_report_needlessly = false;
  std::vector<ReportedLoss> losses = {};
  const char* violation = nullptr;  // found by the event that led here

  // Null: the queue is deleted or no longer mirrored, which ends the search.
  const QueueView* view() const;
  const Disk& disk(NodeId node) const { return disks.at(node.value - 1); }
  Disk& disk(NodeId node) { return disks.at(node.value - 1); }
  // The master has taken over, and serves clients.
  bool serves() const;
};

class Step;

struct Event {
  std::string name;
  // Failures, publishes and operators' commands count towards the search's depth. The steps by
  // which the cluster recovers do not, so the search follows them to the end.
  bool external = false;
  bool (Step::*action)() = nullptr;
  std::uint32_t argument = 0;  // a node from 1 to 3, or a policy
};

const std::vector<Event>& all_events();

// An empty queue with its master on node 1. A classic one has the policy "all".
World first_world(runtime::FeatureLevel level, QueueType type);

// None: the event cannot happen in that world. `store` is overwritten.
std::optional<World> after(const World& world, const Event& event, Store& store);

// Whether every message of `part` is in `whole`.
inline bool includes(const Messages& whole, const Messages& part) {
  return part.find_first_not_of(whole) == Messages::npos;
}

inline Messages without(Messages messages, const Messages& removed) {
  std::erase_if(messages, [&removed](char one) { return removed.find(one) != Messages::npos; });
  return messages;
}

}  // namespace ringtail::cluster::metadata::view_search
