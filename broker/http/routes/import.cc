// Appends exported messages to a queue, with their exchange, routing key and properties.
#include "broker/codec/amqp091/content_header.h"
#include "broker/http/body.h"
#include "broker/http/call.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/message_properties.h"
#include "broker/message/container.h"
#include "broker/message/expiration.h"
#include "broker/message/exported_payload.h"
#include "broker/runtime/text/base64.h"
#include "broker/session/holds/direct_publish.h"
#include "broker/shard/broker_shard.h"
#include "cluster/metadata/store.h"

namespace ringtail::broker::http {

namespace {

constexpr std::size_t kImportBatchMax = 1000;

runtime::Status import_fault(std::string text) {
  return {runtime::Code::kInvalid, std::move(text)};
}

runtime::Result<std::string> import_text(const Json& object, const std::string& name) {
  const auto found = object.find(name);
  if (found == object.end() || !found->is_string()) return import_fault(name + " must be a string");
  return found->get<std::string>();
}

// The encoded form keeps the types of headers, which JSON does not.
runtime::Result<std::string> import_properties(const Json& object) {
  if (const auto raw = import_text(object, "properties_base64"); raw.ok()) {
    if (auto decoded = base64_decode(raw.value())) return *std::move(decoded);
    return import_fault("properties_base64 is not base64");
  }
  Json fault;
  auto properties = properties_of_json(object.value("properties", Json::object()), fault);
  if (properties) return *std::move(properties);
  return import_fault("properties: " + json_text(fault));
}

runtime::Status import_traits(const std::string& properties, queue::Message::Traits& traits) {
  const auto decoded = amqp::BasicProperties::decode(runtime::as_bytes(properties));
  if (!decoded) return import_fault("the properties are malformed");
  traits.persistent = decoded->delivery_mode == 2;
  traits.has_priority = decoded->priority.has_value();
  traits.priority = decoded->priority.value_or(0);
  if (!decoded->expiration) return {};
  const std::string fault = read_expiration(*decoded->expiration, traits.expiration_ms);
  return fault.empty() ? runtime::Status() : import_fault("expiration: " + fault);
}

runtime::Result<queue::MessageRef> import_container(const Json& object, const std::string& route,
                                                    const std::string& body) {
  const auto format = import_text(object, "format");
  const auto head = import_text(object, "head_base64");
  const auto annotations = import_text(object, "annotations_base64");
  for (const auto* part : {&format, &head, &annotations}) RT_TRY(part->status());
  const auto head_bytes = base64_decode(head.value());
  const auto annotation_bytes = base64_decode(annotations.value());
  if (!head_bytes || !annotation_bytes)
    return import_fault("head_base64 or annotations_base64 is not base64");
  queue::MessageRef message = imported_message(format.value(), runtime::as_bytes(route),
                                               *head_bytes, *annotation_bytes, body);
  if (message) return message;
  return import_fault("it is not a valid message of format '" + format.value() +
                      "' (mqtt or amqp10)");
}

runtime::Result<queue::MessageRef> import_message(const Json& object, std::uint64_t size_max,
                                                  bool containers) {
  std::string route;
  for (const std::string name : {"exchange", "routing_key"}) {
    const auto part = import_text(object, name);
    RT_TRY(part.status());
    if (part.value().size() > runtime::kShortStringMax)
      return import_fault(name + " is longer than 255 bytes");
    route += static_cast<char>(part.value().size()) + part.value();
  }
  const auto payload = complete_payload(object);
  const auto properties = import_properties(object);
  for (const auto* part : {&payload, &properties}) RT_TRY(part->status());
  const std::string& body = payload.value();
  if (body.size() > size_max) return import_fault("payload is larger than max_message_size");
  if (object.contains("format")) {
    if (containers) return import_container(object, route, body);
    return import_fault("a message with a format needs the feature flag message_containers");
  }
  queue::Message::Traits traits;
  RT_TRY(import_traits(properties.value(), traits));
  queue::MessageRef message(queue::Message::create(
      runtime::as_bytes(route), runtime::as_bytes(properties.value()), body.size(), traits));
  if (!body.empty()) message->append_body(runtime::as_bytes(body));
  return message;
}

Response import_messages(Call& call) {
  Body body(call.request());
  body.require({"messages"});
  if (!body.ok()) return body.fault();
  const Json* const list = body.find("messages");
  if (list == nullptr || !list->is_array() || list->empty() || list->size() > kImportBatchMax) {
    return bad_request("messages must be a list of 1 to " + std::to_string(kImportBatchMax));
  }
  Call::QueuePtr record;
  std::string blocked;
  bool containers = false;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    record = shard.view().queue(call.part(0), call.part(1));
    if (record != nullptr) blocked = reason_to_block(shard.alarms(), *record);
    containers = shard.view().feature_level() >= runtime::kContainerLevel;
  });
  if (record == nullptr) return not_found();
  if (record->internal() || record->exclusive())
    return bad_request("the queue is exclusive or internal");
  if (!blocked.empty()) return failure(503, "service_unavailable", blocked);
  QueueQuestion question{.what = QueueQuestion::What::kPublish};
  for (const Json& one : *list) {
    auto message = import_message(one, call.config().max_message_size, containers);
    if (!message.ok()) {
      return json_response({{"error", "bad_request"},
                            {"reason", message.status().text()},
                            {"index", question.messages.size()}},
                           400);
    }
    question.messages.push_back(std::move(message).value());
  }
  const QueueAnswer answer = call.ask_queue(*record, question);
  if (answer.answer != queue::Answer::kOk)
    return failure(503, "service_unavailable", "the queue is down");
  return json_response({{"imported", answer.messages}});
}

}  // namespace

void add_import_routes(Router& router) {
  router.add(
      {"POST", "/api/queues/{vhost}/{queue}/import", Access::kAdministrator, import_messages,
       own_route(
           "Appends messages to a queue",
           "Body: up to 1,000 `messages` in the format of `export_messages`. Returns `imported`. "
           "An incomplete message gives 400 with its `index`, and none is imported.")});
}

}  // namespace ringtail::broker::http
