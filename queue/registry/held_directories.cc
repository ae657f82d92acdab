#include "queue/registry/held_directories.h"

#include <utility>

#include "cluster/metadata/views/queue_view.h"
#include "queue/store/directory_name.h"
#include "queue/store/queue_files.h"

namespace ringtail::queue {

using cluster::metadata::QueueRecord;

namespace {

constexpr std::uint64_t kRevisitMs = 1000;

bool has_replica_on(const QueueRecord& queue, runtime::NodeId node) {
  if (queue.view == nullptr) return queue.home == node;
  return queue.view->member_on(node) != nullptr || queue.view->former_on(node) != nullptr;
}

}  // namespace

HeldDirectories::HeldDirectories(store::StoreShard& stores, const cluster::metadata::View& view)
    : stores_(stores),
      view_(view),
      timer_(stores.shard().env().timers().make([this] { revisit(); })) {}

void HeldDirectories::hold(const QueueRecord& queue) {
  if (queue.type().is_log) return;
  queues_.emplace(store::directory_name(queue.vhost, queue.name).value(),
                  store::QueueIdentity{queue.qid, queue.vhost, queue.name});
}

void HeldDirectories::watch() {
  const auto queues = std::exchange(queues_, {});
  if (queues.empty()) return;
  runtime::Disk& disk = stores_.shard().env().disk();
  const auto names = disk.list(stores_.queues());
  if (!names.ok()) return;
  for (const std::string& name : names.value()) {
    const auto queue = queues.find(name.substr(0, name.find(store::kRetainedInfix)));
    if (queue == queues.end()) continue;
    std::string directory = stores_.queues() + "/" + name;
    const auto stored = store::replica_in(disk, directory);
    if (!stored || store::queue_of(*stored) != queue->second.qid) continue;
    held_.push_back({std::move(directory), queue->second, *stored});
  }
  revisit();
}

void HeldDirectories::revisit() {
  if (stores_.closing()) return;
  std::erase_if(held_, [this](const Held& held) {
    const auto record = view_.queue(held.queue.vhost, held.queue.name);
    const bool exists = record != nullptr && record->qid == held.queue.qid;
    // That replica takes the directory over, or sets it aside.
    if (exists && has_replica_on(*record, stores_.shard().node())) return true;
    const auto* const replicas = exists ? record->view.get() : nullptr;
    if (replicas != nullptr && replicas->vacant()) return false;
    release(held, !exists || (replicas != nullptr && replicas->has_unacknowledged_loss()));
    return true;
  });
  if (!held_.empty()) timer_->start(kRevisitMs);
}

void HeldDirectories::release(const Held& held, bool keep) {
  runtime::Env& env = stores_.shard().env();
  const std::string trash = stores_.name_of_gone(held.directory);
  const auto move = [held, keep, trash, aside = stores_.set_aside(),
                     now = env.clock().wall_ms()](runtime::Disk& disk) -> runtime::Status {
    // Another shard may have given the name to a newer replica or queue meanwhile.
    if (store::replica_in(disk, held.directory) != held.stored) return {};
    if (!keep) return disk.rename(held.directory, trash);
    store::set_unknown_directory_aside(disk, held.directory, aside, now,
                                       "its queue is gone or may lack some of its messages");
    return {};
  };
  stores_.calls().run(env.disk(), store::directory_lane(held.directory), alive_, move,
                      [this, trash](const runtime::Status&) {
                        if (!stores_.closing()) stores_.remove_directory(trash);
                      });
}

}  // namespace ringtail::queue
