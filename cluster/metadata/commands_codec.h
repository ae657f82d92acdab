// Entries of the log and snapshots as bytes (commands.proto), and back. Decoding is total: what is
// not such bytes is kCorrupt, and says why.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/status.h"
#include "cluster/metadata/commands.h"
#include "cluster/metadata/saved_state.h"

namespace ringtail::cluster::metadata {

// Commands of one node in order; see Store::accept for the numbers.
struct Proposal {
  NodeId node;
  Life life = 0;
  std::uint64_t first_request = 0;
  std::uint64_t oldest_request = 0;
  std::vector<Command> commands = {};
};

std::string encode(const Proposal& proposal);
runtime::Result<Proposal> decode_proposal(std::string_view bytes);

// The largest command that a client may cause. It has to reach the other nodes well before it is
// proposed again (runtime::kProposalAgainMs). Larger ones that a log already has are applied.
inline constexpr std::size_t kCommandBytesMax = std::size_t{4} * 1024 * 1024;
// The bytes that the command takes in a proposal.
std::size_t encoded_size(const Command& command);
// kInvalid, naming both numbers, when `bytes` is above kCommandBytesMax.
runtime::Status check_command_size(std::size_t bytes);

std::string encode(const SavedState& state);
// A state of this record alone. States joined are one (commands.proto).
std::string encode_alone(const ExchangeRecord& record);
std::string encode_alone(const QueueRecord& record);
std::string encode_alone(const BindingRecord& record);
runtime::Result<SavedState> decode_state(std::string_view bytes);

}  // namespace ringtail::cluster::metadata
