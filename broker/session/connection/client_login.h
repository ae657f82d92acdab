// The login of one connection, for every protocol: it asks the authenticator, counts the attempt,
// and tracks the pause before a refusal is answered, which slows down password guessing.
#pragma once

#include <string>

#include "broker/auth/authenticator.h"
#include "broker/session/connection/client_socket.h"
#include "broker/session/services.h"

namespace ringtail::broker {

class ClientLogin {
 public:
  ClientLogin(const SessionServices& services, const ClientSocket& socket)
      : services_(services), socket_(socket) {}

  // Adds the client's address to the request. `done` may be called inside this call, or after the
  // connection has ended.
  void authenticate(LoginRequest request, Authenticator::LoginDone done) const;
  // Returns whether the user is accepted, and if so counts the attempt. Otherwise call refuse().
  bool accept(const LoginOutcome& outcome);
  // Counts a failed attempt, and returns the text for the log.
  std::string refuse(const std::string& user, const std::string& reason) const;
  // Updates the metrics and the table of attempts, and publishes the login event.
  void count_attempt(const std::string& user, bool accepted) const;
  // A back end could not decide on the login, so the credentials may be right.
  bool backend_failed() const { return backend_failed_; }
  bool needs_loopback() const { return needs_loopback_; }

  // The connection times the pause itself. False: too many connections of this shard are pausing,
  // so this one must answer at once.
  bool begin_pause();
  // Does nothing outside a pause.
  void end_pause();
  bool is_pausing() const { return pausing_; }

 private:
  std::string client_address() const;

  const SessionServices& services_;
  const ClientSocket& socket_;
  bool backend_failed_ = false;
  bool needs_loopback_ = false;
  bool pausing_ = false;
};

}  // namespace ringtail::broker
