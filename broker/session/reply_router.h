// Takes direct replies (direct_reply.h) to the sessions that wait for them. One per shard, on its
// thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "broker/queue_client/peers.h"
#include "broker/runtime/shard.h"
#include "broker/session/direct_reply.h"

namespace ringtail::broker {

class ReplyRouter {
 public:
  ReplyRouter(runtime::Shard& shard, std::uint16_t shards, const Peers& peers)
      : shard_(shard), shards_(shards), peers_(peers) {}

  // Returns a new reply name that leads to this session.
  std::string add(const runtime::Address& session);
  void remove(const std::string& name) { sessions_.erase(name); }

  // Sends a message whose routing key is a reply name. False: the name leads to no reachable shard.
  bool send(const runtime::Address& from, const queue::MessageRef& message);
  // The actor that answers a ProbeReply for this name, if it can be reached.
  std::optional<runtime::Address> probe_address(std::string_view name) const;

  // For the DirectReply and ProbeReply letters that arrive at this shard.
  void forward(runtime::LetterPtr reply);
  void answer(runtime::LetterPtr probe);

 private:
  std::optional<ReplyPlace> reachable_place(std::string_view name) const;

  runtime::Shard& shard_;
  const std::uint16_t shards_;
  const Peers& peers_;
  std::unordered_map<std::string, runtime::Address> sessions_;  // by reply name
};

}  // namespace ringtail::broker
