#include "broker/protocol/amqp10/management.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "broker/codec/amqp091/utf8.h"
#include "broker/message/amqp10_values.h"
#include "broker/runtime/text/digest.h"
#include "broker/runtime/text/percent.h"
#include "broker/topology/channel_names.h"

namespace ringtail::broker {

using cluster::metadata::DestinationKind;

namespace {

constexpr std::string_view kNullValue = "@";  // 0x40

std::string without_descriptor(const amqp10::Value& section) {
  if (section.is_null()) return std::string(kNullValue);
  std::string_view rest = section.encoded.substr(1);
  amqp10::Value descriptor;
  amqp10::read_value(rest, descriptor);
  return std::string(rest);
}

// "a=1&b=2". What cannot be decoded is left out.
std::map<std::string, std::string> parameters_of(std::string_view text, char separator) {
  std::map<std::string, std::string> parameters;
  while (!text.empty()) {
    std::string pair(text.substr(0, text.find(separator)));
    text.remove_prefix(std::min(text.size(), pair.size() + 1));
    if (separator == '&') std::ranges::replace(pair, '+', ' ');
    const std::size_t equals = pair.find('=');
    if (equals == std::string::npos) continue;
    if (auto value = runtime::percent_decode(pair.substr(equals + 1)))
      parameters[pair.substr(0, equals)] = std::move(*value);
  }
  return parameters;
}

bool is_plain_name(std::string_view name) {
  return name.size() <= runtime::kShortStringMax &&
         name.find_first_of("\r\n") == std::string_view::npos;
}

bool flag_in(const amqp::FieldTable& fields, std::string_view name, bool otherwise) {
  const amqp::FieldValue* const value = fields.find(name);
  return value == nullptr ? otherwise : value->as_bool().value_or(otherwise);
}

std::string text_in(const amqp::FieldTable& fields, std::string_view name,
                    std::string_view otherwise = {}) {
  const amqp::FieldValue* const value = fields.find(name);
  return std::string(value == nullptr ? otherwise : value->as_text().value_or(otherwise));
}

std::string arguments_in(const amqp::FieldTable& fields) {
  const amqp::FieldValue* const value = fields.find("arguments");
  return value == nullptr || value->as_table() == nullptr ? std::string()
                                                          : value->as_table()->encode();
}

// RabbitMQ's JavaScript client understands only this encoding of a boolean.
void put_flag(amqp10::Encoder& out, bool value) {
  out.out().append({'\x56', static_cast<char>(value)});
}

void put_arguments(amqp10::Encoder& out, const std::string& arguments) {
  amqp10::MapEncoder map(out.out());
  const amqp::FieldTable table = decoded(arguments);
  for (const auto& [name, value] : table.entries())
    put_field(map.key(std::string_view(name)), value);
  map.end();
}

// What tells bindings with the same key apart in a location.
std::string arguments_id(const std::string& arguments) {
  if (arguments.empty()) return {};
  const std::string digest = runtime::digest(runtime::DigestAlgorithm::kSha256, arguments);
  return fmt::format("{:02x}", fmt::join(runtime::as_bytes(digest).first(8), ""));
}

std::string message_count(std::uint64_t count) {
  std::string body;
  amqp10::MapEncoder map(body);
  map.key("message_count").put(count);
  map.end();
  return body;
}

}  // namespace

ManagementRequest::ManagementRequest(Amqp10Client& client, Session& session,
                                     std::string_view method, std::string_view target,
                                     const amqp10::Value& body, Respond respond)
    : client_(client),
      session_(session),
      method_(method),
      target_(target),
      body_(without_descriptor(body)),
      respond_(std::move(respond)) {}

void ManagementRequest::refuse(int status, std::string_view reason) const {
  std::string body;
  amqp10::Encoder(body).put(amqp::valid_utf8(reason) ? reason
                                                     : "a name in the request is not UTF-8");
  respond_(status, body);
}

void ManagementRequest::refuse(const amqp::AmqpError& error) const {
  using amqp::ReplyCode;
  const bool conflicts = error.code == ReplyCode::kPreconditionFailed && method_ == "PUT";
  refuse(error.code == ReplyCode::kNotFound && !target_.starts_with("/bindings") ? 404
         : error.code == ReplyCode::kAccessRefused                               ? 403
         : error.code == ReplyCode::kInternalError                               ? 503
         : conflicts                                                             ? 409
                                                                                 : 400,
         error.text);
}

void ManagementRequest::run() {
  const std::string_view path = std::string_view(target_).substr(0, target_.find('?'));
  const std::size_t slash = path.find('/', 1);
  const std::string_view kind = path.substr(0, slash);
  std::string_view rest = slash == std::string_view::npos ? "" : path.substr(slash + 1);
  const bool purges = kind == "/queues" && method_ == "DELETE" && rest.ends_with("/messages");
  if (purges) rest.remove_suffix(std::string_view("/messages").size());
  if (kind == "/queues" || kind == "/exchanges") {
    const std::optional<std::string> name = runtime::percent_decode(rest);
    if (!name || name->empty() || !is_plain_name(*name) ||
        rest.find('/') != std::string_view::npos) {
      return refuse(
          400,
          fmt::format("'{}' is not a percent-encoded name of 1 to 255 bytes without line breaks",
                      rest));
    }
    if (purges)
      return session_.topology().purge_queue(
          *name, [this](std::uint64_t count) { respond_(200, message_count(count)); });
    return kind == "/queues" ? on_queue(*name) : on_exchange(*name);
  }
  if (path == "/bindings" && method_ == "POST") return bind();
  if (path == "/bindings" && method_ == "GET") return list_bindings();
  if (kind == "/bindings" && method_ == "DELETE") return unbind(rest);
  if (path == "/auth/tokens" && method_ == "PUT") return replace_token();
  refuse(400, fmt::format("there is no operation {} {}", method_, path));
}

// Flags and texts have the type that their name says. Null stands for the default.
bool ManagementRequest::read_fields(std::initializer_list<std::string_view> allowed,
                                    amqp::FieldTable& fields) const {
  const amqp10::Value map = amqp10::value_of(body_);
  if (map.type != amqp10::Type::kMap) return refuse(400, "the body must be a map"), false;
  fields = table_of_map(map);
  for (const auto& [name, value] : fields.entries()) {
    const bool is_flag =
        name == "durable" || name == "exclusive" || name == "auto_delete" || name == "internal";
    const bool typed = value.type() == amqp::FieldType::kVoid ||
                       (name == "arguments" ? value.as_table() != nullptr
                        : is_flag           ? value.as_bool().has_value()
                                            : is_plain_name(value.as_text().value_or("\n")));
    if (typed && std::ranges::find(allowed, name) != allowed.end()) continue;
    refuse(400, fmt::format("property '{}' has an invalid value or is none of {}", name,
                            fmt::join(allowed, ", ")));
    return false;
  }
  return true;
}

// --- queues and exchanges -----------------------------------------------------------------------

void ManagementRequest::on_queue(const std::string& name) {
  TopologyClient& topology = session_.topology();
  if (method_ == "DELETE")
    return topology.delete_queue(
        name, false, false, [this](std::uint64_t count) { respond_(200, message_count(count)); });
  if (method_ == "GET")
    return topology.find_queue(
        name, [this](const QueueStatus& queue) { respond_with_queue(200, queue); });
  amqp::FieldTable fields;
  if (method_ != "PUT")
    return refuse(400, fmt::format("there is no operation {} on a queue", method_));
  if (!read_fields({"durable", "exclusive", "auto_delete", "arguments"}, fields)) return;
  const int status = client_.services().view.queue(client_.vhost(), name) == nullptr ? 201 : 200;
  topology.declare_queue(
      {name, flag_in(fields, "durable", true), flag_in(fields, "exclusive", false),
       flag_in(fields, "auto_delete", false), arguments_in(fields)},
      [this, status](const QueueStatus& queue) { respond_with_queue(status, queue); });
}

void ManagementRequest::respond_with_queue(int status, const QueueStatus& queue) const {
  const QueueRecordPtr record = client_.services().view.queue(client_.vhost(), queue.name);
  if (record == nullptr) return refuse(amqp::not_found_queue(client_.vhost(), queue.name));
  const std::vector<std::string> nodes = session_.topology().nodes_of(*record);
  std::string body;
  amqp10::MapEncoder map(body);
  map.key("name").put(record->name);
  map.key("vhost").put(record->vhost);
  put_flag(map.key("durable"), record->durable);
  put_flag(map.key("auto_delete"), record->auto_delete);
  put_flag(map.key("exclusive"), record->exclusive());
  map.key("type").put(record->type().name);
  put_arguments(map.key("arguments"), record->arguments);
  map.key("message_count").put(queue.messages);
  map.key("consumer_count").put(static_cast<std::uint32_t>(queue.consumers));
  if (!nodes.empty()) map.key("leader").put(nodes.front());
  map.key("replicas")
      .texts(amqp10::Type::kString, std::vector<std::string_view>(nodes.begin(), nodes.end()));
  map.end();
  respond_(status, body);
}

void ManagementRequest::on_exchange(const std::string& name) {
  const auto done = [this] { respond_(204, kNullValue); };
  if (method_ == "DELETE") return session_.topology().delete_exchange(name, false, done);
  amqp::FieldTable fields;
  if (method_ != "PUT")
    return refuse(400, fmt::format("there is no operation {} on an exchange", method_));
  if (!read_fields({"type", "durable", "auto_delete", "internal", "arguments"}, fields)) return;
  session_.topology().declare_exchange({.vhost = client_.vhost(),
                                        .name = name,
                                        .type = text_in(fields, "type", "direct"),
                                        .durable = flag_in(fields, "durable", true),
                                        .auto_delete = flag_in(fields, "auto_delete", false),
                                        .internal = flag_in(fields, "internal", false),
                                        .arguments = arguments_in(fields)},
                                       done);
}

// --- bindings -----------------------------------------------------------------------------------

void ManagementRequest::bind() {
  amqp::FieldTable fields;
  if (!read_fields(
          {"source", "destination_queue", "destination_exchange", "binding_key", "arguments"},
          fields))
    return;
  const std::string queue = text_in(fields, "destination_queue");
  session_.topology().bind({client_.vhost(), text_in(fields, "source"),
                            queue.empty() ? DestinationKind::kExchange : DestinationKind::kQueue,
                            queue.empty() ? text_in(fields, "destination_exchange") : queue,
                            text_in(fields, "binding_key"), sorted_arguments(arguments_in(fields))},
                           [this] { respond_(204, kNullValue); });
}

// Sets `wanted` by src, dstq or dste, and key.
std::vector<ManagementRequest::Binding> ManagementRequest::bindings_like(
    const std::map<std::string, std::string>& parameters, Binding& wanted) const {
  const auto given = [&parameters](const char* name) {
    return parameters.contains(name) ? parameters.at(name) : std::string();
  };
  const bool to_queue = parameters.contains("dstq");
  wanted = {client_.vhost(), given("src"),
            to_queue ? DestinationKind::kQueue : DestinationKind::kExchange,
            given(to_queue ? "dstq" : "dste"), given("key")};
  std::vector<Binding> found;
  client_.services().view.visit_bindings_to(
      wanted.vhost, wanted.kind, wanted.destination, 0, SIZE_MAX, [&](const Binding& binding) {
        if (binding.source == wanted.source && binding.routing_key == wanted.routing_key)
          found.push_back(binding);
      });
  return found;
}

void ManagementRequest::unbind(std::string_view location) {
  std::map<std::string, std::string> parameters = parameters_of(location, ';');
  Binding wanted;
  const std::vector<Binding> candidates = bindings_like(parameters, wanted);
  if (wanted.source.empty() || wanted.destination.empty())
    return refuse(400, fmt::format("'{}' is not src=NAME;dstq=NAME;key=KEY;args=ID", location));
  const auto found = std::ranges::find_if(candidates, [&](const Binding& one) {
    return arguments_id(one.arguments) == parameters["args"];
  });
  if (found != candidates.end())
    return session_.topology().unbind(*found, [this] { respond_(204, kNullValue); });
  if (session_.require(refuse_binding(session_.declarer(), wanted, true)))
    respond_(204, kNullValue);
}

void ManagementRequest::list_bindings() {
  const std::size_t mark = target_.find('?');
  Binding wanted;
  const std::vector<Binding> bindings = bindings_like(
      parameters_of(mark == std::string::npos ? "" : target_.substr(mark + 1), '&'), wanted);
  if (wanted.destination.empty()) return refuse(400, "the query needs src, key, and dstq or dste");
  std::string body;
  amqp10::Encoder list(body);
  const std::size_t start = list.begin(amqp10::Type::kList);
  for (const Binding& binding : bindings) {
    const bool to_queue = binding.kind == DestinationKind::kQueue;
    amqp10::MapEncoder map(body);
    map.key("source").put(binding.source);
    map.key(to_queue ? "destination_queue" : "destination_exchange").put(binding.destination);
    map.key("binding_key").put(binding.routing_key);
    put_arguments(map.key("arguments"), binding.arguments);
    map.key("location")
        .put(fmt::format(
            "/bindings/src={};dst{}={};key={};args={}", runtime::percent_encode(binding.source),
            to_queue ? 'q' : 'e', runtime::percent_encode(binding.destination),
            runtime::percent_encode(binding.routing_key), arguments_id(binding.arguments)));
    map.end();
  }
  list.end(start, bindings.size());
  respond_(200, body);
}

// --- tokens -------------------------------------------------------------------------------------

// The hold keeps the request alive.
void ManagementRequest::replace_token() {
  const amqp10::Value token = amqp10::value_of(body_);
  if (token.type != amqp10::Type::kBinary && !token.is_text())
    return refuse(400, "the body must be the token, as binary data");
  client_.steps().hold();
  client_.update_secret(
      std::string(token.data), [this, &client = client_](const AuthVerdict& verdict) {
        verdict.allowed() ? respond_(204, kNullValue)
                          : client.fail({"amqp:unauthorized-access", "the new token was refused"});
        client.steps().release();
        client.resume();
      });
}

}  // namespace ringtail::broker
