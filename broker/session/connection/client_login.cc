#include "broker/session/connection/client_login.h"

#include <fmt/format.h>

#include <utility>

#include "broker/auth/auth.h"
#include "broker/session/connection/connection_info.h"
#include "broker/session/connection/connection_set.h"

namespace ringtail::broker {

void ClientLogin::authenticate(LoginRequest request, Authenticator::LoginDone done) const {
  request.address = client_address();
  request.loopback = socket_.stream().peer_is_loopback();
  services_.authenticator.log_in(std::move(request), std::move(done));
}

bool ClientLogin::accept(const LoginOutcome& outcome) {
  backend_failed_ = outcome.any_failed() && !outcome.loopback_only;
  needs_loopback_ = outcome.loopback_only;
  if (outcome.principal) count_attempt(outcome.principal->name, true);
  return outcome.principal.has_value();
}

std::string ClientLogin::refuse(const std::string& user, const std::string& reason) const {
  const std::string shown = shown_user(user);
  count_attempt(shown, false);
  return fmt::format("login of user '{}' refused: {}", for_log(shown), reason);
}

void ClientLogin::count_attempt(const std::string& user, bool accepted) const {
  ++(accepted ? services_.traffic.logins_accepted : services_.traffic.logins_refused);
  const std::string address = client_address();
  services_.login_attempts.count(address, user, accepted);
  services_.events.login(user, address, accepted);
}

bool ClientLogin::begin_pause() {
  if (!pausing_) pausing_ = services_.connections.hold_refusal();
  return pausing_;
}

void ClientLogin::end_pause() {
  if (std::exchange(pausing_, false)) services_.connections.release_refusal();
}

std::string ClientLogin::client_address() const {
  return split_host_port(socket_.stream().peer_name()).host;
}

}  // namespace ringtail::broker
