// An AMQP client of the node within it. What a request over HTTP does as a client, publishing and
// getting messages, takes the way of every client: it is routed, limited, confirmed and refused
// like theirs.
//
// Made by who wants something done, started and ended on a shard. It has channel 1, on a connection
// of its own.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "broker/codec/amqp091/errors.h"
#include "broker/codec/amqp091/frame_reader.h"
#include "broker/codec/amqp091/frame_writer.h"
#include "broker/codec/amqp091/methods.h"
#include "broker/shard/broker_shard.h"
#include "broker/shard/inner_stream.h"

namespace ringtail::broker {

class InnerClient {
 public:
  struct Who {
    std::string user;
    std::string vhost;
    std::string peer;  // the address of his machine
  };
  virtual ~InnerClient() = default;

  // `self` is this, and is kept until `done` has run: when everything that was asked for has been
  // answered, and what goes back to a queue is there, or after kInnerPatienceMs.
  template <typename Self>
  static void start(const Self& self, BrokerShard& shard, const Who& who,
                    std::function<void()> done) {
    self->run(shard, who, std::move(done),
              {[self](std::span<const std::uint8_t> bytes) { self->read(bytes); },
               [self] { self->ended(); }});
  }

  // Why the node has closed the channel or the connection; the text with the code's name.
  const std::optional<amqp::AmqpError>& refusal() const { return refusal_; }

 protected:
  // A method of the node, with the content that followed it.
  struct Received {
    std::uint32_t key = 0;
    std::string arguments;
    std::string properties;
    std::string body;

    template <typename Method>
    bool is() const {
      return key == amqp::kMethodKey<Method>;
    }
    // Slices this.
    template <typename Method>
    Method as() const {
      Method method;
      RT_CHECK(method.decode(runtime::as_bytes(arguments)), "the node sends what is no method");
      return method;
    }
  };

  // The channel is on its way: send() now.
  virtual void begin() = 0;
  virtual void received(const Received& method) = 0;

  template <typename Method>
  void send(const Method& method) {
    amqp::write_method(out_, 1, method);
    flush();
  }
  void send_content(std::string_view properties, std::string_view body);
  // Nothing more is wanted.
  void finish();

 private:
  void run(BrokerShard& shard, const Who& who, std::function<void()> done,
           InnerStream::Client client);
  void read(std::span<const std::uint8_t> bytes);
  void handle(const amqp::Frame& frame);
  void complete();
  void refuse(std::uint16_t code, std::string_view text);
  void flush();
  void ended();

  InnerStream* stream_ = nullptr;  // the connection's; null: it has ended
  std::function<void()> done_;
  std::unique_ptr<runtime::Timer> patience_;
  runtime::OutChain out_;
  amqp::FrameReader frames_;
  Received coming_;
  std::uint16_t channel_ = 0;  // of `coming_`
  std::uint64_t missing_ = 0;  // of its body
  std::optional<amqp::AmqpError> refusal_;
  bool finishing_ = false;
};

}  // namespace ringtail::broker
