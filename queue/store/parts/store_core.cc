#include "queue/store/parts/store_core.h"

namespace ringtail::queue::store {

using runtime::Code;
using runtime::Status;

StoreCore::StoreCore(StoreShard& stores, const cluster::metadata::QueueRecord& record,
                     StoreOwner& queue)
    : shared(stores),
      owner(&queue),
      qid(record.qid),
      durable(record.durable && !record.exclusive()),
      persists_all(record.type().persists_all),
      repairs_damage(record.delays),
      files(stores.shard().env(), stores.calls(), stores.file_slots(),
            stores.directory_of(record.vhost, record.name, durable), stores.set_aside(),
            {record.qid, record.vhost, record.name}, durable) {}

void StoreCore::fail(const Status& status) {
  if (!failure.ok()) return;
  failure = status;
  owner->store_failed(status);
}

void StoreCore::damaged(const Status& status) {
  const bool unreadable = status.code() == Code::kCorrupt || status.code() == Code::kNotFound ||
                          (status.code() == Code::kIo && owner->has_other_replicas());
  if (!unreadable) return fail(status);
  if (!failure.ok() || !damage.ok()) return;
  damage = {Code::kCorrupt, status.text()};
  shared.count_damage();
  // A replica that heals gets its bodies again with the same ids, and must store them anew.
  segments.for_each([this](const Segment& segment) {
    if (FileBodies* const file = shared.journal().bodies_of(segment.state.body_file))
      file->distrust();
  });
  owner->store_failed(damage);
}

bool StoreCore::can_repair(const Status& status) const {
  return repairs_damage && failure.ok() &&
         !(owner->has_other_replicas() && shared.journal().uses_checkpoints()) &&
         (status.code() == Code::kCorrupt || status.code() == Code::kNotFound);
}

}  // namespace ringtail::queue::store
