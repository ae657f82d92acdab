// One connection to an LDAP server, through libldap. Calls block until the deadline at most.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/auth_backends/backend.h"
#include "broker/auth_backends/ldap_directory.h"

struct ldap;

namespace ringtail::broker {

// Used by one thread at a time. After kUnavailable or kTimeout it is unusable.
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

  void set_deadline(Deadline deadline) { deadline_ = deadline; }
  // kRefused: the server rejects these credentials. Two empty texts bind anonymously.
  runtime::Status bind(const std::string& dn, const std::string& password);
  runtime::Result<std::vector<LdapEntry>> search(const LdapSearch& wanted) override;

 private:
  LdapConnection(std::string uri, Deadline deadline);

  runtime::Status connect();
  runtime::Status secure(const runtime::LdapConfig& config);
  void apply_deadline();
  int descriptor() const;
  runtime::Status status_of(int code, std::string_view step) const;

  const std::string uri_;
  Deadline deadline_;
  ldap* handle_ = nullptr;
};

}  // namespace ringtail::broker
