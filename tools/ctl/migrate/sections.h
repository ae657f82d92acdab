// The sections of a definitions file: how their objects are identified, named and compared.
#pragma once

#include <array>
#include <string>

#include "tools/ctl/api.h"

namespace ringtail::ctl::migrate {

struct Section {
  const char* key;
  const char* noun;
  // Members that identify an object, and those that must be equal in both brokers. Null fills up.
  std::array<const char*, 6> identity;
  std::array<const char*, 5> compared = {};
};

inline constexpr Section kUsers{"users", "user", {"name"}, {"password_hash", "tags", "limits"}};
inline constexpr Section kVhosts{
    "vhosts", "vhost", {"name"}, {"default_queue_type", "protected_from_deletion"}};
inline constexpr Section kPermissions{
    "permissions", "permissions of", {"vhost", "user"}, {"configure", "write", "read"}};
inline constexpr Section kTopicPermissions{
    "topic_permissions", "topic permissions of", {"vhost", "user", "exchange"}, {"write", "read"}};
inline constexpr Section kGlobalParameters{
    "global_parameters", "global parameter", {"name"}, {"value"}};
inline constexpr Section kParameters{
    "parameters", "parameter", {"vhost", "component", "name"}, {"value"}};
inline constexpr Section kPolicies{
    "policies", "policy", {"vhost", "name"}, {"pattern", "apply-to", "priority", "definition"}};
inline constexpr Section kExchanges{"exchanges",
                                    "exchange",
                                    {"vhost", "name"},
                                    {"type", "durable", "auto_delete", "internal", "arguments"}};
inline constexpr Section kQueues{
    "queues", "queue", {"vhost", "name"}, {"durable", "auto_delete", "arguments"}};
inline constexpr Section kBindings{
    "bindings",
    "binding",
    {"vhost", "source", "destination", "destination_type", "routing_key", "arguments"}};

// Each may refer to objects of the earlier ones.
inline constexpr std::array kSectionsInOrder = {
    &kUsers,      &kVhosts,   &kPermissions, &kTopicPermissions, &kGlobalParameters,
    &kParameters, &kPolicies, &kExchanges,   &kQueues,           &kBindings};

// Unique among the objects of all sections.
std::string identity_of(const Section& section, const Json& object);
// "queue 'orders' in vhost 'shop'".
std::string subject_of(const Section& section, const Json& object);
// Empty if the objects are equivalent. It quotes neither password hashes nor parameters' values.
std::string difference_of(const Section& section, const Json& source, const Json& destination);

}  // namespace ringtail::ctl::migrate
