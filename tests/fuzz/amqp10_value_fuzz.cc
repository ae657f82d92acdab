// AMQP 1.0 values as performatives and as messages. An accepted message converts to the other
// protocols, and its bare message reaches an AMQP 1.0 consumer unchanged.
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/codec/amqp10/composite.h"
#include "broker/codec/amqp10/definitions.h"
#include "broker/codec/mqtt/properties.h"
#include "broker/message/amqp10_delivery.h"
#include "broker/message/amqp10_message.h"
#include "broker/message/consumer_annotations.h"
#include "broker/message/container.h"
#include "broker/message/header_text.h"
#include "broker/message/mqtt_message.h"
#include "broker/runtime/check.h"

namespace {

using namespace ringtail;

template <typename... Composites>
void decode_as(const amqp10::Value& value) {
  const auto one = [&value](auto composite) {
    if (amqp10::decode(value, composite) != nullptr) return;
    const std::string again = amqp10::encoded(composite);
    RT_CHECK(amqp10::decode(amqp10::value_of(again), composite) == nullptr, "it is not read back");
  };
  (one(Composites()), ...);
}

// Whatever is accepted as a consumer's annotations leaves a valid message in every format.
void annotate_with(const amqp10::Value& field, const queue::MessageRef& message) {
  const runtime::Result<std::string> read = broker::read_consumer_annotations(field);
  if (!read.ok() || read.value().empty()) return;
  broker::delivery_time_in(read.value());
  const queue::MessageAnnotator& annotator = broker::consumer_annotator();
  RT_CHECK(annotator.merge(read.value(), read.value()) == read.value(), "a key is there twice");
  for (const queue::MessageRef& plain : {message, broker::to_basic(*message)}) {
    const queue::MessageRef changed = annotator.apply(*plain, read.value());
    RT_CHECK(amqp::BasicProperties::decode(broker::BasicView(*changed).properties()).has_value(),
             "invalid properties");
    std::string bytes;
    broker::append_amqp10_head(bytes, {.message = changed}, "x");
    bytes += changed->copy_body();
    amqp10::Sections sections;
    RT_CHECK(plain.get() != message.get() || amqp10::read_message(bytes, sections) == nullptr,
             "an invalid delivery");
  }
}

// A header has the same text before and after the conversion to AMQP 0-9-1, unless that leaves it
// out or sets it.
void read_headers(const amqp10::Sections& sections, const queue::Message& message) {
  const queue::MessageRef basic = broker::to_basic(message);
  std::string buffer;
  std::string basic_buffer;
  for (const char* name : {"message-id", "group-id"}) broker::header_text(message, name, buffer);
  for (const amqp10::Value& map : {sections.application_properties, sections.message_annotations}) {
    amqp10::Items items(map);
    for (amqp10::Value key, value; items.next(key) && items.next(value);) {
      const std::string_view text = broker::header_text(message, key.data, buffer);
      const std::string_view converted = broker::header_text(*basic, key.data, basic_buffer);
      const amqp10::Value first = amqp10::find_in_map(sections.application_properties, key.data);
      if (!first.is_text() || first.descriptor) continue;
      RT_CHECK(text == first.data, "the text of a header has changed");
      RT_CHECK(converted.empty() || key.data.starts_with("x-") || key.data == "message-id" ||
                   converted == text,
               "two keys");
    }
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const amqp10::Value value = amqp10::value_of(input); amqp10::is_valid(value)) {
    decode_as<amqp10::Open, amqp10::Attach, amqp10::Flow, amqp10::Transfer, amqp10::Disposition,
              amqp10::Source, amqp10::SaslInit>(value);
  }
  amqp10::Sections sections;
  if (amqp10::read_message(input, sections) != nullptr) return 0;
  const queue::MessageRef message = broker::make_amqp10_message(
      runtime::as_bytes(broker::encode_route("x", "k")), input, sections);
  RT_CHECK(amqp::BasicProperties::decode(broker::to_basic(*message)->properties()).has_value(),
           "invalid properties");
  read_headers(sections, *message);
  annotate_with(sections.delivery_annotations, message);
  annotate_with(sections.message_annotations, message);
  std::string bytes;
  broker::MqttView(message, "x").append_properties(bytes, 0);
  RT_CHECK(!mqtt::check_properties(bytes, mqtt::PropertyPlace::kPublish),
           "invalid MQTT properties");
  bytes.clear();
  broker::append_amqp10_head(bytes, {.message = message}, "x");
  bytes += message->copy_body();
  RT_CHECK(bytes.ends_with(sections.from_properties), "the bare message has changed");
  RT_CHECK(amqp10::read_message(bytes, sections) == nullptr, "an invalid delivery");
  return 0;
}
