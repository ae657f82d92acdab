// A WebSocket client's bytes, from the request on. The payload does not depend on how they are cut.
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/protocol/websocket/websocket_stream.h"
#include "broker/runtime/check.h"

namespace {

using namespace ringtail;

struct Peer final : runtime::Stream {
  void start(runtime::StreamEvents& reader) override { events = &reader; }
  void pause_reading() override {}
  void resume_reading() override {}
  bool write(runtime::OutChain& chain) override {
    chain.clear();
    return true;
  }
  bool pending_write() const override { return false; }
  void close() override { closed = true; }
  std::unique_ptr<runtime::AcceptedSocket> detach() override { return nullptr; }
  std::string peer_name() const override { return {}; }
  std::string local_name() const override { return {}; }
  bool peer_is_loopback() const override { return true; }

  runtime::StreamEvents* events = nullptr;
  bool closed = false;
};

struct Owner final : runtime::StreamEvents {
  void on_read(std::span<std::uint8_t> data) noexcept override {
    payload += runtime::as_text(data);
  }
  void on_written() noexcept override {}
  void on_closed(const runtime::Status& /*status*/) noexcept override {}

  std::string payload;
};

// None: the connection has ended.
std::optional<std::string> payload_of(std::span<const std::uint8_t> input, std::size_t piece) {
  auto owned = std::make_unique<Peer>();
  Peer& peer = *owned;
  Owner owner;
  broker::WebSocketStream stream(std::move(owned), {"/ws", {}, {}, false},
                                 broker::WebSocketStream::Framing::kBinary);
  stream.start(owner);
  while (!input.empty() && !peer.closed) {
    const auto next = input.first(std::min(piece, input.size()));
    std::vector<std::uint8_t> buffer(next.begin(), next.end());
    peer.events->on_read(buffer);
    input = input.subspan(next.size());
  }
  return peer.closed ? std::nullopt : std::optional(owner.payload);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  RT_CHECK(payload_of({data, size}, size) == payload_of({data, size}, 3),
           "it reads differently in pieces");
  return 0;
}
