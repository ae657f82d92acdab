// Changes the arguments of a queue that exists, and lists the form fields for arguments.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/http/body.h"
#include "broker/http/losses.h"
#include "broker/http/queue_access.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/queue_rows.h"
#include "broker/http/views/setting_forms.h"
#include "broker/topology/argument_changes.h"
#include "broker/topology/channel_names.h"
#include "cluster/metadata/queue_settings.h"

namespace ringtail::broker::http {

namespace {

ArgumentChange read_argument_change(Body& body) {
  allow_only(body, {"set", "unset", "forget_former"});
  ArgumentChange change{decoded(body.arguments("set")), body.words("unset"),
                        body.boolean("forget_former", false)};
  if (change.set.empty() && change.unset.empty() && !change.forget_former) {
    body.fail("nothing to change: give set, unset or forget_former");
  }
  return change;
}

// Warns of each argument of a valid change over which a policy takes precedence.
void warn_of_lower_policy(const cluster::metadata::QueueRecord& queue, const ArgumentChange& change,
                          std::vector<std::string>& warnings) {
  using cluster::metadata::Precedence;
  if (queue.policy == nullptr) return;
  for (const amqp::FieldEntry& entry : change.set.entries()) {
    const auto& setting = *cluster::metadata::find_queue_argument(entry.name);
    const std::string_view key = setting.key();
    const Precedence rule = setting.precedence_on(queue.options.type);
    if (rule == Precedence::kPolicy && queue.policy->definition.contains(key)) {
      warnings.push_back(fmt::format("a policy sets {}, which applies instead", key));
      continue;
    }
    const auto theirs = queue.policy->number(key);
    const auto ours = entry.value.as_int();
    if (rule != Precedence::kSmallest || !theirs || !ours || std::cmp_less_equal(*ours, *theirs))
      continue;
    warnings.push_back(
        fmt::format("a policy sets {} to {}, which is lower and applies instead", key, *theirs));
  }
}

// None: another change came first.
std::optional<Response> try_argument_change(Call& call, const ArgumentChange& change) {
  using cluster::metadata::Outcome;
  Call::QueuePtr current;
  if (auto refusal = open_queue(call, amqp::Permission::kConfigure, current)) return refusal;
  cluster::metadata::QueueRecord wanted = *current;
  const Refusal refusal = call.check(current->vhost, [&](const Declarer& who) {
    wanted = *current;
    return change_queue_arguments(who, change, wanted);
  });
  if (refusal) return access_failure(*refusal);
  const auto result =
      call.propose(cluster::metadata::SetQueueArguments{wanted, current->arguments});
  if (result.outcome == Outcome::kInUse) return std::nullopt;
  if (result.outcome != Outcome::kReplaced) return not_found();
  const Json arguments = json_of_arguments(wanted.arguments);
  call.add_audit_detail(fmt::format(
      "arguments changed from {} to {}{}", json_text(json_of_arguments(current->arguments)),
      json_text(arguments), change.forget_former ? ", former ones forgotten" : ""));
  Response response = json_response(
      {{"arguments", arguments}, {"former_arguments", former_arguments_json(wanted)}});
  std::vector<std::string> warnings;
  warn_of_lower_policy(wanted, change, warnings);
  const std::string risks =
      describe_new_risks({current}, {std::make_shared<cluster::metadata::QueueRecord>(wanted)});
  if (!risks.empty()) warnings.push_back(risks);
  if (!warnings.empty()) add_warning(response, fmt::format("{}", fmt::join(warnings, "; ")));
  return response;
}

Response change_arguments(Call& call) {
  constexpr int kAttempts = 5;
  Body body(call.request());
  const ArgumentChange change = read_argument_change(body);
  if (!body.ok()) return body.fault();
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    if (auto response = try_argument_change(call, change)) return *response;
  }
  return failure(409, "conflict", "other requests keep changing the queue's arguments; try again");
}

Response list_setting_forms(Call&) { return json_response(setting_forms_json()); }

}  // namespace

void add_queue_argument_routes(Router& router) {
  router.add({"GET", "/api/queue-settings", Access::kManagement, list_setting_forms,
              own_route("Lists the form fields of queue arguments and policy keys",
                        "For the management UI. The fields may change between releases.")});
  router.add(
      {"POST", "/api/queues/{vhost}/{queue}/arguments", Access::kVhost, change_arguments,
       own_route("Changes a queue's arguments",
                 "Needs the configure permission; to set a dead-letter exchange or key, also read "
                 "on the queue and write on that exchange. Body, each optional: the object `set`, "
                 "the array `unset` and the boolean `forget_former`. Returns `arguments` and "
                 "`former_arguments`, which the queue then has too.")});
}

}  // namespace ringtail::broker::http
