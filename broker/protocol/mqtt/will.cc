#include "broker/protocol/mqtt/will.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/auth/auth.h"
#include "broker/codec/mqtt/properties.h"
#include "broker/message/mqtt_message.h"
#include "broker/protocol/mqtt/inbound.h"
#include "broker/session/interception.h"

namespace ringtail::broker {

namespace {

// The queue outlasts its will by this much.
constexpr std::uint32_t kWillQueueMarginS = 5;

}  // namespace

MqttWill::MqttWill(MqttClient& client, const mqtt::ApplicationMessage& given)
    : client_(client), message_(make_mqtt_message(client.config().exchange, given)) {}

std::uint32_t MqttWill::effective_delay_s() const {
  const auto wanted_s =
      mqtt::number_property(read_mqtt(*message_).properties, mqtt::PropertyId::kWillDelay);
  return std::min(wanted_s.value_or(0), client_.terms().session_expiry_s);
}

bool MqttWill::is_permitted() {
  Session& session = client_.session();
  const Refusal refusal = session.attempt([&] {
    authorised_ = session.publisher().authorise(message_);
    if (authorised_ && effective_delay_s() != 0 &&
        !session.require(client_.queues().refuse_delaying_will()))
      authorised_ = {};
  });
  if (refusal)
    client_.log(runtime::LogLevel::kWarning,
                fmt::format("the will is dropped: {}", for_log(refusal->text)));
  return !refusal;
}

// Its expiry interval counts from when it is published.
AuthorisedMessage MqttWill::stamped(std::uint32_t delay_s) const {
  Annotations annotations = mqtt_annotations(client_, read_mqtt(*message_));
  interception(client_.services()).apply(*message_, annotations);
  queue::Message::Traits traits = message_->traits();
  if (delay_s != 0) {
    traits.persistent = true;
    traits.expiration_ms = std::uint64_t{delay_s} * 1000;
    if (annotations.expires_at_ms != 0) annotations.expires_at_ms += traits.expiration_ms;
  }
  return authorised_.annotated(annotations, traits);
}

// An external back end cannot be asked any more, so its answer at CONNECT counts.
void MqttWill::publish(const Session::Done& done) {
  if (client_.identity().external == nullptr) is_permitted();
  if (!authorised_) return done();
  // Only a client that may have a session's queues gets a queue for its will.
  const std::uint32_t delay_s = client_.terms().stored ? effective_delay_s() : 0;
  const Session::Done go_on = [this, delay_s, done] {
    if (delay_s != 0) return publish_later(delay_s, done);
    publish_now();
    done();
  };
  read_mqtt(*message_).retain ? client_.queues().ensure_retained(authorised_, go_on) : go_on();
}

void MqttWill::publish_now() {
  Publisher& publisher = client_.session().publisher();
  const AuthorisedMessage message = stamped(0);
  publisher.set_confirming(false);
  if (read_mqtt(*message).retain) client_.queues().retain(message);
  publisher.publish(message, false);
}

void MqttWill::publish_later(std::uint32_t delay_s, const Session::Done& done) {
  const std::uint32_t expiry_s =
      std::min(delay_s, UINT32_MAX - kWillQueueMarginS) + kWillQueueMarginS;
  client_.queues().delay_will(stamped(delay_s), expiry_s, done);
}

}  // namespace ringtail::broker
