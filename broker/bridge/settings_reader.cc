#include "broker/bridge/settings_reader.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "broker/runtime/limits.h"

namespace ringtail::broker {

namespace {

constexpr std::size_t kUrisMax = 64;
constexpr std::size_t kQuotedBytesMax = 80;
constexpr double kReconnectDelayMaxS = 86400;

std::string shortened(std::string text) {
  if (text.size() > kQuotedBytesMax) text.replace(kQuotedBytesMax, std::string::npos, "...");
  return text;
}

}  // namespace

SettingsReader::SettingsReader(const Json& object) : object_(object) {
  if (!object.is_object()) fail(fmt::format("expected a JSON object, not {}", object.type_name()));
}

const Json* SettingsReader::find(std::string_view key) {
  known_.emplace(key);
  if (!object_.is_object()) return nullptr;
  const auto found = object_.find(key);
  return found == object_.end() || found->is_null() ? nullptr : &*found;
}

std::string_view SettingsReader::either(std::string_view key, std::string_view former) {
  const bool has_former = find(former) != nullptr;
  return find(key) == nullptr && has_former ? former : key;
}

std::optional<std::string> SettingsReader::name(std::string_view key) {
  const Json* value = find(key);
  if (value == nullptr) return std::nullopt;
  if (value->is_string() &&
      value->get_ref<const std::string&>().size() <= runtime::kShortStringMax) {
    return value->get<std::string>();
  }
  fail_value(key, fmt::format("a string of at most {} bytes", runtime::kShortStringMax));
  return std::nullopt;
}

std::optional<bool> SettingsReader::flag(std::string_view key) {
  const Json* value = find(key);
  if (value == nullptr) return std::nullopt;
  if (value->is_boolean()) return value->get<bool>();
  fail_value(key, "true or false");
  return std::nullopt;
}

std::optional<std::int64_t> SettingsReader::number(std::string_view key, std::int64_t least,
                                                   std::int64_t most) {
  const Json* value = find(key);
  if (value == nullptr) return std::nullopt;
  if (value->is_number_integer() && value->get<double>() >= static_cast<double>(least) &&
      value->get<double>() <= static_cast<double>(most)) {
    return value->get<std::int64_t>();
  }
  fail_value(key, fmt::format("a whole number from {} to {}", least, most));
  return std::nullopt;
}

std::optional<std::string> SettingsReader::choice(std::string_view key,
                                                  std::initializer_list<std::string_view> choices) {
  const Json* value = find(key);
  if (value == nullptr) return std::nullopt;
  if (value->is_string() &&
      std::count(choices.begin(), choices.end(), value->get_ref<const std::string&>()) != 0) {
    return value->get<std::string>();
  }
  fail_value(key, fmt::format("one of {}", fmt::join(choices, ", ")));
  return std::nullopt;
}

std::string SettingsReader::table(std::string_view key) {
  const Json* value = find(key);
  // RabbitMQ exports an empty table as an empty list.
  if (value == nullptr || (value->is_array() && value->empty())) return {};
  auto table = arguments_of_json(*value);
  if (table.ok()) return std::move(table).value();
  fail(fmt::format("{}: {}", key, table.status().text()));
  return {};
}

std::vector<AmqpUri> SettingsReader::uris(std::string_view key) {
  std::vector<AmqpUri> uris;
  const Json* value = find(key);
  if (value == nullptr || value->empty() || value->is_object() || value->size() > kUrisMax) {
    fail(fmt::format("{} is required: a URI, or a list of 1 to {} URIs", key, kUrisMax));
    return uris;
  }
  for (const Json& text : *value) {  // a scalar iterates as itself
    auto uri = parse_amqp_uri(text.is_string() ? text.get<std::string>() : "");
    if (uri.ok()) {
      uris.push_back(std::move(uri).value());
    } else {
      fail(fmt::format("{}: {}", key, uri.status().text()));
    }
  }
  return uris;
}

std::optional<AckMode> SettingsReader::ack_mode() {
  const auto mode = choice("ack-mode", {"on-confirm", "on-publish", "no-ack"});
  if (!mode) return std::nullopt;
  if (*mode == "on-confirm") return AckMode::kOnConfirm;
  return *mode == "on-publish" ? AckMode::kOnPublish : AckMode::kNoAck;
}

std::optional<std::uint64_t> SettingsReader::reconnect_delay_ms() {
  const Json* value = find("reconnect-delay");
  if (value == nullptr) return std::nullopt;
  if (value->is_number() && value->get<double>() >= 0 &&
      value->get<double>() <= kReconnectDelayMaxS) {
    return static_cast<std::uint64_t>(std::ceil(value->get<double>() * 1000));
  }
  fail_value("reconnect-delay", fmt::format("from 0 to {} seconds", kReconnectDelayMaxS));
  return std::nullopt;
}

void SettingsReader::fail(std::string text) {
  if (status_.ok()) status_ = {runtime::Code::kInvalid, std::move(text)};
}

void SettingsReader::fail_value(std::string_view key, std::string_view rule) {
  fail(fmt::format("{} is {}; it must be {}", key, shortened(json_text(*find(key))), rule));
}

runtime::Status SettingsReader::finish() {
  if (!object_.is_object()) return status_;
  // A misspelt key explains the error about the missing one, so it comes first.
  for (const auto& item : object_.items()) {
    if (known_.contains(item.key())) continue;
    return {runtime::Code::kInvalid, fmt::format("unknown key '{}'", shortened(item.key()))};
  }
  return status_;
}

}  // namespace ringtail::broker
