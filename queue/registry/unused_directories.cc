#include "queue/registry/unused_directories.h"

#include <memory>
#include <string>
#include <unordered_set>

#include "broker/runtime/log/log.h"
#include "queue/store/directory_name.h"
#include "queue/store/queue_files.h"

namespace ringtail::queue {

namespace {

enum class Leftover : std::uint8_t {
  kObsolete,
  kUnaccounted,  // it may hold messages of a queue that the metadata has never had
  kForeign,      // not a queue's directory, or not readable now
};

Leftover classify_leftover(runtime::Disk& disk, const std::string& directory, runtime::Qid next) {
  const auto names = disk.list(directory);
  if (!names.ok()) return Leftover::kForeign;
  if (names.value().empty()) return Leftover::kObsolete;
  const auto content = disk.content(store::identity_file(directory, names.value()));
  if (!content.ok()) return Leftover::kForeign;
  const auto identity = store::read_identity(runtime::as_bytes(content.value()), directory);
  if (identity.status().code() == runtime::Code::kUnsupported) return Leftover::kForeign;
  if (names.value().size() == 1) return Leftover::kObsolete;
  // The metadata can be older than the directory, as after force_boot.
  return identity.ok() && store::queue_of(identity.value().qid) < next ? Leftover::kObsolete
                                                                       : Leftover::kUnaccounted;
}

}  // namespace

void remove_unused_directories(store::StoreShard& stores, const cluster::metadata::View& view,
                               const NeedsDirectory& needs_directory) {
  runtime::Env& env = stores.shard().env();
  const auto names = env.disk().list(stores.queues());
  if (!names.ok() || names.value().empty()) return;
  std::unordered_set<std::string> needed;
  view.for_each_queue([&](const std::shared_ptr<const cluster::metadata::QueueRecord>& record) {
    if (!needs_directory(*record)) return;
    needed.insert(store::directory_name(record->vhost, record->name).value());
  });
  std::size_t removed = 0;
  for (const std::string& name : names.value()) {
    if (!store::is_directory_name(name) || needed.contains(name)) continue;
    const std::string directory = stores.queues() + "/" + name;
    const Leftover leftover = classify_leftover(env.disk(), directory, view.next_qid());
    if (leftover == Leftover::kObsolete) {
      stores.remove_directory_now(directory);
      ++removed;
    } else if (leftover == Leftover::kUnaccounted) {
      store::set_unknown_directory_aside(env.disk(), directory, stores.set_aside(),
                                         env.clock().wall_ms(),
                                         "the metadata does not know its queue");
    }
  }
  if (removed == 0) return;
  runtime::log(runtime::LogLevel::kInfo, "storage",
               "removing the directories of {} queues that no longer have a replica on this node",
               removed);
}

}  // namespace ringtail::queue
