#include "broker/protocol/stomp/headers.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "broker/codec/amqp091/field_table.h"
#include "broker/codec/mqtt/wire.h"

namespace ringtail::broker {

namespace {

// In the order of the properties. The table of headers has no name.
constexpr std::array<std::string_view, 13> kPropertyHeaders = {
    "content-type",   "content-encoding", "",           "persistent",      "priority",
    "correlation-id", "reply-to",         "expiration", "amqp-message-id", "timestamp",
    "type",           "user-id",          "app-id"};
enum : std::uint8_t {
  kTable = 2,
  kPersistent = 3,
  kPriority = 4,
  kReplyToHeader = 6,
  kTimestamp = 9
};
constexpr std::array<std::string_view, 6> kFrameHeaders = {
    "subscription", "destination", "message-id", "redelivered", "ack", "content-length"};

std::uint16_t flag_of(std::size_t property) {
  return static_cast<std::uint16_t>(0x8000 >> property);
}

StompError too_long(std::string_view what) {
  return {"Invalid header",
          fmt::format("{} has more than {} bytes\n", what, runtime::kShortStringMax)};
}

StompRefusal append_table(const stomp::Frame& frame, std::string& out) {
  const std::size_t start = out.size();
  out.append(4, '\0');
  for (const auto& [name, value] : frame.headers) {
    if (name == "destination" ||
        std::ranges::find(kPropertyHeaders, name) != kPropertyHeaders.end())
      continue;
    if (name.size() > runtime::kShortStringMax)
      return too_long(fmt::format("The header name '{}'", name));
    out.append(1, static_cast<char>(name.size())).append(name).append(1, 'S');
    mqtt::append_number(out, value.size(), 4);
    out += value;
  }
  const std::size_t size = out.size() - start - 4;
  for (std::size_t at = 0; at < 4; ++at) out[start + at] = static_cast<char>(size >> (24 - 8 * at));
  return std::nullopt;
}

StompRefusal append_property(const stomp::Frame& frame, std::size_t property,
                             std::string_view value, std::string& out) {
  const std::string_view name = kPropertyHeaders.at(property);
  if (property == kPersistent) {
    out += '\2';
  } else if (property == kPriority || property == kTimestamp) {
    std::optional<std::int64_t> number;
    if (StompRefusal refusal =
            read_number_header(frame, name, 0, property == kPriority ? 255 : INT64_MAX, number))
      return refusal;
    mqtt::append_number(out, static_cast<std::uint64_t>(number.value_or(0)),
                        property == kPriority ? 1 : 8);
  } else if (value.size() > runtime::kShortStringMax) {
    return too_long(fmt::format("The value of '{}'", name));
  } else {
    out.append(1, static_cast<char>(value.size())).append(value);
  }
  return std::nullopt;
}

void append_table_headers(std::string& out, std::string_view table, stomp::Version version) {
  amqp::TableWalk walk(runtime::as_bytes(table));
  std::string_view name;
  for (amqp::ValueView value; walk.next(name, value);) {
    if (name.empty() || std::ranges::find(kFrameHeaders, name) != kFrameHeaders.end()) continue;
    if (const auto text = value.as_text()) {
      stomp::append_header(out, name, *text, version);
    } else if (const auto number = value.as_int()) {
      stomp::append_header(out, name, std::to_string(*number), version);
    } else if (const auto flag = value.as_bool()) {
      stomp::append_header(out, name, *flag ? "true" : "false", version);
    }
  }
}

}  // namespace

StompRefusal encode_stomp_properties(const stomp::Frame& frame, std::string& properties) {
  std::array<std::optional<std::string_view>, kPropertyHeaders.size()> values;
  for (const auto& [name, value] : frame.headers) {
    const auto known = std::ranges::find(kPropertyHeaders, name);
    if (known != kPropertyHeaders.end())
      values.at(static_cast<std::size_t>(known - kPropertyHeaders.begin())) = value;
  }
  if (values[kPersistent] && !frame.flag("persistent").value_or(false)) values[kPersistent].reset();
  std::uint16_t flags = 0;
  properties.assign(2, '\0');
  for (std::size_t at = 0; at < values.size(); ++at) {
    if (at != kTable && !values[at]) continue;
    flags |= flag_of(at);
    if (StompRefusal refusal = at == kTable ? append_table(frame, properties)
                                            : append_property(frame, at, *values[at], properties))
      return refusal;
  }
  properties[0] = static_cast<char>(flags >> 8);
  properties[1] = static_cast<char>(flags);
  return std::nullopt;
}

void append_stomp_headers(std::string& out, std::span<const std::uint8_t> properties,
                          stomp::Version version) {
  mqtt::Reader in(runtime::as_text(properties));
  const std::uint16_t flags = in.u16();
  for (std::uint16_t word = flags; (word & 1) != 0;) word = in.u16();
  for (std::size_t at = 0; at < kPropertyHeaders.size(); ++at) {
    if ((flags & flag_of(at)) == 0) continue;
    const std::string_view name = kPropertyHeaders[at];
    if (at == kTable) {
      append_table_headers(out, in.take(in.u32()), version);
    } else if (at == kPersistent) {
      if (in.u8() == 2) out += "persistent:true\n";
    } else if (at == kPriority) {
      stomp::append_header(out, name, std::to_string(in.u8()), version);
    } else if (at == kTimestamp) {
      const std::uint64_t high = in.u32();
      stomp::append_header(out, name, std::to_string(high << 32 | in.u32()), version);
    } else if (at == kReplyToHeader) {
      stomp::append_header(out, name, reply_destination(in.take(in.u8())), version);
    } else {
      stomp::append_header(out, name, in.take(in.u8()), version);
    }
  }
}

}  // namespace ringtail::broker
