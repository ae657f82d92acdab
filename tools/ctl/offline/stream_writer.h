// Writes a new directory for a stream from the records of a damaged one. Messages keep their
// offsets and times, so the offsets of unreadable ones are skipped.
#pragma once

#include <string>

#include "queue/stream/log/directory.h"
#include "queue/stream/log/log_state.h"

namespace ringtail::ctl {

class StreamWriter {
 public:
  // `directory` exists and is empty.
  StreamWriter(std::string directory, queue::store::QueueIdentity identity);

  // The readable records of the old log, in order.
  void add(const queue::stream::Record& record);
  // Returns the first failure of any write.
  runtime::Status finish();

 private:
  void begin_segment();
  void skip_to(std::uint64_t offset);
  void append_checkpoint(queue::stream::RecordKind kind);
  // Sets its position, and the size and checksum of `changes`.
  void append(queue::stream::Record record, queue::stream::Octets changes);
  void write(const std::string& name, queue::stream::Octets content);

  const std::string directory_;
  const queue::store::QueueIdentity identity_;
  queue::stream::LogState old_;
  queue::stream::LogState new_;
  std::uint64_t epoch_ = 0;
  bool segment_is_due_ = true;
  queue::stream::Landmark segment_;
  queue::store::ByteBuffer content_;  // of `segment_`
  runtime::Status status_;
};

}  // namespace ringtail::ctl
