#include "tools/ctl/migrate/overrides.h"

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "tools/ctl/migrate/management.h"

namespace ringtail::ctl::migrate {

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

// The longest expiry that a queue can have.
constexpr std::uint64_t kTenYearsMs = 315'360'000'000;

Json temporary_value(const std::string& key) {
  return key == "x-overflow" ? Json("reject-publish") : Json(kTenYearsMs);
}

bool expires_too_soon(const Json& table, const char* key) {
  return count_at(table, key).value_or(kTenYearsMs) < kTenYearsMs;
}

std::string path_of_object(const Override& change) {
  return path_of({change.collection, change.name.vhost, change.name.name});
}

const char* table_of(const Override& change) {
  return change.collection == "queues" ? "arguments" : "definition";
}

// `value` null removes the key.
Status write_setting(Api& destination, const Override& change, const Json& value) {
  const std::string path = path_of_object(change);
  if (change.collection == "queues") {
    Json body = Json::object();
    if (value.is_null()) {
      body["unset"].push_back(change.key);
    } else {
      body["set"][change.key] = value;
    }
    return request(destination, "POST", path + "/arguments", body).status();
  }
  Result<Json> policy = request(destination, "GET", path);
  RT_TRY(policy.status());
  policy.value()["definition"][change.key] = value;
  return request(destination, "PUT", path, policy.value()).status();
}

bool is_in_force(const Override& change, const Json& object) {
  return field(field(object, table_of(change)), change.key.c_str()) == temporary_value(change.key);
}

}  // namespace

Result<std::vector<Override>> missing_overrides(Api& destination, const Json& queue,
                                                bool receiving) {
  std::vector<Override> missing;
  const Name name = name_of(queue);
  const Json& arguments = field(queue, "arguments");
  if (receiving && has_length_limit(queue) && !rejects_when_full(queue)) {
    missing.push_back({"queues", name, "x-overflow", field(arguments, "x-overflow")});
  }
  if (expires_too_soon(arguments, "x-expires")) {
    missing.push_back({"queues", name, "x-expires", field(arguments, "x-expires")});
  }
  if (!expires_too_soon(field(queue, "effective_policy_definition"), "expires")) return missing;
  // The shortest expiry applies, so an argument cannot lengthen a policy's.
  for (const auto& [member, collection] :
       {std::pair{"policy", "policies"}, std::pair{"operator_policy", "operator-policies"}}) {
    Override change{collection, {name.vhost, text_at(queue, member)}, "expires", {}};
    if (change.name.name.empty()) continue;
    const Result<Json> policy = request(destination, "GET", path_of_object(change));
    RT_TRY(policy.status());
    const Json& definition = field(policy.value(), "definition");
    if (!expires_too_soon(definition, "expires")) continue;
    change.original = field(definition, "expires");
    missing.push_back(std::move(change));
  }
  return missing;
}

void record_override(SavedState& state, const Override& change) {
  for (Override& known : state.overrides) {
    if (known.collection == change.collection && known.name == change.name &&
        known.key == change.key) {
      known.original = change.original;
      return;
    }
  }
  state.overrides.push_back(change);
}

Status apply_override(Api& destination, const Override& change) {
  return write_setting(destination, change, temporary_value(change.key));
}

Status restore_overrides(Api& destination, SavedState& state) {
  for (; !state.overrides.empty(); state.overrides.pop_back()) {
    const Override& change = state.overrides.back();
    const Result<Json> object =
        request(destination, "GET", path_of_object(change) + "?disable_stats=true");
    if (object.status().code() == Code::kNotFound) continue;
    RT_TRY(object.status());
    if (is_in_force(change, object.value())) {
      RT_TRY(write_setting(destination, change, change.original));
    }
  }
  return {};
}

void hide_overrides(const SavedState& state, Json& definitions) {
  std::map<std::pair<std::string, Name>, Json*> objects;
  for (const char* section : {"queues", "policies"}) {
    for (Json& object : definitions[section]) objects[{section, name_of(object)}] = &object;
  }
  for (Json& parameter : definitions["parameters"]) {
    if (text_at(parameter, "component") != "operator_policy") continue;
    objects[{"operator-policies", name_of(parameter)}] = &parameter["value"];
  }
  for (const Override& change : state.overrides) {
    const auto found = objects.find({change.collection, change.name});
    if (found == objects.end() || !is_in_force(change, *found->second)) continue;
    Json& table = (*found->second)[table_of(change)];
    if (change.original.is_null()) {
      table.erase(change.key);
    } else {
      table[change.key] = change.original;
    }
  }
}

}  // namespace ringtail::ctl::migrate
