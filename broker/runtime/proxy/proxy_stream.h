// A stream that begins with a PROXY header. Its owner sees the bytes after the header, and the
// addresses in it. An invalid header ends the stream with kInvalid.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "broker/runtime/net.h"
#include "broker/runtime/proxy/proxy_header.h"

namespace ringtail::runtime {

class ProxyStream final : public Stream, private StreamEvents {
 public:
  explicit ProxyStream(std::unique_ptr<Stream> inner) : inner_(std::move(inner)) {}

  void start(StreamEvents& events) override;
  void pause_reading() override { inner_->pause_reading(); }
  void resume_reading() override { inner_->resume_reading(); }
  bool write(OutChain& chain) override { return inner_->write(chain); }
  bool pending_write() const override { return inner_->pending_write(); }
  void close() override { inner_->close(); }
  // Null: the addresses would be lost.
  std::unique_ptr<AcceptedSocket> detach() override { return nullptr; }
  std::string peer_name() const override;
  std::string local_name() const override;
  // The proxy's loopback is this machine's only if the proxy runs here.
  bool peer_is_loopback() const override;

 private:
  void on_read(std::span<std::uint8_t> data) noexcept override;
  void on_written() noexcept override { events_->on_written(); }
  void on_closed(const Status& status) noexcept override;

  std::unique_ptr<Stream> inner_;
  StreamEvents* events_ = nullptr;
  std::string received_;  // of an incomplete header
  ProxyHeader header_;
  Status failure_;
};

}  // namespace ringtail::runtime
