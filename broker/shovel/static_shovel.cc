// The settings become the parameter of a dynamic shovel, so both kinds have the same checks.
#include "broker/shovel/static_shovel.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "broker/bridge/settings_reader.h"
#include "broker/runtime/config/erlang_term.h"

namespace ringtail::broker {

namespace {

using runtime::ErlangTerm;

// Declarations that complete at once are nested calls.
constexpr std::size_t kShovelDeclarationsMax = 256;

runtime::Status invalid_static_shovel(std::string why) {
  return {runtime::Code::kInvalid, std::move(why)};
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
    return invalid_static_shovel(
        fmt::format("the declaration '{}' is not one of queue.declare, queue.bind, "
                    "exchange.declare and exchange.bind",
                    method));
  }
  (void)reader.find("ticket");
  (void)reader.find("nowait");
  RT_TRY(reader.finish().within(method));
  return one;
}

class StaticShovelReader {
 public:
  runtime::Result<ShovelDefinition> read(const ErlangTerm& term) {
    RT_TRY(read_settings("", term));
    const Json queue = parameter_.value("src-queue", Json());
    if (!queue.is_string()) return invalid_static_shovel("the source needs a queue");
    const bool is_anonymous = queue.get_ref<const std::string&>().empty();
    const auto declares_queue = [](const ShovelDeclaration& one) {
      return std::holds_alternative<QueueDeclaration>(one.object);
    };
    if (is_anonymous && std::none_of(at_source_.begin(), at_source_.end(), declares_queue)) {
      return invalid_static_shovel("the source queue <<>> needs a queue.declare");
    }
    if (is_anonymous) parameter_["src-queue"] = "anonymous";  // a dynamic shovel needs a name
    auto shovel = parse_shovel(parameter_);
    RT_TRY(shovel.status());
    ShovelDefinition& definition = shovel.value();
    definition.is_static = true;
    definition.source.queue = queue.get<std::string>();
    definition.source.declarations = std::move(at_source_);
    definition.destination.declarations = std::move(at_destination_);
    return shovel;
  }

 private:
  // `group` is empty at the top, and otherwise ends with a dot.
  runtime::Status read_settings(const std::string& group, const ErlangTerm& term) {
    const auto settings = runtime::properties_of(term);
    if (!settings) {
      return invalid_static_shovel(
          fmt::format("{} is not a list of {{Name, Value}}",
                      group.empty() ? "it" : group.substr(0, group.size() - 1)));
    }
    for (const runtime::ErlangProperty& setting : *settings) {
      RT_TRY(read_setting(current_name(group + std::string(setting.name)), *setting.value));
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
    static constexpr std::array<std::pair<std::string_view, const char*>, 14> kParameterKeys = {{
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
    if (name == "source" || name == "destination" || name == "destination.publish_fields") {
      return read_settings(name + '.', value);
    }
    if (name == "source.declarations") return read_declarations(value, at_source_);
    if (name == "destination.declarations") return read_declarations(value, at_destination_);
    if (name == "source.delete_after" && value.is_atom("never")) return {};
    if (name.ends_with(".protocol") && value.is_atom("amqp10")) {
      return invalid_static_shovel("shovels over AMQP 1.0 are not supported");
    }
    for (const auto& [setting, key] : kParameterKeys) {
      if (setting != name) continue;
      Json& member = parameter_[key] = json_of_shovel_term(value);
      if (name == "ack_mode" && member.is_string()) {
        auto& mode = member.get_ref<std::string&>();
        std::replace(mode.begin(), mode.end(), '_', '-');
      }
      return {};
    }
    return invalid_static_shovel(fmt::format("its setting {} is not supported", name));
  }

  static runtime::Status read_declarations(const ErlangTerm& list,
                                           std::vector<ShovelDeclaration>& declarations) {
    if (list.kind != ErlangTerm::Kind::kList ||
        declarations.size() + list.items.size() > kShovelDeclarationsMax) {
      return invalid_static_shovel(
          fmt::format("declarations is not a list of at most {} methods", kShovelDeclarationsMax));
    }
    for (const ErlangTerm& item : list.items) {
      auto one = read_shovel_declaration(item);
      RT_TRY(one.status());
      declarations.push_back(std::move(one).value());
    }
    return {};
  }

  Json parameter_ = Json::object();
  std::vector<ShovelDeclaration> at_source_;
  std::vector<ShovelDeclaration> at_destination_;
};

}  // namespace

runtime::Result<ShovelDefinition> parse_static_shovel(std::string_view terms) {
  const auto term = runtime::parse_erlang_file(terms);
  RT_TRY(term.status());
  return StaticShovelReader().read(term.value());
}

}  // namespace ringtail::broker
