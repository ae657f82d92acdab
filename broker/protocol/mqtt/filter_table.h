// A session's subscriptions, their form as bindings, and which of them a message matches.
//
// Routing keys cannot express every topic filter, so a binding may select too much. The filter
// decides at delivery.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/codec/mqtt/packets.h"
#include "broker/session/held_bytes.h"
#include "cluster/metadata/records.h"

namespace ringtail::broker {

struct MqttSubscription {
  // `acknowledged`: the binding leads to the queue for QoS 1 and 2. Any client that may bind the
  // queue can have written it, so a recorded filter counts only if it belongs to the binding's key,
  // and a shared subscription only tells what to ask for. None: it is no subscription.
  static std::optional<MqttSubscription> of(const cluster::metadata::BindingRecord& binding,
                                            bool acknowledged);
  // Its routing key and arguments. A shared subscription has one that selects nothing, as a record.
  void describe(cluster::metadata::BindingRecord& binding) const;

  std::string filter;
  mqtt::SubscriptionOptions options = {};
};

class MqttFilterTable {
 public:
  struct Entry {
    mqtt::SubscriptionOptions options;
    bool moved = false;  // its QoS has changed, so both queues may have messages for it
  };
  // The options of all matching subscriptions together.
  struct Match {
    bool any = false;
    bool elsewhere = false;  // the session's other queue delivers the message
    bool retain_as_published = false;
    std::uint8_t qos = 0;
    std::vector<std::uint32_t> identifiers = {};

    void add(const mqtt::SubscriptionOptions& options);
  };
  struct Candidate {
    std::string_view topic;
    bool converted = false;     // the topic was made from a routing key
    bool own = false;           // this client has published it
    bool acknowledged = false;  // it comes from the queue for QoS 1 and 2
  };

  std::size_t size() const { return entries_.size(); }
  // The length of all filters together.
  std::size_t text_bytes() const { return text_bytes_; }
  const auto& entries() const { return entries_; }
  const Entry* find(std::string_view filter) const;
  void set(const MqttSubscription& subscription);
  void erase(std::string_view filter);
  bool has_no_local() const { return no_local_ > 0; }
  // Without the shared subscriptions, which have queues of their own.
  Match match(const Candidate& message) const;

 private:
  using Entries = std::map<std::string, Entry, std::less<>>;

  void count(std::string_view filter, bool added);

  Entries entries_;
  // The unshared filters that have dots, with slashes in their place. A routing key cannot tell the
  // two apart.
  std::multimap<std::string, const Entry*, std::less<>> dotted_;
  CountedBytes counted_;
  std::size_t text_bytes_ = 0;
  std::uint32_t wildcards_ = 0;  // unshared filters that have one
  std::uint32_t no_local_ = 0;
};

}  // namespace ringtail::broker
