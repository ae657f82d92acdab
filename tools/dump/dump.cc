#include "tools/dump/dump.h"

#include <fmt/format.h>
#include <zlib.h>

#include <array>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/runtime/bytes.h"
#include "queue/classic/features/key_window.h"
#include "queue/classic/standby/standby_row.h"
#include "queue/common/return_counts.h"
#include "queue/common/stream_batch.h"
#include "queue/mirror/cut_tails.h"
#include "queue/store/directory_name.h"
#include "queue/store/index_format.h"
#include "queue/store/journal/journal_format.h"
#include "queue/store/segment_format.h"
#include "tools/ctl/offline/stream_segment_walk.h"

namespace ringtail::dump {

namespace {

using queue::Message;
using queue::store::JournalRecord;
using queue::store::RecordType;
using queue::store::SegmentWalk;
using queue::store::StoredMessage;
using runtime::Status;

using Content = std::span<const std::uint8_t>;

std::string printable(std::string_view text) {
  std::string out;
  for (const char byte : text) {
    const auto octet = static_cast<unsigned char>(byte);
    if (octet > 0x20 && octet < 0x7F && octet != '%') {
      out += byte;
    } else {
      out += fmt::format("%{:02X}", octet);
    }
  }
  return out;
}

std::string hex(Content bytes) {
  std::string out;
  for (const std::uint8_t octet : bytes) out += fmt::format("{:02x}", octet);
  return out;
}

std::uint32_t body_sum(const Message& message) {
  uLong sum = 0;
  const auto add = [&sum](Content bytes) {
    if (!bytes.empty()) sum = crc32_z(sum, bytes.data(), bytes.size());
  };
  if (message.body_is_inline()) {
    add(message.inline_body());
  } else {
    for (const runtime::Bytes& piece : message.large_body().pieces()) add(piece.span());
  }
  return static_cast<std::uint32_t>(sum);
}

void add_content(Line& line, const Message& message) {
  const Message::Traits& traits = message.traits();
  if (traits.format != queue::Format::kAmqp091) line["format"] = static_cast<int>(traits.format);
  line["persistent"] = traits.persistent;
  if (traits.has_priority) line["priority"] = traits.priority;
  if (traits.expiration_ms != queue::kNoExpiration) line["expiration"] = traits.expiration_ms;
  line["exchange"] = printable(message.exchange());
  line["routing-key"] = printable(message.routing_key());
  line["properties"] = hex(message.properties());
  if (!message.blind_keys().empty()) line["blind-keys"] = hex(message.blind_keys());
  line["body-size"] = message.body_size();
  line["body-crc"] = body_sum(message);
}

void add_message(Line& line, const StoredMessage& stored) {
  line["number"] = queue::store::number_of(stored.position);
  line["lane"] = queue::store::lane_of(stored.position);
  if (stored.expires_at_ms != queue::kNoExpiration) line["expires-at"] = stored.expires_at_ms;
  line["delivered"] = stored.delivered;
  add_content(line, *stored.message);
}

// --- journal ---

Line record_line(const JournalRecord& record, std::string_view type) {
  return {{"at", record.offset}, {"record", type}, {"qid", record.qid.value}};
}

Status dump_checkpoints(const JournalRecord& record, const Sink& out) {
  std::uint64_t previous_end = 0;
  queue::store::Checkpoints queues;
  RT_TRY(read_checkpoints(record, previous_end, queues));
  for (const auto& [qid, checkpoint] : queues) {
    Line line = record_line(record, "checkpoint");
    line["qid"] = qid.value;
    line["covered"] = checkpoint.covered;
    line["next"] = checkpoint.next;
    line["lost-records"] = checkpoint.damaged;
    out(line);
  }
  return {};
}

void add_row_fields(Line& line, const queue::SideRow& row) {
  switch (row.table) {
    case queue::SideTable::kAnnotations:
      return;
    case queue::SideTable::kDeliveryCounts:
      line["requeues"] = queue::count_in(row).times;
      line["releases"] = queue::count_in(row).released;
      if (const queue::RetryTime retry = queue::retry_time_in(row); retry.wall_ms != 0) {
        line["retry-at"] = retry.wall_ms;
        line["requested"] = retry.requested;
      }
      return;
    case queue::SideTable::kQueuedKeys:
      line["digest"] = hex(runtime::as_bytes(row.value));
      return;
    case queue::SideTable::kStandby:
      line["fed"] = queue::StandbyRow::of(row).fed;
      line["delivered"] = queue::StandbyRow::of(row).delivered;
      line["loss-epoch"] = queue::StandbyRow::of(row).loss_epoch;
      return;
    case queue::SideTable::kWindowKeys:
      line["keys"] = Line::array();
      queue::visit_window_row(row, [&line](const queue::KeyDigest& digest, std::uint64_t at_ms) {
        Line key = {{"digest", hex(runtime::as_bytes(digest.text()))}};
        if (at_ms != 0) key["expires-at"] = at_ms;
        line["keys"].push_back(std::move(key));
      });
      return;
  }
}

Status dump_side_row(const JournalRecord& record, const Sink& out) {
  queue::SideRow row;
  RT_TRY(read_side_row(record, row));
  const bool tagged = record.type == RecordType::kSideRow;
  Line line = record_line(record, tagged ? "row" : "annotated");
  if (tagged) line["table"] = static_cast<int>(row.table);
  line["lane"] = queue::store::lane_of(row.position);
  line["number"] = queue::store::number_of(row.position);
  line["revision"] = row.revision;
  line[tagged ? "value" : "annotations"] = printable(row.value);
  add_row_fields(line, row);
  out(line);
  return {};
}

Status dump_outbox(const JournalRecord& record, const Sink& out) {
  queue::OutboxRun run;
  RT_TRY(read_outbox(record, run));
  Line line = record_line(record, "outbox");
  line["reason"] = static_cast<int>(run.reason);
  line["first"] = run.first;
  line["targets"] = Line::array();
  for (const queue::OutboxTarget& target : run.targets) {
    line["targets"].push_back({{"qid", target.qid.value}, {"name", printable(target.name)}});
  }
  line["messages"] = Line::array();
  for (const queue::Position position : run.positions) {
    line["messages"].push_back(
        {{"lane", queue::store::lane_of(position)}, {"number", queue::store::number_of(position)}});
  }
  out(line);
  return {};
}

Status dump_record(const JournalRecord& record, Content file, const Sink& out) {
  switch (record.type) {
    case RecordType::kPublish: {
      std::vector<StoredMessage> messages;
      RT_TRY(read_publish(record, file, messages));
      Line line = record_line(record, "publish");
      line["messages"] = Line::array();
      for (const StoredMessage& message : messages) {
        Line inner = Line::object();
        add_message(inner, message);
        line["messages"].push_back(std::move(inner));
      }
      out(line);
      return {};
    }
    case RecordType::kRemove: {
      std::vector<queue::store::PositionRange> ranges;
      RT_TRY(read_remove(record, ranges));
      Line line = record_line(record, "remove");
      line["ranges"] = Line::array();
      for (const auto& range : ranges) {
        line["ranges"].push_back({{"lane", queue::store::lane_of(range.first)},
                                  {"first", queue::store::number_of(range.first)},
                                  {"last", queue::store::number_of(range.last)}});
      }
      out(line);
      return {};
    }
    case RecordType::kDelivered: {
      const auto up_to = read_delivered(record);
      if (!up_to.ok()) return up_to.status();
      Line line = record_line(record, "delivered");
      line["lane"] = queue::store::lane_of(up_to.value());
      line["up-to"] = queue::store::number_of(up_to.value());
      out(line);
      return {};
    }
    case RecordType::kDeleted:
      out(record_line(record, "deleted"));
      return {};
    case RecordType::kOutbox:
      return dump_outbox(record, out);
    case RecordType::kAnnotated:
    case RecordType::kSideRow:
      return dump_side_row(record, out);
    case RecordType::kCheckpoint:
      return dump_checkpoints(record, out);
    case RecordType::kSource: {
      runtime::Qid source;
      std::uint64_t up_to = 0;
      RT_TRY(read_source(record, source, up_to));
      Line line = record_line(record, "source");
      line["source"] = source.value;
      line["up-to"] = up_to;
      out(line);
      return {};
    }
  }
  return {};
}

Status dump_journal(Content content, const std::string& name, const Sink& out, bool& damaged) {
  // The header comes with the whole scan, and should be said first.
  std::vector<Line> lines;
  const auto scan = queue::store::scan_journal(content, name, [&](const JournalRecord& record) {
    return dump_record(record, content, [&](const Line& line) { lines.push_back(line); });
  });
  if (!scan.ok()) return scan.status();
  const auto& header = scan.value().header;
  out({{"file", name},
       {"kind", "journal"},
       {"shard", header.shard},
       {"number", header.number},
       {"salt", header.salt}});
  for (const Line& line : lines) out(line);
  for (const auto& damage : scan.value().damages) {
    damaged = true;
    out({{"at", damage.offset}, {"damage", damage.what}, {"qid", damage.qid.value}});
  }
  out({{"end", scan.value().end},
       {"batches", scan.value().batches},
       {"torn", scan.value().torn},
       {"behind", content.size() - scan.value().end - scan.value().torn}});
  return {};
}

// --- a queue's own files ---

Status dump_segment_record(const SegmentWalk& record, const Neighbours& neighbours,
                           const Sink& out) {
  Line line = {{"at", record.offset()}, {"size", record.record_size()}};
  const std::optional<queue::store::BodyPlace> place = record.shared_body();
  if (place && !neighbours.bodies) {
    line["number"] = queue::store::number_of(record.position());
    line["lane"] = queue::store::lane_of(record.position());
    line["body-size"] = place->size;
    line["body-crc"] = place->crc;
    line["body-file"] = "not found";
  } else {
    const auto message = place ? record.message(*neighbours.bodies) : record.message();
    RT_TRY(message.status());
    add_message(line, message.value());
  }
  if (place) line["body-at"] = place->offset;
  out(line);
  return {};
}

Status dump_segment(Content content, const std::string& name, const Neighbours& neighbours,
                    const Sink& out, bool& damaged) {
  const auto header = queue::store::read_segment_header(content, name);
  if (!header.ok()) return header.status();
  out({{"file", name},
       {"kind", "segment"},
       {"qid", header.value().qid.value},
       {"lane", header.value().lane},
       {"number", header.value().number},
       {"salt", header.value().salt}});
  constexpr std::size_t kBegin = queue::store::kSegmentHeaderSize;
  SegmentWalk walk(header.value(), content.subspan(kBegin), kBegin, name);
  const auto damage = [&](const Status& status) {
    damaged = true;
    out({{"at", walk.offset()}, {"damage", status.text()}});
  };
  for (auto next = walk.next(); next != SegmentWalk::Next::kPartial; next = walk.next()) {
    if (next == SegmentWalk::Next::kDamaged) {
      damage(walk.status());
      if (!walk.skip()) break;
      continue;
    }
    if (const Status status = dump_segment_record(walk, neighbours, out); !status.ok()) {
      damage(status);
    }
  }
  out({{"end", walk.offset()}, {"behind", content.size() - walk.offset()}});
  return {};
}

Status dump_index(Content content, const std::string& name, const Sink& out) {
  const auto scan = queue::store::scan_index(content, name);
  if (!scan.ok()) return scan.status();
  const auto& state = scan.value().state;
  out({{"file", name},
       {"kind", "index"},
       {"qid", scan.value().header.qid.value},
       {"salt", scan.value().header.salt}});
  Line marks = Line::array();
  for (const auto& [lane, up_to] : state.delivered) {
    marks.push_back({{"lane", lane}, {"up-to", up_to}});
  }
  out({{"covered", state.covered},
       {"next", state.next},
       {"next-segment", state.next_segment},
       {"delivered", marks}});
  for (const auto& [number, segment] : state.segments) {
    Line removed = Line::array();
    for (const auto& [first, last] : segment.removed) {
      removed.push_back({{"first", first}, {"last", last}});
    }
    Line line = {{"segment", number},
                 {"lane", segment.lane},
                 {"first", segment.first},
                 {"last", segment.last},
                 {"bytes", segment.bytes},
                 {"live", segment.live},
                 {"live-bytes", segment.live_bytes},
                 {"expiring", segment.expiring},
                 {"removed", removed}};
    if (segment.body_file != 0) {
      line["body-file"] = segment.body_file;
      line["shared-bytes"] = segment.shared_bytes;
    }
    out(line);
  }
  out({{"end", scan.value().end}, {"torn", scan.value().torn}});
  return {};
}

Status dump_identity(Content content, const std::string& name, const Sink& out) {
  const auto identity = queue::store::read_identity(content, name);
  if (!identity.ok()) return identity.status();
  Line line = {{"file", name},
               {"kind", "queue"},
               {"qid", identity.value().qid.value},
               {"vhost", printable(identity.value().vhost)},
               {"name", printable(identity.value().name)}};
  const auto directory =
      queue::store::directory_name(identity.value().vhost, identity.value().name);
  if (directory.ok()) line["directory"] = directory.value();
  out(line);
  return {};
}

Status dump_cut_tail(Content content, const std::string& name, const Sink& out, bool& damaged) {
  std::size_t size = 0;
  const auto header = queue::read_cut_tail_header(content, name, size);
  if (!header.ok()) return header.status();
  out({{"file", name},
       {"kind", "cut"},
       {"epoch", header.value().epoch},
       {"time", header.value().time_ms},
       {"vhost", printable(header.value().vhost)},
       {"name", printable(header.value().name)}});
  return dump_journal(content.subspan(size), name, out, damaged);
}

// --- streams ---

// False: its data is not as many messages as its header says.
bool add_chunk(Line& line, const queue::stream::Record& chunk) {
  Line items = Line::array();
  std::uint64_t offset = chunk.offset;
  Content rest = chunk.data;
  while (!rest.empty()) {
    Line item = {{"offset", offset}};
    if (chunk.kind == queue::stream::RecordKind::kMessages) {
      queue::store::ByteReader in(rest);
      const queue::MessageRef message = queue::store::get_content(in);
      if (!message) return false;
      add_content(item, *message);
      rest = rest.subspan(in.offset());
      ++offset;
    } else {
      queue::StreamEntry entry;
      if (!queue::take_stream_entry(rest, entry)) return false;
      if (entry.is_batch) {
        item["records"] = entry.records;
        item["compression"] = entry.compression;
        item["raw-size"] = entry.raw_size;
      }
      item["size"] = entry.data.size();
      item["crc"] = crc32_z(0, entry.data.data(), entry.data.size());
      offset += entry.records;
    }
    items.push_back(std::move(item));
  }
  if (!chunk.filter.empty()) line["filter"] = hex(chunk.filter);
  const bool counts_fit = items.size() == chunk.entries && offset == chunk.offset + chunk.records;
  line["messages"] = std::move(items);
  return counts_fit;
}

Line state_line(const queue::stream::LogState& state) {
  const auto named = [](const queue::stream::NameTable& table) {
    Line rows = Line::array();
    for (const auto& [name, row] : table.rows()) {
      rows.push_back({{"name", printable(name)}, {"value", row.value}});
    }
    return rows;
  };
  Line runs = Line::array();
  for (const auto& run : state.runs) runs.push_back({{"id", run.id}, {"first", run.first}});
  return {{"first-position", state.first.position}, {"first-offset", state.first.offset},
          {"next-offset", state.next_offset},       {"counted-bytes", state.counted_bytes()},
          {"producers", state.producers.size()},    {"runs", runs},
          {"publishers", named(state.publishers)},  {"offsets", named(state.offsets)}};
}

bool dump_chunks(Content content, const std::string& name, const queue::stream::Landmark& segment,
                 std::uint64_t synced, const Sink& out) {
  using Step = ctl::StreamSegmentWalk::Step;
  constexpr std::array kKinds = {"segment", "checkpoint", "changes", "entries", "messages"};
  out({{"file", name}, {"kind", "chunks"}, {"position", segment.position}, {"synced", synced}});
  bool is_whole = true;
  ctl::StreamSegmentWalk walk(content, segment, synced);
  for (Step step = walk.next(); step != Step::kEnd; step = walk.next()) {
    const char* fault = walk.fault();
    if (step == Step::kRecord) {
      const queue::stream::Record& record = walk.record();
      Line line = {
          {"at", walk.at()},        {"record", kKinds[static_cast<std::size_t>(record.kind) - 1]},
          {"size", record.size()},  {"offset", record.offset},
          {"time", record.time_ms}, {"epoch", record.epoch},
          {"lead", record.lead}};
      if (!record.is_chunk() || add_chunk(line, record)) {
        out(line);
        continue;
      }
      fault = "a chunk does not match its counts";
    }
    is_whole = false;
    out({{"at", walk.at()}, {"damage", fault}});
  }
  if (walk.state()) out(state_line(*walk.state()));
  out({{"end", walk.at()}, {"torn", walk.torn()}});
  return is_whole;
}

Status dump_owner(Content content, const std::string& name, const Sink& out) {
  const auto owner = queue::stream::decode_owner(content, name);
  RT_TRY(owner.status());
  out({{"file", name},
       {"kind", "stream"},
       {"qid", owner.value().qid.value},
       {"shard", owner.value().shard.value}});
  return {};
}

Status dump_mark(Content content, const std::string& name, const Sink& out) {
  const auto mark = queue::stream::decode_mark(content, name);
  RT_TRY(mark.status());
  out({{"file", name},
       {"kind", "mark"},
       {"synced", mark.value().synced},
       {"checkpoint", mark.value().checkpoint}});
  return {};
}

Status dump_any(Content content, const std::string& name, const Neighbours& neighbours,
                const Sink& out, bool& damaged) {
  constexpr std::size_t kMagicSize = 8;
  const std::string_view magic = runtime::as_text(content).substr(0, kMagicSize);
  if (magic == "RTJOURNL") return dump_journal(content, name, out, damaged);
  if (magic == "RTSEGMNT") return dump_segment(content, name, neighbours, out, damaged);
  if (magic == "RTQINDEX") return dump_index(content, name, out);
  if (magic == "RTCUTTL1") return dump_cut_tail(content, name, out, damaged);
  if (magic == "RTQUEUE1") return dump_identity(content, name, out);
  if (magic == "RTSTREAM") return dump_owner(content, name, out);
  if (magic == "RTSTMARK") return dump_mark(content, name, out);
  return {runtime::Code::kCorrupt,
          fmt::format("{} is no file of a queue: it begins with \"{}\"", name, printable(magic))};
}

// --- text ---

std::string scalar(const Line& value) {
  return value.is_string() ? value.get<std::string>()
                           : value.dump(-1, ' ', false, Line::error_handler_t::replace);
}

}  // namespace

bool dump_file(Content content, const std::string& name, const Neighbours& neighbours,
               const Sink& out) {
  // A segment of a stream has no magic number: its name says where it belongs.
  const auto segment = queue::stream::segments_among({name.substr(name.rfind('/') + 1)});
  if (!segment.empty()) return dump_chunks(content, name, segment.front(), neighbours.synced, out);
  bool damaged = false;
  if (const Status status = dump_any(content, name, neighbours, out, damaged); !status.ok()) {
    out({{"file", name}, {"damage", status.text()}});
    return false;
  }
  return !damaged;
}

std::string text_of(const Line& line) {
  std::string text;
  std::string below;  // what stands in lists, a line each
  for (const auto& [key, value] : line.items()) {
    if (value.is_array()) {
      for (const Line& item : value) below += fmt::format("\n    {} {}", key, text_of(item));
      if (!value.empty()) continue;
    }
    if (!text.empty()) text += "  ";
    text += key + " " + (value.is_array() ? "none" : scalar(value));
  }
  return text + below;
}

}  // namespace ringtail::dump
