// What the sessions and links of an AMQP 1.0 connection share: writing frames, and errors.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/codec/amqp10/composite.h"
#include "broker/codec/amqp10/definitions.h"
#include "broker/session/connection/stream_connection.h"
#include "broker/session/session.h"
#include "broker/session/warning_limit.h"

namespace ringtail::broker {

inline constexpr std::size_t kAmqp10FrameHeaderSize = 8;

struct Amqp10Error {
  static Amqp10Error of(const amqp::AmqpError& error);
  // As a field of a performative.
  std::string encode() const;

  std::string_view condition;  // a literal
  std::string description;
};
using Amqp10Refusal = std::optional<Amqp10Error>;

template <typename Composite>
Amqp10Refusal decode_fields(const amqp10::Value& value, Composite& composite) {
  const char* const field = amqp10::decode(value, composite);
  if (field == nullptr) return std::nullopt;
  return Amqp10Error{"amqp:invalid-field",
                     std::string("a field is missing or has the wrong type: ") + field};
}

class Amqp10Link;

class Amqp10Client : public StreamConnection {
 public:
  // Totals over its links.
  struct Held {
    std::size_t unfinished = 0;    // the parts of incoming deliveries
    std::size_t unauthorised = 0;  // those of them for which no permission has been checked
    std::size_t replies = 0;       // management responses and direct replies that wait for credit
  };

  const runtime::Amqp10Config& config() const { return services().config.amqp10; }
  // The largest frame that may be sent.
  std::uint32_t frame_size_max() const { return frame_size_max_; }

  template <typename Performative>
  void send(std::uint16_t channel, const Performative& performative, std::uint8_t frame_type = 0) {
    const std::string body = amqp10::encoded(performative);
    write_frame_header(channel, body.size(), frame_type);
    out().append_copy(body.data(), body.size());
  }
  void write_frame_header(std::uint16_t channel, std::size_t body_size,
                          std::uint8_t frame_type = 0);
  // Sends close, and ends the connection.
  virtual void fail(const Amqp10Error& error) = 0;

  // Logs an error that ends a session or link.
  void warn(std::string_view text);

  // --- for links ---
  Held& held() { return held_; }
  // New deliveries are refused, because waiting for the end of the alarm would keep the unfinished
  // ones that prolong it.
  bool refuses_deliveries() const { return refuses_deliveries_; }
  void note_publisher() { publishes_on_credit_ = true; }
  // 0: every number is in use.
  std::uint16_t take_session_number();
  void release_session(Session& session);
  // Input waits while this session is busy. Null: for none.
  void await(Session* session) { awaited_ = session; }
  // Calls Amqp10Link::do_work() at the end of the turn.
  void schedule(Amqp10Link& link);
  // The same when the connection is resumed for another reason.
  void schedule_later(Amqp10Link& link);
  // Destroys a closed link when nothing refers to it any more.
  void retire(std::unique_ptr<Amqp10Link> link);
  using StreamConnection::update_secret;

 protected:
  Amqp10Client(const SessionServices& services, std::unique_ptr<runtime::Stream> stream);
  ~Amqp10Client() override;

  bool is_busy() const final { return awaited_ != nullptr && awaited_->busy(); }
  bool awaits_permission() const final {
    return awaited_ != nullptr && awaited_->awaits_permission();
  }
  // A queue that is behind stops only the credit of its link.
  bool must_stop_reading() const final { return false; }
  void do_work() override;

  std::uint32_t frame_size_max_ = 512;
  bool refuses_deliveries_ = false;

 private:
  Held held_;
  WarningLimit warnings_;
  Session* awaited_ = nullptr;
  std::vector<Amqp10Link*> scheduled_;
  std::vector<std::unique_ptr<Amqp10Link>> retired_;
  std::vector<std::uint16_t> free_numbers_;
  std::uint16_t last_number_ = 0;
};

}  // namespace ringtail::broker
