#include "queue/mirror/changes.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "broker/runtime/check.h"
#include "queue/common/message_wire.h"
#include "queue/common/return_counts.h"
#include "queue/store/format_parts.h"

namespace ringtail::queue {

using runtime::Bytes;
using store::ByteReader;

namespace {

constexpr std::uint8_t kChangesVersion = 3;
enum : std::uint8_t {
  kChangePublished = 1,
  kChangeRemoved = 2,
  kChangePurged = 3,
  kChangeProducerGone = 4,
  kChangeConsumed = 5,
  kChangeCameBack = 6,
  kChangeOutbox = 7,
  kChangeAnnotated = 8,    // from runtime::kAnnotationLevel on
  kChangeSideRow = 9,      // from kTaggedRowsLevel on
  kChangePurgeCount = 10,  // from runtime::kDeliverySafetyLevel on
  kChangeCopied = 11,      // the same
};
enum : std::uint8_t { kRunPersistent = 1, kRunExpires = 2, kRunHasLane = 4 };
// A count is looked at before room is made for it: each takes an octet at least.
bool is_count(const ByteReader& reader, std::uint64_t count) { return count <= reader.left(); }

bool take_purge_count(ByteReader& in, PurgeCount& count) {
  if (!take_producer(in, count.session)) return false;
  count.request = in.get_varint();
  count.messages = in.get_varint();
  return in.ok();
}

void put_ascending_numbers(store::ByteBuffer& out, std::span<const std::uint64_t> numbers) {
  out.put_varint(numbers.size());
  std::uint64_t before = 0;
  for (const std::uint64_t number : numbers) {
    out.put_varint(number - before);
    before = number;
  }
}

bool take_ascending(ByteReader& in, std::vector<std::uint64_t>& numbers) {
  const std::uint64_t count = in.get_varint();
  if (!in.ok() || !is_count(in, count)) return false;
  numbers.clear();
  numbers.reserve(static_cast<std::size_t>(count));
  std::uint64_t before = 0;
  for (std::uint64_t at = 0; at < count; ++at) numbers.push_back(before += in.get_varint());
  return in.ok();
}

bool take_copied_numbers(ByteReader& in, std::vector<std::uint64_t>& numbers) {
  return take_ascending(in, numbers) && !numbers.empty() && numbers.back() < store::kNumberMask &&
         std::ranges::adjacent_find(numbers, std::greater_equal<>()) == numbers.end();
}

bool take_published_change(std::uint8_t kind, ByteReader& in, OctetReader& octets,
                           Published& published) {
  if (kind == kChangeCopied) {
    if (!take_copied_numbers(in, published.numbers)) return false;
  } else {
    if (!take_producer(in, published.producer)) return false;
    published.first = in.get_varint();
    published.up_to = in.get_varint();
    if (!take_ascending(in, published.refused)) return false;
  }
  const std::uint64_t count = in.get_varint();
  if (!in.ok() || !is_count(in, count)) return false;
  if (kind == kChangeCopied && count != published.numbers.size()) return false;
  published.messages.clear();
  published.messages.reserve(static_cast<std::size_t>(count));
  for (std::uint64_t at = 0; at < count; ++at) {
    PublishedMessage& one = published.messages.emplace_back();
    const bool expires = in.get_octet() != 0;
    one.message = octets.take_message(in);
    if (!one.message) return false;
    if (expires) one.expires_at_ms = in.get_varint();
  }
  return in.ok();
}

bool take_runs(ByteReader& in, std::vector<MessageRun>& runs) {
  const std::uint64_t count = in.get_varint();
  if (!in.ok() || !is_count(in, count)) return false;
  runs.resize(static_cast<std::size_t>(count));
  std::uint64_t at = 0;
  for (MessageRun& run : runs) {
    run.numbers.first = at + in.get_varint();
    run.numbers.last = run.numbers.first + in.get_varint();
    const std::uint8_t what = in.get_octet();
    if (what > (kRunPersistent | kRunExpires | kRunHasLane)) return false;
    if ((what & kRunHasLane) != 0) run.lane = in.get_octet();
    run.facts = {in.get_varint(), (what & kRunPersistent) != 0, (what & kRunExpires) != 0};
    if (!in.ok() || run.numbers.first <= at || run.numbers.last < run.numbers.first) return false;
    at = run.numbers.last;
  }
  return true;
}

bool take_row_change(std::uint8_t kind, ByteReader& in, SideRow& row) {
  if (kind == kChangeSideRow) return take_side_row(in, row);
  if (kind == kChangeAnnotated) return take_untagged_row(in, row);
  const std::uint64_t number = in.get_varint();
  row = count_row(number, ReturnCount::decode(in.get_varint()));
  return in.ok();
}

// The origin's own entries may have several pieces.
Bytes in_one_piece(const runtime::BytesChain& bodies) {
  if (bodies.empty()) return {};
  if (bodies.pieces().size() == 1) return bodies.pieces().front();
  store::ByteBuffer all;
  all.reserve(bodies.size());
  for (const Bytes& piece : bodies.pieces()) all.append(piece.span());
  return all.share();
}

}  // namespace

// --- what letters have, too ---------------------------------------------------------------------

void put_producer(store::ByteBuffer& out, const Producer& producer) {
  out.put_varint(producer.channel.node.value);
  out.put_varint(producer.process);
  out.put_varint(producer.channel.shard.value);
  out.put_varint(producer.channel.actor.value);
}

bool take_producer(ByteReader& in, Producer& producer) {
  const std::uint64_t node = in.get_varint();
  producer.process = in.get_varint();
  const std::uint64_t shard = in.get_varint();
  producer.channel = {runtime::NodeId{static_cast<std::uint32_t>(node)},
                      runtime::ShardId{static_cast<std::uint16_t>(shard)},
                      runtime::ActorId{in.get_varint()}};
  return in.ok() && node <= std::numeric_limits<std::uint32_t>::max() &&
         shard <= std::numeric_limits<std::uint16_t>::max();
}

void put_outbox(store::ByteBuffer& out, const OutboxRun& run) {
  out.put(static_cast<std::uint8_t>(run.reason));
  out.put_varint(run.first);
  out.put_varint(run.targets.size());
  for (const OutboxTarget& target : run.targets) {
    out.put_varint(target.qid.value);
    out.put(static_cast<std::uint8_t>(target.name.size()));
    out.append(target.name);
  }
  out.put_varint(run.positions.size());
  for (const Position position : run.positions) out.put_varint(position);
}

bool take_outbox(ByteReader& in, OutboxRun& run) {
  const std::uint8_t reason = in.get_octet();
  if (reason > static_cast<std::uint8_t>(DeathReason::kDeliveryLimit)) return false;
  run.reason = static_cast<DeathReason>(reason);
  run.first = in.get_varint();
  const std::uint64_t targets = in.get_varint();
  if (!in.ok() || !is_count(in, targets)) return false;
  for (std::uint64_t at = 0; at < targets; ++at) {
    const runtime::Qid qid{in.get_varint()};
    run.targets.push_back({qid, std::string(runtime::as_text(in.take(in.get_octet())))});
  }
  const std::uint64_t count = in.get_varint();
  if (!in.ok() || !is_count(in, count)) return false;
  for (std::uint64_t at = 0; at < count; ++at) run.positions.push_back(in.get_varint());
  return in.ok();
}

// --- writing ------------------------------------------------------------------------------------

void ChangesWriter::publish(const Published& published) {
  put_removed();
  if (published.numbers.empty()) {
    changes_.put(static_cast<std::uint8_t>(kChangePublished));
    put_producer(changes_, published.producer);
    changes_.put_varint(published.first);
    changes_.put_varint(published.up_to);
    put_ascending_numbers(changes_, published.refused);
  } else {
    changes_.put(static_cast<std::uint8_t>(kChangeCopied));
    put_ascending_numbers(changes_, published.numbers);
  }
  changes_.put_varint(published.messages.size());
  for (const PublishedMessage& one : published.messages) {
    const bool expires = one.expires_at_ms != kNoExpiration;
    std::uint8_t* const begin = changes_.reserve(1 + kMessageHeadMax);
    *begin = expires ? 1 : 0;
    const std::uint8_t* const end = write_message_head(begin + 1, *one.message);
    changes_.advance(static_cast<std::size_t>(end - begin));
    if (expires) changes_.put_varint(one.expires_at_ms);
  }
  put_octets(published.messages);
}

// A few messages get a block of their own size: with thousands of queues, a whole block of the
// chain for each would take more memory than their messages.
void ChangesWriter::put_octets(const std::vector<PublishedMessage>& messages) {
  std::size_t size = 0;
  for (const PublishedMessage& one : messages) {
    size += copied_size(*one.message);
    if (one.message->body_is_inline()) continue;
    detached_.push_back({octets_.size() + size, one.message->share_body()});
    detached_bytes_ += one.message->body_size();
  }
  if (size == 0) return;
  if (size >= runtime::kOutBlockSize / 2) {
    for (const PublishedMessage& one : messages) put_copied(*one.message, octets_);
    return;
  }
  store::ByteBuffer buffer;
  std::uint8_t* at = buffer.reserve(size);
  for (const PublishedMessage& one : messages) at = write_copied(at, *one.message);
  buffer.advance(size);
  octets_.append(buffer.share());
}

void ChangesWriter::remove(const store::CountedMessage& message) { removed_.push_back(message); }

void ChangesWriter::put_removed() {
  if (removed_.empty()) return;
  changes_.put(static_cast<std::uint8_t>(kChangeRemoved));
  put_runs(removed_);
  removed_.clear();
}

void ChangesWriter::put_runs(std::vector<store::CountedMessage>& messages) {
  const auto comes_before = [](const store::CountedMessage& left,
                               const store::CountedMessage& right) {
    return store::number_of(left.position) < store::number_of(right.position);
  };
  // As they mostly are.
  if (!std::is_sorted(messages.begin(), messages.end(), comes_before)) {
    std::sort(messages.begin(), messages.end(), comes_before);
  }
  std::vector<MessageRun> runs;
  for (const store::CountedMessage& one : messages) {
    const std::uint64_t number = store::number_of(one.position);
    const std::uint8_t lane = store::lane_of(one.position);
    MessageRun* last = runs.empty() ? nullptr : &runs.back();
    if (last != nullptr && last->numbers.last + 1 == number && last->lane == lane &&
        last->facts == one.facts) {
      last->numbers.last = number;
    } else {
      runs.push_back({{number, number}, lane, one.facts});
    }
  }
  changes_.put_varint(runs.size());
  std::uint64_t at = 0;
  for (const MessageRun& run : runs) {
    changes_.put_varint(run.numbers.first - at);
    changes_.put_varint(run.numbers.last - run.numbers.first);
    changes_.put(static_cast<std::uint8_t>((run.facts.persistent ? kRunPersistent : 0) |
                                           (run.facts.expires ? kRunExpires : 0) |
                                           (run.lane != 0 ? kRunHasLane : 0)));
    if (run.lane != 0) changes_.put(run.lane);
    changes_.put_varint(run.facts.body_size);
    at = run.numbers.last;
  }
}

void ChangesWriter::purge(std::uint64_t up_to, std::vector<store::CountedMessage> kept) {
  put_removed();
  changes_.put(static_cast<std::uint8_t>(kChangePurged));
  changes_.put_varint(up_to);
  put_runs(kept);
}

void ChangesWriter::purge_counted(const PurgeCount& count) {
  changes_.put(static_cast<std::uint8_t>(kChangePurgeCount));
  put_producer(changes_, count.session);
  changes_.put_varint(count.request);
  changes_.put_varint(count.messages);
}

void ChangesWriter::producer_gone(const Producer& producer) {
  put_removed();
  changes_.put(static_cast<std::uint8_t>(kChangeProducerGone));
  put_producer(changes_, producer);
}

void ChangesWriter::consumed() {
  put_removed();
  changes_.put(static_cast<std::uint8_t>(kChangeConsumed));
}

void ChangesWriter::side_row(const SideRow& row, runtime::FeatureLevel level) {
  if (level >= kTaggedRowsLevel) {
    changes_.put(static_cast<std::uint8_t>(kChangeSideRow));
    put_side_row(changes_, row);
  } else if (row.table == SideTable::kAnnotations) {
    changes_.put(static_cast<std::uint8_t>(kChangeAnnotated));
    put_untagged_row(changes_, row);
  } else {
    RT_CHECK(row.table == SideTable::kDeliveryCounts, "a side table below its feature level");
    changes_.put(static_cast<std::uint8_t>(kChangeCameBack));
    changes_.put_varint(store::number_of(row.position));
    changes_.put_varint(count_in(row).encoded());
  }
}

void ChangesWriter::outbox(const OutboxRun& run) {
  put_removed();
  changes_.put(static_cast<std::uint8_t>(kChangeOutbox));
  put_outbox(changes_, run);
}

gm::Entry ChangesWriter::finish(std::uint64_t next, std::uint64_t mark, std::uint64_t sure) {
  put_removed();
  gm::Entry entry;
  store::ByteBuffer all;
  all.reserve(1 + 3 * store::ByteBuffer::kVarintMax + changes_.size());
  all.put(kChangesVersion);
  all.put_varint(next);
  all.put_varint(mark);
  all.put_varint(sure);
  all.append(changes_.span());
  changes_.clear();
  entry.changes = all.share();
  while (!octets_.empty()) entry.bodies.append(octets_.take_front(octets_.size()));
  octets_.clear();
  entry.detached = std::exchange(detached_, {});
  detached_bytes_ = 0;
  return entry;
}

// --- reading ------------------------------------------------------------------------------------

bool read_changes(const gm::Entry& entry, ChangesReader& reader) {
  const Bytes bodies = in_one_piece(entry.bodies);
  ByteReader in(entry.changes.span());
  std::vector<runtime::DetachedBody> detached = entry.detached;
  OctetReader octets(bodies.span(), detached);
  if (in.get_octet() != kChangesVersion) return false;
  const std::uint64_t next = in.get_varint();
  const std::uint64_t mark = in.get_varint();
  const std::uint64_t sure = in.get_varint();
  if (!in.ok()) return false;
  reader.begins(next, mark, sure);
  while (!in.at_end()) {
    switch (const std::uint8_t kind = in.get_octet()) {
      case kChangePublished:
      case kChangeCopied: {
        Published published;
        if (!take_published_change(kind, in, octets, published)) return false;
        reader.published(published);
        break;
      }
      case kChangeRemoved: {
        std::vector<MessageRun> runs;
        if (!take_runs(in, runs)) return false;
        for (const MessageRun& run : runs) reader.removed(run);
        break;
      }
      case kChangePurged: {
        const std::uint64_t up_to = in.get_varint();
        std::vector<MessageRun> kept;
        if (!take_runs(in, kept)) return false;
        reader.purged(up_to, kept);
        break;
      }
      case kChangePurgeCount: {
        PurgeCount count;
        if (!take_purge_count(in, count)) return false;
        reader.purge_counted(count);
        break;
      }
      case kChangeProducerGone: {
        Producer producer;
        if (!take_producer(in, producer)) return false;
        reader.producer_gone(producer);
        break;
      }
      case kChangeConsumed:
        reader.consumed();
        break;
      case kChangeOutbox: {
        OutboxRun run;
        if (!take_outbox(in, run)) return false;
        reader.outbox(run);
        break;
      }
      case kChangeCameBack:
      case kChangeAnnotated:
      case kChangeSideRow: {
        SideRow row;
        if (!take_row_change(kind, in, row)) return false;
        reader.side_row(row);
        break;
      }
      default:
        return false;
    }
  }
  return octets.at_end();
}

}  // namespace ringtail::queue
