// Requests to the management API of either broker, and reading the JSON that it returns.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "broker/runtime/migration_names.h"
#include "broker/runtime/status.h"
#include "tools/ctl/api.h"

namespace ringtail::ctl::migrate {

inline constexpr std::uint32_t kRequestTimeoutMs = 20'000;
inline constexpr std::uint32_t kDefinitionsTimeoutMs = 600'000;

// The JSON of a successful response, null without a body. kNotFound: 404. kInvalid: the broker
// refuses the request. Any other failure may pass. The text is one line.
runtime::Result<Json> request(Api& api, const char* method, const std::string& path,
                              const Json& body = {}, std::uint32_t timeout_ms = kRequestTimeoutMs);

// For an Api that passes requests on: whether another node may give a better reply, and the line
// of an error that names the failure.
bool reply_may_pass(const Reply& reply);
std::string failure_text(const runtime::Status& status);

// The queues and exchanges that a migration creates for itself. They are never migrated.
inline bool is_temporary(std::string_view name) {
  return name.starts_with(runtime::kMigrationPrefix);
}

// A queue, exchange or policy.
struct Name {
  std::string vhost;
  std::string name;

  auto operator<=>(const Name&) const = default;  // NOLINT(modernize-use-nullptr)
};

Name name_of(const Json& object);
// "'orders' in vhost 'shop'", without control characters.
std::string describe(const Name& name);
// The rows of a listing, which must outlive the result.
std::map<Name, const Json*> by_name(const Json& rows);

// Members that are absent or have another type count as empty, none and false.
std::string text_at(const Json& object, const char* key);
std::optional<std::uint64_t> count_at(const Json& object, const char* key);
bool flag_at(const Json& object, const char* key);

// `flags`: the rows of /api/feature-flags.
bool is_flag_enabled(const Json& flags, std::string_view name);

// Of a row of /api/queues: the argument x-KEY, or else the policies' KEY, or else null.
const Json& queue_setting(const Json& queue, const char* key);
bool has_length_limit(const Json& queue);
bool rejects_when_full(const Json& queue);

// Equality without regard to the order of members. Empty lists, empty objects and null are equal.
bool equivalent(const Json& a, const Json& b);

// 1234567 -> "1,234,567".
std::string grouped(std::uint64_t number);
// "1 queue", "2 queues".
std::string counted(std::uint64_t number, std::string_view noun);

}  // namespace ringtail::ctl::migrate
