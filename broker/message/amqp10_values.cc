#include "broker/message/amqp10_values.h"

#include <algorithm>
#include <cmath>
#include <type_traits>
#include <variant>

#include "broker/codec/amqp091/utf8.h"
#include "broker/runtime/limits.h"
#include "broker/runtime/text/parse_number.h"
#include "broker/runtime/text/percent.h"

namespace ringtail::broker {

using amqp10::Type;

namespace {

// It leaves room for tracing and dead-lettering to nest the headers further.
constexpr int kConvertedDepthMax = runtime::kTableDepthMax / 2;
constexpr std::string_view kUuidUrn = "urn:uuid:";

amqp::FieldArray array_of_items(const amqp10::Value& compound, int depth) {
  amqp::FieldArray array;
  amqp10::Items items(compound);
  for (amqp10::Value item; items.next(item);) {
    if (auto field = field_of(item, depth + 1)) array.add(std::move(*field));
  }
  return array;
}

struct FieldWriter {
  template <typename Number>
  void operator()(Number number) const {
    out.put(number);
  }
  void operator()(amqp::Void) const { out.null(); }
  void operator()(amqp::Decimal number) const {
    out.put(number.value / std::pow(10.0, number.scale));
  }
  void operator()(amqp::Timestamp time) const {
    out.put(amqp10::Timestamp{static_cast<std::int64_t>(time.seconds * 1000)});
  }
  void operator()(const amqp::Binary& binary) const { out.put(amqp10::Binary{binary.bytes}); }
  void operator()(const std::string& text) const {
    const bool is_text = amqp::valid_utf8(text) && text.find('\0') == std::string::npos;
    is_text ? out.put(std::string_view(text)) : out.put(amqp10::Binary{text});
  }
  void operator()(const amqp::FieldArray& array) const {
    const std::size_t mark = out.begin(Type::kList);
    for (const amqp::FieldValue& item : array.items()) put_field(out, item);
    out.end(mark, array.items().size());
  }
  void operator()(const amqp::FieldTable& table) const {
    amqp10::MapEncoder map(out.out());
    for (const auto& [name, value] : table.entries())
      put_field(map.key(amqp10::Symbol{name}), value);
    map.end();
  }

  amqp10::Encoder& out;
};

}  // namespace

std::optional<amqp::FieldValue> field_of(const amqp10::Value& value, int depth) {
  if (value.descriptor || depth > kConvertedDepthMax) return std::nullopt;
  switch (value.type) {
    case Type::kNull:
      return amqp::Void();
    case Type::kBoolean:
      return value.as_unsigned() != 0;
    case Type::kUbyte:
      return static_cast<std::uint8_t>(value.as_unsigned());
    case Type::kUshort:
      return static_cast<std::uint16_t>(value.as_unsigned());
    case Type::kUint:
      return static_cast<std::uint32_t>(value.as_unsigned());
    case Type::kUlong:
      return static_cast<std::int64_t>(value.as_unsigned());
    case Type::kByte:
      return static_cast<std::int8_t>(value.as_signed());
    case Type::kShort:
      return static_cast<std::int16_t>(value.as_signed());
    case Type::kInt:
      return static_cast<std::int32_t>(value.as_signed());
    case Type::kLong:
      return value.as_signed();
    case Type::kFloat:
      return static_cast<float>(value.as_double());
    case Type::kDouble:
      return value.as_double();
    case Type::kTimestamp:
      return amqp::Timestamp{static_cast<std::uint64_t>(value.as_signed() / 1000)};
    case Type::kBinary:
    case Type::kString:
    case Type::kSymbol:
      return value.data;
    case Type::kList:
    case Type::kArray:
      return array_of_items(value, depth);
    case Type::kMap:
      return table_of_map(value, depth);
    default:
      return std::nullopt;
  }
}

amqp::FieldTable table_of_map(const amqp10::Value& map, int depth) {
  amqp::FieldTable table;
  amqp10::Items items(map);
  for (amqp10::Value key, value; items.next(key) && items.next(value);) {
    if (!key.is_text() || key.data.size() > runtime::kShortStringMax) continue;
    if (auto field = field_of(value, depth + 1))
      table.entries().push_back({std::string(key.data), std::move(*field)});
  }
  return table;
}

void put_field(amqp10::Encoder& out, const amqp::FieldValue& value) {
  std::visit(FieldWriter{out}, value.variant());
}

bool is_ascii(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return (c & 0x80) == 0; });
}

std::string urn_of_uuid(std::string_view bytes) {
  std::string text;
  append_urn_of_uuid(text, bytes);
  return text;
}

void append_urn_of_uuid(std::string& out, std::string_view bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  out += kUuidUrn;
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    if (at == 4 || at == 6 || at == 8 || at == 10) out += '-';
    const auto byte = static_cast<std::uint8_t>(bytes[at]);
    out += kDigits[byte >> 4];
    out += kDigits[byte & 15];
  }
}

std::optional<std::string> uuid_of_urn(std::string_view text) {
  if (!text.starts_with(kUuidUrn) || text.size() != kUuidUrn.size() + 36) return std::nullopt;
  std::string digits(text.substr(kUuidUrn.size()));
  if (std::erase(digits, '-') != 4) return std::nullopt;
  std::string bytes;
  for (std::size_t at = 0; at < digits.size(); at += 2) {
    std::uint8_t byte = 0;
    if (!runtime::parse_number(std::string_view(digits).substr(at, 2), byte, 16))
      return std::nullopt;
    bytes += static_cast<char>(byte);
  }
  return bytes;
}

std::optional<NodeAddress> parse_address(std::string_view text) {
  const bool is_queue = text.starts_with("/queues/");
  if (!is_queue && !text.starts_with("/exchanges/")) return std::nullopt;
  text.remove_prefix(text.find('/', 1) + 1);
  const std::size_t slash = text.find('/');
  const std::string_view rest = slash == std::string_view::npos ? "" : text.substr(slash + 1);
  auto name = runtime::percent_decode(text.substr(0, slash));
  auto key = runtime::percent_decode(rest);
  if (!name || !key || name->empty() || rest.find('/') != std::string_view::npos ||
      (is_queue && slash != std::string_view::npos) || name->size() > runtime::kShortStringMax ||
      key->size() > runtime::kShortStringMax) {
    return std::nullopt;
  }
  return NodeAddress{is_queue, std::move(*name), std::move(*key)};
}

std::string address_text(const NodeAddress& address) {
  const std::string name = runtime::percent_encode(address.name);
  return address.is_queue ? "/queues/" + name
                          : "/exchanges/" + name + "/" + runtime::percent_encode(address.key);
}

}  // namespace ringtail::broker
