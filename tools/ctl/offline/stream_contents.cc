#include "tools/ctl/offline/stream_contents.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/message/stream_entry.h"
#include "queue/common/stream_batch.h"
#include "tools/ctl/message_json.h"
#include "tools/ctl/offline/stream_segment_walk.h"

namespace ringtail::ctl {

namespace {

using queue::stream::Octets;
using queue::stream::Record;
using WalkStep = StreamSegmentWalk::Step;

Json json_of_stream_message(queue::MessageRef message, std::uint64_t offset, const Record& chunk) {
  Json object = {{"offset", offset}, {"stored_at", chunk.time_ms}};
  object.update(json_of_message({.message = std::move(message)}));
  object.erase("number");
  return object;
}

// False: the batch does not hold what its header says. `messages` may refer to `buffer`.
bool unpack_batch(const queue::StreamEntry& batch, std::vector<std::uint8_t>& buffer,
                  Octets& messages) {
  if (queue::fault_of(batch) != nullptr) return false;
  queue::StreamEntry plain = batch;
  if (batch.compression != 0) {
    buffer.resize(batch.raw_size);
    if (!broker::decompress_stream_batch(batch.compression, batch.data, buffer)) return false;
    plain.compression = 0;
    plain.data = buffer;
  }
  messages = plain.data;
  return queue::fault_of(plain) == nullptr;
}

}  // namespace

bool is_stream_directory(DataDisk& disk, const std::string& directory) {
  const auto names = disk.list(directory);
  return names.ok() &&
         (std::ranges::find(names.value(), queue::stream::kOwnerFile) != names.value().end() ||
          !queue::stream::segments_among(names.value()).empty());
}

StreamContents::StreamContents(DataDisk& disk, std::string directory, Findings& findings)
    : disk_(disk), directory_(std::move(directory)), findings_(findings) {
  const std::string path = directory_ + "/queue";
  const auto content = disk_.read(path);
  const auto identity =
      content.ok() ? queue::store::read_identity(content.value(), path) : content.status();
  if (identity.ok()) {
    qid_ = identity.value().qid;
    name_ = identity.value().name;
  }
  const auto owner = queue::stream::read_owner(disk_, directory_);
  if (owner.ok()) qid_ = owner.value().qid;
  if (!identity.ok()) faults_.push_back(identity.status());
  if (!owner.ok()) faults_.push_back(owner.status());
}

bool StreamContents::is_supported() const {
  return std::ranges::none_of(faults_, [](const runtime::Status& fault) {
    return fault.code() == runtime::Code::kUnsupported;
  });
}

std::string StreamContents::path_of(std::size_t index) const {
  return directory_ + "/" + queue::stream::segment_name(segments_[index]);
}

// A segment is made only after the one before it has been synced.
std::uint64_t StreamContents::synced_in(std::size_t index) const {
  return index + 1 < segments_.size() ? segments_[index + 1].position : mark_.synced;
}

void StreamContents::read(bool is_partial) {
  const auto names = disk_.list(directory_);
  if (!names.ok()) return findings_.damage(names.status().text());
  for (const runtime::Status& fault : faults_) {
    if (qid_ == runtime::Qid{} || !is_supported()) {
      findings_.damage(fault.text());
    } else {
      findings_.note(fault.text() + "; a start writes it again");
    }
  }
  if (!is_supported()) return;
  segments_ = queue::stream::segments_among(names.value());
  read_mark();
  if (segments_.empty()) {
    if (mark_.synced > 0) findings_.damage(directory_ + ": all segments are missing");
    return;
  }
  find_first();
  if (!is_partial && first_ && *first_ < segments_.front().position) {
    findings_.damage(fmt::format("{}: the segments before offset {} are missing", directory_,
                                 segments_.front().offset));
  }
  for (std::size_t index = 0; index < segments_.size(); ++index) {
    if (is_trimmed(index)) {
      findings_.note(path_of(index) + ": retention has removed its messages; the node deletes it");
    } else {
      read_segment(index);
    }
  }
}

void StreamContents::read_mark() {
  const std::string path = directory_ + "/" + queue::stream::kMarkFile;
  const auto content = disk_.read(path);
  if (content.status().code() == runtime::Code::kNotFound) return;
  const auto mark =
      content.ok() ? queue::stream::decode_mark(content.value(), path) : content.status();
  if (!mark.ok()) return findings_.note(mark.status().text() + "; a start ignores it");
  mark_ = mark.value();
}

void StreamContents::find_first() {
  for (std::size_t index = segments_.size(); index-- > 0 && !first_;) {
    const auto content = disk_.read(path_of(index));
    if (!content.ok()) continue;
    StreamSegmentWalk walk(content.value(), segments_[index], synced_in(index));
    while (walk.next() != WalkStep::kEnd) {
      if (walk.state()) first_ = walk.state()->first.position;
    }
  }
}

bool StreamContents::is_trimmed(std::size_t index) const {
  return index + 1 < segments_.size() && segments_[index + 1].position <= first_.value_or(0);
}

void StreamContents::read_segment(std::size_t index) {
  const std::string path = path_of(index);
  const auto content = disk_.read(path);
  if (!content.ok()) return findings_.damage(content.status().text());
  const bool is_last = index + 1 == segments_.size();
  StreamSegmentWalk walk(content.value(), segments_[index], synced_in(index));
  for (WalkStep step = walk.next(); step != WalkStep::kEnd; step = walk.next()) {
    if (step == WalkStep::kRecord) {
      count_ += walk.record().records;
    } else if (walk.at() < content.value().size()) {
      findings_.damage(queue::store::damaged(path, walk.at(), walk.fault()).text());
    } else {
      findings_.damage(fmt::format(
          "{}: the log ends here at position {}, but had reached {}: the file is truncated, or a "
          "segment behind it is missing",
          path, walk.position(), synced_in(index)));
    }
  }
  if (!is_last && walk.position() > synced_in(index)) {
    findings_.damage(path + " overlaps the next segment");
  } else if (walk.torn() > 0) {
    findings_.note(fmt::format("{}: the last write was cut off: {} bytes at {}", path, walk.torn(),
                               walk.at()));
  }
}

void StreamContents::for_each_record(const std::function<void(const Record&)>& visit) {
  for (std::size_t index = 0; index < segments_.size(); ++index) {
    if (is_trimmed(index)) continue;
    const auto content = disk_.read(path_of(index));
    if (!content.ok()) continue;  // read() has reported it
    StreamSegmentWalk walk(content.value(), segments_[index], synced_in(index));
    for (WalkStep step = walk.next(); step != WalkStep::kEnd; step = walk.next()) {
      if (step == WalkStep::kRecord) visit(walk.record());
    }
  }
}

void StreamContents::for_each(const Visit& visit) {
  for_each_record([&](const Record& record) {
    if (record.kind == queue::stream::RecordKind::kMessages) visit_messages(record, visit);
    if (record.kind == queue::stream::RecordKind::kEntries) visit_entries(record, visit);
  });
}

void StreamContents::visit_messages(const Record& chunk, const Visit& visit) {
  queue::store::ByteReader in(chunk.data);
  for (std::uint64_t offset = chunk.offset; !in.at_end(); ++offset) {
    queue::MessageRef message = queue::store::get_content(in);
    if (!message) {
      return findings_.damage(
          fmt::format("{}: the message at offset {} is invalid", directory_, offset));
    }
    visit(json_of_stream_message(std::move(message), offset, chunk));
  }
}

// As for consumers, a batch that its publisher has packed wrongly is one message.
void StreamContents::visit_entries(const Record& chunk, const Visit& visit) {
  const auto give = [&](Octets bytes, std::uint64_t offset) {
    visit(json_of_stream_message(broker::decode_stream_message(bytes, name_), offset, chunk));
  };
  std::vector<std::uint8_t> buffer;
  std::uint64_t offset = chunk.offset;
  Octets rest = chunk.data;
  for (queue::StreamEntry entry; queue::take_stream_entry(rest, entry); offset += entry.records) {
    Octets messages;
    if (!entry.is_batch || !unpack_batch(entry, buffer, messages)) {
      give(entry.data, offset);
      continue;
    }
    queue::store::ByteReader in(messages);
    for (std::uint16_t each = 0; each < entry.records; ++each) {
      give(in.take(in.get<std::uint32_t>()), offset + each);
    }
  }
}

}  // namespace ringtail::ctl
