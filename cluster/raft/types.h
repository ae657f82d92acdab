// What the parts of cluster/raft say to each other: entries, servers, configurations.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/ids.h"
#include "broker/runtime/status.h"

namespace ringtail::cluster::raft {

using Term = std::uint64_t;
using Index = std::uint64_t;  // of an entry; the first one is 1

enum class EntryKind : std::uint8_t {
  kCommand = 1,
  kBarrier = 2,
  kChange = 3,  // its payload is a configuration
};

constexpr bool is_entry_kind(std::uint32_t value) {
  return value >= static_cast<std::uint32_t>(EntryKind::kCommand) &&
         value <= static_cast<std::uint32_t>(EntryKind::kChange);
}

// An entry whose bytes belong to somebody else.
struct EntryView {
  Term term = 0;
  EntryKind kind = EntryKind::kCommand;
  std::string_view payload;
};

struct StoredEntry {
  Term term = 0;
  EntryKind kind = EntryKind::kCommand;
  std::string payload;
};

// The last entry of a log. The greater one is the more up to date (Raft paper 5.4.1).
struct LogEnd {
  Term term = 0;
  Index index = 0;
  friend auto operator<=>(const LogEnd&, const LogEnd&) = default;
};

enum class Role : std::uint8_t {
  kStandby = 0,  // gets the log, has no vote
  kVoter = 1,
  kSpare = 2,  // neither
};

struct Server {
  runtime::NodeId id;   // never 0
  std::string address;  // as its owner writes it; libraft wants no two servers to have the same
  Role role = Role::kVoter;
  friend bool operator==(const Server&, const Server&) = default;
};

using Configuration = std::vector<Server>;

inline constexpr std::size_t kMaxServers = 64;
inline constexpr std::size_t kMaxAddressBytes = 512;

// libraft's own encoding, since it is what lies in the log as the payload of kChange.
std::string encode_configuration(const Configuration& configuration);
// kInvalid: libraft would read beyond its end, or refuse it. `bytes` may come from anywhere.
runtime::Result<Configuration> decode_configuration(std::string_view bytes);

using RaftBuffer = std::unique_ptr<std::uint8_t[]>;
RaftBuffer make_raft_buffer(std::size_t size);  // never null; not initialised

// A snapshot that was read: what it stands for, and its payload.
struct StoredSnapshot {
  Index index = 0;
  Term term = 0;
  Index configuration_index = 0;
  std::string configuration;  // encoded
  RaftBuffer payload;
  std::size_t payload_size = 0;
  bool installed = false;  // it came from another node

  std::string_view text() const {
    return {reinterpret_cast<const char*>(payload.get()), payload_size};
  }
};

}  // namespace ringtail::cluster::raft
