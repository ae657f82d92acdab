// A client's byte stream with its output buffer and its traffic counters. Owned by the connection
// of a protocol, which receives the stream's events and passes them on.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "broker/queue_client/traffic.h"
#include "broker/runtime/limits.h"
#include "broker/runtime/net.h"
#include "broker/runtime/rates.h"
#include "broker/session/connection/connection_info.h"

namespace ringtail::broker {

class ClientSocket {
 public:
  using Totals = runtime::Rates<2>::Totals;  // bytes received, bytes sent

  ClientSocket(std::unique_ptr<runtime::Stream> stream, Traffic& traffic)
      : stream_(std::move(stream)), traffic_(traffic) {}

  runtime::Stream& stream() const { return *stream_; }
  // For another connection. Only has_stream() and the counters may be used afterwards.
  std::unique_ptr<runtime::Stream> release_stream() { return std::move(stream_); }
  bool has_stream() const { return stream_ != nullptr; }
  bool closed() const { return closed_; }
  bool reading() const { return reading_; }
  void set_reading(bool wanted);
  // Overrides set_reading(true) while it is set.
  void hold_input(bool hold);
  // The client may still be sending when it is closed, and must not lose its output to a reset.
  void require_linger() { must_linger_ = true; }
  bool must_linger() const { return must_linger_; }

  // The protocol appends here, and calls write() at the end of the turn.
  runtime::OutChain& out() { return out_; }
  // Passes the buffer to the stream, unless a write is in progress. Returns whether it did.
  bool write(std::uint64_t now_ms);
  bool writing() const { return writing_ > 0; }
  std::size_t unwritten() const { return out_.size() + writing_; }
  // There is room for more deliveries.
  bool has_room() const { return unwritten() < runtime::kOutputHighMark; }
  // Far more is waiting than a client that reads ever leaves.
  bool overflows() const { return unwritten() > runtime::kOutputReadStop; }

  void on_read(std::size_t size, std::uint64_t now_ms);
  void on_written() { writing_ = 0; }
  void on_closed();

  ConnectionFigures figures() const;
  runtime::Rates<2>::PerSecond rates(std::uint64_t now_ms) const {
    return rates_.per_second(now_ms, bytes_);
  }
  // The bytes since the last call.
  Totals take_unreported();

 private:
  void sample_rates(std::uint64_t now_ms) {
    if (rates_.due(now_ms)) rates_.note(now_ms, bytes_);
  }

  std::unique_ptr<runtime::Stream> stream_;
  Traffic& traffic_;
  runtime::OutChain out_;
  std::size_t writing_ = 0;  // bytes that the stream is still writing
  bool reading_ = true;
  bool wants_input_ = true;
  bool input_held_ = false;
  bool must_linger_ = false;
  bool closed_ = false;
  std::uint64_t reads_ = 0;
  std::uint64_t writes_ = 0;
  Totals bytes_{};
  Totals reported_{};
  runtime::Rates<2> rates_;
};

}  // namespace ringtail::broker
