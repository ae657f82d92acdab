#include "tools/ctl/offline/data_directory.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cluster/metadata/views/queue_view.h"
#include "cluster/offline.h"
#include "queue/store/directory_name.h"
#include "queue/store/index_format.h"

namespace ringtail::ctl {

using queue::store::queue_of;
using runtime::Code;
using runtime::Qid;
using runtime::Result;
using runtime::Status;

namespace {

bool has_copy_on(const cluster::metadata::QueueRecord& queue, runtime::NodeId node) {
  if (queue.view == nullptr) return queue.home == node;
  const auto& members = queue.view->members;
  return std::any_of(members.begin(), members.end(),
                     [node](const auto& member) { return member.node == node; });
}

// The first replicas make their directories only after the declaration.
bool has_had_files_on(const cluster::metadata::QueueRecord& queue, runtime::NodeId node) {
  if (queue.view == nullptr || queue.view->started_epoch == 0) return false;
  const auto* const member = queue.view->member_on(node);
  return queue.view->former_on(node) != nullptr || (member != nullptr && member->in_sync);
}

}  // namespace

Status DataDirectory::lock() {
  auto lock = disk_.lock(path_ + "/lock");
  if (lock.ok()) {
    lock_ = std::move(lock).value();
    return {};
  }
  if (lock.status().code() == Code::kBusy) {
    return {Code::kBusy, fmt::format("a node runs on the data directory {} ({}): stop it first",
                                     path_, lock.status().text())};
  }
  if (lock.status().code() == Code::kNotFound) {
    return {Code::kNotFound,
            fmt::format("{} is no data directory: {}", path_, lock.status().text())};
  }
  return lock.status();
}

Status DataDirectory::read_queues() {
  const auto read = cluster::read_offline(disk_, path_, [this] { disk_.run(); });
  if (!read.ok()) return read.status();
  const runtime::NodeId node = read.value().identity.node;
  read.value().store->for_each_queue([this, node](const auto& record) {
    const auto directory = queue::store::directory_name(record->vhost, record->name);
    if (!directory.ok() || !record->durable || record->exclusive()) return;
    queues_[directory.value()] = {record->qid,
                                  record->vhost,
                                  record->name,
                                  has_copy_on(*record, node),
                                  record->view == nullptr ||
                                      !record->view->has_replica_beside(node) ||
                                      record->view->needs_promotion(),
                                  record->type().is_log,
                                  has_had_files_on(*record, node)};
  });
  return {};
}

Status DataDirectory::read_journals() {
  const std::string directory = path_ + "/journal";
  const auto shards = queue::store::journal_shards(disk_, directory);
  RT_TRY(shards.status());
  queue::store::JournalReader reader(env_, directory, shards.value());
  Status result{Code::kIo, "the journals were not read to their end"};
  reader.start([&](Result<queue::store::JournalsRead> read) {
    result = read.status();
    if (read.ok()) journals_ = std::move(read).value();
  });
  disk_.run();
  return result;
}

void DataDirectory::find_copies() {
  std::map<Qid, Qid> journaled_copies;  // by queue; the newest, as they ascend
  for (const auto& [stored, journaled] : journals_.queues) {
    if (!journaled.deleted) journaled_copies[queue_of(stored)] = stored;
  }
  for (auto at = queues_.begin(); at != queues_.end();) {
    DurableQueue& queue = at->second;
    if (queue.is_stream) {
      const bool is_here = queue.must_have_files || disk_.list(queue_path(at->first)).ok();
      at = is_here ? std::next(at) : queues_.erase(at);
      continue;
    }
    const Qid number = queue.qid;
    const auto in_journal = journaled_copies.find(number);
    const bool is_journaled = in_journal != journaled_copies.end();
    if (is_journaled) queue.qid = in_journal->second;
    const Qid found = identify(at->first);
    const bool has_files = queue_of(found) == number;
    if (has_files && (found > queue.qid || !is_journaled)) queue.qid = found;
    at = queue.has_copy || is_journaled || has_files ? std::next(at) : queues_.erase(at);
  }
}

Qid DataDirectory::identify(const std::string& directory) {
  const auto content = disk_.read(queue_path(directory) + "/queue");
  if (!content.ok()) return {};
  const auto identity = queue::store::read_identity(content.value(), directory);
  return identity.ok() ? identity.value().qid : Qid{};
}

const queue::store::JournaledQueue& DataDirectory::journaled(Qid qid) const {
  static const queue::store::JournaledQueue kNothing;
  const auto found = journals_.queues.find(qid);
  return found == journals_.queues.end() ? kNothing : found->second;
}

}  // namespace ringtail::ctl
