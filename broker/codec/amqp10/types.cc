#include "broker/codec/amqp10/types.h"

#include <array>
#include <bit>
#include <initializer_list>
#include <utility>

#include "broker/codec/amqp091/utf8.h"
#include "broker/codec/amqp10/definitions.h"

namespace ringtail::amqp10 {

namespace {

constexpr std::array<Type, 256> types_by_code() {
  using enum Type;
  std::array<Type, 256> types{};
  types.fill(kInvalid);
  for (const auto& [code, type] : std::initializer_list<std::pair<std::size_t, Type>>{
           {0x40, kNull},    {0x41, kBoolean}, {0x42, kBoolean}, {0x56, kBoolean},
           {0x50, kUbyte},   {0x60, kUshort},  {0x70, kUint},    {0x52, kUint},
           {0x43, kUint},    {0x80, kUlong},   {0x53, kUlong},   {0x44, kUlong},
           {0x51, kByte},    {0x61, kShort},   {0x71, kInt},     {0x54, kInt},
           {0x81, kLong},    {0x55, kLong},    {0x72, kFloat},   {0x82, kDouble},
           {0x74, kDecimal}, {0x84, kDecimal}, {0x94, kDecimal}, {0x73, kChar},
           {0x98, kUuid},    {0xA0, kBinary},  {0xB0, kBinary},  {0x83, kTimestamp},
           {0xA1, kString},  {0xB1, kString},  {0xA3, kSymbol},  {0xB3, kSymbol},
           {0x45, kList},    {0xC0, kList},    {0xD0, kList},    {0xC1, kMap},
           {0xD1, kMap},     {0xE0, kArray},   {0xF0, kArray}}) {
    types[code] = type;
  }
  return types;
}
constexpr std::array<Type, 256> kTypesByCode = types_by_code();

std::uint64_t big_endian(std::string_view bytes) {
  std::uint64_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<std::uint8_t>(byte);
  return number;
}

// The bytes of the size and of the count of a variable-width encoding.
std::size_t size_width(std::uint8_t code) { return (code & 0x10) == 0 ? 1 : 4; }

bool read_data(std::string_view& input, Value& value) {
  constexpr std::array<std::size_t, 6> kFixedSizes = {0, 1, 2, 4, 8, 16};
  std::size_t size = 0;
  if (value.code < 0xA0) {
    size = kFixedSizes[(value.code >> 4) - 4U];
  } else {
    const std::size_t width = size_width(value.code);
    if (input.size() < width) return false;
    size = big_endian(input.substr(0, width));
    input.remove_prefix(width);
  }
  if (input.size() < size) return false;
  value.data = input.substr(0, size);
  input.remove_prefix(size);
  return true;
}

bool read_code(std::string_view& input, Value& value) {
  if (input.empty()) return false;
  value.code = static_cast<std::uint8_t>(input.front());
  value.type = kTypesByCode[value.code];
  input.remove_prefix(1);
  return value.type != Type::kInvalid;
}

std::uint64_t number_of_descriptor(const Value& descriptor) {
  if (descriptor.type == Type::kUlong) return descriptor.as_unsigned();
  for (const auto& [name, number] : kDescriptorNames) {
    if (descriptor.type == Type::kSymbol && name == descriptor.data) return number;
  }
  return kUnknownDescriptor;
}

// A described value may itself be described. The outermost descriptor counts.
bool read_constructor(std::string_view& input, Value& value) {
  value.descriptor.reset();
  for (int depth = 0; input.starts_with('\0'); ++depth) {
    input.remove_prefix(1);
    Value descriptor;
    if (depth == kDepthMax || !read_code(input, descriptor) || descriptor.is_compound() ||
        !read_data(input, descriptor)) {
      return false;
    }
    if (depth == 0) value.descriptor = number_of_descriptor(descriptor);
  }
  return read_code(input, value);
}

}  // namespace

std::uint64_t Value::as_unsigned() const { return code == 0x41 ? 1 : big_endian(data); }

std::int64_t Value::as_signed() const {
  if (data.empty() || data.size() > 8) return 0;
  const std::size_t unused = 64 - 8 * data.size();
  return static_cast<std::int64_t>(big_endian(data) << unused) >> unused;
}

double Value::as_double() const {
  return type == Type::kFloat ? std::bit_cast<float>(static_cast<std::uint32_t>(big_endian(data)))
                              : std::bit_cast<double>(big_endian(data));
}

bool read_value(std::string_view& input, Value& value) {
  const std::string_view before = input;
  if (!read_constructor(input, value) || !read_data(input, value)) return false;
  value.encoded = before.substr(0, before.size() - input.size());
  return true;
}

Value value_of(std::string_view encoded) {
  Value value;
  return read_value(encoded, value) ? value : Value();
}

Items::Items(const Value& compound) {
  if (!compound.is_compound() || compound.code == 0x45) return;
  const std::size_t width = size_width(compound.code);
  ok_ = compound.data.size() >= width;
  if (!ok_) return;
  left_ = static_cast<std::uint32_t>(big_endian(compound.data.substr(0, width)));
  input_ = compound.data.substr(width);
  if (compound.type == Type::kMap) ok_ = left_ % 2 == 0;
  // Some encoders omit the constructor of an empty array.
  if (compound.type != Type::kArray || (left_ == 0 && input_.empty())) return;
  ok_ = read_constructor(input_, element_.emplace()) &&
        (element_->code >= 0x50 || left_ <= kEmptyElementsMax);
}

bool Items::next(Value& item) {
  if (!ok_ || left_ == 0) return false;
  --left_;
  if (!element_) return ok_ = read_value(input_, item);
  const std::string_view before = input_;
  item = *element_;
  ok_ = read_data(input_, item);
  item.encoded = before.substr(0, before.size() - input_.size());
  return ok_;
}

bool is_valid(const Value& value, int depth) {
  if (value.type == Type::kString) return amqp::valid_utf8(value.data);
  if (!value.is_compound()) return true;
  if (depth >= kDepthMax) return false;
  Items items(value);
  for (Value item; items.next(item);) {
    if (!is_valid(item, depth + 1)) return false;
  }
  return items.finished();
}

Value find_in_map(const Value& map, std::string_view key) {
  Items items(map.type == Type::kMap ? map : Value());
  for (Value name, value; items.next(name) && items.next(value);) {
    if (name.is_text() && name.data == key) return value;
  }
  return {};
}

bool has_symbol(const Value& symbols, std::string_view wanted) {
  Items items(symbols);
  for (Value item; items.next(item);) {
    if (item.is_text() && item.data == wanted) return true;
  }
  return symbols.is_text() && symbols.data == wanted;
}

}  // namespace ringtail::amqp10
