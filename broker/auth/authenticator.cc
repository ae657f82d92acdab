#include "broker/auth/authenticator.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/auth/auth.h"
#include "broker/auth/passwords.h"
#include "broker/runtime/log/log.h"

namespace ringtail::broker {

namespace {

using runtime::AuthBackendKind;

// What external back ends are given. Tokens with many claims are the longest passwords.
constexpr std::size_t kExternalUserMax = 1024;
constexpr std::size_t kExternalPasswordMax = 64 * 1024;
constexpr std::uint64_t kBackendWarningMs = 1000;

void add_tags(Principal& principal, const std::vector<std::string>& tags) {
  for (const std::string& tag : tags) {
    if (!principal.has_tag(tag)) principal.tags.push_back(tag);
  }
}

// Each refused token would be a failed bind with another password, and lock the account.
bool is_token_for_oauth2(const LoginRequest& request, const runtime::AuthChain& chain) {
  return request.password && looks_like_token(*request.password) &&
         std::any_of(chain.begin(), chain.end(), [](const runtime::AuthStep& step) {
           return step.authn.kind == AuthBackendKind::kOAuth2;
         });
}

}  // namespace

std::string source_name(runtime::AuthSource source) {
  return source.cached ? fmt::format("cache ({})", name_of(source.kind))
                       : std::string(name_of(source.kind));
}

std::string LoginOutcome::refusals() const {
  if (loopback_only || (decisions.size() == 1 && decisions[0].backend == "internal")) {
    return decisions.back().verdict.reason;
  }
  std::string text;
  for (const Decision& one : decisions) {
    if (one.verdict.allowed()) continue;
    text +=
        fmt::format("{}{}: {}", text.empty() ? "" : "; ", one.backend, for_log(one.verdict.reason));
  }
  return text;
}

bool LoginOutcome::any_failed() const {
  return std::any_of(decisions.begin(), decisions.end(),
                     [](const Decision& one) { return one.verdict.failed(); });
}

AuthVerdict check_internal_login(const cluster::metadata::View& view, const LoginRequest& request) {
  const auto user = view.user(request.user);
  if (!request.password) {
    return user == nullptr ? AuthVerdict::deny("no such user")
                           : AuthVerdict::allow("the user exists");
  }
  // For a messaging client an empty password is none, whatever hash an import has brought.
  const bool usable = user != nullptr &&
                      (!request.password->empty() || request.via != LoginRequest::Via::kMessaging);
  const bool right =
      usable ? password_matches(*user, *request.password) : no_password_matches(*request.password);
  return right ? AuthVerdict::allow("the password is correct")
               : AuthVerdict::deny("invalid credentials");
}

// --- logins ---

const runtime::AuthChain& Authenticator::chain_of(const LoginRequest& request) const {
  return request.via == LoginRequest::Via::kMessaging ? config_.auth.chain
                                                      : config_.auth.http_chain;
}

void Authenticator::log_in(LoginRequest request, LoginDone done) {
  try_step({std::move(request), std::move(done)});
}

void Authenticator::try_step(Attempt attempt) {
  const runtime::AuthChain& chain = chain_of(attempt.request);
  if (attempt.step == chain.size()) return attempt.done(std::move(attempt.outcome));
  const runtime::AuthStep step = chain[attempt.step++];
  const LoginRequest request = attempt.request;
  ask_login(
      step.authn, request, [this, step, own = std::move(attempt)](BackendReply reply) mutable {
        own.outcome.decisions.push_back({source_name(step.authn), "authentication", reply.verdict});
        if (!reply.verdict.allowed()) return try_step(std::move(own));
        reply.principal.authenticated_by = step.authn;
        reply.principal.authorised_by = step.authz;
        if (step.authn.kind == step.authz.kind)
          return admit(std::move(own), std::move(reply.principal));
        find_permissions(std::move(own), std::move(reply.principal));
      });
}

// As in RabbitMQ, an external back end authorises only users who can also log in to it.
void Authenticator::find_permissions(Attempt attempt, Principal authenticated) {
  const runtime::AuthSource source = authenticated.authorised_by;
  LoginRequest request = attempt.request;
  request.user = authenticated.name;
  const bool is_token = authenticated.authenticated_by.kind == AuthBackendKind::kOAuth2;
  if (source.internal() || (is_token && source.kind == AuthBackendKind::kLdap))
    request.password.reset();
  if (is_token) request.via = LoginRequest::Via::kMessaging;
  ask_login(
      source, request,
      [this, source, own = std::move(attempt),
       first = std::move(authenticated)](BackendReply reply) mutable {
        own.outcome.decisions.push_back({source_name(source), "authorisation", reply.verdict});
        if (!reply.verdict.allowed()) return try_step(std::move(own));
        Principal& principal = reply.principal;
        if (source.kind == AuthBackendKind::kHttp || source.kind == AuthBackendKind::kOAuth2) {
          principal.tags.clear();
        }
        add_tags(principal, first.tags);
        principal.name = first.name;
        principal.authenticated_by = first.authenticated_by;
        principal.authorised_by = source;
        admit(std::move(own), std::move(principal));
      });
}

void Authenticator::admit(Attempt attempt, Principal principal) {
  const std::vector<std::string>& local = config_.loopback_users;
  LoginOutcome& outcome = attempt.outcome;
  outcome.loopback_only = !attempt.request.loopback &&
                          std::find(local.begin(), local.end(), principal.name) != local.end();
  if (outcome.loopback_only) {
    outcome.decisions.push_back(
        {"loopback_users", "address", AuthVerdict::deny("user can only connect via localhost")});
    return attempt.done(std::move(outcome));
  }
  principal.address = attempt.request.address;
  if (principal.authorised_by.kind == AuthBackendKind::kLdap &&
      config_.auth.ldap.other_bind.as == runtime::LdapBind::As::kUser) {
    principal.password = attempt.request.password.value_or("");
  }
  outcome.principal = std::move(principal);
  attempt.done(std::move(outcome));
}

void Authenticator::ask_login(runtime::AuthSource source, const LoginRequest& request,
                              const ReplyDone& done) {
  if (request.via == LoginRequest::Via::kHttpToken && source.kind != AuthBackendKind::kOAuth2) {
    return done({AuthVerdict::deny("it takes no bearer tokens")});
  }
  if (source.internal()) {
    BackendReply reply{check_internal_login(view_, request), {.name = request.user}};
    if (reply.verdict.allowed()) reply.principal.tags = view_.user(request.user)->tags;
    return done(std::move(reply));
  }
  if (request.user.size() > kExternalUserMax ||
      (request.password && request.password->size() > kExternalPasswordMax)) {
    return done({AuthVerdict::deny(fmt::format("a name has at most {} bytes, and a password {}",
                                               kExternalUserMax, kExternalPasswordMax))});
  }
  if (source.kind == AuthBackendKind::kLdap && shown_user(request.user) != for_log(request.user)) {
    return done({AuthVerdict::deny("the name is a token, which belongs in the password")});
  }
  if (source.kind == AuthBackendKind::kLdap && is_token_for_oauth2(request, chain_of(request))) {
    return done({AuthVerdict::deny("the password is a token, which is not sent to a directory")});
  }
  if (!request.may_wait) return done({AuthVerdict::failure("too many HTTP requests wait for it")});
  ask({.source = source, .login = request}, done);
}

void Authenticator::check_token(const Principal& principal, std::string token,
                                const ReplyDone& done) {
  ask_login(principal.authorised_by, {.user = principal.name, .password = std::move(token)}, done);
}

// --- permissions ---

void Authenticator::authorise(const Principal& principal, const AccessQuestion& question,
                              VerdictDone done) {
  if (principal.authorised_by.internal()) return done(internal_verdict(principal.name, question));
  if (principal.authorised_by.kind != AuthBackendKind::kOAuth2) {
    return ask({.source = principal.authorised_by, .principal = principal, .question = question},
               [done = std::move(done)](const BackendReply& reply) { done(reply.verdict); });
  }
  if (principal.expires_at_ms != 0 && principal.expires_at_ms <= shard_.env().clock().wall_ms()) {
    return done(AuthVerdict::deny("the token has expired"));
  }
  const std::string* const scope = principal.scopes.allowing(question);
  done(scope == nullptr ? AuthVerdict::deny(principal.scopes.refusal(question))
                        : AuthVerdict::allow(fmt::format("scope '{}'", *scope)));
}

AuthVerdict Authenticator::internal_verdict(const std::string& user,
                                            const AccessQuestion& question) {
  const auto record = view_.permission(question.vhost, user);
  if (record == nullptr) return AuthVerdict::deny("the user has no permissions in the vhost");
  if (question.about == AccessQuestion::About::kVhost) {
    return AuthVerdict::allow("the user has permissions in the vhost");
  }
  const amqp::Permission permission = question.permission;
  std::string pattern = permission == amqp::Permission::kConfigure ? record->configure
                        : permission == amqp::Permission::kWrite   ? record->write
                                                                   : record->read;
  bool matches = access_.allows(user, question.vhost, permission, question.name);
  if (question.about == AccessQuestion::About::kTopic) {
    const auto topic = view_.topic_permission(question.vhost, user, question.name);
    if (topic == nullptr)
      return AuthVerdict::allow("the user has no topic permission for the exchange");
    pattern = permission == amqp::Permission::kWrite ? topic->write : topic->read;
    matches = access_.topic_pattern(user, question.vhost, question.name, permission)
                  ->matches(question.routing_key);
  }
  return matches ? AuthVerdict::allow(fmt::format("the pattern '{}' matches", pattern))
                 : AuthVerdict::deny(fmt::format("the pattern '{}' does not match", pattern));
}

// --- external back ends ---

void Authenticator::ask(BackendRequest request, ReplyDone done) {
  if (backends_ == nullptr) return done({AuthVerdict::failure("it is not running")});
  const std::uint64_t ticket = ++last_ticket_;
  const std::uint64_t timeout_ms = config_.auth.timeout_ms(request.source.kind);
  auto deadline = shard_.env().timers().make([this, ticket, timeout_ms] {
    answered(ticket, {AuthVerdict::failure(fmt::format("no answer within {} ms", timeout_ms))});
  });
  deadline->start(timeout_ms);
  waiting_.emplace(ticket, Waiting{request.source, std::move(done), std::move(deadline)});
  backends_->submit(shard_.id(), ticket, std::move(request));
}

void Authenticator::answered(std::uint64_t ticket, BackendReply reply) {
  const auto found = waiting_.extract(ticket);
  if (found.empty()) return;
  const std::uint64_t now_ms = shard_.env().clock().monotonic_ms();
  if (reply.verdict.failed() && now_ms >= next_warning_ms_) {
    next_warning_ms_ = now_ms + kBackendWarningMs;
    runtime::log(runtime::LogLevel::kWarning, "access", "the back end '{}' failed: {}",
                 name_of(found.mapped().source.kind), for_log(reply.verdict.reason));
  }
  found.mapped().done(std::move(reply));
}

}  // namespace ringtail::broker
