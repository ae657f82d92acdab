#include "broker/protocol/amqp10/publisher_link.h"

#include <fmt/format.h>

#include "broker/message/amqp10_message.h"
#include "broker/message/container.h"
#include "broker/session/direct_reply.h"
#include "broker/session/interception.h"

namespace ringtail::broker {

namespace {

// The properties of a message that begins with `bytes`, or null if it has none. None: they have not
// arrived. Only the header and two sections of annotations may precede them.
std::optional<amqp10::Value> leading_properties(std::string_view bytes) {
  for (int count = 0; count < 4; ++count) {
    amqp10::Value section;
    if (!amqp10::read_value(bytes, section)) return std::nullopt;
    if (section.descriptor == amqp10::Properties::kDescriptor) return section;
  }
  return amqp10::Value();
}

}  // namespace

void Amqp10PublisherLink::attach(const amqp10::Attach& attach) {
  if (attach.target.descriptor == amqp10::Coordinator::kDescriptor)
    return detach({"amqp:not-implemented", "transactions are not supported"});
  amqp10::Target target;
  if (attach.target.descriptor != amqp10::Target::kDescriptor)
    return detach({"amqp:invalid-field", "the link has no target"});
  if (!accepts(decode_fields(attach.target, target))) return;
  const bool dynamic = target.dynamic.value_or(false);
  if (!dynamic && target.address.is_text()) address_ = target.address.data;
  if ((!address_.empty() &&
       !accepts(target_.parse(address_, client().config().permit_v1_addresses))) ||
      !open_session())
    return;
  client().note_publisher();
  if (dynamic) add_temporary_queue_step();
  if (target_.declares) {
    add_step([this, durable = target.durable.value_or(0) != 0] {
      if (client().services().view.queue(client().vhost(), target_.key) == nullptr) {
        session().topology().declare_queue({target_.key, durable}, [](const QueueStatus&) {});
      } else {
        session().require(refuse_permission(session().declarer(), amqp::Permission::kConfigure,
                                            "queue", target_.key));
      }
    });
  }
  add_step([this, dynamic, durable = target.durable,
            capabilities = std::string(dynamic ? target.capabilities.encoded : "")] {
    if (dynamic) target_.parse(address_, false);
    if (!address_.empty() && !session().require(refuse_target())) return;
    route_ = encode_route(target_.exchange, target_.key);
    std::string address;
    if (!address_.empty()) amqp10::Encoder(address).put(address_);
    accept(amqp10::encoded(amqp10::Target{.address = amqp10::value_of(address),
                                          .durable = durable,
                                          .dynamic = dynamic,
                                          .capabilities = amqp10::value_of(capabilities)}));
  });
}

Refusal Amqp10PublisherLink::refuse_target() {
  const std::string& vhost = client().vhost();
  const cluster::metadata::View& view = client().services().view;
  if (Refusal refusal = refuse_permission(session().declarer(), amqp::Permission::kWrite,
                                          "exchange", target_.exchange))
    return refusal;
  if (target_.is_queue) {
    if (names_reply_to(target_.key)) return std::nullopt;
    const QueueRecordPtr queue = view.queue(vhost, target_.key);
    return queue == nullptr ? amqp::not_found_queue(vhost, target_.key)
                            : refuse_internal_queue(*queue);
  }
  const auto exchange = view.exchange(vhost, target_.exchange);
  if (exchange == nullptr) return amqp::not_found_exchange(vhost, target_.exchange);
  return exchange->internal ? amqp::internal_exchange_refused(vhost, target_.exchange) : Refusal();
}

// Only on the anonymous relay does the message name its target.
Amqp10Refusal Amqp10PublisherLink::read_target(const amqp10::Properties& properties,
                                               Amqp10Terminus& to) const {
  if (!address_.empty()) return std::nullopt;
  if (!properties.to.is_text())
    return Amqp10Error{"amqp:precondition-failed",
                       "a message to the anonymous relay needs an address in 'to'"};
  return to.parse(properties.to.data, client().config().permit_v1_addresses);
}

// The complete message is checked again, with its routing keys.
Amqp10Refusal Amqp10PublisherLink::check_start(std::string_view bytes, bool& authorised) {
  amqp10::Properties properties;
  if (address_.empty()) {
    const std::optional<amqp10::Value> section = leading_properties(bytes);
    if (!section) return std::nullopt;
    if (amqp10::is_valid(*section)) amqp10::decode(*section, properties);
  }
  Amqp10Terminus to = target_;
  if (Amqp10Refusal refusal = read_target(properties, to)) return refusal;
  const Refusal refusal = session().attempt([&] {
    session().require(
        refuse_permission(session().declarer(), amqp::Permission::kWrite, "exchange", to.exchange));
  });
  authorised = !refusal && !session().awaits_permission();
  if (session().awaits_permission()) client().await(&session());
  if (!refusal) return std::nullopt;
  if (address_.empty()) return Amqp10Error::of(*refusal);
  detach(Amqp10Error::of(*refusal));
  return std::nullopt;
}

// Sets `route_` where the message has a say.
Amqp10Refusal Amqp10PublisherLink::route_of(const amqp10::Sections& sections) {
  if (!address_.empty() && !target_.key_in_subject) return std::nullopt;
  amqp10::Properties properties;
  amqp10::decode(sections.properties, properties);
  Amqp10Terminus to = target_;
  if (Amqp10Refusal refusal = read_target(properties, to)) return refusal;
  if (to.key_in_subject) to.key = properties.subject.value_or("");
  if (to.key.size() > runtime::kShortStringMax) {
    return Amqp10Error{"amqp:invalid-field",
                       fmt::format("a routing key has at most {} bytes", runtime::kShortStringMax)};
  }
  route_ = encode_route(to.exchange, to.key);
  return std::nullopt;
}

void Amqp10PublisherLink::on_message(std::string_view bytes, Delivery delivery) {
  amqp10::Sections sections;
  if (const char* const fault = amqp10::read_message(bytes, sections))
    return refuse(delivery, {"amqp:decode-error", fault});
  if (const Amqp10Refusal refusal = route_of(sections)) return refuse(delivery, *refusal);
  queue::MessageRef message = make_amqp10_message(runtime::as_bytes(route_), bytes, sections);
  if (client().services().config.interceptors.any()) {
    Annotations annotations = Annotations::of(*message);
    interception(client().services()).apply(*message, annotations);
    message = annotated(*message, annotations, message->traits());
  }
  if (publish(message, delivery)) return;
  client().await(&session());
  add_step([this, message, delivery] { publish(message, delivery); });
}

// False: a permission must be asked for first.
bool Amqp10PublisherLink::publish(const queue::MessageRef& message, Delivery delivery) {
  Publisher& publisher = session().publisher();
  publisher.set_confirming(!delivery.settled);
  unroutable_ = false;
  const Refusal refusal = session().attempt([&] {
    if (const AuthorisedMessage authorised = publisher.authorise(message))
      publisher.publish(authorised, !delivery.settled);
  });
  if (session().awaits_permission()) return false;
  if (refusal) {
    const bool of_link = !address_.empty() && refusal->code != amqp::ReplyCode::kPreconditionFailed;
    of_link ? detach(Amqp10Error::of(*refusal)) : refuse(delivery, Amqp10Error::of(*refusal));
    return true;
  }
  if (!delivery.settled)
    unconfirmed_.push_back({delivery.id, unroutable_ ? Outcome::kReleased : Outcome::kAccepted});
  target_deleted_ = target_deleted_ || ((unroutable_ || delivery.settled) && lacks_target_queue());
  if (target_deleted_) client().schedule(*this);
  return true;
}

// Version 1 addresses declare their queue, and a sender may rely on its return.
bool Amqp10PublisherLink::lacks_target_queue() {
  return !address_.empty() && target_.is_queue && !target_.declares &&
         !names_reply_to(target_.key) &&
         client().services().view.queue(client().vhost(), target_.key) == nullptr;
}

// The outcomes of earlier messages come first. A queue that is back meanwhile keeps its link.
void Amqp10PublisherLink::do_work() {
  if (target_deleted_ && unconfirmed_.empty() && !closed()) {
    target_deleted_ = false;
    if (lacks_target_queue()) {
      return detach(
          {"amqp:resource-deleted", fmt::format("the queue behind '{}' was deleted", address_)});
    }
  }
  Amqp10IncomingLink::do_work();
}

void Amqp10PublisherLink::send_outcome(std::uint32_t first, std::uint32_t last, Outcome outcome) {
  if (outcome == Outcome::kRejected) {
    return refuse({first},
                  {"amqp:resource-limit-exceeded", "a queue has refused the message, or is down"});
  }
  using std::string_view_literals::operator""sv;
  send_disposition(first, last,
                   outcome == Outcome::kAccepted ? "\0\x53\x24\x45"sv : "\0\x53\x26\x45"sv);
}

// Consecutive deliveries with one outcome share a disposition.
void Amqp10PublisherLink::on_confirm(PublishId id, bool multiple, bool accepted) {
  if (client().ending() || id < first_unconfirmed_) return;
  const std::size_t end = std::min<std::size_t>(id - first_unconfirmed_ + 1, unconfirmed_.size());
  for (std::size_t at = multiple ? 0 : id - first_unconfirmed_; at < end;) {
    const Unconfirmed first = unconfirmed_[at];
    std::uint32_t next = first.delivery_id;
    for (; at < end && unconfirmed_[at].delivery_id == next &&
           unconfirmed_[at].outcome == first.outcome;
         ++at, ++next) {
      unconfirmed_[at].outcome = Outcome::kSent;
    }
    if (first.outcome != Outcome::kSent)
      send_outcome(first.delivery_id, next - 1, accepted ? first.outcome : Outcome::kRejected);
  }
  for (; !unconfirmed_.empty() && unconfirmed_.front().outcome == Outcome::kSent;
       ++first_unconfirmed_)
    unconfirmed_.pop_front();
  if (target_deleted_) client().schedule(*this);
}

}  // namespace ringtail::broker
