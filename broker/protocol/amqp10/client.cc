#include "broker/protocol/amqp10/client.h"

#include <fmt/format.h>

#include <array>

#include "broker/codec/amqp091/utf8.h"
#include "broker/protocol/amqp10/link.h"

namespace ringtail::broker {

Amqp10Error Amqp10Error::of(const amqp::AmqpError& error) {
  using Cause = amqp::AmqpError::Cause;
  if (error.cause == Cause::kLimit) return {"amqp:resource-limit-exceeded", error.text};
  if (error.cause == Cause::kExclusiveUse) return {"amqp:resource-locked", error.text};
  switch (error.code) {
    case amqp::ReplyCode::kAccessRefused:
      return {"amqp:unauthorized-access", error.text};
    case amqp::ReplyCode::kNotFound:
      return {"amqp:not-found", error.text};
    case amqp::ReplyCode::kResourceLocked:
      return {"amqp:resource-locked", error.text};
    case amqp::ReplyCode::kPreconditionFailed:
      return {"amqp:precondition-failed", error.text};
    case amqp::ReplyCode::kNotAllowed:
      return {"amqp:not-allowed", error.text};
    case amqp::ReplyCode::kNotImplemented:
      return {"amqp:not-implemented", error.text};
    default:
      return {"amqp:internal-error", error.text};
  }
}

// It fits the smallest frame size.
std::string Amqp10Error::encode() const {
  constexpr std::size_t kDescriptionMax = 400;
  const std::string_view text = amqp::utf8_prefix(description, kDescriptionMax);
  return amqp10::encoded(
      amqp10::Error{amqp10::Symbol{condition},
                    amqp::valid_utf8(text) ? text : "a name in the request is not UTF-8"});
}

Amqp10Client::Amqp10Client(const SessionServices& services, std::unique_ptr<runtime::Stream> stream)
    : StreamConnection(services, std::move(stream)) {}

Amqp10Client::~Amqp10Client() = default;

void Amqp10Client::write_frame_header(std::uint16_t channel, std::size_t body_size,
                                      std::uint8_t frame_type) {
  const std::size_t size = kAmqp10FrameHeaderSize + body_size;
  const auto byte = [](std::size_t value, int shift) {
    return static_cast<std::uint8_t>(value >> shift);
  };
  const std::array<std::uint8_t, kAmqp10FrameHeaderSize> header = {
      byte(size, 24), byte(size, 16),   byte(size, 8),   byte(size, 0), 2,
      frame_type,     byte(channel, 8), byte(channel, 0)};
  out().append_copy(header.data(), header.size());
}

void Amqp10Client::warn(std::string_view text) {
  if (warnings_.admit(now_ms()))
    log(runtime::LogLevel::kWarning, fmt::format("{}{}", text, warnings_.note()));
}

std::uint16_t Amqp10Client::take_session_number() {
  if (free_numbers_.empty()) return last_number_ == UINT16_MAX ? 0 : ++last_number_;
  const std::uint16_t number = free_numbers_.back();
  free_numbers_.pop_back();
  return number;
}

void Amqp10Client::release_session(Session& session) {
  if (awaited_ == &session) awaited_ = nullptr;
  // A back end's answer finds its session by the number.
  if (!session.awaits_permission()) free_numbers_.push_back(session.number());
  close_session(session, ending());
  resume();
}

void Amqp10Client::schedule_later(Amqp10Link& link) {
  if (!std::exchange(link.scheduled, true)) scheduled_.push_back(&link);
}

void Amqp10Client::schedule(Amqp10Link& link) {
  schedule_later(link);
  resume();
}

void Amqp10Client::retire(std::unique_ptr<Amqp10Link> link) {
  retired_.push_back(std::move(link));
  resume();
}

void Amqp10Client::do_work() {
  if (steps().empty() && !is_busy()) awaited_ = nullptr;
  for (Amqp10Link* const link : std::exchange(scheduled_, {})) {
    link->scheduled = false;
    if (!link->closed()) link->do_work();
  }
  if (steps().empty() && !steps().held())
    std::erase_if(retired_, [](const auto& link) { return !link->scheduled; });
}

}  // namespace ringtail::broker
