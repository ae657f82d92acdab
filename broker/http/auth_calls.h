// How the HTTP threads use the Authenticator of shard 0. Both calls block.
//
// At most kAuthWaitersMax threads wait for external back ends at a time. For any further request
// those back ends fail at once, so that a hung one cannot take all threads.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/auth/authenticator.h"
#include "broker/auth/external_permissions.h"
#include "broker/http/gateway.h"

namespace ringtail::broker::http {

// Counts a thread that may wait for an external back end.
class AuthWaiter {
 public:
  AuthWaiter();
  ~AuthWaiter();
  AuthWaiter(const AuthWaiter&) = delete;
  AuthWaiter& operator=(const AuthWaiter&) = delete;

  bool admitted() const { return admitted_; }

 private:
  const bool admitted_;
};

// The sender of one request, if an external back end had a part in the login.
struct ExternalCaller {
  explicit ExternalCaller(Principal principal) : permissions(std::move(principal)) {}

  bool authorised_externally() const { return !permissions.principal().authorised_by.internal(); }
  // For the other nodes that answer a part of the request. It has no secret.
  std::string encode() const;
  static std::shared_ptr<ExternalCaller> decode(std::string_view text);  // null: malformed

  ExternalPermissions permissions;
  std::set<std::string, std::less<>> vhosts;  // those that were asked about, and are allowed
};

runtime::Result<LoginOutcome> run_login(Gateway& gateway, LoginRequest request);
// A verdict for each question.
runtime::Result<std::vector<AuthVerdict>> run_checks(Gateway& gateway, const Principal& principal,
                                                     const std::vector<AccessQuestion>& questions);

}  // namespace ringtail::broker::http
