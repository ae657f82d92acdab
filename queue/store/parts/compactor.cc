#include "queue/store/parts/compactor.h"

#include <string>
#include <utility>

#include "broker/runtime/log/log.h"
#include "queue/store/disk_retry.h"
#include "queue/store/segment_format.h"

namespace ringtail::queue::store {

using runtime::Code;
using runtime::Status;

struct Compactor::Compaction {
  std::vector<std::uint64_t> from;  // segment numbers
  std::size_t read = 0;             // the next index in `from`
  std::unique_ptr<Segment> made;
  std::vector<std::pair<std::uint64_t, MessageFacts>> kept;  // by message number
  ByteBuffer bytes;
  bool is_repair = false;  // a repair does not wait for the compactions of other queues
  std::function<void()> repaired;
  std::function<void(const Status&)> damaged;  // if set, it runs instead of StoreCore::damaged()
};

Compactor::Compactor(StoreCore& core, const RedeliveryMarks& marks, Checkpointer& checkpointer,
                     BodyReader& bodies)
    : core_(core), marks_(marks), checkpointer_(checkpointer), bodies_(bodies) {}

Compactor::~Compactor() {
  if (compaction_ != nullptr) end_compaction();
}

bool Compactor::take_turn() {
  return compaction_ == nullptr && core_.failure.ok() && core_.damage.ok() &&
         !core_.shared.closing() && core_.shared.begin_compaction();
}

bool Compactor::copy_bodies_out(std::uint64_t segment, std::function<void(const Status&)> damaged) {
  const Segment* found = core_.segments.find(segment);
  if (found == nullptr || found->written != found->state.bytes || !take_turn()) return false;
  if (core_.segments.open(found->state.lane) == found) core_.segments.seal(found->state.lane);
  compaction_ = std::make_unique<Compaction>();
  compaction_->damaged = std::move(damaged);
  begin_compaction({segment});
  return true;
}

void Compactor::compact(std::uint64_t least_bytes,
                        const std::function<std::uint64_t(std::uint8_t)>& unread) {
  if (!take_turn()) return;
  std::vector<std::uint64_t> run =
      core_.segments.sparse_run(core_.shared.options().segment_bytes, least_bytes, unread);
  if (run.empty()) {
    core_.shared.end_compaction();
    return;
  }
  compaction_ = std::make_unique<Compaction>();
  begin_compaction(std::move(run));
}

void Compactor::repair(std::uint64_t segment, std::function<void()> then) {
  to_repair_.emplace_back(segment, std::move(then));
  repair_next();
}

void Compactor::repair_next() {
  if (to_repair_.empty() || compaction_ != nullptr || core_.writing || !core_.failure.ok() ||
      core_.shared.closing()) {
    return;
  }
  const auto [number, then] = std::move(to_repair_.front());
  to_repair_.pop_front();
  const Segment* segment = core_.segments.find(number);
  if (segment == nullptr) {  // the segment was replaced meanwhile
    repair_next();
    then();
    return;
  }
  if (core_.segments.open(segment->state.lane) == segment) core_.segments.seal(segment->state.lane);
  compaction_ = std::make_unique<Compaction>();
  compaction_->is_repair = true;
  compaction_->repaired = then;
  begin_compaction({number});
}

void Compactor::begin_compaction(std::vector<std::uint64_t> from) {
  compaction_->from = std::move(from);
  compaction_->made = std::make_unique<Segment>();
  Segment& made = *compaction_->made;
  made.state.lane = core_.segments.find(compaction_->from.front())->state.lane;
  made.state.number = core_.segments.take_number();
  made.salt = core_.shared.shard().env().rng().next();
  put_segment_header(compaction_->bytes,
                     {core_.qid, made.state.lane, made.state.number, made.salt});
  read_next();
}

void Compactor::read_next() {
  if (core_.shared.closing()) {
    end_compaction();
    return;
  }
  Compaction& work = *compaction_;
  if (work.read == work.from.size()) {
    write_result();
    return;
  }
  const std::uint64_t number = work.from[work.read++];
  const Segment* segment = core_.segments.find(number);
  if (segment == nullptr) {  // all its messages were removed meanwhile
    read_next();
    return;
  }
  bodies_.read({.segment = number, .body_bytes = BodyReader::kAllBodies},
               static_cast<std::size_t>(segment->state.bytes),
               [this, number](const Status& status, const SegmentPart& whole) {
                 segment_read(number, status, whole);
               });
}

void Compactor::segment_read(std::uint64_t number, const Status& status, const SegmentPart& whole) {
  const Segment* read = core_.segments.find(number);
  Status result = status;
  if (read != nullptr && result.ok()) result = copy_live(*read, whole);
  if (read != nullptr && core_.can_repair(result)) {
    lose(*read, read->state.first, read->state.last, result);
    result = {};
  }
  if (read == nullptr || result.ok()) return read_next();
  const auto damaged = std::move(compaction_->damaged);
  end_compaction();
  damaged ? damaged(result) : core_.damaged(result);
}

Status Compactor::copy_live(const Segment& segment, const SegmentPart& whole) {
  const std::span<const std::uint8_t> content = whole.bytes;
  const std::string name = core_.files.segment_path(segment.state.number);
  auto header = read_segment_header(content, name);
  if (core_.repairs_damage && segment.salt != 0 && content.size() >= kSegmentHeaderSize) {
    header = SegmentHeader{core_.qid, segment.state.lane, segment.state.number, segment.salt};
  }
  if (!header.ok()) return header.status();
  SegmentWalk walk(header.value(), content.subspan(kSegmentHeaderSize), kSegmentHeaderSize, name);
  std::uint64_t last = segment.state.first - 1;  // of the records so far
  for (;;) {
    const SegmentWalk::Next next = walk.next();
    if (next == SegmentWalk::Next::kPartial && walk.offset() == segment.state.bytes) return {};
    if (next != SegmentWalk::Next::kRecord) {
      Status why =
          next == SegmentWalk::Next::kDamaged
              ? walk.status()
              : Status(Code::kCorrupt, name + ": ends before the messages that the index names");
      if (!core_.can_repair(why)) return why;
      const bool more = walk.search();
      lose(segment, last + 1, more ? number_of(walk.position()) - 1 : segment.state.last, why);
      if (!more) return {};
    }
    last = number_of(walk.position());
    if (segment.state.removed.contains(last)) continue;
    if (Status copied = copy_record(segment, walk, whole.bodies); !copied.ok()) {
      if (!core_.can_repair(copied)) return copied;
      lose(segment, last, last, copied);
    }
  }
}

Status Compactor::copy_record(const Segment& segment, const SegmentWalk& record,
                              const BodyExtents& bodies) {
  auto message = record.message(bodies);
  if (!message.ok()) return message.status();
  const StoredMessage& one = message.value();
  const bool persistent = one.message->traits().persistent;
  if (segment.restored && !persistent) return {};
  Compaction& work = *compaction_;
  SegmentState& made = work.made->state;
  const std::uint64_t number = number_of(one.position);
  work.made->mark(number, work.bytes.size());
  put_segment_record(work.bytes, work.made->salt, one.position, *one.message, one.expires_at_ms,
                     one.delivered || marks_.was_delivered(one.position));
  work.kept.emplace_back(number, MessageFacts{one.message->body_size(), persistent,
                                              one.expires_at_ms != kNoExpiration});
  if (made.first == 0) made.first = number;
  made.last = number;
  return {};
}

void Compactor::lose(const Segment& segment, std::uint64_t first, std::uint64_t last,
                     const Status& why) {
  RangeSet removed = segment.state.removed;
  const std::uint64_t lost = removed.add(first, last);
  if (lost == 0) return;
  compaction_->made->state.removed.add(first, last);
  const QueueIdentity& queue = core_.files.identity();
  runtime::log(runtime::LogLevel::kError, "storage",
               "queue '{}' in vhost '{}' has lost up to {} messages: {}", queue.name, queue.vhost,
               lost, why.text());
}

void Compactor::write_result() {
  Compaction& work = *compaction_;
  if (work.kept.empty()) {  // every message was removed meanwhile, or is lost
    for (const std::uint64_t number : work.from) {
      if (Segment* segment = core_.segments.find(number)) core_.segments.give_up(*segment);
    }
    finish_compaction();
    return;
  }
  work.made->state.bytes = work.made->written = work.bytes.size();
  const std::uint64_t number = work.made->state.number;
  const auto written = [this](const Status& status) {
    if (status.ok()) replace_compacted();
    if (status.ok() || may_pass(status)) return finish_compaction();
    end_compaction();
    core_.fail(status);
  };
  if (work.is_repair) return core_.files.write_segment(number, 0, std::move(work.bytes), written);
  // Waiting for disk space would hold up this queue's removals, which free it.
  core_.files.try_segment(number, std::move(work.bytes), written);
}

void Compactor::replace_compacted() {
  Segment& made = *compaction_->made;
  for (const auto& [one, facts] : compaction_->kept) {
    ++made.records;
    // The message may have been removed during the write.
    if (!core_.segments.is_alive(position_at(made.state.lane, one))) {
      made.state.removed.add(one, one);
      continue;
    }
    ++made.alive;
    if (!facts.persistent) continue;
    ++made.state.live;
    made.state.live_bytes += facts.body_size;
    if (facts.expires) ++made.state.expiring;
  }
  checkpointer_.replace_segments(compaction_->from, std::move(compaction_->made));
}

void Compactor::finish_compaction() {
  if (core_.segments.has_dead()) checkpointer_.reap();
  const std::function<void()> repaired = std::move(compaction_->repaired);
  end_compaction();
  repair_next();
  if (repaired) repaired();
}

void Compactor::end_compaction() {
  if (!compaction_->is_repair) core_.shared.end_compaction();
  compaction_.reset();
}

}  // namespace ringtail::queue::store
