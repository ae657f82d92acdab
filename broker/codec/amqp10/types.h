// Reads the type system of AMQP 1.0 (part 1) in place.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace ringtail::amqp10 {

enum class Type : std::uint8_t {
  kNull,
  kBoolean,
  kUbyte,
  kUshort,
  kUint,
  kUlong,
  kByte,
  kShort,
  kInt,
  kLong,
  kFloat,
  kDouble,
  kDecimal,
  kChar,
  kTimestamp,
  kUuid,
  kBinary,
  kString,
  kSymbol,
  kList,
  kMap,
  kArray,
  kInvalid,
};

inline constexpr int kDepthMax = 64;
// Elements without a size cost nothing to send, so an array has at most this many of them.
inline constexpr std::uint32_t kEmptyElementsMax = 16;
inline constexpr std::uint64_t kUnknownDescriptor = UINT64_MAX;

// One value. It slices the input. The default one is null.
struct Value {
  Type type = Type::kNull;
  std::uint8_t code = 0x40;  // of its encoding
  // A symbolic descriptor of the standard is given by its number.
  std::optional<std::uint64_t> descriptor = {};
  std::string_view data = {};     // behind the constructor and the size
  std::string_view encoded = {};  // all of it; an array's element lacks the constructor

  bool is_null() const { return type == Type::kNull && !descriptor; }
  bool is_text() const { return type == Type::kString || type == Type::kSymbol; }
  bool is_unsigned() const { return type >= Type::kUbyte && type <= Type::kUlong; }
  bool is_compound() const { return type >= Type::kList && type <= Type::kArray; }
  // Of a boolean, an unsigned integer or a character.
  std::uint64_t as_unsigned() const;
  // Of a signed integer or a timestamp.
  std::int64_t as_signed() const;
  double as_double() const;
};

// Takes the next value from `input`, without looking into a compound one. False: it is cut off or
// has an unknown constructor.
bool read_value(std::string_view& input, Value& value);
// Null if that fails.
Value value_of(std::string_view encoded);

// The items of a list or array, or the keys and values of a map in turn. Any other value has none.
class Items {
 public:
  explicit Items(const Value& compound);
  std::uint32_t left() const { return left_; }
  // False at the end and at a fault.
  bool next(Value& item);
  // All items were read, and they fill the compound value.
  bool finished() const { return ok_ && left_ == 0 && input_.empty(); }

 private:
  std::string_view input_;
  std::uint32_t left_ = 0;
  bool ok_ = true;
  std::optional<Value> element_;  // of an array: the constructor of its items
};

// Whether everything in it is well formed and nested no deeper than kDepthMax.
bool is_valid(const Value& value, int depth = 0);
// The value of a key that is a string or symbol. Null: there is none.
Value find_in_map(const Value& map, std::string_view key);
// Whether a field that may have several symbols has this one.
bool has_symbol(const Value& symbols, std::string_view wanted);

}  // namespace ringtail::amqp10
