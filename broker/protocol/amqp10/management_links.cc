#include "broker/protocol/amqp10/management_links.h"

#include <fmt/format.h>

#include "broker/codec/amqp10/sections.h"
#include "broker/protocol/amqp10/terminus.h"

namespace ringtail::broker {

namespace {

constexpr std::size_t kManagementRequestMax = 128 * 1024;

// RabbitMQ's Python client sends the body of a request before its properties.
std::string with_body_last(std::string_view message) {
  std::string head;
  std::string body;
  for (amqp10::Value section; !message.empty();) {
    const std::string_view before = message;
    if (!amqp10::read_value(message, section)) return head + body + std::string(before);
    (section.descriptor.value_or(0) >= amqp10::kData ? body : head) +=
        before.substr(0, before.size() - message.size());
  }
  return head + body;
}

}  // namespace

void Amqp10ResponseLink::attach(const amqp10::Attach& attach) {
  address_ = kManagementAddress;
  accept(std::string(attach.source.encoded));
}

void Amqp10ResponseLink::do_work() {
  Amqp10OutgoingLink::do_work();
  if (!closed() && draining() && (held() == 0 || flow().may_send())) finish_drain();
}

void Amqp10ResponseLink::respond(std::string_view message) {
  if (!send_reply(message, {}))
    detach({"amqp:resource-limit-exceeded", "too many responses wait for link credit"});
}

void Amqp10RequestLink::attach(const amqp10::Attach& attach) {
  address_ = kManagementAddress;
  if (open_session())
    add_step([this, target = std::string(attach.target.encoded)] { accept(target); });
}

Amqp10Refusal Amqp10RequestLink::refuse_size(std::size_t size) const {
  if (size <= kManagementRequestMax) return std::nullopt;
  return Amqp10Error{
      "amqp:link:message-size-exceeded",
      fmt::format("a management request has at most {} bytes", kManagementRequestMax)};
}

void Amqp10RequestLink::on_message(std::string_view bytes, Delivery delivery) {
  amqp10::Sections sections;
  amqp10::Properties properties;
  if (const Amqp10Refusal refusal = refuse_size(bytes.size())) return refuse(delivery, *refusal);
  const std::string ordered = with_body_last(bytes);
  if (const char* const fault = amqp10::read_message(ordered, sections))
    return refuse(delivery, {"amqp:decode-error", fault});
  if (amqp10::decode(sections.properties, properties) != nullptr || !properties.to.is_text() ||
      !properties.subject) {
    return refuse(delivery,
                  {"amqp:invalid-field",
                   "a management request needs a path in 'to' and a method in 'subject'"});
  }
  if (find_partner_(name()) == nullptr)
    return detach(
        {"amqp:precondition-failed", "no link of the same name receives from /management"});
  if (!delivery.settled)
    send_disposition(delivery.id, delivery.id, amqp10::encoded(amqp10::Accepted{}));
  const bool has_value = sections.body_kind == amqp10::Sections::Body::kEncoded;
  answered_ = false;
  request_ = std::make_unique<ManagementRequest>(
      client(), session(), *properties.subject, properties.to.data,
      has_value ? amqp10::value_of(sections.body) : amqp10::Value(),
      [this, id = std::string(properties.message_id.encoded)](int status, std::string_view body) {
        respond(id, status, body);
      });
  add_step([this] { request_->run(); });
  client().steps().add([this] {
    if (answered_ || closed()) request_.reset();
  });
}

void Amqp10RequestLink::respond(const std::string& request_id, int status, std::string_view body) {
  if (std::exchange(answered_, true) || closed() || client().ending()) return;
  const std::string subject = std::to_string(status);
  std::string message = amqp10::encoded(
      amqp10::Properties{.subject = subject, .correlation_id = amqp10::value_of(request_id)});
  amqp10::Encoder(message).descriptor(amqp10::kApplicationProperties);
  amqp10::MapEncoder map(message);
  map.key("http:response").put("1.1");
  map.end();
  amqp10::Encoder(message).descriptor(amqp10::kAmqpValue);
  if (Amqp10ResponseLink* const partner = find_partner_(name()))
    partner->respond(message.append(body));
}

void Amqp10RequestLink::on_error(amqp::AmqpError error, ErrorCause /*cause*/) {
  answered_ || request_ == nullptr ? detach(Amqp10Error::of(error)) : request_->refuse(error);
  client().resume();
}

}  // namespace ringtail::broker
