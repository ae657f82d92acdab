// The values that filters compare and compute with.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string_view>
#include <variant>

#include "broker/codec/amqp10/types.h"

namespace ringtail::broker {

// Holds every signed and unsigned 64-bit value, and exact results far beyond those.
__extension__ using FilterInteger = __int128;

// The first alternative is null, which is also SQL's "unknown". Strings, symbols, binary data and
// UUIDs are all bytes, which are borrowed. Timestamps are milliseconds. A double is finite.
using FilterValue = std::variant<std::monostate, bool, FilterInteger, double, std::string_view>;

inline bool is_null(const FilterValue& value) { return value.index() == 0; }
// Null unless it is finite.
FilterValue filter_number(double number);
// Null for compound and described values, and for decimals.
FilterValue filter_value_of(const amqp10::Value& value);

// Of two numbers, or of two byte strings. Other values are unordered.
std::partial_ordering filter_order(const FilterValue& left, const FilterValue& right);
// Numbers are equal by value. Null equals nothing.
bool filter_equal(const FilterValue& left, const FilterValue& right);
// `operation` is one of + - * / %. Division is never integral, and % needs integers. Null: an
// operand is no number, or the result is undefined.
FilterValue filter_arithmetic(char operation, const FilterValue& left, const FilterValue& right);

}  // namespace ringtail::broker
