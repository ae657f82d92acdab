// A link on which the client publishes. `accepted` means what a publisher confirm means.
#pragma once

#include <cstdint>
#include <string>

#include "broker/codec/amqp10/sections.h"
#include "broker/protocol/amqp10/incoming_link.h"
#include "broker/protocol/amqp10/terminus.h"

namespace ringtail::broker {

class Amqp10PublisherLink final : public Amqp10IncomingLink {
 public:
  Amqp10PublisherLink(Amqp10SessionFlow& flow, const amqp10::Attach& attach)
      : Amqp10IncomingLink(flow, attach) {}

  void attach(const amqp10::Attach& attach) override;
  void do_work() override;

 private:
  enum class Outcome : std::uint8_t { kAccepted, kReleased, kRejected, kSent };
  struct Unconfirmed {
    std::uint32_t delivery_id;
    Outcome outcome;
  };

  Refusal refuse_target();
  bool lacks_target_queue();
  void on_message(std::string_view bytes, Delivery delivery) override;
  Amqp10Refusal check_start(std::string_view bytes, bool& authorised) override;
  Amqp10Refusal read_target(const amqp10::Properties& properties, Amqp10Terminus& to) const;
  Amqp10Refusal route_of(const amqp10::Sections& sections);
  bool publish(const queue::MessageRef& message, Delivery delivery);
  void send_outcome(std::uint32_t first, std::uint32_t last, Outcome outcome);
  void on_confirm(PublishId id, bool multiple, bool accepted) override;
  void on_unroutable(const queue::Message& /*message*/) override { unroutable_ = true; }

  Amqp10Terminus target_;
  std::string route_;  // of the next message
  runtime::BusyFifo<Unconfirmed> unconfirmed_;
  PublishId first_unconfirmed_ = 1;
  bool unroutable_ = false;
  bool target_deleted_ = false;
};

}  // namespace ringtail::broker
