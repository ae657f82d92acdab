#include "queue/stream/log/log_state.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace ringtail::queue::stream {

namespace {

using store::ByteBuffer;
using store::ByteReader;

enum ChangeTag : std::uint8_t {
  kRunTag = 1,
  kFirstTag,
  kProducerTag,
  kProducerGoneTag,
  kPublisherTag,
  kPublisherGoneTag,
  kOffsetTag,
  kOffsetGoneTag,
  kLastChunkTag,
  kLastSegmentTag,
  kMessageBytesTag,
};

// A row's memory beside its name.
constexpr std::size_t kRowOverheadBytes = 96;

void put_two(ByteBuffer& out, ChangeTag tag, std::uint64_t one, std::uint64_t other) {
  out.put<std::uint8_t>(tag);
  out.put_varint(one);
  out.put_varint(other);
}

bool take_producer_change(ByteReader& in, bool is_set, LogState& state) {
  const std::uint64_t node = in.get_varint();
  const std::uint64_t shard = in.get_varint();
  if (node > std::numeric_limits<std::uint32_t>::max() ||
      shard > std::numeric_limits<std::uint16_t>::max()) {
    return false;
  }
  const Producer producer{
      {runtime::NodeId{static_cast<std::uint32_t>(node)},
       runtime::ShardId{static_cast<std::uint16_t>(shard)}, runtime::ActorId{in.get_varint()}},
      in.get_varint()};
  if (is_set) {
    state.producers[producer] = in.get_varint();
  } else {
    state.producers.erase(producer);
  }
  return true;
}

bool take_name_change(ByteReader& in, bool is_set, std::uint64_t position, NameTable& table) {
  const std::string_view name = runtime::as_text(in.take(in.get_octet()));
  if (!is_set) {
    table.erase(name);
    return true;
  }
  const std::uint64_t value = in.get_varint();
  const std::uint64_t age = in.get_varint();
  table.set(name, {value, position - age});
  return age <= position;
}

bool take_change(ByteReader& in, const Record& record, LogState& state) {
  const std::uint8_t tag = in.get_octet();
  switch (tag) {
    case kRunTag:
      state.runs.push_back({in.get_varint(), in.get_varint()});
      return record.is_checkpoint() && state.runs.size() <= kRunsMax;
    case kFirstTag:
      state.first = {in.get_varint(), in.get_varint()};
      return state.first.position <= record.position;
    case kProducerTag:
    case kProducerGoneTag:
      return take_producer_change(in, tag == kProducerTag, state);
    case kPublisherTag:
    case kPublisherGoneTag:
      return take_name_change(in, tag == kPublisherTag, record.position, state.publishers);
    case kOffsetTag:
    case kOffsetGoneTag:
      return take_name_change(in, tag == kOffsetTag, record.position, state.offsets);
    case kLastChunkTag:
      state.last_chunk = Place{in.get_varint(), in.get_varint()};
      return true;
    case kLastSegmentTag:
      state.segment_position = in.get_varint();
      state.segment_time_ms = in.get_varint();
      return true;
    case kMessageBytesTag:
      state.message_bytes = in.get_varint();
      return record.is_checkpoint();
    default:
      return false;
  }
}

}  // namespace

std::uint64_t common_end(const std::vector<Run>& one, std::uint64_t one_end,
                         const std::vector<Run>& other, std::uint64_t other_end) {
  for (auto run = one.rbegin(); run != one.rend(); one_end = run->first, ++run) {
    const auto same = std::find(other.begin(), other.end(), *run);
    if (same == other.end()) continue;
    return std::min(one_end, same + 1 == other.end() ? other_end : (same + 1)->first);
  }
  return 0;
}

std::size_t NameTable::size_of(std::string_view name) { return name.size() + kRowOverheadBytes; }

std::optional<std::uint64_t> NameTable::find(std::string_view name) const {
  const auto found = rows_.find(name);
  return found == rows_.end() ? std::nullopt : std::optional(found->second.value);
}

void NameTable::set(std::string_view name, const Row& row) {
  if (const auto found = rows_.find(name); found != rows_.end()) {
    found->second = row;
    return;
  }
  rows_.emplace(name, row);
  bytes_ += size_of(name);
}

void NameTable::erase(std::string_view name) {
  const auto found = rows_.find(name);
  if (found == rows_.end()) return;
  bytes_ -= size_of(name);
  rows_.erase(found);
}

std::vector<std::string> NameTable::oldest() const {
  std::vector<std::pair<std::uint64_t, std::string_view>> by_age;
  by_age.reserve(rows_.size());
  for (const auto& [name, row] : rows_) by_age.emplace_back(row.position, name);
  std::sort(by_age.begin(), by_age.end());
  std::vector<std::string> names;
  std::size_t left = bytes_;
  for (const auto& [position, name] : by_age) {
    if (left <= kNameTableBytesMax - kNameTableBytesMax / 16) break;
    left -= size_of(name);
    names.emplace_back(name);
  }
  return names;
}

bool LogState::apply(const Record& record) {
  if (record.is_checkpoint()) {
    *this = {};
    checkpoint_position = record.position;
    checkpoint_size = record.size();
  }
  ByteReader in(record.changes);
  while (!in.at_end()) {
    if (!take_change(in, record, *this) || !in.ok()) return false;
  }
  if (record.kind == RecordKind::kSegment) {
    segment_position = record.position;
    segment_time_ms = 0;
  }
  if (record.is_chunk()) {
    last_chunk = Place{record.position, record.offset};
    if (segment_time_ms == 0) segment_time_ms = record.time_ms;
    if (message_bytes) *message_bytes += record.size() - record.changes_size;
  }
  end = record.end();
  next_offset = record.offset + record.records;
  time_ms = record.time_ms;
  return true;
}

void LogState::put_checkpoint(ByteBuffer& out) const {
  for (const Run& run : runs) put_two(out, kRunTag, run.id, run.first);
  put_first(out, first);
  if (last_chunk) put_two(out, kLastChunkTag, last_chunk->position, last_chunk->offset);
  put_two(out, kLastSegmentTag, segment_position, segment_time_ms);
  if (message_bytes) {
    out.put<std::uint8_t>(kMessageBytesTag);
    out.put_varint(*message_bytes);
  }
  for (const auto& [producer, number] : producers) put_producer(out, producer, number);
  for (const Names which : {Names::kPublishers, Names::kOffsets}) {
    for (const auto& [name, row] : names(which).rows()) {
      put_name(out, which, name, row.value, end - row.position);
    }
  }
}

void put_first(ByteBuffer& out, const Place& first) {
  put_two(out, kFirstTag, first.position, first.offset);
}

void put_producer(ByteBuffer& out, const Producer& producer, std::optional<std::uint64_t> number) {
  put_two(out, number ? kProducerTag : kProducerGoneTag, producer.channel.node.value,
          producer.channel.shard.value);
  out.put_varint(producer.channel.actor.value);
  out.put_varint(producer.process);
  if (number) out.put_varint(*number);
}

void put_name(ByteBuffer& out, Names which, std::string_view name,
              std::optional<std::uint64_t> value, std::uint64_t age) {
  RT_CHECK(name.size() <= std::numeric_limits<std::uint8_t>::max(), "a name that is too long");
  const int set_tag = which == Names::kPublishers ? kPublisherTag : kOffsetTag;
  out.put(static_cast<std::uint8_t>(value ? set_tag : set_tag + 1));
  out.put(static_cast<std::uint8_t>(name.size()));
  out.append(name);
  if (!value) return;
  out.put_varint(*value);
  out.put_varint(age);
}

}  // namespace ringtail::queue::stream
