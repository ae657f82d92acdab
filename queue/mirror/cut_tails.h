// What copies of queues had that is not of the queue's history: publishes that were never committed
// and are not of the new master's log, and what a disk has that the master never had. It is never
// merged, and kept aside for who wants to look: a file for each cut, which nothing but
// `ringtail-dump` reads (docs/operate/queue-recovery.md; docs/FORMATS.md, "Cut tails").
//
//   cut = "RTCUTTL1" version:long epoch:longlong time:longlong vhost-size:short vhost
//         name-size:short name crc:long journal
//
// `time` is in milliseconds since 1970. The journal (queue/store/journal/journal_format.h) has
// number 0 and one batch of publish records.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "broker/runtime/disk_calls.h"
#include "broker/runtime/status.h"
#include "cluster/metadata/records.h"
#include "queue/store/message_codec.h"
#include "queue/store/store_shard.h"

namespace ringtail::queue {

// What is kept of them, in octets, by each shard; then the oldest go.
inline constexpr std::uint64_t kCutTailsOctets = 64U << 20;

struct CutTailHeader {
  std::uint64_t epoch = 0;  // of the master by whose log it was cut
  std::uint64_t time_ms = 0;
  std::string vhost;
  std::string name;
};
void put_cut_tail_header(store::ByteBuffer& out, const CutTailHeader& header);
// `size`: how long it is; the journal stands behind it.
runtime::Result<CutTailHeader> read_cut_tail_header(std::span<const std::uint8_t> content,
                                                    const std::string& file, std::size_t& size);

// One per shard, on its thread; outlives its mirrored queues.
class CutTails {
 public:
  explicit CutTails(store::StoreShard& stores, std::uint64_t limit = kCutTailsOctets);
  CutTails(const CutTails&) = delete;
  CutTails& operator=(const CutTails&) = delete;

  // Writes the persistent ones of these, which ascend by number, to a file of their own. The log
  // says where; nothing waits for it.
  void keep(const cluster::metadata::QueueRecord& record,
            const std::vector<store::StoredMessage>& messages);
  // Of those that are there, as it knows.
  std::uint64_t octets() const { return octets_; }

 private:
  class Folder;

  store::StoreShard& stores_;
  const runtime::LaneState<Folder> folder_;
  std::uint64_t octets_ = 0;
  std::uint64_t last_ = 0;
  const runtime::Alive alive_;
};

}  // namespace ringtail::queue
