// Keeps MQTT client ids unique in the cluster, without a write to the metadata. Each node knows its
// own clients, and a new connection asks all nodes to evict an earlier one.
//
// A connection sends kClaimClientId and gets kClientIdFree. It gets kEvictClientId when it must
// end, and sends kReleaseClientId when it has ended. An unreachable node is not waited for: the
// exclusive consumer of a stored session keeps two connections from using it at once. An actor on
// shard 0.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "broker/mqtt_cluster/letters.h"
#include "broker/queue_client/peers.h"
#include "broker/runtime/shard.h"

namespace ringtail::broker {

class ClientIds final : public runtime::Actor {
 public:
  ClientIds(runtime::Shard& shard, const Peers& peers);
  ~ClientIds() override;

  // Of the one on the same node as `client`.
  static runtime::Address address_for(const runtime::Address& client);
  void receive(runtime::LetterPtr letter) noexcept override;

 private:
  // A claim, or an eviction for another node, that waits for connections and nodes.
  struct Eviction {
    runtime::Address asker;
    std::uint64_t askers_request = 0;
    std::uint64_t request = 0;
    std::uint64_t deadline_ms = 0;
    std::vector<runtime::Address> awaited = {};
  };
  using Evictions = std::unordered_multimap<std::string, Eviction>;

  void evict(const ClientIdLetter& letter);
  void note_reply(const ClientIdLetter& letter);
  Evictions::iterator finish_if_done(Evictions::iterator eviction);
  void check_deadlines();
  void post(const runtime::Address& to, BrokerLetterKind kind, const std::string& key,
            std::uint64_t request);

  runtime::Shard& shard_;
  const Peers& peers_;
  const runtime::Address address_;
  std::unordered_multimap<std::string, runtime::Address> holders_;
  Evictions evictions_;
  std::uint64_t last_request_;
  std::unique_ptr<runtime::Timer> timer_;
};

}  // namespace ringtail::broker
