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

bool is_whole_number(const Json& value) {
  return value.is_number() && std::trunc(value.get<double>()) == value.get<double>();
}

SettingsReader::SettingsReader(const Json& object, runtime::FeatureLevel level)
    : object_(object), level_(level) {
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
  if (is_whole_number(*value) && value->get<double>() >= static_cast<double>(least) &&
      value->get<double>() <= static_cast<double>(most)) {
    if (value->is_number_float()) mark_extended(key);
    return value->get<std::int64_t>();
  }
  fail_value(key, fmt::format("a whole number from {} to {}", least, most));
  return std::nullopt;
}

std::optional<std::int64_t> SettingsReader::capped(std::string_view key, std::int64_t most) {
  const Json* value = find(key);
  if (value == nullptr || !value->is_number() ||
      value->get<double>() <= static_cast<double>(most)) {
    return number(key, 0, most);
  }
  mark_extended(key);
  return most;
}

std::optional<std::int64_t> SettingsReader::positive(std::string_view key, std::int64_t most) {
  const auto value = capped(key, most);
  if (value != 0) return value;
  mark_extended(key);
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
  *value == "" ? mark_extended(key)
               : fail_value(key, fmt::format("one of {}", fmt::join(choices, ", ")));
  return std::nullopt;
}

std::string SettingsReader::table(std::string_view key) {
  const Json* value = find(key);
  // RabbitMQ exports an empty table as an empty list.
  if (value == nullptr || (value->is_array() && value->empty())) return {};
  Json entries = *value;
  if (entries.is_object() &&
      std::erase_if(entries.get_ref<Json::object_t&>(),
                    [](const auto& entry) { return entry.second.is_null(); }) > 0) {
    mark_extended(key);
  }
  auto table = arguments_of_json(entries);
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
      if (uri.value().extended) mark_extended(key);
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
  if (!value->is_number()) {
    fail_value("reconnect-delay", "a number of seconds");
    return std::nullopt;
  }
  const double seconds = std::clamp(value->get<double>(), 0.0, kReconnectDelayMaxS);
  if (seconds != value->get<double>()) mark_extended("reconnect-delay");
  return static_cast<std::uint64_t>(std::ceil(seconds * 1000));
}

void SettingsReader::mark_extended(std::string_view key) {
  if (level_ >= runtime::kLossProtectionLevel) return;
  fail(
      fmt::format("{}: nodes of release 0.2.0 cannot read this value, so it needs the feature "
                  "flag loss_protection: run enable_feature_flag all",
                  key));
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
