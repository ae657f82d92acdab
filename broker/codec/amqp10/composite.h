// Decodes and encodes the composite types of definitions.h.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include "broker/codec/amqp10/encoder.h"
#include "broker/codec/amqp10/types.h"

namespace ringtail::amqp10 {

namespace detail {

inline bool take_field(const Value& value, Value& field) {
  field = value;
  return true;
}

// Some clients confuse strings with symbols, and the widths of unsigned integers.
template <typename T>
bool take_field(const Value& value, std::optional<T>& field) {
  if (value.is_null()) return true;
  if constexpr (std::is_same_v<T, bool>) {
    field = value.as_unsigned() != 0;
    return value.type == Type::kBoolean;
  } else if constexpr (std::is_unsigned_v<T>) {
    field = static_cast<T>(value.as_unsigned());
    return value.is_unsigned() && value.as_unsigned() <= std::numeric_limits<T>::max();
  } else if constexpr (std::is_same_v<T, Timestamp>) {
    field = Timestamp{value.as_signed()};
    return value.type == Type::kTimestamp;
  } else {
    field = T{value.data};
    return value.is_text() || (std::is_same_v<T, Binary> && value.type == Type::kBinary);
  }
}

inline bool is_set(const Value& field) { return !field.is_null(); }
template <typename T>
bool is_set(const std::optional<T>& field) {
  return field.has_value();
}

}  // namespace detail

// Returns null, or the name of the first field that is missing or of the wrong type. `value` must
// be valid (is_valid()). Its descriptor is not checked.
template <typename Composite>
const char* decode(const Value& value, Composite& composite) {
  if (value.type != Type::kList) return "(all)";
  Items items(value);
  const char* fault = nullptr;
  Composite::visit_fields(composite, [&](const char* name, auto& field, bool mandatory) {
    Value item;
    const bool ok = !items.next(item) || detail::take_field(item, field);
    if (fault == nullptr && (!ok || (mandatory && !detail::is_set(field)))) fault = name;
  });
  return fault;
}

// Fields that are not set are omitted from the end.
template <typename Composite>
void encode(const Composite& composite, std::string& out) {
  Encoder encoder(out);
  const std::size_t mark = encoder.descriptor(Composite::kDescriptor).begin(Type::kList);
  std::size_t count = 0;
  std::size_t skipped = 0;
  Composite::visit_fields(composite, [&](const char*, const auto& field, bool) {
    if (!detail::is_set(field)) return void(++skipped);
    for (; skipped > 0; --skipped, ++count) encoder.null();
    ++count;
    if constexpr (std::is_same_v<decltype(field), const Value&>) {
      encoder.put(field);
    } else {
      encoder.put(*field);
    }
  });
  encoder.end(mark, count);
}

template <typename Composite>
std::string encoded(const Composite& composite) {
  std::string out;
  encode(composite, out);
  return out;
}

}  // namespace ringtail::amqp10
