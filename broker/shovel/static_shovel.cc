// The settings become the parameter of a dynamic shovel, so both kinds have the same checks.
#include "broker/shovel/static_shovel.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>
#include <vector>

#include "broker/bridge/settings_reader.h"

namespace ringtail::broker {

namespace {

using runtime::ErlangTerm;

// Declarations that complete at once are nested calls.
constexpr std::size_t kShovelDeclarationsMax = 256;

// Each setting, and its key in the parameter of a dynamic shovel.
constexpr std::array<std::pair<std::string_view, const char*>, 14> kShovelParameterKeys = {{
    {"ack_mode", "ack-mode"},
    {"reconnect_delay", "reconnect-delay"},
    {"source.protocol", "src-protocol"},
    {"source.uris", "src-uri"},
    {"source.queue", "src-queue"},
    {"source.prefetch_count", "src-prefetch-count"},
    {"source.consumer_args", "src-consumer-args"},
    {"destination.protocol", "dest-protocol"},
    {"destination.uris", "dest-uri"},
    {"destination.publish_fields.exchange", "dest-exchange"},
    {"destination.publish_fields.routing_key", "dest-exchange-key"},
    {"destination.publish_properties", "dest-publish-properties"},
    {"destination.add_forward_headers", "dest-add-forward-headers"},
    {"destination.add_timestamp_header", "dest-add-timestamp-header"},
}};

runtime::Status static_shovel_fault(std::size_t line, std::string_view why,
                                    runtime::Code code = runtime::Code::kInvalid) {
  return {code, fmt::format("line {}: {}", line, why)};
}

// Whether messages return to the source queue: by its name, or by the route that took them there.
bool publishes_to_its_source(const ShovelDefinition& shovel) {
  const ShovelDefinition::Destination& to = shovel.destination;
  const AmqpUri& from = shovel.source.uris.front();
  if (!from.is_local() || !to.uris.front().is_local() || from.vhost != to.uris.front().vhost) {
    return false;
  }
  if (!to.exchange && !to.exchange_key) return true;
  return to.exchange == "" && to.exchange_key == shovel.source.queue;
}

// A list of {Name, Value}, or a field table of {Name, Type, Value}, becomes an object.
Json json_of_shovel_term(const ErlangTerm& term) {
  if (term.is_atom("true") || term.is_atom("false")) return term.text == "true";
  if (term.is_atom("undefined")) return {};
  if (term.kind == ErlangTerm::Kind::kNumber) {
    auto number = parse_json(term.text);
    if (number.ok()) return std::move(number).value();
  }
  if (term.is_scalar()) return term.text;
  if (term.is_tuple(2)) return json_of_shovel_term(term.items[1]);  // an array's {Type, Value}
  const auto is_field = [](const ErlangTerm& item) {
    return item.is_tuple(3) && item.items[0].is_scalar();
  };
  Json object = Json::object();
  if (!term.items.empty() && std::all_of(term.items.begin(), term.items.end(), is_field)) {
    for (const ErlangTerm& field : term.items) {
      const ErlangTerm& value = field.items[2];
      Json& member = object[field.items[0].text] = Json::array();
      if (!field.items[1].is_atom("array")) {
        member = json_of_shovel_term(value);
        continue;
      }
      for (const ErlangTerm& item : value.items) member.push_back(json_of_shovel_term(item));
    }
    return object;
  }
  if (const auto properties = runtime::properties_of(term)) {
    for (const runtime::ErlangProperty& one : *properties) {
      object[std::string(one.name)] = json_of_shovel_term(*one.value);
    }
    return object;
  }
  Json list = Json::array();
  for (const ErlangTerm& item : term.items) list.push_back(json_of_shovel_term(item));
  return list;
}

// Its fields may be bare atoms, such as [durable].
Json method_fields(const ErlangTerm& method) {
  Json fields = Json::object();
  if (!method.is_tuple(2)) return fields;
  Json given = json_of_shovel_term(method.items[1]);
  if (!given.is_array()) return given;
  for (const Json& flag : given) fields[flag.is_string() ? flag.get<std::string>() : "?"] = true;
  return fields;
}

runtime::Result<ShovelDeclaration> read_shovel_declaration(const ErlangTerm& term) {
  const std::string& method = term.is_tuple(2) ? term.items[0].text : term.text;
  const Json fields = method_fields(term);
  SettingsReader reader(fields, runtime::kSupportedLevel);
  const auto name = [&reader](const char* key) { return reader.name(key).value_or(""); };
  const auto flag = [&reader](const char* key) { return reader.flag(key).value_or(false); };
  using cluster::metadata::BindingRecord;
  using cluster::metadata::DestinationKind;
  ShovelDeclaration one;
  if (method == "queue.declare") {
    one = {QueueDeclaration{name("queue"), flag("durable"), flag("exclusive"), flag("auto_delete"),
                            reader.table("arguments")},
           flag("passive")};
  } else if (method == "exchange.declare") {
    one = {cluster::metadata::ExchangeRecord{.name = name("exchange"),
                                             .type = reader.name("type").value_or("direct"),
                                             .durable = flag("durable"),
                                             .auto_delete = flag("auto_delete"),
                                             .internal = flag("internal"),
                                             .arguments = reader.table("arguments")},
           flag("passive")};
  } else if (method == "queue.bind" || method == "exchange.bind") {
    const bool to_queue = method == "queue.bind";
    one.object =
        BindingRecord{.source = name(to_queue ? "exchange" : "source"),
                      .kind = to_queue ? DestinationKind::kQueue : DestinationKind::kExchange,
                      .destination = name(to_queue ? "queue" : "destination"),
                      .routing_key = name("routing_key"),
                      .arguments = reader.table("arguments")};
  } else {
    return static_shovel_fault(
        term.line,
        fmt::format("the declaration '{}' is not one of queue.declare, queue.bind, "
                    "exchange.declare and exchange.bind",
                    method),
        runtime::Code::kUnsupported);
  }
  (void)reader.find("ticket");
  (void)reader.find("nowait");
  if (const runtime::Status status = reader.finish(); !status.ok()) {
    return static_shovel_fault(term.line, status.within(method).text());
  }
  return one;
}

class StaticShovelReader {
 public:
  explicit StaticShovelReader(const ErlangTerm& term) : term_(term) {}

  runtime::Result<ShovelDefinition> read() {
    RT_TRY(read_settings("", term_));
    const Json queue = parameter_.value("src-queue", Json());
    const std::size_t queue_line = place_of("source.queue").line;
    if (!queue.is_string()) return static_shovel_fault(queue_line, "the source needs a queue");
    const bool is_anonymous = queue.get_ref<const std::string&>().empty();
    const auto declares_queue = [](const ShovelDeclaration& one) {
      return std::holds_alternative<QueueDeclaration>(one.object);
    };
    if (is_anonymous && std::none_of(at_source_.begin(), at_source_.end(), declares_queue)) {
      return static_shovel_fault(queue_line, "the source queue <<>> needs a queue.declare");
    }
    if (is_anonymous) parameter_["src-queue"] = "anonymous";  // a dynamic shovel needs a name
    auto shovel = parse_shovel(parameter_);
    if (!shovel.ok()) return in_static_terms(shovel.status().text());
    ShovelDefinition& definition = shovel.value();
    definition.is_static = true;
    definition.source.queue = queue.get<std::string>();
    definition.source.declarations = std::move(at_source_);
    definition.destination.declarations = std::move(at_destination_);
    if (!publishes_to_its_source(definition)) return shovel;
    return static_shovel_fault(
        place_of("destination.publish_fields").line,
        fmt::format("queue '{}' is both source and destination, so messages would circulate for "
                    "ever; give the destination other uris or publish_fields",
                    *definition.source.queue));
  }

 private:
  struct Place {
    std::string name;  // as the file spells it
    std::size_t line = 0;
  };

  // An absent setting has the line of its group, or else of the shovel.
  Place place_of(const std::string& name) const {
    if (const auto found = places_.find(name); found != places_.end()) return found->second;
    const auto group = places_.find(name.substr(0, name.find('.')));
    return {name, group == places_.end() ? term_.line : group->second.line};
  }

  // An error of parse_shovel() begins with the key that it is about.
  runtime::Status in_static_terms(std::string text) const {
    const std::string first = text.substr(0, text.find_first_of(" :"));
    if (first == "ack-mode") std::replace(text.begin(), text.end(), '-', '_');
    for (const auto& [setting, key] : kShovelParameterKeys) {
      if (first != key) continue;
      const Place place = place_of(std::string(setting));
      return static_shovel_fault(place.line, place.name + text.substr(first.size()));
    }
    return static_shovel_fault(term_.line, text);
  }

  // `group` is empty at the top, and otherwise ends with a dot.
  runtime::Status read_settings(const std::string& group, const ErlangTerm& term) {
    const auto settings = runtime::properties_of(term);
    if (!settings) {
      const std::string name = group.substr(0, group.rfind('.'));
      return static_shovel_fault(
          place_of(name).line,
          fmt::format("{} is not a list of {{Name, Value}}", name.empty() ? "it" : name));
    }
    for (const runtime::ErlangProperty& setting : *settings) {
      const std::string written = group + std::string(setting.name);
      const std::string name = current_name(written);
      places_[name] = {written, setting.line};
      RT_TRY(read_setting(name, *setting.value));
    }
    return {};
  }

  // The legacy form has other names, and most of its settings at the top.
  static std::string current_name(std::string name) {
    if (name == "sources" || name == "destinations") name.pop_back();
    if (name == "queue" || name == "prefetch_count") return "source." + name;
    if (name == "publish_fields" || name == "publish_properties" || name == "add_forward_headers" ||
        name == "add_timestamp_header") {
      return "destination." + name;
    }
    if (name.ends_with(".broker") || name.ends_with(".brokers") || name.ends_with(".uri")) {
      return name.substr(0, name.rfind('.')) + ".uris";
    }
    return name;
  }

  runtime::Status read_setting(const std::string& name, const ErlangTerm& value) {
    if (name == "source" || name == "destination" || name == "destination.publish_fields") {
      return read_settings(name + '.', value);
    }
    const std::size_t line = place_of(name).line;
    if (name == "source.declarations") return read_declarations(value, line, at_source_);
    if (name == "destination.declarations") return read_declarations(value, line, at_destination_);
    if (name == "source.delete_after" && value.is_atom("never")) return {};
    if (name.ends_with(".protocol") && value.text == "amqp10") {
      return static_shovel_fault(line, "shovels over AMQP 1.0 are not supported",
                                 runtime::Code::kUnsupported);
    }
    for (const auto& [setting, key] : kShovelParameterKeys) {
      if (setting != name) continue;
      Json& member = parameter_[key] = json_of_shovel_term(value);
      if (name == "ack_mode" && member.is_string()) {
        auto& mode = member.get_ref<std::string&>();
        std::replace(mode.begin(), mode.end(), '_', '-');
      }
      return {};
    }
    return static_shovel_fault(line, fmt::format("its setting {} is not supported", name),
                               runtime::Code::kUnsupported);
  }

  static runtime::Status read_declarations(const ErlangTerm& list, std::size_t line,
                                           std::vector<ShovelDeclaration>& declarations) {
    if (list.kind != ErlangTerm::Kind::kList ||
        declarations.size() + list.items.size() > kShovelDeclarationsMax) {
      return static_shovel_fault(
          line,
          fmt::format("declarations is not a list of at most {} methods", kShovelDeclarationsMax));
    }
    for (const ErlangTerm& item : list.items) {
      auto one = read_shovel_declaration(item);
      RT_TRY(one.status());
      declarations.push_back(std::move(one).value());
    }
    return {};
  }

  const ErlangTerm& term_;
  std::map<std::string, Place> places_;  // by current name
  Json parameter_ = Json::object();
  std::vector<ShovelDeclaration> at_source_;
  std::vector<ShovelDeclaration> at_destination_;
};

}  // namespace

runtime::Result<ShovelDefinition> parse_static_shovel(const runtime::ErlangTerm& terms) {
  return StaticShovelReader(terms).read();
}

}  // namespace ringtail::broker
