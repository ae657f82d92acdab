#include "queue/store/parts/segment_writer.h"

#include <algorithm>
#include <map>
#include <utility>

#include "queue/store/segment_format.h"

namespace ringtail::queue::store {

using runtime::Status;

void sort_by_number(std::vector<StoredMessage>& messages) {
  std::sort(messages.begin(), messages.end(), [](const auto& left, const auto& right) {
    return number_of(left.position) < number_of(right.position);
  });
}

SegmentWrite SegmentWriter::collect() const {
  std::map<std::uint8_t, std::size_t> lane_bytes;
  std::vector<StoredMessage> messages;
  std::uint64_t up_to = core_.owner->last_number();
  core_.owner->visit_above(assigned_, [&](const Entry& entry, Terms terms, Whereabouts where) {
    StoredMessage& one = messages.emplace_back();
    one.position = entry.position();
    one.message = entry.message();
    one.expires_at_ms = core_.expires_wall(terms);
    one.delivered = where == Whereabouts::kHandedOut || entry.redelivered();
    if (where != Whereabouts::kWaiting) return true;
    std::size_t& bytes = lane_bytes[lane_of(entry.position())];
    bytes += entry.message()->footprint();
    if (bytes < core_.shared.options().write_bytes) return true;
    up_to = std::min(up_to, number_of(entry.position()));
    return false;
  });
  sort_by_number(messages);
  while (!messages.empty() && number_of(messages.back().position) > up_to) messages.pop_back();
  std::size_t bytes = 0;
  for (std::size_t at = 0; at < messages.size(); ++at) {
    bytes += messages[at].message->footprint();
    if (bytes < 2 * core_.shared.options().write_bytes || at + 1 == messages.size()) continue;
    up_to = number_of(messages[at].position);
    messages.resize(at + 1);
    break;
  }
  return {std::move(messages), up_to};
}

void SegmentWriter::write_some() {
  if (core_.writing || core_.committing || !core_.failure.ok() || core_.shared.closing()) return;
  SegmentWrite write = collect();
  core_.writing = true;
  if (!linker_.plan(write, [this] { resume(); })) return;
  if (write.messages.empty()) {
    core_.writing = false;
    written_ = assigned_ = write.up_to;
    listener_.write_skipped();
    return;
  }
  if (!window_.admit([this] { resume(); })) return;
  assigned_ = write.up_to;
  encode(write);
}

void SegmentWriter::resume() {
  core_.writing = false;
  write_some();
  if (!core_.writing) write_done(core_.failure);  // nothing was left, but the owner waits
}

void SegmentWriter::write_tail(std::uint64_t each, std::uint64_t bytes) {
  const std::uint64_t last = core_.owner->last_number();
  const std::uint64_t unwritten = last - std::min(last, written_);
  if (unwritten == 0) return;
  if (unwritten >= core_.shared.options().write_messages ||
      unwritten * each >= std::min<std::uint64_t>(bytes, core_.shared.options().write_bytes)) {
    write_some();
  }
}

// `out` is empty before the lane's first message of a write. A segment with a body file does not
// end within a write, because later records may refer to that file.
Segment& SegmentWriter::segment_for(std::uint8_t lane, Outgoing& out) {
  std::unique_ptr<BodyFiles::Link> link = linker_.take_link();
  Segment* segment = core_.segments.open(lane);
  if (segment == nullptr || link != nullptr ||
      (segment->full_bytes() >= core_.shared.options().segment_bytes &&
       (!segment->shares_bodies() || out.bytes.empty()))) {
    send(out);
    const std::uint64_t salt = core_.shared.shard().env().rng().next();
    segment = &core_.segments.begin(lane, salt, std::move(link));
    out.segment = segment->state.number;
    out.offset = 0;
    put_segment_header(out.bytes, {core_.qid, lane, segment->state.number, salt});
    segment->state.bytes = out.bytes.size();
  } else if (out.bytes.empty()) {
    out.segment = segment->state.number;
    out.offset = segment->state.bytes;
  }
  return *segment;
}

void SegmentWriter::encode(const SegmentWrite& write) {
  const auto body_of = [&write](std::size_t at) {
    return write.bodies.empty() ? std::nullopt : write.bodies[at];
  };
  const auto size_max = [&](std::size_t at) {
    return segment_record_size_max(*write.messages[at].message, body_of(at).has_value());
  };
  std::map<std::uint8_t, Outgoing> lanes;
  std::size_t room = 0;
  for (std::size_t at = 0; at < write.messages.size(); ++at) room += size_max(at);
  window_.hold(room);
  ++writes_under_way_;  // holds back write_done() until every write has been issued
  for (std::size_t at = 0; at < write.messages.size(); ++at) {
    const StoredMessage& one = write.messages[at];
    const std::uint8_t lane = lane_of(one.position);
    Outgoing& out = lanes[lane];
    Segment& segment = segment_for(lane, out);
    // Reserve room for all remaining records, so that growing the buffer copies no bodies.
    if (lanes.size() == 1) out.bytes.reserve(room);
    const std::size_t before = out.bytes.size();
    room -= size_max(at);
    put_segment_record(out.bytes, segment.salt, one.position, *one.message, one.expires_at_ms,
                       one.delivered, body_of(at));
    if (body_of(at)) segment.state.shared_bytes += one.message->body_size();
    if (writing_to_.empty() || writing_to_.back() != out.segment) {
      writing_to_.push_back(out.segment);
    }
    core_.segments.added(lane, number_of(one.position),
                         {one.message->body_size(), one.message->traits().persistent,
                          one.expires_at_ms != kNoExpiration},
                         out.bytes.size() - before);
    if (core_.durable && one.message->traits().persistent) {
      above_assigned_.remove(one.message->body_size());
    }
  }
  for (auto& [lane, out] : lanes) send(out);
  if (--writes_under_way_ == 0) write_done(core_.failure);
}

void SegmentWriter::send(Outgoing& outgoing) {
  if (outgoing.bytes.empty()) return;
  ++writes_under_way_;
  core_.files.write_segment(outgoing.segment, outgoing.offset, std::move(outgoing.bytes),
                            [this](const Status& status) {
                              if (!status.ok()) core_.fail(status);
                              if (--writes_under_way_ == 0) write_done(core_.failure);
                            });
  outgoing.bytes = ByteBuffer();
}

void SegmentWriter::write_done(const Status& status) {
  window_.release();
  if (!status.ok()) return;  // nothing more is written, and nothing leaves memory
  core_.writing = false;
  written_ = assigned_;
  for (const std::uint64_t number : std::exchange(writing_to_, {})) {
    if (Segment* segment = core_.segments.find(number)) segment->written = segment->state.bytes;
  }
  listener_.write_finished();
}

}  // namespace ringtail::queue::store
