#include "broker/codec/stream/command.h"

#include <algorithm>

#include "broker/codec/amqp091/wire.h"
#include "broker/runtime/bytes.h"

namespace ringtail::stream {

namespace {

// After the first fault, every field reads as zero or empty.
class FieldReader {
 public:
  explicit FieldReader(std::string_view input) : rest_(input) {}

  const char* fault() const { return fault_; }
  void fail(const char* fault) {
    if (fault_ == nullptr) fault_ = fault;
    rest_ = {};
  }
  std::string_view rest() const { return rest_; }

  template <typename Number>
  Number number() {
    std::uint64_t value = 0;
    for (const char byte : take(sizeof(Number)))
      value = value << 8 | static_cast<std::uint8_t>(byte);
    return static_cast<Number>(value);
  }
  std::string_view string() { return sized(number<std::int16_t>()); }
  std::string_view bytes() { return sized(number<std::int32_t>()); }

  void strings(std::vector<std::string_view>& list) {
    const auto count = number<std::uint32_t>();
    if (count > kNamesMax) return fail("a list has more than 10000 names");
    while (list.size() < count && fault_ == nullptr) list.push_back(string());
  }
  void properties(Properties& list) {
    const auto count = number<std::uint32_t>();
    if (count > kPropertiesMax) return fail("a command has more than 2048 properties");
    while (list.size() < count && fault_ == nullptr) {
      const std::string_view key = string();
      list.emplace_back(key, string());
    }
  }
  OffsetSpec offset(OffsetSpec::Type least) {
    using Type = OffsetSpec::Type;
    OffsetSpec spec{number<Type>()};
    if (spec.type < least || spec.type > Type::kTime) fail("the offset type is unknown");
    if (spec.type == Type::kOffset) spec.value = number<std::uint64_t>();
    if (spec.type == Type::kTime)
      spec.value = static_cast<std::uint64_t>(std::max<std::int64_t>(number<std::int64_t>(), 0));
    return spec;
  }

 private:
  std::string_view take(std::size_t size) {
    if (size > rest_.size()) {
      fail("a field reaches beyond the end of the frame");
      return {};
    }
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }
  std::string_view sized(std::int32_t size) {
    if (size < -1) fail("a length is negative");
    return size < 0 ? std::string_view() : take(static_cast<std::size_t>(size));
  }

  std::string_view rest_;
  const char* fault_ = nullptr;
};

void read_command_versions(FieldReader& in, Command& command) {
  for (auto left = in.number<std::uint32_t>(); left > 0 && in.fault() == nullptr; --left) {
    const auto key = in.number<Key>();
    in.number<std::uint16_t>();
    if (in.number<std::uint16_t>() >= 2 && key == Key::kDeliver) command.accepts_deliver_2 = true;
  }
}

// Each of these four returns whether the command is one of its kind.
bool read_one_way(FieldReader& in, Command& command) {
  switch (command.key) {
    case Key::kPublish:
      command.id = in.number<std::uint8_t>();
      command.count = in.number<std::uint32_t>();
      command.data = in.rest();
      return true;
    case Key::kCredit:
      command.id = in.number<std::uint8_t>();
      command.count = in.number<std::uint16_t>();
      return true;
    case Key::kStoreOffset:
      command.name = in.string();
      command.stream = in.string();
      command.offset = {OffsetSpec::Type::kOffset, in.number<std::uint64_t>()};
      return true;
    case Key::kTune:
      command.frame_max = in.number<std::uint32_t>();
      command.heartbeat_s = in.number<std::uint32_t>();
      return true;
    default:
      return command.key == Key::kHeartbeat;
  }
}

bool read_connection_request(FieldReader& in, Command& command) {
  switch (command.key) {
    case Key::kPeerProperties:
      in.properties(command.properties);
      return true;
    case Key::kSaslAuthenticate:
      command.name = in.string();
      command.data = in.bytes();
      return true;
    case Key::kOpen:
      command.stream = in.string();
      return true;
    case Key::kClose:
      in.number<Code>();
      command.name = in.string();
      return true;
    case Key::kCommandVersions:
      read_command_versions(in, command);
      return true;
    default:
      return command.key == Key::kSaslHandshake;
  }
}

bool read_messaging_request(FieldReader& in, Command& command) {
  switch (command.key) {
    case Key::kDeclarePublisher:
      command.id = in.number<std::uint8_t>();
      [[fallthrough]];
    case Key::kQuerySequence:
    case Key::kQueryOffset:
      command.name = in.string();
      command.stream = in.string();
      return true;
    case Key::kDeletePublisher:
    case Key::kUnsubscribe:
      command.id = in.number<std::uint8_t>();
      return true;
    case Key::kSubscribe:
      command.id = in.number<std::uint8_t>();
      [[fallthrough]];
    case Key::kResolveOffset:
      command.stream = in.string();
      command.offset = in.offset(OffsetSpec::Type::kFirst);
      if (command.key == Key::kSubscribe) command.count = in.number<std::uint16_t>();
      if (!in.rest().empty()) in.properties(command.properties);
      return true;
    case Key::kConsumerUpdate:
      in.number<Code>();
      command.offset = in.offset(OffsetSpec::Type::kNone);
      return true;
    default:
      return false;
  }
}

bool read_topology_request(FieldReader& in, Command& command) {
  switch (command.key) {
    case Key::kCreate:
    case Key::kCreateSuperStream:
      command.stream = in.string();
      if (command.key == Key::kCreateSuperStream) {
        in.strings(command.streams);
        in.strings(command.binding_keys);
      }
      in.properties(command.properties);
      return true;
    case Key::kRoute:
      command.name = in.string();
      [[fallthrough]];
    case Key::kDelete:
    case Key::kDeleteSuperStream:
    case Key::kPartitions:
    case Key::kStats:
      command.stream = in.string();
      return true;
    case Key::kMetadata:
      in.strings(command.streams);
      return true;
    default:
      return false;
  }
}

}  // namespace

std::optional<std::uint32_t> peek_size(std::string_view input) {
  if (input.size() < kSizeFieldBytes) return std::nullopt;
  return amqp::load_u32(runtime::as_bytes(input).data());
}

std::optional<Key> peek_key(std::string_view input) {
  if (input.size() < kSizeFieldBytes + sizeof(Key)) return std::nullopt;
  return static_cast<Key>(amqp::load_u16(runtime::as_bytes(input).data() + kSizeFieldBytes));
}

const char* read_command(std::string_view frame, Command& command) {
  constexpr const char* kUnknown = "the command is unknown";
  FieldReader in(frame);
  const auto key = in.number<std::uint16_t>();
  command.key = static_cast<Key>(key & ~kResponseBit);
  command.version = in.number<std::uint16_t>();
  if (in.fault() != nullptr) return in.fault();
  // Clients answer Tune with and without the bit.
  const bool is_response = (key & kResponseBit) != 0;
  if (command.key != Key::kTune && is_response != (command.key == Key::kConsumerUpdate))
    return kUnknown;
  if (command.version != 1 && (command.version != 2 || command.key != Key::kPublish))
    return "this version of the command is not supported";
  if (read_one_way(in, command)) return in.fault();
  command.correlation = in.number<std::uint32_t>();
  const bool known = read_messaging_request(in, command) || read_topology_request(in, command) ||
                     read_connection_request(in, command);
  return known ? in.fault() : kUnknown;
}

}  // namespace ringtail::stream
