// Policies and operator policies.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/definitions/definitions_checks.h"
#include "broker/definitions/definitions_item.h"
#include "broker/http/body.h"
#include "broker/http/declaring.h"
#include "broker/http/listing.h"
#include "broker/http/losses.h"
#include "broker/http/router.h"
#include "broker/http/routes/bridges.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/queue_rows.h"
#include "broker/http/views/shapes.h"
#include "broker/topology/argument_warnings.h"
#include "cluster/metadata/policy_rules.h"

namespace ringtail::broker::http {

using cluster::metadata::DeletePolicy;
using cluster::metadata::Outcome;
using cluster::metadata::PolicyRecord;
using cluster::metadata::PutPolicy;
using cluster::metadata::View;

namespace {

// Policies of both kinds have the same routes; which is meant stands in the path.
bool of_operator(Call& call) { return call.request().segments[1] == "operator-policies"; }

std::vector<Json> rows_of(Call& call, const std::string* vhost, const std::string* name) {
  std::vector<Json> rows;
  const bool wanted = of_operator(call);
  call.read([&](const View& view) {
    view.for_each_policy([&](const auto& policy) {
      if (policy->of_operator != wanted) return;
      if (vhost != nullptr && policy->vhost != *vhost) return;
      if (name != nullptr && policy->name != *name) return;
      if (call.may_see(view, policy->vhost)) rows.push_back(policy_json(*policy));
    });
  });
  return rows;
}

Response list_policies(Call& call) {
  return list_response(call.request(), rows_of(call, nullptr, nullptr));
}

Response policies_of_vhost(Call& call) {
  return list_response(call.request(), rows_of(call, &call.part(0), nullptr));
}

Response get_policy(Call& call) {
  const std::vector<Json> rows = rows_of(call, &call.part(0), &call.part(1));
  return rows.empty() ? not_found() : object_response(call.request(), rows.front());
}

// `line` ends in a newline.
std::string validation_failure(const std::string& line) {
  return std::string(cluster::metadata::kValidationFailed) + line;
}

std::string invalid(const std::string& why) { return validation_failure(why + "\n"); }

void read_target(Body& body, PolicyRecord& policy) {
  const std::string target = body.text("apply-to", "all");
  if (const auto known = cluster::metadata::policy_target(target)) {
    policy.apply_to = *known;
  } else {
    body.fail(validation_failure(cluster::metadata::target_fault(target)));
  }
}

void read_priority(Body& body, PolicyRecord& policy) {
  const Json* value = body.find("priority");
  if (body.is_null("priority"))
    body.fail(validation_failure(cluster::metadata::priority_type_fault("null")));
  if (value == nullptr) return;
  if (value->is_number()) {
    const auto whole = whole_number(*value);
    if (!whole) body.fail(invalid("priority should be a whole number, not " + json_text(*value)));
    policy.priority = whole.value_or(0);
  } else {
    body.fail(validation_failure(cluster::metadata::priority_type_fault(
        value->is_string() ? "<<\"" + value->get<std::string>() + "\">>" : json_text(*value))));
  }
}

Response put_policy(Call& call) {
  Body body(call.request());
  body.require({"pattern", "definition"});
  PolicyRecord policy;
  policy.vhost = call.part(0);
  policy.name = call.part(1);
  policy.of_operator = of_operator(call);
  const Json* pattern = body.find("pattern");
  if (pattern != nullptr && !pattern->is_string()) {
    body.fail(validation_failure(cluster::metadata::pattern_type_fault(json_text(*pattern))));
  }
  policy.pattern = body.text("pattern", "");
  read_target(body, policy);
  read_priority(body, policy);
  if (!body.ok()) return body.fault();
  auto definition = policy_definition_of_json(*body.find("definition"));
  if (!definition.ok()) return bad_request(invalid(definition.status().text()));
  policy.definition = std::move(definition).value();
  runtime::FeatureLevel level = runtime::kBaseLevel;
  call.read([&level](const auto& view) { level = view.feature_level(); });
  if (const auto fault = fault_of_policy(policy, level)) return bad_request(invalid(*fault));
  if (auto refused = refusal_of_size(call, policy)) return *refused;
  std::vector<std::string> warnings = {missing_upstream(call, policy), warn_of_policy(policy)};
  const auto before = queue_records(call, call.part(0));
  const auto result = call.propose(PutPolicy{std::move(policy)});
  if (result.outcome == Outcome::kNoVhost) return failure(404, "not_found", "vhost_not_found");
  Response response = result.outcome == Outcome::kDone ? created() : no_content();
  warnings.push_back(describe_new_risks(before, queue_records(call, call.part(0))));
  std::erase(warnings, "");
  if (!warnings.empty()) add_warning(response, fmt::format("{}", fmt::join(warnings, "; ")));
  return response;
}

Response delete_policy(Call& call) {
  const auto before = queue_records(call, call.part(0));
  const auto result = call.propose(DeletePolicy{call.part(0), call.part(1), of_operator(call)});
  if (result.outcome != Outcome::kDone) return not_found();
  Response response = no_content();
  const std::string risks = describe_new_risks(before, queue_records(call, call.part(0)));
  if (!risks.empty()) add_warning(response, risks);
  return response;
}

}  // namespace

void add_policy_routes(Router& router) {
  router.add(
      {"GET", "/api/policies", Access::kManagement, list_policies, rabbit_route("Lists policies")});
  router.add({"GET", "/api/policies/{vhost}", Access::kVhostVisible, policies_of_vhost,
              rabbit_route("Lists the policies of a virtual host")});
  router.add({"GET", "/api/policies/{vhost}/{name}", Access::kPolicymaker, get_policy,
              rabbit_route("Shows a policy")});
  router.add({"PUT", "/api/policies/{vhost}/{name}", Access::kPolicymaker, put_policy,
              rabbit_route("Sets a policy")});
  router.add({"DELETE", "/api/policies/{vhost}/{name}", Access::kPolicymaker, delete_policy,
              rabbit_route("Deletes a policy")});
  router.add({"GET", "/api/operator-policies", Access::kManagement, list_policies,
              rabbit_route("Lists operator policies")});
  router.add({"GET", "/api/operator-policies/{vhost}", Access::kVhostVisible, policies_of_vhost,
              rabbit_route("Lists the operator policies of a virtual host")});
  router.add({"GET", "/api/operator-policies/{vhost}/{name}", Access::kAdministrator, get_policy,
              rabbit_route("Shows an operator policy")});
  router.add({"PUT", "/api/operator-policies/{vhost}/{name}", Access::kAdministrator, put_policy,
              rabbit_route("Sets an operator policy")});
  router.add({"DELETE", "/api/operator-policies/{vhost}/{name}", Access::kAdministrator,
              delete_policy, rabbit_route("Deletes an operator policy")});
}

}  // namespace ringtail::broker::http
