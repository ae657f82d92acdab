#include "broker/protocol/mqtt/filter_request.h"

#include <fmt/format.h>

#include "broker/auth/auth.h"
#include "broker/codec/mqtt/topics.h"
#include "broker/codec/mqtt/writer.h"

namespace ringtail::broker {

using mqtt::PacketType;
using mqtt::Reason;

MqttFilterRequest::MqttFilterRequest(MqttClient& client, MqttStoredSession& session,
                                     PacketType type, std::string_view body)
    : client_(client),
      session_(session),
      subscribes_(type == PacketType::kSubscribe),
      body_(body),
      fault_(mqtt::read_filters(type, body_, client.version(), packet_)),
      counted_(body_.size() + packet_.entries.capacity() * sizeof(mqtt::FilterList::Entry)) {}

void MqttFilterRequest::add_steps() {
  client_.steps().add([this] { handle_next_filter(); });
}

void MqttFilterRequest::handle_next_filter() {
  using Retained = mqtt::SubscriptionOptions::Retained;
  if (codes_.size() == packet_.entries.size()) return reply();
  const mqtt::FilterList::Entry& entry = packet_.entries[codes_.size()];
  const std::string_view filter = entry.filter;
  const bool wants_retained =
      subscribes_ && !mqtt::is_shared(filter) && entry.retained != Retained::kNever &&
      (entry.retained == Retained::kAlways || session_.filters().find(filter) == nullptr);
  const auto done = [this](Reason code, std::string_view why) { note(code, why); };
  const auto subscribed = [this, wants_retained](const PermittedFilter& permitted) {
    if (!wants_retained) return;
    fetches_.push_back(permitted);
    counted_.set(counted_.size() + sizeof(PermittedFilter) + permitted.text().size());
  };
  subscribes_ ? session_.subscribe({std::string(filter), entry.options}, subscribed, done)
              : session_.unsubscribe(std::string(filter), done);
  add_steps();
}

void MqttFilterRequest::note(Reason code, std::string_view why) {
  if (code >= Reason::kUnspecifiedError && refusals_++ == 0) {
    first_refusal_ =
        fmt::format("{} '{}' refused: {}", subscribes_ ? "subscription" : "unsubscribing from",
                    for_log(packet_.entries[codes_.size()].filter), for_log(why));
  }
  unauthorised_ |= code == Reason::kNotAuthorized;
  // Paho's interoperability suite expects 0x80 for this in every version.
  codes_ += static_cast<char>(
      subscribes_ && code == Reason::kNotAuthorized ? Reason::kUnspecifiedError : code);
}

void MqttFilterRequest::reply() {
  const mqtt::Version version = client_.version();
  if (refusals_ > 1)
    first_refusal_ += fmt::format(" ({} more filters were refused)", refusals_ - 1);
  if (refusals_ > 0) client_.log(runtime::LogLevel::kWarning, first_refusal_);
  // SUBACK can refuse a filter from MQTT 3.1.1 on, and UNSUBACK from 5.0 on.
  const bool can_reply = refusals_ == 0 || version == mqtt::Version::kV5 ||
                         (subscribes_ && version == mqtt::Version::kV311);
  if (can_reply) {
    mqtt::write_filter_reply(client_.out(), version,
                             subscribes_ ? PacketType::kSuback : PacketType::kUnsuback,
                             packet_.packet_id, codes_);
  }
  if (!can_reply || (unauthorised_ && client_.config().disconnect_on_unauthorized)) {
    client_.disconnect(Reason::kNotAuthorized,
                       subscribes_ ? "a subscription was refused" : "unsubscribing was refused");
  }
}

}  // namespace ringtail::broker
