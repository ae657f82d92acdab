// A StreamCodec for tests of the queue layer. A message's bytes are its body, its filter value is
// what precedes a colon in that, a filter is a prefix, and compression reverses the bytes.
#pragma once

#include <algorithm>

#include "queue/common/stream_codec.h"
#include "tests/unit/queue/queue_fixture.h"

namespace ringtail::queue::test {

class PlainStreamCodec final : public StreamCodec {
 public:
  MessageRef decode(std::span<const std::uint8_t> bytes, std::string_view) const override {
    return make_message(std::string(runtime::as_text(bytes)));
  }
  void encode(const MessageRef& message, std::string& out) const override {
    out += message->copy_body();
  }
  MessageRef with_offset(const Message& message, std::uint64_t) const override {
    return MessageRef(Message::create_around(message, message.route(), {}, message.traits()));
  }
  std::optional<std::string> filter_value(const Message& message) const override {
    const std::string body = message.copy_body();
    const std::size_t colon = body.find(':');
    return colon == std::string::npos ? std::nullopt : std::optional(body.substr(0, colon));
  }
  bool decompress(std::uint8_t, std::span<const std::uint8_t> in,
                  std::span<std::uint8_t> out) const override {
    if (in.size() == out.size()) std::reverse_copy(in.begin(), in.end(), out.begin());
    return in.size() == out.size();
  }
  std::unique_ptr<MessageFilter> compile(std::string_view filter) const override {
    return std::make_unique<Prefix>(filter);
  }

 private:
  struct Prefix final : MessageFilter {
    explicit Prefix(std::string_view text) : prefix(text) {}
    std::optional<bool> matches(const Message& message, std::uint64_t, std::int64_t&) override {
      return message.copy_body().starts_with(prefix);
    }
    void restart() override {}
    std::string prefix;
  };
};

}  // namespace ringtail::queue::test
