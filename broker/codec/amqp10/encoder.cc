#include "broker/codec/amqp10/encoder.h"

#include <bit>

namespace ringtail::amqp10 {

namespace {

// Constructor, size and count.
constexpr std::size_t kWideHeadSize = 9;

void overwrite_u32(std::string& out, std::size_t at, std::size_t value) {
  for (std::size_t i = 0; i < 4; ++i) out[at + i] = static_cast<char>(value >> (24 - 8 * i));
}

}  // namespace

void Encoder::number(std::uint64_t bits, std::size_t size) {
  while (size-- > 0) out_ += static_cast<char>(bits >> (8 * size));
}

Encoder& Encoder::fixed(std::uint8_t code, std::uint64_t bits, std::size_t size) {
  out_ += static_cast<char>(code);
  number(bits, size);
  return *this;
}

Encoder& Encoder::variable(std::uint8_t short_code, std::string_view bytes) {
  const bool wide = bytes.size() > UINT8_MAX;
  fixed(wide ? short_code | 0x10 : short_code, bytes.size(), wide ? 4 : 1);
  out_ += bytes;
  return *this;
}

Encoder& Encoder::put(std::uint32_t value) {
  return value == 0           ? fixed(0x43, 0, 0)
         : value <= UINT8_MAX ? fixed(0x52, value, 1)
                              : fixed(0x70, value, 4);
}

Encoder& Encoder::put(std::uint64_t value) {
  return value == 0           ? fixed(0x44, 0, 0)
         : value <= UINT8_MAX ? fixed(0x53, value, 1)
                              : fixed(0x80, value, 8);
}

Encoder& Encoder::put(std::int32_t value) {
  const auto bits = static_cast<std::uint32_t>(value);
  return value >= INT8_MIN && value <= INT8_MAX ? fixed(0x54, bits, 1) : fixed(0x71, bits, 4);
}

Encoder& Encoder::put(std::int64_t value) {
  const auto bits = static_cast<std::uint64_t>(value);
  return value >= INT8_MIN && value <= INT8_MAX ? fixed(0x55, bits, 1) : fixed(0x81, bits, 8);
}

Encoder& Encoder::put(float value) { return fixed(0x72, std::bit_cast<std::uint32_t>(value), 4); }

Encoder& Encoder::put(double value) { return fixed(0x82, std::bit_cast<std::uint64_t>(value), 8); }

Encoder& Encoder::put(const Value& value) {
  if (value.encoded.empty()) return null();
  out_ += value.encoded;
  return *this;
}

Encoder& Encoder::uuid(std::string_view bytes) {
  fixed(0x98, 0, 0);
  out_ += bytes;
  return *this;
}

Encoder& Encoder::binary_prefix(std::size_t size) {
  return size <= UINT8_MAX ? fixed(0xA0, size, 1) : fixed(0xB0, size, 4);
}

Encoder& Encoder::descriptor(std::uint64_t number) { return fixed(0, 0, 0).put(number); }

Encoder& Encoder::texts(Type type, std::span<const std::string_view> items) {
  const std::size_t mark = begin(Type::kArray);
  fixed(type == Type::kSymbol ? 0xB3 : 0xB1, 0, 0);
  for (const std::string_view item : items) {
    number(item.size(), 4);
    out_ += item;
  }
  end(mark, items.size());
  return *this;
}

Encoder& Encoder::maps(std::span<const std::string> items) {
  const std::size_t mark = begin(Type::kArray);
  fixed(0xD1, 0, 0);
  for (const std::string& item : items) {
    const Value map = value_of(item);
    const std::string_view entries = map.data.substr(map.code == 0xC1 ? 1 : 4);
    number(entries.size() + 4, 4);
    number(Items(map).left(), 4);
    out_ += entries;
  }
  end(mark, items.size());
  return *this;
}

std::size_t Encoder::begin(Type list_or_map) {
  const std::size_t mark = out_.size();
  fixed(list_or_map == Type::kList ? 0xD0 : list_or_map == Type::kMap ? 0xD1 : 0xF0, 0, 8);
  return mark;
}

void Encoder::end(std::size_t mark, std::size_t count) {
  const std::size_t size = out_.size() - mark - kWideHeadSize;
  if (count == 0 && out_[mark] == '\xD0') {
    out_.resize(mark);
    fixed(0x45, 0, 0);
  } else if (size < UINT8_MAX && count <= UINT8_MAX) {
    out_[mark] = static_cast<char>(out_[mark] & ~0x10);
    out_[mark + 1] = static_cast<char>(size + 1);
    out_[mark + 2] = static_cast<char>(count);
    out_.erase(mark + 3, kWideHeadSize - 3);
  } else {
    overwrite_u32(out_, mark + 1, size + 4);
    overwrite_u32(out_, mark + 5, count);
  }
}

}  // namespace ringtail::amqp10
