#include "broker/http/router.h"

#include <algorithm>
#include <exception>

#include "broker/auth/auth.h"
#include "broker/auth/passwords.h"
#include "broker/codec/amqp091/utf8.h"
#include "broker/http/app_control.h"
#include "broker/http/audit.h"
#include "broker/http/node_alias.h"
#include "broker/http/standby_guard.h"
#include "broker/routing/event_exchange.h"
#include "broker/runtime/limits.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/text/gzip.h"
#include "broker/shard/broker_shard.h"

namespace ringtail::broker::http {

using cluster::metadata::View;

namespace {

Response login_failed() {
  Response response = not_authorised("Login failed");
  response.body = R"({"error":"not_authorized","reason":"Login failed"})";
  return response;
}

bool matches(const std::vector<std::string>& pattern, const std::vector<std::string>& segments) {
  if (pattern.size() != segments.size()) return false;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] != "*" && pattern[i] != segments[i]) return false;
  }
  return true;
}

Response unavailable(const runtime::Status& status) {
  Response response = failure(503, "service_unavailable", status.text());
  response.headers.emplace_back("Retry-After", "1");
  return response;
}

// What a PUT makes gets a name that AMQP can say, and every list can show.
std::optional<Response> refuse_names(const std::vector<std::string>& parts) {
  constexpr std::size_t kShown = 32;
  for (const std::string& name : parts) {
    if (!amqp::valid_utf8(name)) return bad_request("a name has to be UTF-8");
    if (name.find('\0') != std::string::npos)
      return bad_request("a new name must not contain a zero byte");
    if (name.size() <= runtime::kShortStringMax) continue;
    return bad_request("the name '" + std::string(amqp::utf8_prefix(name, kShown)) + "...' has " +
                       std::to_string(name.size()) + " bytes, it may have up to " +
                       std::to_string(runtime::kShortStringMax));
  }
  return std::nullopt;
}

Call::UserPtr record_of(const Principal& principal) {
  return std::make_shared<const cluster::metadata::UserRecord>(
      cluster::metadata::UserRecord{.name = principal.name, .tags = principal.tags});
}

// Routes check vhosts on a shard, which cannot wait for a back end. So it is asked beforehand about
// those that the route may check.
void ask_about_vhosts(const Route& route, Call& call) {
  const bool has_uris = route.path.starts_with("/api/parameters") ||
                        route.path.starts_with("/api/shovels") ||
                        route.path.starts_with("/api/federation-");
  const bool lists = route.access == Access::kManagement && !call.is_administrator() &&
                     route.path != "/api/whoami" && route.path != "/api/cluster-name" &&
                     !route.path.starts_with("/api/health");
  if (lists || has_uris) return call.ask_about_vhosts(std::nullopt);
  if (route.access == Access::kVhost ||
      (route.access == Access::kVhostVisible && !call.is_administrator()) ||
      (route.access == Access::kVhostTotals && !call.is_monitor()) ||
      (route.access == Access::kPolicymaker && !call.is_administrator())) {
    call.ask_about_vhosts(call.part(0));
  }
}

// management.restrictions.*
std::optional<Response> refuse_restricted(const Route& route, const Call& call) {
  if (call.is_local_operator() || std::string_view(route.method) == "GET") return std::nullopt;
  const runtime::HttpConfig& config = call.config().http;
  const bool locked =
      (config.operator_policies_locked && route.path.starts_with("/api/operator-policies/")) ||
      (config.quorum_replicas_locked && route.path.starts_with("/api/queues/quorum/"));
  if (!locked) return std::nullopt;
  return failure(405, "method_not_allowed",
                 "disabled by management.restrictions in the configuration");
}

}  // namespace

void Router::add(const Route& route) {
  Request pattern;
  read_target(route.path, pattern);
  for (std::string& segment : pattern.segments) {
    if (segment.starts_with('{') && segment.ends_with('}')) segment.assign(1, '*');
  }
  routes_.push_back({route, std::move(pattern.segments)});
}

void Router::add_scan(Route route) {
  route.long_job = LongJob::kScan;
  add(route);
}

void Router::add_listing(Route route) {
  route.long_job = LongJob::kListing;
  add(route);
}

std::vector<Route> Router::routes() const {
  std::vector<Route> all;
  all.reserve(routes_.size());
  for (const Compiled& compiled : routes_) all.push_back(compiled.route);
  return all;
}

// A route that names a part comes before one that leaves it open, whatever the order of adding.
const Router::Compiled* Router::find(const Request& request, std::string& allowed) const {
  const std::string_view asked = request.method;
  const std::string_view method = asked == "HEAD" ? "GET" : asked;
  const Compiled* found = nullptr;
  for (const Compiled& compiled : routes_) {
    if (!matches(compiled.segments, request.segments)) continue;
    const std::string_view other = compiled.route.method;
    if (allowed.find(other) == std::string::npos) {
      if (other == "GET") allowed += "HEAD, ";
      allowed.append(other).append(", ");
    }
    if (other != method) continue;
    const auto open_parts = [](const Compiled& one) {
      return std::count(one.segments.begin(), one.segments.end(), "*");
    };
    if (found == nullptr || open_parts(compiled) < open_parts(*found)) found = &compiled;
  }
  if (!allowed.empty()) allowed += "OPTIONS";
  return found;
}

// External back ends run with the app, so only internal users can log in without it.
LoginOutcome Router::log_in_while_stopped(const LoginRequest& login) const {
  const runtime::Config& config = *facts_.config;
  const runtime::AuthChain& chain = config.auth.http_chain;
  const bool admits_internal = std::any_of(chain.begin(), chain.end(), [](const auto& step) {
    return step.authn.internal() && step.authz.internal();
  });
  const auto user = std::find_if(users_.begin(), users_.end(),
                                 [&login](const auto& one) { return one->name == login.user; });
  const bool usable =
      admits_internal && user != users_.end() && login.via == LoginRequest::Via::kHttpPassword;
  LoginOutcome outcome;
  outcome.decisions.push_back(
      {"internal", "authentication", AuthVerdict::deny("invalid credentials")});
  if (!(usable ? password_matches(**user, *login.password) : no_password_matches(*login.password)))
    return outcome;
  const auto& local = config.loopback_users;
  outcome.loopback_only =
      !login.loopback && std::find(local.begin(), local.end(), login.user) != local.end();
  if (!outcome.loopback_only) outcome.principal = Principal{login.user, (*user)->tags};
  return outcome;
}

std::optional<Response> Router::authenticate(const LoginRequest& login, Begun& begun) {
  auto result = stopped_ ? log_in_while_stopped(login) : run_login(gateway_, login);
  if (!result.ok()) return unavailable(result.status());
  LoginOutcome& outcome = result.value();
  if (outcome.loopback_only) return not_authorised("User can only log in via localhost");
  if (!outcome.principal) {
    const bool explained = facts_.config->auth.uses_external();
    runtime::log(runtime::LogLevel::kWarning, "http", "login of user '{}' from {} failed{}{}",
                 shown_user(login.user), login.address, explained ? ": " : "",
                 explained ? outcome.refusals() : "");
    if (!stopped_ && facts_.config->event_exchange) {
      (void)gateway_.on_shard(runtime::ShardId{0}, [&login](BrokerShard& shard) {
        shard.events().login(shown_user(login.user), login.address, false);
      });
    }
    begun.guessed = true;
    if (!outcome.any_failed()) return login_failed();
    return unavailable(
        {runtime::Code::kUnavailable, "an authentication back end has failed; see the log"});
  }
  begun.user = record_of(*outcome.principal);
  if (!outcome.principal->internal())
    begun.external = std::make_shared<ExternalCaller>(std::move(*outcome.principal));
  return std::nullopt;
}

std::optional<Response> Router::log_in(const Request& request, std::uint64_t now_ms, Begun& begun) {
  const std::string_view authorization = request.header("authorization");
  if (authorization.empty() && request.local) {
    begun.user = Call::local_operator();
    return std::nullopt;
  }
  if (authorization.empty()) {
    Response response = not_authorised("");
    response.body.clear();
    return response;
  }
  LoginRequest login{.address = request.peer,
                     .loopback = request.peer_is_loopback,
                     .via = LoginRequest::Via::kHttpToken};
  // Tokens cannot be guessed, so they are not throttled.
  if (const auto token = bearer_token(authorization)) {
    if (!facts_.config->auth.uses(runtime::AuthBackendKind::kOAuth2)) return login_failed();
    login.password = *token;
    return authenticate(login, begun);
  }
  const auto credentials = basic_credentials(authorization);
  if (!credentials) return login_failed();
  if (facts_.config->auth.basic_auth_disabled && !request.local) {
    return not_authorised("HTTP access denied: basic auth disabled");
  }
  const std::string source = guessing_source(request.peer);
  if (!throttle_.may_try(source, *credentials, now_ms)) {
    Response response = failure(429, "too_many_requests",
                                "too many failed logins from this address, try again later");
    response.headers.emplace_back("Retry-After", "1");
    return response;
  }
  login.user = credentials->user;
  login.password = credentials->password;
  login.via = LoginRequest::Via::kHttpPassword;
  auto refused = authenticate(login, begun);
  if (begun.guessed) throttle_.failed(source, credentials->user, now_ms);
  if (!refused) throttle_.succeeded(source, *credentials);
  return refused;
}

std::optional<Response> Router::refuse(const Route& route, Call& call) const {
  if (!call.is_manager()) return not_authorised("Not management user");
  if (call.authorised_externally()) ask_about_vhosts(route, call);
  if (call.failed()) return unavailable(call.failure());
  switch (route.access) {
    case Access::kEverybody:
    case Access::kProbe:
    case Access::kManagement:
      return std::nullopt;
    case Access::kMonitoring:
      if (!call.is_monitor()) return not_authorised("Not monitor user");
      return std::nullopt;
    case Access::kAdministrator:
      if (!call.is_administrator()) return not_authorised("Not administrator user");
      return std::nullopt;
    case Access::kPolicymaker:
      if (!call.is_policymaker()) {
        return not_authorised("User not authorised to access object");
      }
      break;
    case Access::kVhost:
    case Access::kVhostVisible:
    case Access::kVhostTotals:
      break;
  }
  bool exists = false;
  bool may = false;
  const std::string& vhost = call.part(0);
  const bool read = call.read([&](const View& view) {
    exists = view.has_vhost(vhost);
    may = route.access == Access::kVhostVisible  ? call.may_see(view, vhost)
          : route.access == Access::kVhostTotals ? call.may_monitor(view, vhost)
                                                 : call.may_enter(view, vhost);
    // What is no client's business needs no permission of a client's.
    may |= route.access == Access::kPolicymaker && call.is_administrator();
  });
  if (!read) return unavailable(call.failure());
  if (!exists) {
    if (std::string_view(route.method) != "PUT") return not_found();
    return failure(404, "not_found", "vhost_not_found");
  }
  if (!may) return not_authorised("User not authorised to access virtual host");
  return std::nullopt;
}

Response Router::app_does_not_run() const {
  const bool starts = facts_.app->state() == AppControl::State::kStarting;
  return failure(503, "app",
                 starts ? "the node's app is starting" : "the node's app is stopped: start_app");
}

// The route, and what its path leaves open.
Router::Begun Router::choose(const Request& request) const {
  Begun begun;
  std::string allowed;
  const Compiled* found = find(request, allowed);
  if (found == nullptr) {
    begun.refused = stopped_ ? app_does_not_run() : not_found();
    if (allowed.empty()) return begun;
    begun.refused = Response{};
    begun.refused->status = request.method == "OPTIONS" ? 200 : 405;
    begun.refused->headers.emplace_back("Allow", allowed);
    return begun;
  }
  for (std::size_t i = 0; i < found->segments.size(); ++i) {
    if (found->segments[i] == "*") begun.parts.push_back(request.segments[i]);
  }
  begun.route = &found->route;
  return begun;
}

Router::Begun Router::begin(const Request& request, std::uint64_t now_ms) {
  Begun begun = choose(request);
  if (begun.refused || begun.route->access == Access::kEverybody) return begun;
  Call call(request, gateway_, facts_);
  call.set_parts(begun.parts);
  begun.refused = log_in(request, now_ms, begun);
  if (!begun.refused) {
    call.set_user(begun.user, begun.external);
    begun.refused = refuse(*begun.route, call);
  }
  if (begun.refused && begun.route->access == Access::kProbe) {
    Begun anonymous;
    anonymous.route = begun.route;
    return anonymous;
  }
  if (!begun.refused) begun.refused = refuse_restricted(*begun.route, call);
  if (!begun.refused && request.method == "PUT") begun.refused = refuse_names(begun.parts);
  return begun;
}

Response Router::finish(const Request& request, Begun begun) {
  if (begun.refused) return *begun.refused;
  if (stopped_) return run(request, std::move(begun));
  Call call(request, gateway_, facts_);
  const auto renamed = with_real_node_name(call, begun.route->path, begun.parts);
  return run(renamed ? *renamed : request, std::move(begun));
}

Response Router::run(const Request& request, Begun begun) {
  Call call(request, gateway_, facts_);
  call.set_parts(std::move(begun.parts));
  call.set_user(std::move(begun.user), std::move(begun.external));
  // The role may have changed while the body was read, so begin() is too early.
  std::optional<Response> refused = refuse_unless_serving(*begun.route, call);
  Response response = refused ? std::move(*refused) : begun.route->handler(call);
  if (call.failed()) {
    const bool invalid = call.failure().code() == runtime::Code::kInvalid;
    response = invalid ? bad_request(call.failure().text()) : unavailable(call.failure());
  }
  if (begun.route->access != Access::kEverybody) audit(call, response);
  if (!call.silent_nodes().empty()) {
    std::string names;
    for (const std::string& name : call.silent_nodes()) {
      names += (names.empty() ? "" : ", ") + name;
    }
    response.headers.emplace_back("X-Silent-Nodes", names);
  }
  return response;
}

Response Router::answer(const Request& request, std::uint64_t now_ms) {
  return finish(request, begin(request, now_ms));
}

PeerReply Router::answer_peer(const PeerRequest& from) {
  Request request;
  request.method = from.method;
  request.headers.insert(from.headers.begin(), from.headers.end());
  const auto answer = [&]() -> Response {
    if (!read_target(from.target, request)) return bad_request("the path is not well formed");
    Begun begun = choose(request);
    if (begun.refused) return *begun.refused;
    Call call(request, gateway_, facts_);
    call.set_for_peer();
    call.set_parts(std::move(begun.parts));
    const auto external = ExternalCaller::decode(request.header(kExternalCallerHeader));
    const Call::UserPtr user = from.local_operator   ? Call::local_operator()
                               : external != nullptr ? record_of(external->permissions.principal())
                                                     : call.user_named(from.user);
    if (call.failed()) return unavailable(call.failure());
    if (user == nullptr) return not_authorised("Login failed");
    call.set_user(user, external);
    if (auto refused = refuse(*begun.route, call)) return *refused;
    Response response = begun.route->handler(call);
    return call.failed() ? unavailable(call.failure()) : response;
  };
  Response response;
  try {
    response = answer();
  } catch (const std::exception&) {  // of a library; clients' requests have the server's handler
    response = internal_error();
  }
  return {static_cast<std::uint32_t>(response.status), gzip(response.body)};
}

}  // namespace ringtail::broker::http
