// Raft's messages as bytes, and back (docs/FORMATS.md, "Raft"; cluster/raft/raft.proto).
// Decoding is total: what a peer sends is a message that libraft can take, or kInvalid.
#pragma once

#include <string>
#include <string_view>

#include "broker/runtime/bytes.h"
#include "cluster/raft/messages.h"
#include "cluster/raft/transport.h"

namespace ringtail::cluster::raft {

struct Encoded {
  std::string header;
  runtime::Bytes body;
};

// The body of a SnapshotPart is left to the caller.
Encoded encode_message(const Message& message);
void send_message(Transport& transport, runtime::NodeId to, const Message& message);

runtime::Result<Message> decode_message(runtime::NodeId from, std::string_view header,
                                        std::string_view body);

}  // namespace ringtail::cluster::raft
