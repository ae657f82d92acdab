// A link on which the client sends: its credit, and putting deliveries together from frames.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/protocol/amqp10/link.h"

namespace ringtail::broker {

class Amqp10IncomingLink : public Amqp10Link {
 public:
  void on_flow(const amqp10::Flow& flow) final;
  void on_transfer(const amqp10::Transfer& transfer, std::string_view payload) final;
  void do_work() final { renew_credit(); }

 protected:
  struct Delivery {
    std::uint32_t id = 0;
    bool settled = false;
  };

  Amqp10IncomingLink(Amqp10SessionFlow& flow, const amqp10::Attach& attach);
  ~Amqp10IncomingLink() override;

  // Sends attach and the first credit.
  void accept(const std::string& target);
  virtual void on_message(std::string_view bytes, Delivery delivery) = 0;
  // `outcome` is encoded.
  void send_disposition(std::uint32_t first, std::uint32_t last, std::string_view outcome);
  // Rejects the delivery. If it is settled, only detaching can tell the client.
  void refuse(Delivery delivery, const Amqp10Error& error);

 private:
  bool begin_delivery(const amqp10::Transfer& transfer);
  std::string take_parts();
  void renew_credit();
  void send_flow();
  void on_close() final { take_parts(); }

  std::string source_;  // the client's, until attach is answered
  const std::uint8_t settle_mode_;
  std::uint32_t delivery_count_;
  std::uint32_t credit_ = 0;
  Delivery current_;
  bool incomplete_ = false;
  std::string parts_;
};

}  // namespace ringtail::broker
