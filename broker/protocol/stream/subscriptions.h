// The subscriptions of one connection of the stream protocol: their credit, their chunks and their
// place in a consumer group.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/protocol/stream/chunk_grants.h"
#include "broker/protocol/stream/client.h"
#include "broker/session/held_bytes.h"

namespace ringtail::broker {

// For listings.
struct StreamSubscriptionInfo {
  std::uint8_t id = 0;
  std::string stream = {};
  // By which the stream knows it.
  runtime::Address address = {};
  std::string tag = {};
  std::vector<std::pair<std::string, std::string>> properties = {};
  std::string group = {};  // empty: none
  std::optional<std::uint32_t> partition = {};
  bool active = true;                        // as it has been told
  std::optional<std::uint32_t> update = {};  // the ConsumerUpdate that awaits its answer
  std::uint32_t credit = 0;                  // chunks
  std::uint64_t consumed = 0;                // messages
};

class StreamSubscriptions {
 public:
  explicit StreamSubscriptions(StreamClient& client) : client_(client) {}

  bool empty() const { return subscriptions_.empty(); }
  void use_deliver_2() { deliver_version_ = 2; }

  void subscribe(const stream::Command& command);
  void unsubscribe(const stream::Command& command);
  void add_credit(const stream::Command& command);
  // Call this at the end of a turn.
  void pass_on_credit();
  // A client's answer to ConsumerUpdate.
  void take_update(const stream::Command& command);

  void on_chunks(std::string_view tag, std::span<const queue::Delivery> chunks);
  void on_activity(std::string_view tag, bool active);
  void on_stream_lost(const StreamSession& session);

  bool has_member(const StreamSession& session, std::string_view group) const;
  // Whether this Unsubscribe is of a group's member, or this answer to a member's deactivation.
  bool ends_turn_in_group(const stream::Command& command) const;
  // Empty: there is no such subscription, or none awaits that answer.
  std::string_view stream_of(std::uint8_t id) const;
  std::string_view stream_of_update(std::uint32_t correlation) const;
  std::vector<StreamSubscriptionInfo> infos() const;

 private:
  struct Subscription : StreamSubscriptionInfo {
    StreamSession* session = nullptr;
    queue::StreamStart start = {};  // as subscribed
    bool credit_due = false;
    // Of a large chunk. The stream gets no credit while it is waiting.
    enum class Grant : std::uint8_t { kNone, kWaiting, kGiven } grant = Grant::kNone;
    CountedBytes counted{};
  };

  // False: the request has been refused.
  bool read_properties(const stream::Command& command, queue::StreamReading& reading);
  Subscription* find(std::string_view tag);
  void remove(std::uint8_t id);
  void want_credit(Subscription& subscription);
  void take_announcement(Subscription& subscription, std::uint32_t size);
  void release_grant(Subscription& subscription);

  StreamClient& client_;
  std::map<std::uint8_t, Subscription> subscriptions_;
  std::vector<std::uint8_t> credit_due_;
  ChunkGrants grants_;
  std::uint32_t last_update_ = 0;
  std::uint16_t deliver_version_ = 1;
};

}  // namespace ringtail::broker
