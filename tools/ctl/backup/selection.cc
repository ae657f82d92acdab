#include "tools/ctl/backup/selection.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/ctl/backup/onward_routes.h"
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
      : selection_(selection),
        existing_(existing),
        users_(names_in(field(existing, "users"))),
        onward_(contents.definitions, selection.vhost.value_or("")) {
    vhost_exists_ = names_in(field(existing, "vhosts")).contains(selection.vhost.value_or(""));
    for (const Json& binding : field(contents.definitions, "bindings")) {
      if (is_in_vhost(binding) && leads_to_chosen(binding)) {
        exchanges_.insert(text_at(binding, "source"));
      }
    }
    for (const SavedQueue& saved : contents.queues) {
      if (selection.queues.empty() || !selection.includes(saved)) continue;
      saved.delayed_exchange ? onward_.follow_exchange(*saved.delayed_exchange)
                             : onward_.follow_queue(saved.name.name);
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
    if (section == "queues") return onward_.has_queue(name);
    if (section == "exchanges") return exchanges_.contains(name) || onward_.has_exchange(name);
    if (section == "bindings") return leads_to_chosen(object) || onward_.has_binding(object);
    if (section != "policies") {
      return !vhost_exists_ && text_at(object, "component") == "operator_policy";
    }
    return !vhost_exists_ || (onward_.has_policy(object) && !withholds_policy(object));
  }

  // The chosen queues need it, but it would also change objects that are in use.
  bool withholds_policy(const Json& policy) const {
    if (!onward_.has_policy(policy)) return false;
    for (const Json& present : field(existing_, "policies")) {
      if (identity_of("policies", present) == identity_of("policies", policy)) return false;
    }
    return onward_.affects_others(policy, existing_);
  }

  // Whether it would be selected if the cluster had the user.
  bool lacks_user_of(const Json& permission) const {
    return !vhost_exists_ && is_in_vhost(permission) &&
           !users_.contains(text_at(permission, "user"));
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
  const Json& existing_;
  const std::set<std::string> users_;
  OnwardRoutes onward_;
  std::set<std::string> exchanges_;  // to which the chosen queues are bound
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

std::vector<std::string> notes_on(const Contents& contents, const Selection& selection,
                                  const DefinitionFilter& filter, const Json& missing) {
  std::vector<std::string> notes;
  const auto note = [&notes](std::string_view text, const std::vector<std::string>& names) {
    if (!names.empty()) notes.push_back(fmt::format("{}: '{}'", text, fmt::join(names, "', '")));
  };
  std::vector<std::string> users;
  for (const Json& permission : field(contents.definitions, "permissions")) {
    if (filter.lacks_user_of(permission)) users.push_back(cell_text(field(permission, "user")));
  }
  note("These users do not exist here, so their permissions are not restored", users);
  std::vector<std::string> policies;
  for (const Json& policy : field(contents.definitions, "policies")) {
    if (filter.withholds_policy(policy)) policies.push_back(cell_text(field(policy, "name")));
  }
  note(
      "These policies are not restored, because they would also change other queues or exchanges "
      "here. Set them yourself, or their mirroring and dead-lettering will not apply",
      policies);
  std::vector<std::string> targets;
  for (const Json& queue : field(missing, "queues")) {
    if (selection.queues.empty() || selection.queues.contains(text_at(queue, "name"))) continue;
    targets.push_back(cell_text(field(queue, "name")));
  }
  note("These targets of dead letters or delayed messages are created without their messages",
       targets);
  return notes;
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

MissingDefinitions missing_definitions(const Contents& contents, const Selection& selection,
                                       const Json& existing, migrate::NodeMap& nodes) {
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
  std::vector<std::string> notes = notes_on(contents, selection, filter, missing);
  return {std::move(missing), std::move(notes)};
}

}  // namespace ringtail::ctl::backup
