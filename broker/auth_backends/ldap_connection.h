// One connection to an LDAP server, through libldap. Calls block.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/auth_backends/backend.h"
#include "broker/auth_backends/ldap_directory.h"

struct ldap;
struct ldapmsg;

namespace ringtail::broker {

// Used by one thread at a time.
class LdapConnection final : public LdapDirectory {
 public:
  // Call this on one thread before the first open().
  static void initialise_library();
  static runtime::Result<std::unique_ptr<LdapConnection>> open(const runtime::LdapConfig& config,
                                                               const std::string& host,
                                                               Deadline deadline);
  ~LdapConnection();
  LdapConnection(const LdapConnection&) = delete;
  LdapConnection& operator=(const LdapConnection&) = delete;

  // `give_up` is asked at intervals while the server has not answered anything in this request.
  void begin_request(Deadline deadline, std::function<bool()> give_up);
  // After a failure the identity is not relied on, because its account may be gone.
  void end_request(bool succeeded);
  Deadline deadline() const { return deadline_; }
  bool has_answered() const { return answered_; }
  // Whether the server has sent something, or has closed the connection. It does not block.
  bool has_input() const;
  bool usable() const { return usable_; }
  // Makes the connection unusable, and returns the error for that step.
  runtime::Status abandon(std::string_view step);

  // kRefused: the server rejects these credentials. kTimeout, kUnavailable: it has not answered.
  // Two empty texts bind anonymously. The answer is awaited for auth_ldap.timeout, even beyond the
  // deadline, so that a refusal is not missed. On success identity() is `label`.
  runtime::Status bind(const std::string& dn, const std::string& password,
                       const std::string& label);
  const std::string& identity() const { return identity_; }
  // Succeeds if the server answers a request that needs no password.
  runtime::Status probe();
  runtime::Result<std::vector<LdapEntry>> search(const LdapSearch& wanted) override;

 private:
  using Answer = std::unique_ptr<ldapmsg, int (*)(ldapmsg*)>;

  LdapConnection(std::string uri, std::chrono::milliseconds timeout, Deadline deadline);

  runtime::Status connect();
  runtime::Status secure(const runtime::LdapConfig& config);
  runtime::Status check_tls_version(const runtime::LdapConfig& config) const;
  int await(int request, Deadline until, Answer& answer);
  void limit_waits(Deadline until);
  int descriptor() const;
  runtime::Status status_of(int code, std::string_view step);

  const std::string uri_;
  const std::chrono::milliseconds timeout_;
  Deadline deadline_;
  std::function<bool()> give_up_;
  ldap* handle_ = nullptr;
  std::string identity_;
  bool answered_ = false;
  bool usable_ = true;
};

}  // namespace ringtail::broker
