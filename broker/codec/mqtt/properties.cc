#include "broker/codec/mqtt/properties.h"

#include "broker/codec/mqtt/topics.h"

namespace ringtail::mqtt {

namespace {

enum class Shape : std::uint8_t {
  kUnknown,
  kByte,
  kTwoBytes,
  kFourBytes,
  kVarint,
  kText,
  kBinary,
  kPair
};

template <typename... Places>
constexpr unsigned in(Places... places) {
  return (0U | ... | (1U << static_cast<unsigned>(places)));
}

struct PropertyRule {
  Shape shape = Shape::kUnknown;
  unsigned places = 0;
  bool nonzero = false;
};

constexpr PropertyRule rule_of(PropertyId id) {
  using enum PropertyPlace;
  switch (id) {
    case PropertyId::kPayloadFormat:
      return {Shape::kByte, in(kWill, kPublish)};
    case PropertyId::kMessageExpiry:
      return {Shape::kFourBytes, in(kWill, kPublish)};
    case PropertyId::kContentType:
    case PropertyId::kResponseTopic:
      return {Shape::kText, in(kWill, kPublish)};
    case PropertyId::kCorrelationData:
      return {Shape::kBinary, in(kWill, kPublish)};
    case PropertyId::kSubscriptionIdentifier:
      return {Shape::kVarint, in(kSubscribe), true};
    case PropertyId::kSessionExpiry:
      return {Shape::kFourBytes, in(kConnect, kDisconnect)};
    case PropertyId::kAssignedClientId:
      return {Shape::kText};
    case PropertyId::kServerKeepAlive:
      return {Shape::kTwoBytes};
    case PropertyId::kAuthenticationMethod:
      return {Shape::kText, in(kConnect)};
    case PropertyId::kAuthenticationData:
      return {Shape::kBinary, in(kConnect)};
    case PropertyId::kRequestProblemInformation:
    case PropertyId::kRequestResponseInformation:
      return {Shape::kByte, in(kConnect)};
    case PropertyId::kWillDelay:
      return {Shape::kFourBytes, in(kWill)};
    case PropertyId::kServerReference:
      return {Shape::kText, in(kDisconnect)};
    case PropertyId::kReasonString:
      return {Shape::kText, in(kAcknowledgement, kDisconnect)};
    case PropertyId::kReceiveMaximum:
      return {Shape::kTwoBytes, in(kConnect), true};
    case PropertyId::kTopicAliasMaximum:
      return {Shape::kTwoBytes, in(kConnect)};
    case PropertyId::kTopicAlias:
      return {Shape::kTwoBytes, in(kPublish)};
    case PropertyId::kUserProperty:
      return {Shape::kPair, ~0U};
    case PropertyId::kMaximumPacketSize:
      return {Shape::kFourBytes, in(kConnect), true};
  }
  return {};
}

constexpr std::size_t size_of(Shape shape) {
  return shape == Shape::kByte ? 1 : shape == Shape::kTwoBytes ? 2 : 4;
}

}  // namespace

bool PropertyWalk::next(Property& property) {
  if (in_.at_end()) return false;
  const std::string_view before = in_.rest();
  property = {};
  property.id = static_cast<PropertyId>(in_.u8());
  switch (rule_of(property.id).shape) {
    case Shape::kUnknown:
      in_.fail(malformed("a property is unknown, or is one that only a server sends"));
      break;
    case Shape::kByte:
      property.number = in_.u8();
      break;
    case Shape::kTwoBytes:
      property.number = in_.u16();
      break;
    case Shape::kFourBytes:
      property.number = in_.u32();
      break;
    case Shape::kVarint:
      property.number = in_.varint();
      break;
    case Shape::kPair:
      property.name = in_.text();
      [[fallthrough]];
    case Shape::kText:
      property.text = in_.text();
      break;
    case Shape::kBinary:
      property.text = in_.binary();
      break;
  }
  property.encoded = before.substr(0, before.size() - in_.rest().size());
  return !in_.fault();
}

Fault check_properties(std::string_view properties, PropertyPlace place) {
  PropertyWalk walk(properties);
  std::uint64_t seen = 0;
  for (Property property; walk.next(property);) {
    const PropertyRule rule = rule_of(property.id);
    const std::uint64_t bit = std::uint64_t{1} << static_cast<unsigned>(property.id);
    if (property.id == PropertyId::kSubscriptionIdentifier && place == PropertyPlace::kPublish) {
      return protocol_error("a client's PUBLISH has a subscription identifier");
    }
    if ((rule.places & in(place)) == 0) return malformed("a property is not valid in this packet");
    if ((seen & bit) != 0 && rule.shape != Shape::kPair)
      return protocol_error("a property is repeated");
    if (rule.nonzero && property.number == 0) return protocol_error("a property must not be 0");
    if (rule.shape == Shape::kByte && property.number > 1) {
      return protocol_error("a property must be 0 or 1");
    }
    if (property.id == PropertyId::kResponseTopic && !is_topic_name(property.text)) {
      return protocol_error("the response topic is empty or contains a wildcard");
    }
    seen |= bit;
  }
  return walk.fault();
}

std::optional<Property> find_property(std::string_view properties, PropertyId id) {
  PropertyWalk walk(properties);
  for (Property property; walk.next(property);) {
    if (property.id == id) return property;
  }
  return std::nullopt;
}

std::optional<std::uint32_t> number_property(std::string_view properties, PropertyId id) {
  if (properties.empty()) return std::nullopt;
  const std::optional<Property> found = find_property(properties, id);
  return found ? std::optional(found->number) : std::nullopt;
}

void append_property(std::string& out, PropertyId id, std::uint32_t number) {
  out += static_cast<char>(id);
  const Shape shape = rule_of(id).shape;
  shape == Shape::kVarint ? append_varint(out, number) : append_number(out, number, size_of(shape));
}

void append_property(std::string& out, PropertyId id, std::string_view text) {
  out += static_cast<char>(id);
  append_binary(out, text);
}

void append_user_property(std::string& out, std::string_view name, std::string_view value) {
  append_property(out, PropertyId::kUserProperty, name);
  append_binary(out, value);
}

}  // namespace ringtail::mqtt
