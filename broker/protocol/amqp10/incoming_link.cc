#include "broker/protocol/amqp10/incoming_link.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/runtime/memory_gauge.h"

namespace ringtail::broker {

namespace {

constexpr std::uint32_t kLinkCredit = 512;
constexpr std::uint8_t kMixedSettleMode = 2;

}  // namespace

Amqp10IncomingLink::Amqp10IncomingLink(Amqp10SessionFlow& flow, const amqp10::Attach& attach)
    : Amqp10Link(flow, attach),
      source_(attach.source.encoded),
      settle_mode_(attach.snd_settle_mode.value_or(kMixedSettleMode)),
      delivery_count_(attach.initial_delivery_count.value_or(0)) {}

Amqp10IncomingLink::~Amqp10IncomingLink() {
  runtime::MemoryGauge::add(-static_cast<std::int64_t>(parts_.size()));
}

void Amqp10IncomingLink::accept(const std::string& target) {
  const std::string source = std::exchange(source_, {});
  send_attach({.snd_settle_mode = settle_mode_,
               .rcv_settle_mode = 0,
               .source = amqp10::value_of(source),
               .target = amqp10::value_of(target),
               .max_message_size = client().services().config.max_message_size});
  renew_credit();
}

void Amqp10IncomingLink::send_flow() {
  flow().send({.handle = handle(), .delivery_count = delivery_count_, .link_credit = credit_});
}

void Amqp10IncomingLink::renew_credit() {
  if (closed() || credit_ > kLinkCredit / 2) return;
  if (session().is_throttled() || flow().withholds_credit()) return client().schedule_later(*this);
  credit_ = kLinkCredit;
  send_flow();
}

// A sender may give up credit by advancing its count.
void Amqp10IncomingLink::on_flow(const amqp10::Flow& flow) {
  const std::uint32_t advance = flow.delivery_count.value_or(delivery_count_) - delivery_count_;
  if (!incomplete_ && advance <= credit_) {
    delivery_count_ += advance;
    credit_ -= advance;
  }
  if (flow.echo.value_or(false)) send_flow();
  renew_credit();
}

bool Amqp10IncomingLink::begin_delivery(const amqp10::Transfer& transfer) {
  if (!transfer.delivery_id)
    return accepts(
        Amqp10Error{"amqp:invalid-field", "the first transfer of a delivery has no delivery-id"});
  if (credit_ == 0)
    return accepts(
        Amqp10Error{"amqp:link:transfer-limit-exceeded", "a transfer without link credit"});
  if (transfer.state.descriptor == amqp10::TransactionalState::kDescriptor) {
    return accepts(Amqp10Error{"amqp:not-implemented", "transactions are not supported"});
  }
  if (transfer.message_format.value_or(0) != 0) {
    return accepts(Amqp10Error{
        "amqp:not-implemented",
        fmt::format("message format {} is not supported, only 0", *transfer.message_format)});
  }
  --credit_;
  ++delivery_count_;
  current_ = {*transfer.delivery_id, settle_mode_ == 1};
  return true;
}

std::string Amqp10IncomingLink::take_parts() {
  if (std::exchange(incomplete_, false)) flow().count_incomplete(-1);
  runtime::MemoryGauge::add(-static_cast<std::int64_t>(parts_.size()));
  return std::exchange(parts_, {});
}

void Amqp10IncomingLink::on_transfer(const amqp10::Transfer& transfer, std::string_view payload) {
  if (!incomplete_ && !begin_delivery(transfer)) return;
  if (transfer.delivery_id.value_or(current_.id) != current_.id) {
    return detach(
        {"amqp:invalid-field", fmt::format("delivery {} begins before delivery {} is complete",
                                           *transfer.delivery_id, current_.id)});
  }
  current_.settled |= transfer.settled.value_or(false);
  const std::uint64_t limit = client().services().config.max_message_size;
  if (transfer.aborted.value_or(false)) {
    take_parts();
  } else if (parts_.size() + payload.size() > limit) {
    return detach({"amqp:link:message-size-exceeded",
                   fmt::format("a message exceeds the limit of {} bytes", limit)});
  } else if (transfer.more.value_or(false)) {
    if (!std::exchange(incomplete_, true)) flow().count_incomplete(1);
    runtime::MemoryGauge::add(static_cast<std::int64_t>(payload.size()));
    parts_ += payload;
    return;
  } else {
    incomplete_ ? on_message(take_parts().append(payload), current_)
                : on_message(payload, current_);
  }
  // Whether the queue is behind is known when the batch has been sent.
  if (credit_ <= kLinkCredit / 2 && !closed()) client().schedule(*this);
}

void Amqp10IncomingLink::send_disposition(std::uint32_t first, std::uint32_t last,
                                          std::string_view outcome) {
  client().send(flow().channel(),
                amqp10::Disposition{true, first, first == last ? std::nullopt : std::optional(last),
                                    true, amqp10::value_of(outcome)});
}

void Amqp10IncomingLink::refuse(Delivery delivery, const Amqp10Error& error) {
  if (delivery.settled) return detach(error);
  const std::string encoded = error.encode();
  send_disposition(delivery.id, delivery.id,
                   amqp10::encoded(amqp10::Rejected{amqp10::value_of(encoded)}));
}

}  // namespace ringtail::broker
