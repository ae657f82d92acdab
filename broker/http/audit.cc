#include "broker/http/audit.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <variant>

#include "broker/runtime/log/log.h"
#include "cluster/metadata/policy_rules.h"

namespace ringtail::broker::http {

std::string audit_detail(const cluster::metadata::Command& command) {
  namespace metadata = cluster::metadata;
  if (const auto* user = std::get_if<metadata::PutUser>(&command)) {
    return fmt::format("tags [{}]", fmt::join(user->record.tags, ", "));
  }
  if (const auto* user = std::get_if<metadata::DeleteUser>(&command)) {
    return fmt::format("user '{}' deleted", user->name);
  }
  if (const auto* put = std::get_if<metadata::PutPermission>(&command)) {
    const metadata::PermissionRecord& granted = put->record;
    return fmt::format("user '{}' may configure '{}', write '{}', read '{}'", granted.user,
                       granted.configure, granted.write, granted.read);
  }
  if (const auto* put = std::get_if<metadata::PutTopicPermission>(&command)) {
    return fmt::format("exchange '{}', write '{}', read '{}'", put->record.exchange,
                       put->record.write, put->record.read);
  }
  if (const auto* put = std::get_if<metadata::PutPolicy>(&command)) {
    const metadata::PolicyRecord& policy = put->record;
    return fmt::format("pattern '{}', applies to {}, priority {}, {}", policy.pattern,
                       metadata::name_of(policy.apply_to), policy.priority,
                       json_text(json_of_policy_definition(policy.definition)));
  }
  return {};
}

void audit(const Call& call, const Response& response) {
  const Request& request = call.request();
  if (request.method == "GET" || request.method == "HEAD") return;
  // Publishing is traffic, not administration.
  if (request.method == "POST" && request.segments.back() == "publish") return;
  // A failed request may have had an effect if it got as far as a proposal.
  if (response.status >= 400 && !call.has_proposed()) return;
  const std::string actor = call.is_local_operator()
                                ? std::string("the local operator")
                                : fmt::format("user '{}' from {}", call.user().name, request.peer);
  const std::string& details = call.audit_details();
  runtime::log(runtime::LogLevel::kInfo, "audit", "{}: {} {} ({}){}{}", actor, request.method,
               request.path, response.status, details.empty() ? "" : ": ", details);
}

}  // namespace ringtail::broker::http
