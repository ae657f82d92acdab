// Sends letters between the BrokerShards of one node.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "broker/queue_client/letter_kinds.h"
#include "broker/runtime/shard.h"

namespace ringtail::broker {

inline void post_to_shard(runtime::Shard& from, runtime::ShardId to, runtime::LetterPtr letter) {
  from.post(broker_address(from.node(), from.id()), broker_address(from.node(), to),
            std::move(letter));
}

// Sends a Letter made from `arguments` to each of the node's data shards.
template <typename Letter, typename... Arguments>
void post_to_shards(runtime::Shard& from, std::uint16_t shards, const Arguments&... arguments) {
  for (std::uint16_t i = 0; i < shards; ++i) {
    post_to_shard(from, runtime::ShardId{i}, std::make_unique<Letter>(arguments...));
  }
}

}  // namespace ringtail::broker
