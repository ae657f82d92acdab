// Which back end allows or refuses a login and a permission, and why.
#include <fmt/format.h>

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "broker/auth/auth.h"
#include "broker/http/auth_calls.h"
#include "broker/http/body.h"
#include "broker/http/queue_access.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"

namespace ringtail::broker::http {

namespace {

// In the order in which a client's operation is checked.
std::vector<AccessQuestion> questions_to_explain(Body& body) {
  using About = AccessQuestion::About;
  const bool has_resource = body.has("queue") || body.has("exchange");
  if (has_resource != body.has("permission") || (body.has("queue") && body.has("exchange"))) {
    body.fail("a permission needs either a queue or an exchange, and they need a permission");
  }
  if (body.has("routing_key") && !body.has("exchange"))
    body.fail("a routing key needs an exchange");
  if (has_resource && !body.has("vhost")) body.fail("a permission needs a vhost");
  if (!body.has("vhost")) return {};
  AccessQuestion question{.vhost = body.text("vhost", "")};
  std::vector<AccessQuestion> questions = {question};
  if (!has_resource) return questions;
  const std::string permission = body.text("permission", "");
  if (permission == "write" || permission == "read") {
    question.permission = permission == "read" ? amqp::Permission::kRead : amqp::Permission::kWrite;
  } else if (permission != "configure" || body.has("routing_key")) {
    body.fail(fmt::format("permission '{}' is not read, write or (without a routing key) configure",
                          permission.substr(0, 32)));
  }
  question.about = body.has("queue") ? About::kQueue : About::kExchange;
  question.name = body.has("queue")
                      ? body.text("queue", "")
                      : std::string(AccessControl::shown_exchange(body.text("exchange", "")));
  questions.push_back(question);
  if (!body.has("routing_key")) return questions;
  question.about = About::kTopic;
  question.routing_key = body.text("routing_key", "");
  questions.push_back(std::move(question));
  return questions;
}

bool has_management_tag(const Principal& user) {
  return user.has_tag("management") || user.has_tag("policymaker") || user.has_tag("monitoring") ||
         user.has_tag("administrator");
}

Json decision_json(const LoginOutcome::Decision& decision) {
  constexpr std::array kVerdicts = {"allowed", "denied", "failed"};
  return {{"backend", decision.backend},
          {"check", decision.check},
          {"verdict", kVerdicts[static_cast<std::size_t>(decision.verdict.kind)]},
          {"reason", decision.verdict.reason}};
}

Response explain_access(Call& call) {
  Body body(call.request());
  body.require({"username"});
  if (body.ok())
    allow_only(body, {"username", "password", "http", "vhost", "permission", "queue", "exchange",
                      "routing_key"});
  LoginRequest request{.user = body.text("username", ""), .address = "127.0.0.1", .loopback = true};
  request.by_operator = true;
  if (body.has("password")) request.password = body.text("password", "");
  if (body.boolean("http", false)) request.via = LoginRequest::Via::kHttpPassword;
  const std::vector<AccessQuestion> questions = questions_to_explain(body);
  if (!body.ok()) return body.fault();
  call.add_audit_detail(fmt::format("user '{}'", shown_user(request.user)));

  const bool over_http = request.via == LoginRequest::Via::kHttpPassword;
  bool vhost_exists = questions.empty();
  call.read(
      [&](const auto& view) { vhost_exists = vhost_exists || view.has_vhost(questions[0].vhost); });
  if (!vhost_exists)
    return bad_request(fmt::format("vhost '{}' does not exist", questions[0].vhost.substr(0, 255)));
  auto login = run_login(call.gateway(), std::move(request));
  if (!login.ok()) return failure(503, "service_unavailable", login.status().text());
  LoginOutcome& outcome = login.value();
  Json answer = {{"allowed", outcome.principal.has_value()}};
  if (const auto& user = outcome.principal) {
    answer.update({{"user", user->name}, {"tags", user->tags}});
    if (over_http && !has_management_tag(*user)) {
      answer["allowed"] = false;
      outcome.decisions.push_back({source_name(user->authorised_by), "access to the HTTP API",
                                   AuthVerdict::deny("the user has no management tag")});
    }
    const auto verdicts = run_checks(call.gateway(), *user, questions);
    if (!verdicts.ok()) return failure(503, "service_unavailable", verdicts.status().text());
    for (std::size_t at = 0; at < questions.size(); ++at) {
      const AuthVerdict& verdict = verdicts.value()[at];
      outcome.decisions.push_back(
          {source_name(user->authorised_by), questions[at].text(), verdict});
      if (!verdict.allowed()) answer["allowed"] = false;
    }
  }
  for (const LoginOutcome::Decision& one : outcome.decisions)
    answer["checks"].push_back(decision_json(one));
  return json_response(answer);
}

}  // namespace

void add_explain_routes(Router& router) {
  router.add(
      {"POST", "/api/auth/explain", Access::kAdministrator, explain_access,
       own_route(
           "Shows which back end allows or refuses a login or a permission",
           "Body: `username` and, optionally, `password`, `http`, `vhost`, `permission`, `queue` "
           "or `exchange`, and `routing_key`. Returns `allowed`, `user`, `tags` and `checks`.")});
}

}  // namespace ringtail::broker::http
