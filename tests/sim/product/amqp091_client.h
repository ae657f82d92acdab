// The AMQP 0-9-1 client, on one channel. Features also use it to send any method.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "broker/codec/amqp091/content_header.h"
#include "tests/sim/product/client.h"
#include "tests/sim/sim_broker.h"

namespace ringtail::sim::product {

class Amqp091Client final : public Client {
 public:
  explicit Amqp091Client(const Endpoint& endpoint);

  bool publish(const std::string& key, const std::string& body) override;
  void subscribe(const std::string& queue, std::uint16_t prefetch) override;
  std::optional<std::string> receive(Ms limit) override;
  Settler settler() override;

  // Does not wait for a confirm.
  void send_message(const std::string& exchange, const std::string& key, const std::string& body,
                    amqp::BasicProperties properties = {});
  bool publish(const std::string& exchange, const std::string& key, const std::string& body,
               const amqp::BasicProperties& properties);
  void subscribe(const std::string& queue, std::uint16_t prefetch,
                 const amqp::FieldTable& arguments, bool exclusive = false);
  // Of the message that was received last.
  std::optional<std::uint64_t> stream_offset() const { return stream_offset_; }
  std::uint64_t delivery_tag() const { return delivery_tag_; }
  std::uint64_t delivery_count() const { return delivery_count_; }
  std::optional<std::string> get(const std::string& queue);
  // The broker has cancelled the consumer.
  bool cancelled() const { return cancelled_; }
  bool was_blocked() const { return client_.times_blocked() > 0; }

  template <typename Method>
  void send(const Method& method) {
    client_.send(kChannel, method);
  }
  template <typename Reply, typename Method>
  ServerFrame call(const Method& method) {
    send(method);
    return await<Reply>();
  }
  // Returns the first frame of one of these methods.
  template <typename... Replies>
  ServerFrame await() {
    const ReplyWait wait(endpoint_, method_name(std::min({amqp::kMethodKey<Replies>...})));
    std::optional<ServerFrame> frame = read(is_any_of<Replies...>, wait.limit());
    if (!frame) throw ClientError();
    return std::move(*frame);
  }

 private:
  static constexpr std::uint16_t kChannel = 1;

  template <typename... Methods>
  static bool is_any_of(const ServerFrame& frame) {
    return (frame.is<Methods>() || ...);
  }
  static std::string method_name(std::uint32_t key);
  std::optional<ServerFrame> read(bool (*wanted)(const ServerFrame&), Ms limit);

  const Endpoint endpoint_;
  AmqpClient client_;
  bool confirms_ = false;
  bool cancelled_ = false;
  std::uint64_t delivery_tag_ = 0;
  std::uint64_t delivery_count_ = 0;
  std::optional<std::uint64_t> stream_offset_;
};

}  // namespace ringtail::sim::product
