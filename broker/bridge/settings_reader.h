// Reads the JSON object that defines a shovel or a federation upstream. It keeps the first error,
// and refuses keys that were never asked for. A null value counts as absent.
//
// Every node must be able to run what is stored. Values that release 0.2.0 refuses are therefore
// accepted only from runtime::kLossProtectionLevel on.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/bridge/amqp_uri.h"
#include "broker/bridge/relay.h"
#include "broker/message/json_table.h"
#include "broker/runtime/feature_level.h"

namespace ringtail::broker {

// 5 and 5.0 are, as JSON does not tell them apart.
bool is_whole_number(const Json& value);

class SettingsReader {
 public:
  // `object` must outlive the reader.
  SettingsReader(const Json& object, runtime::FeatureLevel level);

  runtime::FeatureLevel level() const { return level_; }

  // Null if it is absent.
  const Json* find(std::string_view key);
  // `key`, or `former` if only that older name of the setting is present.
  std::string_view either(std::string_view key, std::string_view former);

  // At most 255 bytes.
  std::optional<std::string> name(std::string_view key);
  std::optional<bool> flag(std::string_view key);
  std::optional<std::int64_t> number(std::string_view key, std::int64_t least, std::int64_t most);
  // From 0; a larger value than `most` counts as `most`.
  std::optional<std::int64_t> capped(std::string_view key, std::int64_t most);
  // The same where 0 is no possible value, and counts as absent.
  std::optional<std::int64_t> positive(std::string_view key, std::int64_t most);
  // An empty string counts as absent.
  std::optional<std::string> choice(std::string_view key,
                                    std::initializer_list<std::string_view> choices);
  // An encoded field table; empty if it is absent.
  std::string table(std::string_view key);
  // One URI or a list of them. It is required.
  std::vector<AmqpUri> uris(std::string_view key);
  std::optional<AckMode> ack_mode();
  // A negative delay counts as 0.
  std::optional<std::uint64_t> reconnect_delay_ms();

  // The value of `key` is one that release 0.2.0 refuses.
  void mark_extended(std::string_view key);
  void fail(std::string text);
  // Names the value, so it is not for those that may hold a password.
  void fail_value(std::string_view key, std::string_view rule);
  runtime::Status finish();

 private:
  const Json& object_;
  const runtime::FeatureLevel level_;
  std::set<std::string, std::less<>> known_;
  runtime::Status status_;
};

}  // namespace ringtail::broker
