#include "broker/session/external_access.h"

#include <fmt/format.h>

#include <utility>

#include "broker/auth/auth.h"
#include "broker/runtime/log/log.h"

namespace ringtail::broker {

namespace {

// For one connection. A single MQTT packet can be refused 65,535 times.
constexpr unsigned kRefusalsLoggedMax = 100;

void log_refusal(const Principal& user, const AccessQuestion& question,
                 const AuthVerdict& verdict) {
  runtime::log(runtime::LogLevel::kInfo, "access", "user '{}' is refused {}: {} {}: {}",
               for_log(user.name), for_log(question.text()), source_name(user.authorised_by),
               verdict.failed() ? "failed" : "denies it", for_log(verdict.reason));
}

}  // namespace

ExternalAccess::ExternalAccess(const SessionServices& services, Principal principal,
                               std::function<void()> on_changed)
    : services_(services),
      permissions_(std::move(principal)),
      on_changed_(std::move(on_changed)),
      timer_(services.shard.env().timers().make([this] {
        permissions_.has_token() ? permissions_.expire() : recheck();
        on_changed_();
      })) {
  start_timer();
}

void ExternalAccess::start_timer() {
  timer_->stop();
  runtime::Env& env = services_.shard.env();
  const std::uint64_t interval_ms = services_.config.auth.recheck_interval_ms;
  if (const std::uint64_t end_ms = permissions_.principal().expires_at_ms; end_ms != 0) {
    const std::uint64_t now_ms = env.clock().wall_ms();
    timer_->start(end_ms > now_ms ? end_ms - now_ms : 0);
  } else if (!permissions_.has_token() && interval_ms != 0) {
    // Connections that opened together do not ask together.
    timer_->start(interval_ms - env.rng().next() % (interval_ms / 2 + 1), interval_ms);
  }
}

void ExternalAccess::ask(const AccessQuestion& question, Authenticator::VerdictDone done) {
  services_.authenticator.authorise(
      permissions_.principal(), question,
      lifeline_.guard([this, question, done = std::move(done)](const AuthVerdict& verdict) {
        permissions_.record(question, verdict.allowed());
        if (!verdict.allowed() && refusals_logged_ < kRefusalsLoggedMax) {
          ++refusals_logged_;
          log_refusal(permissions_.principal(), question, verdict);
        }
        done(verdict);
        if (!verdict.allowed()) permissions_.forget(question);
      }));
}

// A back end that fails revokes nothing, so its outage does not stop working clients.
void ExternalAccess::recheck() {
  for (const AccessQuestion& question : permissions_.keep_used()) {
    services_.authenticator.authorise(permissions_.principal(), question,
                                      lifeline_.guard([this, question](const AuthVerdict& verdict) {
                                        if (verdict.kind != AuthVerdict::Kind::kDenied) return;
                                        permissions_.forget(question);
                                        on_changed_();
                                      }));
  }
}

void ExternalAccess::replace_token(std::string token, const Authenticator::VerdictDone& done) {
  if (std::exchange(replacing_, true)) {
    return done(AuthVerdict::deny("the previous token is still being checked"));
  }
  services_.authenticator.check_token(
      permissions_.principal(), std::move(token), lifeline_.guard([this, done](BackendReply reply) {
        replacing_ = false;
        if (!reply.verdict.allowed()) return done(reply.verdict);
        Principal renewed = permissions_.principal();
        if (reply.principal.name != renewed.name) {
          return done(
              AuthVerdict::deny(fmt::format("the token is for user '{}'", reply.principal.name)));
        }
        renewed.tags = std::move(reply.principal.tags);
        renewed.scopes = std::move(reply.principal.scopes);
        renewed.expires_at_ms = reply.principal.expires_at_ms;
        permissions_ = ExternalPermissions(std::move(renewed));
        start_timer();
        on_changed_();
        done(reply.verdict);
      }));
}

}  // namespace ringtail::broker
