#include "broker/auth_backends/ldap_bind_guard.h"

#include <fmt/format.h>

#include <algorithm>
#include <exception>

namespace ringtail::broker {

namespace {

// The delay grows fourfold this often. From 30 s that leads to 32 minutes, which is longer than
// Active Directory counts a failure by default.
constexpr unsigned kBindDelayStepsMax = 3;

// The requests that wait for this bind must be woken, whatever a library throws.
runtime::Status send_guarded_bind(LdapConnection& connection, const LdapCredentials& credentials,
                                  const std::string& key) {
  try {
    return connection.bind(credentials.name, credentials.password, key);
  } catch (const std::exception&) {
    return connection.abandon("the bind");
  }
}

}  // namespace

std::string LdapBindGuard::key_of(const LdapCredentials& credentials) const {
  return digest_.of(
      fmt::format("{}:{}{}", credentials.name.size(), credentials.name, credentials.password));
}

runtime::Status LdapBindGuard::verify(LdapConnection& connection,
                                      const LdapCredentials& credentials) {
  return bind(connection, credentials, true);
}

runtime::Status LdapBindGuard::act_as(LdapConnection& connection,
                                      const LdapCredentials& credentials) {
  const std::string key = key_of(credentials);
  if (connection.identity() == key) return {};
  if (credentials.password.empty()) return connection.bind(credentials.name, "", key);
  return bind(connection, credentials, false);
}

runtime::Status LdapBindGuard::bind(LdapConnection& connection, const LdapCredentials& credentials,
                                    bool may_share) {
  const std::string key = key_of(credentials);
  std::unique_lock lock(mutex_);
  while (true) {
    if (const Failure* const failure = use_failure(key, credentials)) {
      RT_TRY(check_delay(*failure, credentials));
      // A server that hangs would collect the binds, and count them all when it continues.
      if (failure->unanswered > 0 && !connection.has_answered()) {
        lock.unlock();
        RT_TRY(connection.probe());
        lock.lock();
        continue;
      }
    }
    if (BackendClock::now() >= connection.deadline()) {
      return {runtime::Code::kTimeout,
              fmt::format("no time was left for the bind as '{}'", credentials.name)};
    }
    const auto found = flights_.find(key);
    if (found == flights_.end()) break;
    const std::shared_ptr<Flight> other = found->second;
    flight_ended_.wait_until(lock, connection.deadline(), [&other] { return other->ended; });
    if (other->accepted && may_share) return {};
  }
  const auto flight = std::make_shared<Flight>();
  flights_.emplace(key, flight);
  lock.unlock();
  runtime::Status result = send_guarded_bind(connection, credentials, key);
  lock.lock();
  *flight = {.ended = true, .accepted = result.ok()};
  flights_.erase(key);
  flight_ended_.notify_all();
  record(key, credentials, result.code());
  return result;
}

runtime::Status LdapBindGuard::check_delay(const Failure& failure,
                                           const LdapCredentials& credentials) {
  if (credentials.retry == LdapCredentials::Retry::kAtOnce) return {};
  const bool refused = failure.refused > 0;
  if (refused && credentials.retry == LdapCredentials::Retry::kNever) {
    return {runtime::Code::kRefused,
            fmt::format("the connection's password was refused for '{}'; it must log in again",
                        credentials.name)};
  }
  const auto left = failure.retry_at - BackendClock::now();
  if (left.count() <= 0) return {};
  return {refused ? runtime::Code::kRefused : runtime::Code::kUnavailable,
          fmt::format("the bind as '{}' with this password {}, and is not repeated for {} s "
                      "(auth_ldap.refusal_delay)",
                      credentials.name, refused ? "was refused" : "got no answer",
                      std::chrono::ceil<std::chrono::seconds>(left).count())};
}

std::list<LdapBindGuard::Failure>& LdapBindGuard::list_of(const Failure& failure) {
  return failures_[failure.of_connection ? 1 : 0];
}

// Null if there is none. Otherwise it becomes the most recently used, and its list is trimmed.
LdapBindGuard::Failure* LdapBindGuard::use_failure(const std::string& key,
                                                   const LdapCredentials& credentials) {
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return nullptr;
  const auto failure = found->second;
  std::list<Failure>& from = list_of(*failure);
  if (credentials.retry == LdapCredentials::Retry::kNever) failure->of_connection = true;
  std::list<Failure>& to = list_of(*failure);
  to.splice(to.end(), from, failure);
  if (to.size() > kFailuresMax) {
    by_key_.erase(to.front().key);
    to.pop_front();
  }
  return &*failure;
}

void LdapBindGuard::record(const std::string& key, const LdapCredentials& credentials,
                           runtime::Code result) {
  const auto found = by_key_.find(key);
  if (result == runtime::Code::kOk && found != by_key_.end()) {
    list_of(*found->second).erase(found->second);
    by_key_.erase(found);
    return;
  }
  const bool refused = result == runtime::Code::kRefused;
  if (!refused && result != runtime::Code::kTimeout && result != runtime::Code::kUnavailable)
    return;
  if (found == by_key_.end()) by_key_.emplace(key, failures_[0].insert(failures_[0].end(), {key}));
  Failure& failure = *use_failure(key, credentials);
  ++(refused ? failure.refused : failure.unanswered);
  // One bind without an answer is free, so that a request can go on to the next server.
  const unsigned counted = failure.refused + std::max(failure.unanswered, 1U) - 1;
  if (counted == 0) return;
  failure.retry_at =
      BackendClock::now() + first_delay_ * (1 << (2 * std::min(counted - 1, kBindDelayStepsMax)));
}

}  // namespace ringtail::broker
