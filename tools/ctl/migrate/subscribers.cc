#include "tools/ctl/migrate/subscribers.h"

#include <nlohmann/json.hpp>

#include "broker/runtime/migration_names.h"

namespace ringtail::ctl::migrate {

namespace {

bool is_private_queue(const Json& queue) {
  return flag_at(queue, "exclusive") || flag_at(queue, "auto_delete");
}

std::string routing_type(const Json& exchange) {
  const std::string type = text_at(exchange, "type");
  return type == "x-delayed-message" ? text_at(field(exchange, "arguments"), "x-delayed-type")
                                     : type;
}

// Whether a further binding only adds a copy of the messages that it matches.
bool copies_messages(const std::string& type) {
  return type == "direct" || type == "fanout" || type == "topic" || type == "headers";
}

// Visits the bindings of applications, with their exchange's type and their queue.
template <typename Visit>
void visit_bindings(const Topology& broker, const Visit& visit) {
  const auto queues = by_name(broker.queues);
  const auto exchanges = by_name(broker.exchanges);
  for (const Json& binding : broker.bindings) {
    const Name source{text_at(binding, "vhost"), text_at(binding, "source")};
    const Name target{source.vhost, text_at(binding, "destination")};
    const auto exchange = exchanges.find(source);
    if (source.name.empty() || source.name.starts_with("amq.rabbitmq.") ||
        target.name.starts_with(runtime::kMigrationPrefix) || exchange == exchanges.end()) {
      continue;
    }
    const auto queue = queues.find(target);
    if (text_at(binding, "destination_type") == "queue" && queue != queues.end()) {
      visit(subscription_of(binding), routing_type(*exchange->second), *queue->second);
    }
  }
}

}  // namespace

Subscription subscription_of(const Json& binding) {
  const Json& arguments = field(binding, "arguments");
  const bool has_arguments = arguments.is_object() && !arguments.empty();
  return {{text_at(binding, "vhost"), text_at(binding, "source")},
          text_at(binding, "routing_key"),
          has_arguments ? nlohmann::json::parse(json_line(arguments)).dump() : "{}"};
}

Subscribers find_subscribers(const Topology& source, const Topology& destination) {
  Subscribers found;
  visit_bindings(source, [&](const Subscription& one, const std::string& type, const Json& queue) {
    if (!is_private_queue(queue)) return;
    if (copies_messages(type)) {
      found.at_source.insert(one);
    } else {
      found.unsupported.insert(one.exchange);
    }
  });

  const auto source_queues = by_name(source.queues);
  const auto source_exchanges = by_name(source.exchanges);
  visit_bindings(destination, [&](const Subscription& one, const std::string&, const Json& queue) {
    const auto exchange = source_exchanges.find(one.exchange);
    if (exchange == source_exchanges.end()) return;
    const Name name = name_of(queue);
    if (!is_private_queue(queue) && source_queues.contains(name)) return;
    if (!copies_messages(routing_type(*exchange->second))) {
      found.unsupported.insert(one.exchange);
      return;
    }
    found.at_destination.insert(one);
    if (!is_private_queue(queue)) found.new_queues[name.vhost].insert(name.name);
  });
  return found;
}

}  // namespace ringtail::ctl::migrate
