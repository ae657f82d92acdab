// The pair of links to /management: requests come on one, and responses go on the one of the same
// name.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "broker/protocol/amqp10/incoming_link.h"
#include "broker/protocol/amqp10/management.h"
#include "broker/protocol/amqp10/outgoing_link.h"

namespace ringtail::broker {

class Amqp10ResponseLink final : public Amqp10OutgoingLink {
 public:
  Amqp10ResponseLink(Amqp10SessionFlow& flow, const amqp10::Attach& attach)
      : Amqp10OutgoingLink(flow, attach) {}

  void attach(const amqp10::Attach& attach) override;
  void do_work() override;
  void respond(std::string_view message);
};

class Amqp10RequestLink final : public Amqp10IncomingLink {
 public:
  // Null: there is no open link of that name.
  using FindPartner = std::function<Amqp10ResponseLink*(const std::string& name)>;

  Amqp10RequestLink(Amqp10SessionFlow& flow, const amqp10::Attach& attach, FindPartner find_partner)
      : Amqp10IncomingLink(flow, attach), find_partner_(std::move(find_partner)) {}

  void attach(const amqp10::Attach& attach) override;

 private:
  void on_message(std::string_view bytes, Delivery delivery) override;
  Amqp10Refusal refuse_size(std::size_t size) const override;
  void respond(const std::string& request_id, int status, std::string_view body);
  void on_error(amqp::AmqpError error, ErrorCause cause) override;

  const FindPartner find_partner_;
  std::unique_ptr<ManagementRequest> request_;  // in progress
  bool answered_ = true;
};

}  // namespace ringtail::broker
