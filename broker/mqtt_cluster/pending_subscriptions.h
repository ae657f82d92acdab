// The subscriptions that this node's clients have asked for and that are not in force yet.
//
// A subscription takes a write of the metadata. An application that subscribes on one connection
// and at once publishes on another would miss its own message, so a matching publish waits for a
// moment. This is best effort: only SUBACK is a guarantee. One actor on each shard.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/shard.h"

namespace ringtail::broker {

// Neither leaves its node.
inline constexpr runtime::LetterKind kSubscriptionChanged = runtime::kBrokerLetters + 0xE0;
inline constexpr runtime::LetterKind kSubscriptionSettled = runtime::kBrokerLetters + 0xE1;

class PendingSubscriptions final : public runtime::Actor {
 public:
  PendingSubscriptions(runtime::Shard& shard, std::uint16_t shards);
  ~PendingSubscriptions() override;

  bool empty() const { return pending_.empty(); }
  void begin(std::uint64_t connection, const std::string& vhost, std::string_view filter);
  // Ends all those of the connection.
  void end(std::uint64_t connection);
  // True: one matches, and `publisher` gets kSubscriptionSettled when it ends or takes too long.
  bool await(const runtime::Address& publisher, std::string_view vhost, std::string_view topic);
  void receive(runtime::LetterPtr letter) noexcept override;

 private:
  struct Subscription {
    std::uint64_t connection = 0;
    std::string vhost = {};
    std::string filter = {};  // empty: the connection's have ended
    std::uint64_t deadline_ms = 0;
    std::vector<runtime::Address> publishers = {};
  };
  struct Change;

  void announce(const Subscription& change);
  void apply(Subscription change);
  // Also those that are overdue.
  void settle(std::uint64_t connection);

  runtime::Shard& shard_;
  const std::uint16_t shards_;
  const runtime::Address address_;
  std::vector<Subscription> pending_;
  std::unique_ptr<runtime::Timer> timer_;
};

}  // namespace ringtail::broker
