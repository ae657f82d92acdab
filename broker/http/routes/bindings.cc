// Bindings.
#include "broker/http/body.h"
#include "broker/http/declaring.h"
#include "broker/http/listing.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/binding_rows.h"
#include "broker/http/views/queue_rows.h"
#include "broker/http/views/shapes.h"
#include "broker/topology/services.h"

namespace ringtail::broker::http {

using cluster::metadata::Bind;
using cluster::metadata::BindingRecord;
using cluster::metadata::DestinationKind;
using cluster::metadata::Outcome;
using cluster::metadata::Unbind;
using cluster::metadata::View;

namespace {

Response bindings_response(Call& call, const Bindings& bindings) {
  Listing listing;
  listing.count = bindings.size();
  listing.row = [&](std::size_t row) { return binding_json(bindings[row]); };
  return list_response(call.request(), listing);
}

Response list_bindings(Call& call) {
  Bindings bindings;
  for (const std::string& vhost : visible_vhosts(call)) {
    Bindings some = bindings_of_vhost(call, vhost);
    bindings.insert(bindings.end(), std::make_move_iterator(some.begin()),
                    std::make_move_iterator(some.end()));
  }
  return bindings_response(call, bindings);
}

Response list_of_vhost(Call& call) {
  return bindings_response(call, bindings_of_vhost(call, call.part(0)));
}

// --- between two: parts are vhost, source, destination, properties key ---

DestinationKind kind_of(Call& call) {
  // /api/bindings/VHOST/e/SOURCE/q/DESTINATION
  return call.request().segments[5] == "q" ? DestinationKind::kQueue : DestinationKind::kExchange;
}

Bindings bindings_between(Call& call) {
  const std::string source = exchange_name(call.part(1));
  Bindings bindings = bindings_to(call, call.part(0), kind_of(call), call.part(2));
  std::erase_if(bindings, [&](const BindingRecord& binding) { return binding.source != source; });
  return bindings;
}

Response list_between(Call& call) { return bindings_response(call, bindings_between(call)); }

// Some clients put the key into a path as it is, encoded once; others encode it again.
Bindings bindings_with_key(Call& call) {
  Bindings exact;
  Bindings decoded;
  for (const BindingRecord& binding : bindings_between(call)) {
    for (const std::string& key : {properties_key(binding), long_properties_key(binding)}) {
      if (key != call.part(3) && percent_decode(key) != call.part(3)) continue;
      (key == call.part(3) ? exact : decoded).push_back(binding);
      break;
    }
  }
  return exact.empty() ? decoded : exact;
}

// Runs the handler on the binding that the path names, unless hashes collide.
template <Response (*Handle)(Call&, const BindingRecord&)>
Response with_binding(Call& call) {
  const Bindings found = bindings_with_key(call);
  if (found.empty()) return not_found();
  if (found.size() == 1) return Handle(call, found.front());
  std::string reason = "several bindings have this properties key; use one of these instead:";
  for (const BindingRecord& binding : found) reason += " " + long_properties_key(binding);
  return failure(409, "conflict", reason);
}

Response get_binding(Call& call, const BindingRecord& binding) {
  return object_response(call.request(), binding_json(binding));
}

std::optional<amqp::AmqpError> missing_end(const BindingRecord& record, Outcome outcome) {
  if (outcome == Outcome::kNoExchange) return amqp::not_found_exchange(record.vhost, record.source);
  if (outcome != Outcome::kNoDestination) return std::nullopt;
  return record.kind == DestinationKind::kQueue
             ? amqp::not_found_queue(record.vhost, record.destination)
             : amqp::not_found_exchange(record.vhost, record.destination);
}

Response post_binding(Call& call) {
  Body body(call.request());
  BindingRecord record;
  record.vhost = call.part(0);
  record.source = exchange_name(call.part(1));
  record.kind = kind_of(call);
  record.destination = call.part(2);
  record.routing_key = body.text("routing_key", "");
  record.arguments = sorted_arguments(body.arguments("arguments"));
  if (record.routing_key.size() > runtime::kShortStringMax) {
    body.fail("the routing key is longer than 255 bytes");
  }
  if (!body.ok()) return body.fault();
  auto refused = refusal_of(call, record.vhost, [&](const Declarer& who) -> Refusal {
    if (auto refusal = refuse_binding(who, record, false)) return refusal;
    if (record.kind == DestinationKind::kExchange) return std::nullopt;
    // A queue of somebody's connection alone is for no one else.
    const auto queue = who.services.view.queue(record.vhost, record.destination);
    if (queue == nullptr || !queue->exclusive()) return std::nullopt;
    return amqp::resource_locked(record.vhost, record.destination);
  });
  if (refused) return *refused;
  const auto result = call.propose(Bind{record});
  if (const auto error = missing_end(record, result.outcome)) return amqp_failure(*error);
  Response response = created();
  response.headers.emplace_back("Location", percent_encode(record.destination) + "/" +
                                                percent_encode(properties_key(record)));
  return response;
}

Response delete_binding(Call& call, const BindingRecord& binding) {
  auto refused = refusal_of(
      call, binding.vhost, [&](const Declarer& who) { return refuse_binding(who, binding, true); });
  if (refused) return *refused;
  call.propose(Unbind{binding});
  return no_content();
}

// --- of one queue or exchange ---

bool has_exchange(Call& call, const std::string& vhost, const std::string& name) {
  bool exists = false;
  call.read([&](const View& view) { exists = view.exchange(vhost, name) != nullptr; });
  return exists;
}

Response of_queue(Call& call) {
  bool exists = false;
  call.read([&](const View& view) { exists = view.queue(call.part(0), call.part(1)) != nullptr; });
  if (!exists) return not_found();
  return bindings_response(call,
                           bindings_to(call, call.part(0), DestinationKind::kQueue, call.part(1)));
}

Response of_source(Call& call) {
  const std::string name = exchange_name(call.part(1));
  if (!has_exchange(call, call.part(0), name)) return not_found();
  return bindings_response(call, bindings_from(call, call.part(0), name));
}

Response of_destination(Call& call) {
  const std::string name = exchange_name(call.part(1));
  if (!has_exchange(call, call.part(0), name)) return not_found();
  return bindings_response(call, bindings_to(call, call.part(0), DestinationKind::kExchange, name));
}

}  // namespace

void add_binding_routes(Router& router) {
  constexpr Access kSee = Access::kVhostVisible;
  router.add_listing(
      {"GET", "/api/bindings", Access::kManagement, list_bindings, rabbit_route("Lists bindings")});
  router.add_listing({"GET", "/api/bindings/{vhost}", kSee, list_of_vhost,
                      rabbit_route("Lists the bindings of a virtual host")});
  router.add({"GET", "/api/bindings/{vhost}/e/{exchange}/q/{queue}", kSee, list_between,
              rabbit_route("Lists the bindings from an exchange to a queue")});
  router.add({"GET", "/api/bindings/{vhost}/e/{source}/e/{destination}", kSee, list_between,
              rabbit_route("Lists the bindings between two exchanges")});
  router.add({"POST", "/api/bindings/{vhost}/e/{exchange}/q/{queue}", Access::kVhost, post_binding,
              rabbit_route("Binds a queue")});
  router.add({"POST", "/api/bindings/{vhost}/e/{source}/e/{destination}", Access::kVhost,
              post_binding, rabbit_route("Binds an exchange")});
  router.add(
      {"GET", "/api/bindings/{vhost}/e/{exchange}/q/{queue}/{key}", kSee, with_binding<get_binding>,
       rabbit_route(
           "Shows the binding with that `properties_key`",
           "The key has a short hash of the arguments. If two bindings share one, any request with "
           "it returns 409 and names a longer key for each. Those keys always work.")});
  router.add({"GET", "/api/bindings/{vhost}/e/{source}/e/{destination}/{key}", kSee,
              with_binding<get_binding>,
              rabbit_route("Shows the binding with that `properties_key`")});
  router.add({"DELETE", "/api/bindings/{vhost}/e/{exchange}/q/{queue}/{key}", Access::kVhost,
              with_binding<delete_binding>, rabbit_route("Unbinds a queue")});
  router.add({"DELETE", "/api/bindings/{vhost}/e/{source}/e/{destination}/{key}", Access::kVhost,
              with_binding<delete_binding>, rabbit_route("Unbinds an exchange")});
  router.add({"GET", "/api/queues/{vhost}/{queue}/bindings", kSee, of_queue,
              rabbit_route("Lists the bindings to a queue")});
  router.add_listing({"GET", "/api/exchanges/{vhost}/{exchange}/bindings/source", kSee, of_source,
                      rabbit_route("Lists the bindings from an exchange")});
  router.add({"GET", "/api/exchanges/{vhost}/{exchange}/bindings/destination", kSee, of_destination,
              rabbit_route("Lists the bindings to an exchange")});
}

}  // namespace ringtail::broker::http
