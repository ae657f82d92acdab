// Appends AMQP 1.0 values to a string, each in its shortest encoding.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>

#include "broker/codec/amqp10/types.h"

namespace ringtail::amqp10 {

// These tell apart types that C++ would not.
struct Symbol {
  std::string_view text;
};
struct Binary {
  std::string_view bytes;
};
struct Timestamp {
  std::int64_t ms = 0;
};

class Encoder {
 public:
  explicit Encoder(std::string& out) : out_(out) {}

  Encoder& null() { return fixed(0x40, 0, 0); }
  Encoder& put(bool value) { return fixed(value ? 0x41 : 0x42, 0, 0); }
  Encoder& put(std::uint8_t value) { return fixed(0x50, value, 1); }
  Encoder& put(std::uint16_t value) { return fixed(0x60, value, 2); }
  Encoder& put(std::uint32_t value);
  Encoder& put(std::uint64_t value);
  Encoder& put(std::int8_t value) { return fixed(0x51, static_cast<std::uint8_t>(value), 1); }
  Encoder& put(std::int16_t value) { return fixed(0x61, static_cast<std::uint16_t>(value), 2); }
  Encoder& put(std::int32_t value);
  Encoder& put(std::int64_t value);
  Encoder& put(float value);
  Encoder& put(double value);
  Encoder& put(Timestamp value) { return fixed(0x83, static_cast<std::uint64_t>(value.ms), 8); }
  Encoder& put(std::string_view value) { return variable(0xA1, value); }
  Encoder& put(const char* value) { return variable(0xA1, value); }
  Encoder& put(Symbol value) { return variable(0xA3, value.text); }
  Encoder& put(Binary value) { return variable(0xA0, value.bytes); }
  // Not the element of an array.
  Encoder& put(const Value& value);
  Encoder& uuid(std::string_view bytes);
  // What precedes binary data of this size.
  Encoder& binary_prefix(std::size_t size);
  Encoder& descriptor(std::uint64_t number);
  // An array of strings or symbols.
  Encoder& texts(Type type, std::span<const std::string_view> items);
  // An array of maps, each as end() has encoded it.
  Encoder& maps(std::span<const std::string> items);

  // The items follow. Returns the mark for end().
  std::size_t begin(Type list_or_map);
  // `count` includes the keys of a map.
  void end(std::size_t mark, std::size_t count);
  std::string& out() { return out_; }

 private:
  Encoder& fixed(std::uint8_t code, std::uint64_t bits, std::size_t size);
  Encoder& variable(std::uint8_t short_code, std::string_view bytes);
  void number(std::uint64_t bits, std::size_t size);

  std::string& out_;
};

// Builds a map and counts its entries.
class MapEncoder {
 public:
  explicit MapEncoder(std::string& out) : encoder_(out), mark_(encoder_.begin(Type::kMap)) {}

  // The caller appends exactly one value.
  template <typename Key>
  Encoder& key(const Key& name) {
    count_ += 2;
    return encoder_.put(name);
  }
  bool empty() const { return count_ == 0; }
  void end() { encoder_.end(mark_, count_); }

 private:
  Encoder encoder_;
  std::size_t mark_;
  std::size_t count_ = 0;
};

}  // namespace ringtail::amqp10
