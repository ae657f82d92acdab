// The protocols' encodings, as streams need them.
#pragma once

#include <string>
#include <utility>

#include "queue/common/stream_codec.h"

namespace ringtail::broker {

// One per shard, on its thread. It has no state that changes.
class BrokerStreamCodec final : public queue::StreamCodec {
 public:
  explicit BrokerStreamCodec(std::string mqtt_exchange)
      : mqtt_exchange_(std::move(mqtt_exchange)) {}

  queue::MessageRef decode(std::span<const std::uint8_t> bytes,
                           std::string_view stream) const override;
  void encode(const queue::MessageRef& message, std::string& out) const override;
  queue::MessageRef with_offset(const queue::Message& message, std::uint64_t offset) const override;
  std::optional<std::string> filter_value(const queue::Message& message) const override;
  bool decompress(std::uint8_t compression, std::span<const std::uint8_t> in,
                  std::span<std::uint8_t> out) const override;
  std::unique_ptr<queue::MessageFilter> compile(std::string_view filter) const override;

 private:
  std::string mqtt_exchange_;
};

}  // namespace ringtail::broker
