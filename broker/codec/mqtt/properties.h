// The properties of MQTT 5.0 (section 2.2.2). They stay encoded, without their length.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/codec/mqtt/wire.h"

namespace ringtail::mqtt {

enum class PropertyId : std::uint8_t {
  kPayloadFormat = 1,
  kMessageExpiry = 2,
  kContentType = 3,
  kResponseTopic = 8,
  kCorrelationData = 9,
  kSubscriptionIdentifier = 11,
  kSessionExpiry = 17,
  kAssignedClientId = 18,
  kServerKeepAlive = 19,
  kAuthenticationMethod = 21,
  kAuthenticationData = 22,
  kRequestProblemInformation = 23,
  kWillDelay = 24,
  kRequestResponseInformation = 25,
  kServerReference = 28,
  kReasonString = 31,
  kReceiveMaximum = 33,
  kTopicAliasMaximum = 34,
  kTopicAlias = 35,
  kUserProperty = 38,
  kMaximumPacketSize = 39,
};

// Where a client sends properties.
enum class PropertyPlace : std::uint8_t {
  kConnect,
  kWill,
  kPublish,
  kAcknowledgement,
  kSubscribe,
  kUnsubscribe,
  kDisconnect,
};

struct Property {
  PropertyId id = {};
  std::uint32_t number = 0;
  std::string_view name;     // of a user property
  std::string_view text;     // a string, binary data, or a user property's value
  std::string_view encoded;  // all of it
};

class PropertyWalk {
 public:
  explicit PropertyWalk(std::string_view properties) : in_(properties) {}
  // False at the end and at a fault.
  bool next(Property& property);
  const Fault& fault() const { return in_.fault(); }

 private:
  Reader in_;
};

// Checks that a client may send these here, each once and with a legal value.
Fault check_properties(std::string_view properties, PropertyPlace place);
std::optional<Property> find_property(std::string_view properties, PropertyId id);
std::optional<std::uint32_t> number_property(std::string_view properties, PropertyId id);

void append_property(std::string& out, PropertyId id, std::uint32_t number);
void append_property(std::string& out, PropertyId id, std::string_view text);
void append_user_property(std::string& out, std::string_view name, std::string_view value);

}  // namespace ringtail::mqtt
