// Reads the frames that clients of RabbitMQ's stream protocol send.
//
//   frame = size:u32 key:u16 version:u16 content   ; big-endian; the size does not count itself
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

namespace ringtail::stream {

enum class Key : std::uint16_t {
  kDeclarePublisher = 1,
  kPublish,
  kPublishConfirm,
  kPublishError,
  kQuerySequence,
  kDeletePublisher,
  kSubscribe,
  kDeliver,
  kCredit,
  kStoreOffset,
  kQueryOffset,
  kUnsubscribe,
  kCreate,
  kDelete,
  kMetadata,
  kMetadataUpdate,
  kPeerProperties,
  kSaslHandshake,
  kSaslAuthenticate,
  kTune,
  kOpen,
  kClose,
  kHeartbeat,
  kRoute,
  kPartitions,
  kConsumerUpdate,
  kCommandVersions,
  kStats,
  kCreateSuperStream,
  kDeleteSuperStream,
  kResolveOffset,
};
inline constexpr std::uint16_t kResponseBit = 0x8000;

enum class Code : std::uint16_t {
  kOk = 1,
  kNoStream,
  kSubscriptionExists,
  kNoSubscription,
  kStreamExists,
  kStreamUnavailable,
  kMechanismUnsupported,
  kAuthenticationFailed,
  kSaslError,
  kSaslChallenge,
  kLoopbackOnly,
  kVhostRefused,
  kUnknownFrame,
  kFrameTooLarge,
  kInternalError,
  kAccessRefused,
  kPreconditionFailed,
  kNoPublisher,
  kNoOffset,
  kMechanismChanged,
  kUserChanged,
};

struct OffsetSpec {
  // kNone only answers a ConsumerUpdate.
  enum class Type : std::uint16_t { kNone, kFirst, kLast, kNext, kOffset, kTime };
  Type type = Type::kNone;
  std::uint64_t value = 0;  // a time before 1970 becomes 0
};

using Properties = std::vector<std::pair<std::string_view, std::string_view>>;

inline constexpr std::size_t kSizeFieldBytes = 4;
inline constexpr std::size_t kPropertiesMax = 2048;
inline constexpr std::size_t kNamesMax = 10'000;

// It borrows from the frame. A command sets only the fields that it has; a null string is empty.
struct Command {
  Key key = {};
  std::uint16_t version = 0;
  std::uint32_t correlation = 0;
  std::uint8_t id = 0;           // of a publisher or a subscription
  std::string_view stream = {};  // or super stream, or virtual host
  // Of a publisher or an offset; a SASL mechanism; a routing key; the reason for closing.
  std::string_view name = {};
  std::string_view data = {};  // a SASL response, or `count` published entries, not yet checked
  std::uint32_t count = 0;     // or credit
  OffsetSpec offset = {};
  std::uint32_t frame_max = 0;
  std::uint32_t heartbeat_s = 0;
  std::vector<std::string_view> streams = {};
  std::vector<std::string_view> binding_keys = {};
  Properties properties = {};  // or arguments
  bool accepts_deliver_2 = false;
};

// Of the frame that `input` begins with. None: too little of it has arrived.
std::optional<std::uint32_t> peek_size(std::string_view input);
std::optional<Key> peek_key(std::string_view input);

// `frame` is a whole frame without its size. Returns why it is invalid, or null. Bytes behind the
// last field are ignored, because clients send some.
const char* read_command(std::string_view frame, Command& command);

}  // namespace ringtail::stream
