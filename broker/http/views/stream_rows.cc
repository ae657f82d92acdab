#include "broker/http/views/stream_rows.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "queue/common/stream_batch.h"

namespace ringtail::broker::http {

void read_stream_status(Call& call, std::span<QueueRow* const> rows) {
  std::vector<QueueRow*> streams;
  std::vector<Call::QueuePtr> records;
  for (QueueRow* row : rows) {
    if (!row->known || !row->record->type().is_log) continue;
    streams.push_back(row);
    records.push_back(row->record);
  }
  const std::vector<QueueAnswer> answers =
      call.ask_queues(records, {.what = QueueQuestion::What::kStream});
  for (std::size_t at = 0; at < answers.size(); ++at) {
    if (answers[at].answer == queue::Answer::kOk) streams[at]->stream = answers[at].stream.status;
  }
}

void put_stream_status(Json& json, const QueueRow& row) {
  if (!row.stream) return;
  const queue::StreamStatus& status = *row.stream;
  // All consumers read from the master.
  Json readers = Json::object();
  for (const Json& node : json["members"]) {
    readers[node.get<std::string>()] = node == json["leader"] ? row.stats.consumers : 0U;
  }
  json["readers"] = std::move(readers);
  json["segments"] = status.segments;
  json["disk_bytes"] = status.bytes;
  json["first_offset"] = status.first_offset;
  json["next_offset"] = status.next_offset;
  json["committed_chunk_id"] = status.committed_chunk ? Json(*status.committed_chunk) : Json(-1);
  json["max_offset_lag"] = status.max_consumer_lag;
  json["evicted_names"] = status.evicted_names;
}

QueueAnswer ask_stream(Call& call, const cluster::metadata::QueueRecord& stream,
                       queue::StreamQuestion question) {
  return call.ask_queue(stream,
                        {.what = QueueQuestion::What::kStream, .stream = std::move(question)});
}

bool store_offsets(Call& call, const cluster::metadata::QueueRecord& stream,
                   std::span<const queue::NamedNumber> offsets) {
  constexpr std::size_t kOffsetsAtATime = 1000;
  while (!offsets.empty()) {
    const auto some = offsets.first(std::min(offsets.size(), kOffsetsAtATime));
    QueueQuestion question{.what = QueueQuestion::What::kPublish};
    for (const queue::NamedNumber& one : some) {
      question.messages.push_back(queue::make_offset_store(one.name, one.value));
    }
    const QueueAnswer answer = call.ask_queue(stream, question);
    if (answer.answer != queue::Answer::kOk || !answer.rejected.empty()) return false;
    offsets = offsets.subspan(some.size());
  }
  return true;
}

}  // namespace ringtail::broker::http
