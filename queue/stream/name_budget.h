// Charges a replica's stored offsets and named publishers to its stream, and decides whether the
// stream takes another name. This budget never removes a name or refuses to update one.
#pragma once

#include <cstddef>
#include <string_view>

#include "broker/runtime/memory_account.h"
#include "queue/stream/sealer.h"

namespace ringtail::queue::stream {

// Owned by its StreamQueue.
class NameBudget {
 public:
  NameBudget(runtime::MemoryPool& pool, std::string_view vhost) : account_(pool, vhost) {}

  void charge(const LogState& state) { charge(state.publishers.bytes() + state.offsets.bytes()); }
  void charge(const Sealer& sealer) {
    charge(sealer.name_bytes(Names::kPublishers) + sealer.name_bytes(Names::kOffsets));
  }

  bool admits(const Sealer& sealer, Names which, std::string_view name) {
    if (name.empty() || sealer.name(which, name)) return true;
    const std::size_t row = NameTable::size_of(name);
    // A table that is about full makes its own room, by forgetting its least recently used names.
    if (sealer.name_bytes(which) + row > kNameTableBytesMax / 8 * 7) return true;
    charge(sealer);
    return account_.room() >= kTables * row;
  }

  const runtime::MemoryPool& pool() const { return account_.pool(); }

 private:
  // A master has each name in its log and in its sealer, and any replica may become the master.
  static constexpr std::size_t kTables = 2;

  void charge(std::size_t table_bytes) { account_.set(kTables * table_bytes); }

  runtime::MemoryAccount account_;
};

}  // namespace ringtail::queue::stream
