// What a restart finds of a queue: its index, what the journals add to it, and, where they removed
// messages from the midst of a segment, that segment.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"
#include "queue/store/queue_store.h"
#include "queue/store/segment_format.h"

namespace ringtail::queue::store {

using runtime::Code;
using runtime::log;
using runtime::LogLevel;
using runtime::Status;

void QueueStore::restore(JournaledQueue journaled, bool takes_any,
                         std::function<void(Restored&)> done) {
  former_ = !journaled.empty();
  restoring_ = std::make_unique<Restoring>();
  restoring_->journaled = std::move(journaled);
  restoring_->takes_any = takes_any;
  restoring_->done = std::move(done);
  files_.set_patient(false);
  // The journals may say little, but of a queue with nothing in its directory they say all.
  if (!files_.holds_nothing()) {
    salvaged_ = shared_.shard().env().disk().content(files_.directory() + "/" + kSalvagedMark).ok();
    if (salvaged_) {
      former_ = true;
      restoring_->journaled.damage.clear();
      restoring_->journaled.checkpoint.damaged = false;
    }
    read_own_journal();
  } else if (restoring_->journaled.damage.empty()) {
    apply_removals();
  } else {
    end_restore({Code::kCorrupt, restoring_->journaled.damage});
  }
}

// One is there when the queue was damaged at a former start.
void QueueStore::read_own_journal() {
  files_.read_small(kOwnJournal, true,
                    [this](const Status& status, std::vector<std::uint8_t>& content) {
                      if (status.ok()) {
                        take_own_journal(content);
                      } else if (status.code() != Code::kNotFound) {
                        return end_restore(status);
                      }
                      if (!restoring_->journaled.damage.empty()) {
                        return end_restore({Code::kCorrupt, restoring_->journaled.damage});
                      }
                      read_name();
                    });
}

void QueueStore::take_own_journal(std::span<const std::uint8_t> content) {
  JournaledQueue own =
      store::read_own_journal(content, fmt::format("{}/{}", files_.directory(), kOwnJournal), qid_);
  own.merge(std::move(restoring_->journaled));
  restoring_->journaled = std::move(own);
  former_ = true;
  has_own_journal_ = true;
}

// What the journals say of a queue that is damaged is lost with them otherwise.
void QueueStore::keep_own_journal() {
  runtime::Shard& shard = shared_.shard();
  ByteBuffer out = own_journal(*not_restored_, qid_, shard.id(), shard.env().rng().next());
  files_.write_small(kOwnJournal, std::move(out), [this](const Status& status) {
    if (status.ok()) {
      not_restored_.reset();
      former_left();
    } else {
      log(LogLevel::kError, "storage",
          "the journals of earlier runs are kept because of an error: {}", status.text());
    }
  });
}

void QueueStore::read_name() {
  files_.read_small(
      "queue", false, [this](const Status& status, std::vector<std::uint8_t>& content) {
        if (status.code() == Code::kNotFound) {
          apply_removals();  // it has no directory yet
          return;
        }
        if (!status.ok()) return end_restore(status);
        const auto identity = read_identity(content, files_.directory() + "/queue");
        if (identity.status().code() == Code::kUnsupported) return end_restore(identity.status());
        // One that is damaged was made in passing and never relied on; the index says it, too.
        if (!identity.ok() || identity.value().qid == qid_) return read_index();
        const Qid found = identity.value().qid;
        const bool is_newest = found > qid_ || restoring_->journaled.empty();
        if (restoring_->takes_any && is_newest && queue_of(found) == queue_of(qid_)) {
          qid_ = found;
          files_.set_qid(found);
          restoring_->journaled = {};
          return read_index();
        }
        set_aside(fmt::format("it belongs to a queue '{}' in vhost '{}' with the number {}",
                              identity.value().name, identity.value().vhost,
                              identity.value().qid.value));
        apply_removals();
      });
}

// Nothing of it is used, nothing of it is lost.
void QueueStore::set_aside(const std::string& why) {
  runtime::Disk& disk = shared_.shard().env().disk();
  const std::string& from = files_.directory();
  const std::string to =
      fmt::format("{}/{}-{}", shared_.set_aside(), from.substr(from.rfind('/') + 1), qid_.value);
  Status status = disk.make_directory(shared_.set_aside());
  if (status.ok()) status = disk.rename(from, to);
  log(LogLevel::kWarning, "storage", "directory {} is set aside as {}: {}{}", from, to, why,
      status.ok() ? "" : "; that failed: " + status.text());
}

void QueueStore::read_index() {
  files_.read_small("index", true,
                    [this](const Status& status, std::vector<std::uint8_t>& content) {
                      if (status.code() == Code::kNotFound) {
                        apply_removals();  // it never had a segment
                        return;
                      }
                      files_.directory_exists();
                      Status result = status.ok() ? take_index(content) : status;
                      if (result.ok()) result = files_.sync_directory();
                      if (!result.ok()) {
                        end_restore(result);
                      } else {
                        apply_removals();
                      }
                    });
}

Status QueueStore::take_index(std::span<const std::uint8_t> content) {
  const auto scan = scan_index(content, files_.index_path());
  if (!scan.ok()) return scan.status();
  const IndexScan& found = scan.value();
  if (found.header.qid != qid_) {
    return {Code::kCorrupt, files_.index_path() + ": belongs to another queue"};
  }
  if (found.torn > 0) {
    log(LogLevel::kWarning, "storage", "{}: {} bytes at offset {} are of a write that was cut off",
        files_.index_path(), found.torn, found.end);
  }
  index_salt_ = found.header.salt;
  index_is_inherited_ = true;
  files_.restore_index_size(found.end);
  segments_.restore(found.state);
  covered_ = written_ = assigned_ = found.state.covered;
  delivered_before_ = found.state.delivered;
  restoring_->next = found.state.next;
  return {};
}

// MR14. The only replica of a queue delivers up to a missing segment instead.
Status QueueStore::check_restored(const JournaledQueue& journaled) {
  if (journaled.checkpoint.damaged) {
    return {Code::kCorrupt, "an earlier start found its journal damaged"};
  }
  if (covered_ < journaled.checkpoint.covered) {
    return {Code::kCorrupt,
            fmt::format("{} is missing, damaged or stale: it covers messages up to {}, not {}",
                        files_.index_path(), covered_, journaled.checkpoint.covered)};
  }
  Status result;
  if (!owner_->has_other_replicas() || mends({Code::kCorrupt, {}})) return result;
  segments_.for_each([&](const Segment& segment) {
    if (!result.ok()) return;
    const std::string path = files_.segment_path(segment.state.number);
    const auto file = shared_.shard().env().disk().open(path, runtime::OpenMode::kRead);
    result = file.status();
    if (file.ok() && file.value()->size() < segment.state.bytes) {
      result = {Code::kCorrupt, path + " is shorter than the index says"};
    }
  });
  return result;
}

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

// A message that a journal removed is in a segment or was never in one; how much of a segment is
// alive then, only the segment tells.
void QueueStore::apply_removals() {
  JournaledQueue& journaled = restoring_->journaled;
  if (const Status whole = check_restored(journaled); !whole.ok()) return end_restore(whole);
  restoring_->next = std::max(restoring_->next, journaled.checkpoint.next);
  for (const auto& [lane, up_to] : journaled.delivered) {
    std::uint64_t& known = delivered_before_[lane];
    marks_changed_ |= known < up_to;
    known = std::max(known, up_to);
    restoring_->next = std::max(restoring_->next, up_to + 1);
  }
  for (const auto& [lane, numbers] : journaled.removed) {
    for (const auto& [first, last] : numbers) {
      restoring_->next = std::max(restoring_->next, last + 1);
    }
  }
  // A mirror of 0.3.0 or earlier miscounts a transient message that an upgraded master removes as a
  // persistent one (docs/decisions/0069-quorum-queues-store-everything.md).
  const bool doubts_counts =
      persists_all_ && shared_.feature_level() < runtime::kDeliverySafetyLevel;
  segments_.for_each([&](Segment& segment) {
    const bool doubted = doubts_counts && segment.state.live != unremoved_numbers(segment.state);
    former_ |= doubted;  // the start then writes the index
    if (add_removals(segment.state, journaled) == 0 && !doubted) return;
    if (unremoved_numbers(segment.state) == 0) {
      segments_.recounted(segment, 0, 0, 0);
    } else {
      restoring_->to_count.push_back(segment.state.number);
    }
  });
  count_next();
}

void QueueStore::count_next() {
  if (restoring_->to_count.empty()) {
    end_restore({});
    return;
  }
  const std::uint64_t number = restoring_->to_count.back();
  restoring_->to_count.pop_back();
  Segment* segment = segments_.find(number);
  files_.read_segment(number, 0, static_cast<std::size_t>(segment->state.bytes),
                      [this, segment](const Status& status, std::vector<std::uint8_t>& bytes) {
                        Status result = status.ok() ? count(*segment, bytes) : status;
                        if (mends(result)) {
                          mend(segment->state.number, [this] { count_next(); });
                        } else if (result.ok()) {
                          count_next();
                        } else {
                          end_restore(result);
                        }
                      });
}

Status QueueStore::count(Segment& segment, std::span<const std::uint8_t> content) {
  const std::string name = files_.segment_path(segment.state.number);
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
  segments_.recounted(segment, live, bytes, expiring);
  return {};
}

void QueueStore::end_restore(const Status& damage) {
  const std::unique_ptr<Restoring> restoring = std::move(restoring_);
  files_.set_patient(true);
  Restored restored;
  restored.damage = damage;
  restored.next = restoring->next;
  Checkpoint checkpoint = restoring->journaled.checkpoint;
  checkpoint.damaged |= !restoring->journaled.damage.empty() && owner_->has_other_replicas();
  if (damage.ok()) {
    segments_.for_each([&](const Segment& segment) {
      Restored::Lane& lane = restored.lanes[segment.state.lane];
      lane.count += segment.state.live;
      lane.bytes += segment.state.live_bytes;
      lane.expiring += segment.state.expiring;
      restored.next = std::max(restored.next, segment.state.last + 1);
    });
    for (const auto& [lane, found] : restored.lanes) {
      if (found.count > 0) cursors_[lane] = Cursor{.next = position_at(lane, 1)};
    }
    for (StoredMessage& one : restoring->journaled.published) {
      restored.next = std::max(restored.next, number_of(one.position) + 1);
      if (number_of(one.position) <= covered_) continue;
      one.delivered = one.delivered || was_delivered(one.position);
      above_assigned_.add(one.message->body_size());
      restored.messages.push_back(std::move(one));
    }
    // While former journals speak of the queue, its index counts only once it is written anew.
    checkpoint.merge({former_ ? 0 : covered_, restored.next});
    restored.outbox = std::move(restoring->journaled.outbox);
    restored.tables = std::move(restoring->journaled.tables);
    // These numbers will be assigned again.
    restored.tables.truncate(restored.next);
    sources_ = std::move(restoring->journaled.sources);
  } else {
    failure_ = damage_ = damage;
    shared_.count_damage();
    if (former_) {
      not_restored_ = std::make_unique<JournaledQueue>(std::move(restoring->journaled));
    }
  }
  shared_.journal().checkpoint(qid_, checkpoint);
  files_.close_when_idle();
  restoring->done(restored);
}

}  // namespace ringtail::queue::store
