// Watches the free space of the data directory's disk and tells every shard when it crosses
// disk_free_limit: below it publishers are blocked, consumers go on, and above it all goes on.
// Before that it gives up the kept messages of deleted queues, shrinks the journals, and has
// the largest queues held (holds/hold_monitor.h). Lives on shard 0.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "broker/queue_client/letter_kinds.h"
#include "broker/runtime/disk_calls.h"
#include "broker/runtime/timer.h"

namespace ringtail::broker {

class BrokerShard;

// A shard's share of the free space above disk_free_limit.
struct DiskHeadroom : runtime::Letter {
  explicit DiskHeadroom(std::uint64_t share) : Letter(kDiskHeadroom), bytes(share) {}
  std::uint64_t bytes;
};

class DiskMonitor {
 public:
  // Looks once, so that a node that starts on a full disk takes nothing from its first client.
  DiskMonitor(BrokerShard& broker_shard, std::uint16_t shards);
  ~DiskMonitor();

  // In the place of the configured limit, in bytes, until the node stops. Looks at once.
  void set_limit(std::uint64_t limit);
  std::uint64_t limit() const { return limit_; }

 private:
  void check();
  void checked(const runtime::Result<std::uint64_t>& free);
  void judge(std::uint64_t free);
  std::uint64_t make_room(std::uint64_t free);
  void tell_shards();
  void tell_headroom(std::uint64_t free);
  std::uint64_t next_check_ms(std::uint64_t free) const;

  BrokerShard& broker_shard_;
  const std::uint16_t shards_;
  std::uint64_t limit_;
  bool alarm_ = false;
  bool blind_ = false;                 // the last look failed; the alarm stays as it was
  std::optional<std::uint64_t> free_;  // at the last look
  std::uint64_t freed_before_ = 0;     // DeletedQueues::freed_bytes() when that look began
  std::uint64_t total_ = 0;            // the size of the disk; 0: unknown
  std::uint64_t headroom_;             // what the shards were last told
  std::unique_ptr<runtime::Timer> timer_;
  runtime::DiskCalls calls_;
  const runtime::Alive alive_;
};

}  // namespace ringtail::broker
