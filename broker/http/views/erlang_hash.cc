#include "broker/http/views/erlang_hash.h"

#include <array>
#include <bit>
#include <span>

#include "broker/codec/amqp091/field_table.h"
#include "broker/runtime/bytes.h"

namespace ringtail::broker::http {

namespace {

// Feeds the parts of a term, depth first, into Bob Jenkins's lookup2 hash. Each kind of term adds
// its own multiple of the golden ratio.
class TermHash {
 public:
  std::uint32_t value() const { return hash_; }

  void add_table(std::span<const std::uint8_t> entries) {
    amqp::TableWalk walk(entries);
    std::string_view name;
    amqp::ValueView value;
    while (walk.next(name, value)) {
      add(Kind::kTuple, 3);
      add_binary(runtime::as_bytes(name));
      add_typed(value);
    }
    add_end_of_list();
  }

 private:
  enum class Kind : std::uint8_t {
    kSmall = 1,
    kNil = 2,
    kAtom = 3,
    kTuple = 9,
    kLargeNegative = 10,
    kLargePositive = 11,
    kFloat = 12,
    kBinary = 13,
  };
  using Words = std::array<std::uint32_t, 3>;

  static constexpr std::uint32_t kGoldenRatio = 0x9e3779b9;
  static std::uint32_t salt(Kind kind) { return kGoldenRatio * static_cast<std::uint32_t>(kind); }

  static void mix(Words& words) {
    constexpr std::array<int, 9> kShifts = {13, 8, 13, 12, 16, 5, 3, 10, 15};
    for (std::size_t step = 0; step < kShifts.size(); ++step) {
      const std::uint32_t last = words[(step + 2) % 3];
      std::uint32_t& word = words[step % 3];
      word -= words[(step + 1) % 3] + last;
      word ^= step % 3 == 1 ? last << kShifts[step] : last >> kShifts[step];
    }
  }

  void add(Kind kind, std::uint32_t first, std::uint32_t second = 0) {
    Words words = {salt(kind) + first, salt(kind) + second, hash_};
    mix(words);
    hash_ = words[2];
  }

  void add_end_of_list() { add(Kind::kNil, 2); }

  // Atoms carry a PJW hash of their name.
  void add_atom(std::string_view name) {
    std::uint32_t hash = 0;
    for (const char c : name) {
      hash = (hash << 4) + static_cast<std::uint8_t>(c);
      const std::uint32_t top = hash & 0xf0000000;
      hash ^= top | top >> 24;
    }
    add(Kind::kAtom, hash);
  }

  void add_binary(std::span<const std::uint8_t> bytes) {
    hash_ += salt(Kind::kBinary);
    if (bytes.empty()) return;
    constexpr std::size_t kBlock = sizeof(Words);
    const std::size_t in_blocks = bytes.size() - bytes.size() % kBlock;
    Words words = {kGoldenRatio, kGoldenRatio, hash_};
    for (std::size_t at = 0; at < bytes.size(); ++at) {
      std::size_t place = at % kBlock;
      // After the last whole block, the lowest byte of the third word is kept for the length.
      if (at >= in_blocks && place >= 8) ++place;
      words[place / 4] += std::uint32_t{bytes[at]} << (place % 4 * 8);
      if (at % kBlock == kBlock - 1) mix(words);
    }
    words[2] += static_cast<std::uint32_t>(bytes.size());
    mix(words);
    hash_ = words[2];
  }

  void add_integer(std::uint64_t magnitude, bool negative = false) {
    constexpr std::uint64_t kSmallLimit = 1 << 27;
    const auto low = static_cast<std::uint32_t>(magnitude);
    if (magnitude >= kSmallLimit + (negative ? 1 : 0)) {
      return add(negative ? Kind::kLargeNegative : Kind::kLargePositive, low,
                 static_cast<std::uint32_t>(magnitude >> 32));
    }
    add(Kind::kSmall, low);
    if (negative) add(Kind::kSmall, 0 - low);
  }

  void add_array(std::span<const std::uint8_t> items) {
    amqp::ArrayWalk walk(items);
    amqp::ValueView item;
    while (walk.next(item)) {
      add(Kind::kTuple, 2);
      add_typed(item);
    }
    add_end_of_list();
  }

  void add_typed(const amqp::ValueView& value) {
    add_atom(amqp::type_name(value.type));
    if (const auto flag = value.as_bool()) return add_atom(*flag ? "true" : "false");
    if (const auto time = value.as_timestamp()) return add_integer(*time);
    if (const auto table = value.as_table()) return add_table(*table);
    if (const auto array = value.as_array()) return add_array(*array);
    if (const auto number = value.as_int()) {
      const auto bits = static_cast<std::uint64_t>(*number);
      return add_integer(*number < 0 ? 0 - bits : bits, *number < 0);
    }
    if (const auto real = value.as_double()) {
      const auto bits = std::bit_cast<std::uint64_t>(*real == 0 ? 0.0 : *real);
      return add(Kind::kFloat, static_cast<std::uint32_t>(bits >> 32),
                 static_cast<std::uint32_t>(bits));
    }
    if (value.type == amqp::FieldType::kVoid) return add_atom("undefined");
    if (value.type != amqp::FieldType::kDecimal) return add_binary(value.data);
    std::uint64_t digits = 0;
    for (const std::uint8_t byte : value.data.subspan(1)) digits = digits << 8 | byte;
    add(Kind::kTuple, 2);
    add_integer(value.data[0]);
    add_integer(digits);
  }

  std::uint32_t hash_ = 0;
};

}  // namespace

std::uint32_t erlang_hash_of_table(std::string_view entries) {
  TermHash hash;
  hash.add_table(runtime::as_bytes(entries));
  return hash.value();
}

}  // namespace ringtail::broker::http
