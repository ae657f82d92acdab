// Every bind with a password goes through here, because directories lock an account after a few
// failed binds (docs/decisions/0050-ldap-lockout.md). One per node. Thread-safe.
//
// For each name and password, one bind is under way at a time, and a failure is remembered.
#pragma once

#include <array>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>

#include "broker/auth_backends/ldap_connection.h"
#include "broker/auth_backends/salted_digest.h"

namespace ringtail::broker {

struct LdapCredentials {
  // When a password that was refused is sent again.
  enum class Retry : std::uint8_t {
    kAfterDelay,  // a login, or a service account
    kAtOnce,      // an operator's test
    kNever,       // kept by an open connection; only a successful login lifts the refusal
  };

  std::string name;
  std::string password;
  Retry retry = Retry::kAfterDelay;
};

class LdapBindGuard {
 public:
  // Of the passwords of open connections, and as many again of the others.
  static constexpr std::size_t kFailuresMax = 25'000;

  explicit LdapBindGuard(std::chrono::milliseconds first_delay) : first_delay_(first_delay) {}

  // Checks the password; kRefused: it is wrong. The answer to another request's bind may serve, so
  // the connection may have any identity afterwards.
  runtime::Status verify(LdapConnection& connection, const LdapCredentials& credentials);
  // Gives the connection this identity, unless it has it. Two empty texts are the anonymous one.
  runtime::Status act_as(LdapConnection& connection, const LdapCredentials& credentials);

 private:
  struct Flight {
    bool ended = false;
    bool accepted = false;
  };
  struct Failure {
    std::string key;
    bool of_connection = false;
    unsigned refused = 0;
    unsigned unanswered = 0;  // the directory may have counted these too
    Deadline retry_at = {};
  };

  std::string key_of(const LdapCredentials& credentials) const;
  runtime::Status bind(LdapConnection& connection, const LdapCredentials& credentials,
                       bool may_share);
  static runtime::Status check_delay(const Failure& failure, const LdapCredentials& credentials);
  Failure* use_failure(const std::string& key, const LdapCredentials& credentials);
  void record(const std::string& key, const LdapCredentials& credentials, runtime::Code result);
  std::list<Failure>& list_of(const Failure& failure);

  const std::chrono::milliseconds first_delay_;
  const SaltedDigest digest_;
  std::mutex mutex_;
  std::condition_variable flight_ended_;
  std::unordered_map<std::string, std::shared_ptr<Flight>> flights_;
  // Least recently used first. There are two, so that wrong logins, which anybody can send, do not
  // displace the passwords of open connections.
  std::array<std::list<Failure>, 2> failures_;
  std::unordered_map<std::string, std::list<Failure>::iterator> by_key_;
};

}  // namespace ringtail::broker
