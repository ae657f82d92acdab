#include "tools/ctl/backup/selection.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/ctl/table.h"

namespace ringtail::ctl::backup {

using migrate::text_at;

namespace {

constexpr std::array kDefinitionSections = {
    "users",    "vhosts", "permissions", "topic_permissions", "parameters", "global_parameters",
    "policies", "queues", "exchanges",   "bindings"};

// What distinguishes an object from the others of its section.
std::string identity_of(std::string_view section, const Json& object) {
  if (section == "bindings") return json_line(object);
  Json parts = Json::array();
  for (const char* key : {"vhost", "name", "user", "exchange", "component"}) {
    parts.push_back(text_at(object, key));
  }
  return json_line(parts);
}

std::set<std::string> names_in(const Json& rows) {
  std::set<std::string> names;
  for (const Json& row : rows) names.insert(text_at(row, "name"));
  return names;
}

class DefinitionFilter {
 public:
  DefinitionFilter(const Contents& contents, const Selection& selection, const Json& existing)
      : selection_(selection), users_(names_in(field(existing, "users"))) {
    vhost_exists_ = names_in(field(existing, "vhosts")).contains(selection.vhost.value_or(""));
    for (const Json& binding : field(contents.definitions, "bindings")) {
      if (is_in_vhost(binding) && leads_to_chosen(binding)) {
        exchanges_.insert(text_at(binding, "source"));
      }
    }
    for (const SavedQueue& saved : contents.queues) {
      if (saved.delayed_exchange && selection.includes(saved)) {
        exchanges_.insert(*saved.delayed_exchange);
      }
    }
  }

  bool selects(std::string_view section, const Json& object) const {
    const std::string name = text_at(object, "name");
    if (!selection_.vhost) return section != "global_parameters" || name != "internal_cluster_id";
    if (section == "vhosts") return name == *selection_.vhost;
    if (!is_in_vhost(object)) return false;
    if (section.ends_with("permissions")) {
      return !vhost_exists_ && users_.contains(text_at(object, "user"));
    }
    if (selection_.queues.empty()) return true;
    if (section == "queues") return selection_.queues.contains(name);
    if (section == "exchanges") return exchanges_.contains(name);
    if (section == "bindings") return leads_to_chosen(object);
    // In a vhost that is in use, a policy would also apply to queues that were not chosen.
    return !vhost_exists_ &&
           (section == "policies" || text_at(object, "component") == "operator_policy");
  }

 private:
  bool is_in_vhost(const Json& object) const {
    return object.contains("vhost") && text_at(object, "vhost") == selection_.vhost;
  }
  bool leads_to_chosen(const Json& binding) const {
    return text_at(binding, "destination_type") == "queue" &&
           selection_.queues.contains(text_at(binding, "destination"));
  }

  const Selection& selection_;
  const std::set<std::string> users_;
  std::set<std::string> exchanges_;
  bool vhost_exists_ = false;
};

void translate_nodes(Json& object, const char* table, const char* key, migrate::NodeMap& nodes) {
  if (!field(field(object, table), key).is_array()) return;
  Json& names = object[table][key];
  names = nodes.translate(names);
}

void adapt(std::string_view section, Json& object, migrate::NodeMap& nodes) {
  if (section == "policies") translate_nodes(object, "definition", "ha-params", nodes);
  if (section == "queues") translate_nodes(object, "arguments", "x-ha-policy-params", nodes);
  // A copy of a cluster must not start to consume from the original's sources.
  const std::string component = text_at(object, "component");
  if (component == "shovel" || component == "federation-upstream") object["paused"] = true;
}

}  // namespace

bool Selection::includes(const SavedQueue& queue) const {
  if (queue.deleted) return false;
  return !vhost ||
         (queue.name.vhost == *vhost && (queues.empty() || queues.contains(queue.name.name)));
}

runtime::Status Selection::check(const Contents& contents) const {
  if (!vhost) return {};
  if (!names_in(field(contents.definitions, "vhosts")).contains(*vhost)) {
    return {runtime::Code::kNotFound, fmt::format("the backup has no vhost '{}'", *vhost)};
  }
  std::set<std::string> lacking = queues;
  for (const SavedQueue& saved : contents.queues) {
    if (includes(saved)) lacking.erase(saved.name.name);
  }
  if (lacking.empty()) return {};
  return {runtime::Code::kNotFound,
          "the backup has no queue " + migrate::describe({*vhost, *lacking.begin()})};
}

Json missing_definitions(const Contents& contents, const Selection& selection, const Json& existing,
                         migrate::NodeMap& nodes) {
  const DefinitionFilter filter(contents, selection, existing);
  Json missing = Json::object();
  for (const char* section : kDefinitionSections) {
    std::set<std::string> present;
    for (const Json& object : field(existing, section)) {
      present.insert(identity_of(section, object));
    }
    Json list = Json::array();
    for (const Json& object : field(contents.definitions, section)) {
      if (!object.is_object() || !filter.selects(section, object)) continue;
      if (present.contains(identity_of(section, object))) continue;
      list.push_back(object);
      adapt(section, list.back(), nodes);
    }
    missing[section] = std::move(list);
  }
  return missing;
}

}  // namespace ringtail::ctl::backup
