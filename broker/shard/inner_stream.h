// The way between the node and an AMQP client within it (inner_client.h): bytes in memory.
//
// Owned by the client's connection, on its shard. What the client sends is read in a later round of
// the turn, as if it had come from a socket.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>

#include "broker/runtime/net.h"
#include "broker/runtime/shard.h"

namespace ringtail::broker {

class InnerStream final : public runtime::Stream, private runtime::TurnTask {
 public:
  struct Client {
    std::function<void(std::span<const std::uint8_t>)> read;  // what the node has written
    std::function<void()> ended;  // the last; the stream is not to be used from here on
  };

  // `peer`: for whom the client acts, "10.0.0.1:0".
  InnerStream(runtime::Shard& shard, std::string peer, Client client)
      : shard_(shard), peer_(std::move(peer)), client_(std::move(client)) {}

  // Takes all of `out`.
  void send(runtime::OutChain& out);

  void start(runtime::StreamEvents& events) override;
  void pause_reading() override { paused_ = true; }
  void resume_reading() override;
  bool write(runtime::OutChain& chain) override;
  bool pending_write() const override { return false; }
  void close() override;
  std::unique_ptr<runtime::AcceptedSocket> detach() override { return nullptr; }
  std::string peer_name() const override { return peer_; }
  std::string local_name() const override { return "127.0.0.1:0"; }
  bool peer_is_loopback() const override { return true; }

 private:
  void turn_end() noexcept override;

  runtime::Shard& shard_;
  const std::string peer_;
  const Client client_;
  runtime::StreamEvents* events_ = nullptr;
  runtime::OutChain sent_;  // and not read yet
  bool paused_ = false;
  bool closing_ = false;
};

}  // namespace ringtail::broker
