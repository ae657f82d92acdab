// A session's subscriptions, their form as bindings, and which of them a message matches.
//
// Routing keys cannot express every topic filter, so a binding may select too much. The filter
// decides at delivery.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/codec/mqtt/packets.h"
#include "cluster/metadata/records.h"

namespace ringtail::broker {

struct MqttSubscription {
  // `acknowledged`: the binding leads to the queue for QoS 1 and 2.
  static MqttSubscription of(const cluster::metadata::BindingRecord& binding, bool acknowledged);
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
  const auto& entries() const { return entries_; }
  const Entry* find(std::string_view filter) const;
  void set(const MqttSubscription& subscription);
  void erase(std::string_view filter);
  bool has_no_local() const { return no_local_ > 0; }
  // Without the shared subscriptions, which have queues of their own.
  Match match(const Candidate& message) const;

 private:
  using Entries = std::map<std::string, Entry, std::less<>>;

  Entries entries_;
  std::vector<const Entries::value_type*> inexact_;  // those that a look-up by topic may miss
  std::uint32_t no_local_ = 0;
};

}  // namespace ringtail::broker
