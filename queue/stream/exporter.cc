#include "queue/stream/exporter.h"

#include <algorithm>

#include "queue/common/history_page.h"
#include "queue/stream/log/log_state.h"

namespace ringtail::queue::stream {

namespace {

// The work for a record beside its bytes, as a part of Source::budget.
constexpr std::int64_t kExportedRecordCost = 128;

}  // namespace

bool Exporter::wants_more() const {
  // One chunk can have as many publishers as messages.
  const std::size_t items_max = kHistoryPageItemsMax / (includes_publishers_ ? 2 : 1);
  return offset_ < up_to_ && page_.size() < bytes_ && items_ + 1 < items_max;
}

Cursor::Stop Exporter::read(Source& source) {
  position_ = std::max(position_, source.log.first().position);
  runtime::Bytes block;
  for (std::size_t at = 0; position_ < source.end;) {
    if (source.budget <= 0 || !wants_more()) return Cursor::Stop::kPaused;
    if (at == block.size()) {
      block = source.log.find(position_);
      at = 0;
    }
    if (block.empty()) {
      return source.log.load(position_) ? Cursor::Stop::kLoading : Cursor::Stop::kDamaged;
    }
    const Record record = record_at(block.span().subspan(at));
    const std::uint64_t next = record.offset + record.records;
    if (record.is_chunk() && next > offset_ && record.offset < up_to_) {
      add(record);
      source.budget -= record.data_size;
    }
    source.budget -= kExportedRecordCost;
    at += record.size();
    position_ = record.end();
    offset_ = std::max(offset_, next);
  }
  return Cursor::Stop::kEnd;
}

void Exporter::add(const Record& chunk) {
  using Kind = HistoryItem::Kind;
  if (LogState changes; includes_publishers_ && changes.apply(chunk)) {
    for (const auto& [name, row] : changes.publishers.rows()) {
      append_history_item(page_, {.kind = Kind::kPublisher, .name = name, .value = row.value});
      ++items_;
    }
  }
  append_history_item(
      page_, {.kind = chunk.kind == RecordKind::kEntries ? Kind::kEntries : Kind::kMessages,
              .offset = chunk.offset,
              .time_ms = chunk.time_ms,
              .entries = chunk.entries,
              .records = chunk.records,
              .filter = chunk.filter,
              .data = chunk.data});
  ++items_;
}

MessageRef Exporter::page() const { return make_history_batch({}, page_); }

}  // namespace ringtail::queue::stream
