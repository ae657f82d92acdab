#include "queue/store/parts/store_recovery.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "broker/runtime/log/log.h"
#include "queue/store/segment_format.h"

namespace ringtail::queue::store {

using runtime::Code;
using runtime::log;
using runtime::LogLevel;
using runtime::Status;

namespace {

// Returns how many of the journal's removals are new to the segment.
std::uint64_t add_removals(SegmentState& segment, const JournaledQueue& journaled) {
  const auto at = journaled.removed.find(segment.lane);
  if (at == journaled.removed.end()) return 0;
  std::uint64_t removed = 0;
  const RangeSet& ranges = at->second;
  for (auto range = ranges.at_or_behind(segment.first);
       range != ranges.end() && range->first <= segment.last; ++range) {
    removed += segment.removed.add(std::max(range->first, segment.first),
                                   std::min(range->last, segment.last));
  }
  return removed;
}

// The segment has at most this many live messages.
std::uint64_t unremoved_numbers(const SegmentState& segment) {
  std::uint64_t count = segment.last - segment.first + 1;
  for (const auto& [first, last] : segment.removed) count -= last - first + 1;
  return count;
}

}  // namespace

StoreRecovery::StoreRecovery(StoreCore& core, Parts parts, JournaledQueue journaled, bool takes_any,
                             Done done)
    : core_(core),
      parts_(parts),
      former_(parts.checkpointer.former_runs()),
      journaled_(std::move(journaled)),
      takes_any_(takes_any),
      done_(std::move(done)) {}

void StoreRecovery::start() {
  former_.need_checkpoint = !journaled_.empty();
  core_.restoring = true;
  core_.files.set_patient(false);
  // If the directory is empty, the journals hold the queue's whole state.
  QueueFiles::Listing listing = core_.files.list();
  body_files_ = std::move(listing.body_files);
  if (!listing.holds_nothing) {
    runtime::Disk& disk = core_.shared.shard().env().disk();
    former_.salvaged = disk.content(core_.files.directory() + "/" + kSalvagedMark).ok();
    if (former_.salvaged) {
      former_.need_checkpoint = true;
      journaled_.damage.clear();
      journaled_.checkpoint.damaged = false;
    }
    read_own_journal();
  } else if (journaled_.damage.empty()) {
    apply_removals();
  } else {
    finish({Code::kCorrupt, journaled_.damage});
  }
}

void StoreRecovery::read_own_journal() {
  core_.files.read_small(kOwnJournal, true,
                         [this](const Status& status, std::vector<std::uint8_t>& content) {
                           if (status.ok()) {
                             take_own_journal(content);
                           } else if (status.code() != Code::kNotFound) {
                             return finish(status);
                           }
                           if (!journaled_.damage.empty()) {
                             return finish({Code::kCorrupt, journaled_.damage});
                           }
                           read_name();
                         });
}

void StoreRecovery::take_own_journal(std::span<const std::uint8_t> content) {
  JournaledQueue own = store::read_own_journal(
      content, fmt::format("{}/{}", core_.files.directory(), kOwnJournal), core_.qid);
  own.merge(std::move(journaled_));
  journaled_ = std::move(own);
  former_.need_checkpoint = true;
  former_.has_own_journal = true;
}

void StoreRecovery::read_name() {
  core_.files.read_small(
      "queue", false, [this](const Status& status, std::vector<std::uint8_t>& content) {
        if (status.code() == Code::kNotFound) {
          apply_removals();  // the queue has no directory yet
          return;
        }
        if (!status.ok()) return finish(status);
        const auto identity = read_identity(content, core_.files.directory() + "/queue");
        if (identity.status().code() == Code::kUnsupported) return finish(identity.status());
        // A damaged identity file is harmless, because the index names the queue too.
        if (!identity.ok() || identity.value().qid == core_.qid) return read_index();
        const Qid found = identity.value().qid;
        const bool is_newest = found > core_.qid || journaled_.empty();
        if (takes_any_ && is_newest && queue_of(found) == queue_of(core_.qid)) {
          core_.qid = found;
          core_.files.set_qid(found);
          journaled_ = {};
          return read_index();
        }
        set_aside(fmt::format("it belongs to a queue '{}' in vhost '{}' with the number {}",
                              identity.value().name, identity.value().vhost,
                              identity.value().qid.value));
        apply_removals();
      });
}

void StoreRecovery::set_aside(const std::string& why) {
  body_files_.clear();
  set_unknown_directory_aside(core_.shared.shard().env().disk(), core_.files.directory(),
                              core_.shared.set_aside(), core_.qid.value, why);
}

void StoreRecovery::read_index() {
  core_.files.read_small("index", true,
                         [this](const Status& status, std::vector<std::uint8_t>& content) {
                           if (status.code() == Code::kNotFound) {
                             apply_removals();  // the queue never had a segment
                             return;
                           }
                           core_.files.directory_exists();
                           const Status result = status.ok() ? take_index(content) : status;
                           result.ok() ? sync_directory() : finish(result);
                         });
}

// Off the loop, where the directories of many queues are synced together.
void StoreRecovery::sync_directory() {
  const std::string& directory = core_.files.directory();
  core_.shared.calls().sync_directories(
      core_.shared.shard().env().disk(), directory_lane(directory), alive_, {directory},
      [this](const Status& synced) { synced.ok() ? apply_removals() : finish(synced); });
}

Status StoreRecovery::take_index(std::span<const std::uint8_t> content) {
  const auto scan = scan_index(content, core_.files.index_path());
  if (!scan.ok()) return scan.status();
  const IndexScan& found = scan.value();
  if (found.header.qid != core_.qid) {
    return {Code::kCorrupt, core_.files.index_path() + ": belongs to another queue"};
  }
  if (found.torn > 0) {
    log(LogLevel::kWarning, "storage", "{}: {} bytes at offset {} are of a write that was cut off",
        core_.files.index_path(), found.torn, found.end);
  }
  parts_.checkpointer.restore(found);
  next_ = found.state.next;
  return {};
}

// MR14. The only replica of a queue delivers up to a missing segment instead.
Status StoreRecovery::check_restored() {
  if (journaled_.checkpoint.damaged) {
    return {Code::kCorrupt, "an earlier start found its journal damaged"};
  }
  if (parts_.checkpointer.covered() < journaled_.checkpoint.covered) {
    return {Code::kCorrupt,
            fmt::format("{} is missing, damaged or stale: it covers messages up to {}, not {}",
                        core_.files.index_path(), parts_.checkpointer.covered(),
                        journaled_.checkpoint.covered)};
  }
  Status result;
  const bool needs_all =
      core_.owner->has_other_replicas() && !core_.can_repair({Code::kCorrupt, {}});
  core_.segments.for_each([&](Segment& segment) {
    if (!result.ok()) return;
    const std::string path = core_.files.segment_path(segment.state.number);
    std::uint64_t size = 0;
    Status found = check_file(path, segment.state.bytes, size);
    if (found.ok()) segment.unused_tail = size - segment.state.bytes;
    if (found.ok() && segment.shares_bodies()) {
      found = check_file(body_file_of(path), 0, size);
      if (found.ok()) parts_.linker.restore(segment, size);
    }
    if (needs_all) result = found;
  });
  return result;
}

Status StoreRecovery::check_file(const std::string& path, std::uint64_t bytes,
                                 std::uint64_t& size) {
  const auto file = core_.shared.shard().env().disk().open(path, runtime::OpenMode::kRead);
  RT_TRY(file.status());
  size = file.value()->size();
  return size >= bytes ? Status()
                       : Status(Code::kCorrupt, path + " is shorter than the index says");
}

void StoreRecovery::apply_removals() {
  if (const Status whole = check_restored(); !whole.ok()) return finish(whole);
  // Without a checkpoint, a stale index cannot be recognised. salvage_queue may need these files.
  if (journaled_.may_be_incomplete && journaled_.checkpoint == Checkpoint() &&
      !core_.owner->has_other_replicas()) {
    body_files_.clear();
  }
  for (const std::uint64_t number : body_files_) {
    const Segment* segment = core_.segments.find(number);
    if (segment == nullptr) parts_.checkpointer.found_stray(number);
  }
  next_ = std::max(next_, journaled_.checkpoint.next);
  for (const auto& [lane, up_to] : journaled_.delivered) {
    parts_.marks.raise(lane, up_to);
    next_ = std::max(next_, up_to + 1);
  }
  for (const auto& [lane, numbers] : journaled_.removed) {
    for (const auto& [first, last] : numbers) {
      next_ = std::max(next_, last + 1);
    }
  }
  // A mirror of 0.3.0 or earlier miscounts a transient message that an upgraded master removes as a
  // persistent one (docs/decisions/0069-quorum-queues-store-everything.md).
  const bool doubts_counts =
      core_.persists_all && core_.shared.feature_level() < runtime::kDeliverySafetyLevel;
  core_.segments.for_each([&](Segment& segment) {
    const bool doubted = doubts_counts && segment.state.live != unremoved_numbers(segment.state);
    former_.need_checkpoint |= doubted;  // the start then writes the index
    if (add_removals(segment.state, journaled_) == 0 && !doubted) return;
    if (unremoved_numbers(segment.state) == 0) {
      core_.segments.recounted(segment, 0, 0, 0);
    } else {
      to_count_.push_back(segment.state.number);
    }
  });
  count_next();
}

void StoreRecovery::count_next() {
  if (to_count_.empty()) {
    finish({});
    return;
  }
  const std::uint64_t number = to_count_.back();
  to_count_.pop_back();
  Segment* segment = core_.segments.find(number);
  core_.files.read_segment(number, 0, static_cast<std::size_t>(segment->state.bytes),
                           [this, segment](const Status& status, std::vector<std::uint8_t>& bytes) {
                             Status result = status.ok() ? count(*segment, bytes) : status;
                             if (core_.can_repair(result)) {
                               parts_.compactor.repair(segment->state.number,
                                                       [this] { count_next(); });
                             } else if (result.ok()) {
                               count_next();
                             } else {
                               finish(result);
                             }
                           });
}

Status StoreRecovery::count(Segment& segment, std::span<const std::uint8_t> content) {
  const std::string name = core_.files.segment_path(segment.state.number);
  const auto header = read_segment_header(content, name);
  if (!header.ok()) return header.status();
  SegmentWalk walk(header.value(), content.subspan(kSegmentHeaderSize), kSegmentHeaderSize, name);
  std::uint64_t live = 0;
  std::uint64_t bytes = 0;
  std::uint64_t expiring = 0;
  for (;;) {
    const SegmentWalk::Next next = walk.next();
    if (next == SegmentWalk::Next::kDamaged) return walk.status();
    if (next == SegmentWalk::Next::kPartial) break;
    if (segment.state.removed.contains(number_of(walk.position()))) continue;
    const auto facts = walk.facts();
    if (!facts.ok()) return facts.status();
    if (!facts.value().persistent) continue;
    ++live;
    bytes += facts.value().body_size;
    if (facts.value().expires_at_ms != kNoExpiration) ++expiring;
  }
  if (walk.offset() != segment.state.bytes) {
    return {Code::kCorrupt, fmt::format("{}: ends at offset {}, the index says {}", name,
                                        walk.offset(), segment.state.bytes)};
  }
  core_.segments.recounted(segment, live, bytes, expiring);
  return {};
}

void StoreRecovery::finish(const Status& damage) {
  core_.restoring = false;
  core_.files.set_patient(true);
  RestoredQueue restored;
  restored.damage = damage;
  restored.next = next_;
  Checkpoint checkpoint = journaled_.checkpoint;
  checkpoint.damaged |= !journaled_.damage.empty() && core_.owner->has_other_replicas();
  if (damage.ok()) {
    core_.segments.for_each([&](const Segment& segment) {
      RestoredQueue::Lane& lane = restored.lanes[segment.state.lane];
      lane.count += segment.state.live;
      lane.bytes += segment.state.live_bytes;
      lane.expiring += segment.state.expiring;
      restored.next = std::max(restored.next, segment.state.last + 1);
    });
    for (const auto& [lane, found] : restored.lanes) {
      if (found.count > 0) parts_.loader.paged_from(position_at(lane, 1));
    }
    for (StoredMessage& one : journaled_.published) {
      restored.next = std::max(restored.next, number_of(one.position) + 1);
      if (number_of(one.position) <= parts_.checkpointer.covered()) continue;
      one.delivered = one.delivered || parts_.marks.was_delivered(one.position);
      parts_.writer.above_assigned().add(one.message->body_size());
      restored.messages.push_back(std::move(one));
    }
    parts_.linker.recovered_up_to(restored.next - 1);
    // While earlier journals mention the queue, its index counts only once it is rewritten.
    checkpoint.merge({former_.need_checkpoint ? 0 : parts_.checkpointer.covered(), restored.next});
    restored.outbox = std::move(journaled_.outbox);
    restored.tables = std::move(journaled_.tables);
    // These numbers will be assigned again.
    restored.tables.truncate(restored.next);
    parts_.journal.restore_sources(std::move(journaled_.sources));
  } else {
    core_.failure = core_.damage = damage;
    core_.shared.count_damage();
    if (former_.need_checkpoint) {
      former_.not_restored = std::make_unique<JournaledQueue>(std::move(journaled_));
    }
  }
  core_.shared.journal().checkpoint(core_.qid, checkpoint);
  core_.files.close_when_idle();
  std::exchange(done_, nullptr)(restored);
}

}  // namespace ringtail::queue::store
