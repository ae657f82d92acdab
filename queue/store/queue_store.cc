#include "queue/store/queue_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "broker/runtime/log/log.h"
#include "broker/runtime/memory_gauge.h"
#include "queue/store/deleted/deletion_writer.h"
#include "queue/store/disk_retry.h"
#include "queue/store/parts/store_recovery.h"
#include "queue/store/segment_check.h"

namespace ringtail::queue::store {

namespace {

// A compaction holds a whole segment and what it copies from it. At the watermark it waits for a
// later turn, or for QueueStore::release_disk().
bool has_memory_to_compact(StoreShard& shared) {
  const auto used =
      static_cast<std::uint64_t>(std::max<std::int64_t>(runtime::MemoryGauge::total(), 0));
  return used + 2 * shared.options().segment_bytes <= shared.memory().pools().read_ceiling;
}

}  // namespace

using runtime::Status;

QueueStore::QueueStore(StoreShard& shared, const cluster::metadata::QueueRecord& record,
                       StoreOwner& owner)
    : core_(shared, record, owner), id_(shared.add_store(*this)) {}

QueueStore::~QueueStore() {
  core_.usage_changed();
  core_.shared.remove_store(id_);
  core_.shared.journal().forget(*this);
}

PersistentAmount QueueStore::persistent() const {
  if (!core_.durable) return {};
  PersistentAmount all = writer_.above_assigned();
  core_.segments.for_each([&all](const Segment& segment) {
    all.messages += segment.state.live;
    all.bytes += segment.state.live_bytes;
  });
  return all;
}

std::uint64_t QueueStore::disk_bytes() const {
  // A record's header takes about this much less than Message::footprint() counts.
  constexpr std::uint64_t kFootprintExcess = 60;
  const PersistentAmount& unwritten = writer_.above_assigned();
  std::uint64_t bytes = core_.durable ? unwritten.bytes : 0;
  if (core_.durable && recent_headers_.messages > 0) {
    const std::uint64_t each = recent_headers_.bytes / recent_headers_.messages;
    bytes += unwritten.messages * (each - std::min(each, kFootprintExcess));
  }
  core_.segments.for_each([&bytes](const Segment& segment) {
    const SegmentState& state = segment.state;
    bytes += state.bytes + std::min(state.shared_bytes, state.live_bytes) + segment.unused_tail;
  });
  return bytes;
}

void QueueStore::release_disk() {
  constexpr std::uint64_t kWorthCompactingBytes = 16 * 1024;
  if (core_.restoring || core_.writing || !core_.failure.ok() || !core_.damage.ok()) return;
  const std::uint64_t least = std::min(core_.shared.options().compact_bytes, kWorthCompactingBytes);
  if (core_.segments.has_dead()) checkpointer_.reap();
  if (core_.segments.seal_sparse(least)) compact(least);
}

void QueueStore::compact(std::uint64_t least_bytes) {
  compactor_.compact(least_bytes, [this](std::uint8_t lane) {
    return loader_.next_to_load(lane).value_or(UINT64_MAX);
  });
}

bool QueueStore::copy_bodies_out(std::uint64_t segment) {
  if (core_.restoring || core_.left_journal || latent_damage_ || core_.shared.starting() ||
      !has_memory_to_compact(core_.shared)) {
    return false;
  }
  // Consumers may not have reached this segment yet.
  return compactor_.copy_bodies_out(segment, [this](const Status& status) {
    const bool unreadable =
        status.code() == runtime::Code::kCorrupt || status.code() == runtime::Code::kNotFound;
    unreadable ? found_latent_damage(status) : core_.damaged(status);
  });
}

void QueueStore::forget_journal() {
  core_.left_journal = true;
  core_.shared.journal().forget(*this);
}

bool QueueStore::removed(Position position, const MessageFacts& facts) {
  const bool assigned = number_of(position) <= writer_.assigned();
  if (core_.durable && facts.persistent) {
    journal_.remove(position);
    if (!assigned) writer_.above_assigned().remove(facts.body_size);
  }
  return assigned && core_.segments.removed(position, facts);
}

void QueueStore::purged(std::uint64_t number, std::size_t lanes, std::vector<CountedMessage> kept) {
  end_turn();
  core_.segments.removed_all_but(kept);
  loader_.reset();
  std::map<std::uint8_t, std::vector<std::uint64_t>> by_lane;
  for (std::size_t lane = 0; lane < lanes; ++lane) by_lane[static_cast<std::uint8_t>(lane)];
  writer_.above_assigned() = {};
  for (const CountedMessage& one : kept) {
    if (one.facts.persistent && number_of(one.position) > writer_.assigned()) {
      writer_.above_assigned().add(one.facts.body_size);
    }
    by_lane[lane_of(one.position)].push_back(number_of(one.position));
  }
  for (auto& [lane, numbers] : by_lane) {
    std::sort(numbers.begin(), numbers.end());
    std::uint64_t from = 1;
    for (const std::uint64_t one : numbers) {
      if (one > from) journal_.remove_range({position_at(lane, from), position_at(lane, one - 1)});
      from = one + 1;
    }
    if (from <= number) {
      journal_.remove_range({position_at(lane, from), position_at(lane, number)});
    }
  }
  end_turn();
  await();  // its client is told soon
}

void QueueStore::end_turn() {
  journal_.write_removals();
  if (core_.restoring) return;
  core_.usage_changed();
  // The average follows the messages that are still unwritten.
  while (recent_headers_.messages > 2 * writer_.above_assigned().messages + 1) {
    recent_headers_.bytes -=
        recent_headers_.bytes / recent_headers_.messages * (recent_headers_.messages / 2);
    recent_headers_.messages -= recent_headers_.messages / 2;
  }
  if (core_.segments.has_dead()) {
    // The journal may be waiting for the space that these segments take.
    writer_.stop_waiting() ? write_finished() : checkpointer_.reap();
  }
  if (core_.segments.may_be_sparse() && has_memory_to_compact(core_.shared)) {
    compact(core_.shared.options().compact_bytes);
  }
}

void QueueStore::write_finished() {
  core_.usage_changed();
  // An open segment is not reaped during a write, and the queue may have no further turn.
  if (core_.segments.has_dead()) checkpointer_.reap();
  checkpointer_.continue_leaving();
  checkpointer_.commit_if_due();
  compactor_.repair_next();
  core_.owner->store_moved();
}

bool QueueStore::journal_kept(JournalPosition kept) noexcept {
  journal_.begin_callback();
  marks_.journal_kept(kept);
  linker_.journal_kept();
  checkpointer_.journal_kept(kept);
  core_.owner->store_kept();
  return journal_.end_callback();
}

// The only replica keeps delivering up to the damage.
void QueueStore::found_latent_damage(const Status& status) {
  if (core_.owner->has_other_replicas()) return core_.damaged(status);
  if (!std::exchange(latent_damage_, true)) core_.shared.count_damage();
  runtime::log(runtime::LogLevel::kError, "storage",
               "queue '{}' in vhost '{}' has no other replica and needs salvage_queue: {}",
               core_.files.identity().name, core_.files.identity().vhost, status.text());
}

bool QueueStore::verify() {
  if (!verified_ && verifying_ == nullptr && core_.damage.ok()) {
    verifying_ = std::make_unique<SegmentCheck>(*this, SegmentCheck::Scope::kRestored);
    verify_next();
  }
  return verified_;
}

void QueueStore::verify_next() {
  if (core_.shared.closing()) return;
  const bool more = verifying_->check_next([this](const Status& status, std::uint64_t) {
    if (!status.ok()) {
      verifying_.reset();
      if (!may_pass(status)) core_.damaged(status);
      return;
    }
    verify_next();
    if (verified_) core_.owner->store_kept();
  });
  if (more) return;
  verifying_.reset();
  verified_ = true;
}

void QueueStore::restore(JournaledQueue journaled, bool takes_any,
                         std::function<void(RestoredQueue&)> done) {
  const StoreRecovery::Parts parts{journal_,      marks_,     linker_, writer_,
                                   checkpointer_, compactor_, loader_};
  auto finish = [this, done = std::move(done)](RestoredQueue& restored) {
    const std::unique_ptr<StoreRecovery> finished = std::move(recovery_);
    core_.usage_changed();
    done(restored);
  };
  recovery_ = std::make_unique<StoreRecovery>(core_, parts, std::move(journaled), takes_any,
                                              std::move(finish));
  recovery_->start();
}

void QueueStore::delivered_elsewhere(std::uint64_t number, std::size_t lanes) {
  for (std::size_t lane = 0; lane < lanes; ++lane) {
    marks_.raise(static_cast<std::uint8_t>(lane), number);
  }
}

void QueueStore::erase() {
  forget_journal();
  if (!kept_deleted_) {
    if (core_.durable) core_.shared.journal().deleted(core_.qid);
    core_.shared.remove_directory(core_.files.directory());
  }
  checkpointer_.former_left();
}

void QueueStore::keep_deleted(DeletionRecord record) {
  DeletionWriter& writer = core_.shared.deletion_writer();
  if (core_.restoring) return writer.not_kept(record, "the node was still reading them");
  // After a failed restore it is not known which messages were acknowledged.
  if (!core_.damage.ok() && !core_.failure.ok()) {
    return writer.not_kept(record, core_.damage.text());
  }
  DeletedContents contents{core_.qid, core_.files.directory()};
  contents.index.covered = core_.owner->last_number();
  contents.index.next = contents.index.covered + 1;
  contents.index.next_segment = core_.segments.next_number();
  core_.owner->visit_above(
      writer_.written(), [&](const Entry& entry, Terms terms, Whereabouts where) {
        if (!entry.message()->traits().persistent) return true;
        contents.unwritten.push_back({entry.position(), core_.expires_wall(terms),
                                      where != Whereabouts::kWaiting || entry.redelivered(),
                                      entry.message()});
        // The write that is under way, if any, does not count.
        core_.segments.removed(entry.position(), facts_of(*entry.message(), terms));
        return true;
      });
  core_.segments.for_each([&](const Segment& segment) {
    if (segment.state.live == 0) return;
    SegmentState& state = contents.index.segments[segment.state.number] = segment.state;
    state.bytes = segment.written;
    if (segment.link != nullptr) {
      const std::uint64_t size = segment.link->file_bytes();
      contents.body_file_bytes[state.number] =
          size != 0 ? size : core_.shared.options().journal.file_size_max;
    }
    state.last = std::min(state.last, writer_.written());
    if (state.last > checkpointer_.covered() || !segment.in_index) {
      contents.unsynced.push_back(state.number);
    }
  });
  kept_deleted_ = writer.keep(std::move(record), std::move(contents));
}

void QueueStore::retain() {
  std::string to = fmt::format("{}{}{}", core_.files.directory(), kRetainedInfix, core_.qid.value);
  core_.files.offload(
      [from = core_.files.directory(), to](runtime::Disk& disk) {
        Status moved = disk.rename(from, to);
        return moved.code() == runtime::Code::kNotFound ? disk.make_directory(to) : moved;
      },
      [this](const Status& moved) {
        if (!moved.ok() && !core_.segments.empty()) {
          core_.damaged({runtime::Code::kCorrupt, moved.text()});
        }
      });
  core_.files.move_to(std::move(to));
}

void QueueStore::reinstate() {
  std::string to =
      core_.shared.directory_of(core_.files.identity().vhost, core_.files.identity().name, true);
  core_.files.offload(
      [from = core_.files.directory(), to](runtime::Disk& disk) { return disk.rename(from, to); },
      [this](const Status& moved) {
        // The files stay where they are, and the next start moves them.
        if (!moved.ok() && !core_.segments.empty()) core_.shared.journal().abandon(moved);
      });
  core_.files.move_to(std::move(to));
}

void QueueStore::quarantine() {
  const auto& not_restored = checkpointer_.former_runs().not_restored;
  JournaledQueue rest = not_restored != nullptr ? *not_restored : JournaledQueue();
  core_.owner->visit_above(checkpointer_.covered(), [&](const Entry& entry, Terms terms,
                                                        Whereabouts) {
    if (entry.message()->body_released()) return true;  // it is in a segment
    rest.published.push_back({entry.position(), core_.expires_wall(terms), true, entry.message()});
    return true;
  });
  core_.segments.for_each([&rest](const Segment& segment) {
    for (const auto& [first, last] : segment.state.removed) {
      rest.removed[segment.state.lane].add(first, last);
    }
  });
  core_.shared.quarantine(core_.files.directory(), core_.files.identity(), rest);
  forget_journal();
  checkpointer_.former_left();
}

void QueueStore::step_aside() {
  forget_journal();
  if (core_.durable) core_.shared.journal().deleted(core_.qid);
  core_.files.move_to(core_.shared.set_directory_aside(core_.files.directory()));
  checkpointer_.cancel();
  writer_.stop_waiting();
}

}  // namespace ringtail::queue::store
