// Keeps the permissions of one externally authorised connection current: it asks the back end,
// checks LDAP and HTTP permissions again at intervals, and lets a token expire or be replaced.
//
// Owned by its connection. No callback runs after it is destroyed.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "broker/auth/authenticator.h"
#include "broker/auth/external_permissions.h"
#include "broker/runtime/lifeline.h"
#include "broker/session/services.h"

namespace ringtail::broker {

class ExternalAccess {
 public:
  // After `on_changed`, nothing that permissions() allowed earlier may be relied on.
  ExternalAccess(const SessionServices& services, Principal principal,
                 std::function<void()> on_changed);

  ExternalPermissions& permissions() { return permissions_; }
  // While `done` runs, permissions() knows the answer. A refusal is forgotten afterwards.
  void ask(const AccessQuestion& question, Authenticator::VerdictDone done);
  // Needs permissions().has_token(). The old token holds until the new one is accepted.
  void replace_token(std::string token, const Authenticator::VerdictDone& done);

 private:
  void start_timer();
  void recheck();

  const SessionServices& services_;
  ExternalPermissions permissions_;
  const std::function<void()> on_changed_;
  const std::unique_ptr<runtime::Timer> timer_;
  unsigned refusals_logged_ = 0;
  bool replacing_ = false;
  runtime::Lifeline lifeline_;
};

}  // namespace ringtail::broker
