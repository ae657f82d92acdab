// The auth_backends chain, for every protocol and the HTTP API.
//
// One per shard, on its thread. Callbacks run exactly once unless the shard stops: inside the call
// if only the metadata or a token's scopes are needed, and otherwise within the timeouts of the
// back ends that are asked.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/auth/access_control.h"
#include "broker/auth/principal.h"
#include "broker/runtime/config/config.h"
#include "broker/runtime/shard.h"
#include "cluster/metadata/view.h"

namespace ringtail::broker {

// For one external back end: a login, or with a question, a permission of `principal`.
struct BackendRequest {
  runtime::AuthSource source = {};
  LoginRequest login = {};
  Principal principal = {};
  std::optional<AccessQuestion> question = {};
};
struct BackendReply {
  AuthVerdict verdict = {};
  Principal principal = {};  // of a login that was allowed
};

class BackendStatistics;

// The external back ends of a node.
class ExternalBackends {
 public:
  // Returns at once. The reply goes to Authenticator::answered() of that shard, perhaps too late.
  virtual void submit(runtime::ShardId shard, std::uint64_t ticket, BackendRequest request) = 0;
  virtual const BackendStatistics& statistics() const = 0;

 protected:
  ~ExternalBackends() = default;
};

struct LoginOutcome {
  struct Decision {
    std::string backend;
    std::string check;  // "authentication", "authorisation" or "address"
    AuthVerdict verdict;
  };

  // Why each back end refused, for the log.
  std::string refusals() const;
  bool any_failed() const;

  std::optional<Principal> principal;  // none: refused
  bool loopback_only = false;          // refused because of the client's address
  std::vector<Decision> decisions;
};

// "ldap", or "cache (ldap)".
std::string source_name(runtime::AuthSource source);

// Passwords are compared in constant time; a user that does not exist costs the same hash.
AuthVerdict check_internal_login(const cluster::metadata::View& view, const LoginRequest& request);

class Authenticator {
 public:
  using LoginDone = std::function<void(LoginOutcome)>;
  using ReplyDone = std::function<void(BackendReply)>;
  using VerdictDone = std::function<void(const AuthVerdict&)>;

  Authenticator(runtime::Shard& shard, const runtime::Config& config,
                const cluster::metadata::View& view, AccessControl& access)
      : shard_(shard), config_(config), view_(view), access_(access) {}

  // Without this call, external back ends fail.
  void use(ExternalBackends& backends) { backends_ = &backends; }
  const ExternalBackends* backends() const { return backends_; }  // or null
  void answered(std::uint64_t ticket, BackendReply reply);

  void log_in(LoginRequest request, LoginDone done);
  // Checks a new token for a user whom OAuth 2 authorises.
  void check_token(const Principal& principal, std::string token, const ReplyDone& done);
  void authorise(const Principal& principal, const AccessQuestion& question, VerdictDone done);

 private:
  struct Attempt {
    LoginRequest request;
    LoginDone done;
    std::size_t step = 0;
    LoginOutcome outcome = {};
  };
  struct Waiting {
    runtime::AuthSource source;
    ReplyDone done;
    std::unique_ptr<runtime::Timer> deadline;
  };

  const runtime::AuthChain& chain_of(const LoginRequest& request) const;
  void try_step(Attempt attempt);
  void find_permissions(Attempt attempt, Principal authenticated);
  void admit(Attempt attempt, Principal principal);
  void ask_login(runtime::AuthSource source, const LoginRequest& request, const ReplyDone& done);
  void ask(BackendRequest request, ReplyDone done);
  AuthVerdict internal_verdict(const std::string& user, const AccessQuestion& question);

  runtime::Shard& shard_;
  const runtime::Config& config_;
  const cluster::metadata::View& view_;
  AccessControl& access_;
  ExternalBackends* backends_ = nullptr;
  std::map<std::uint64_t, Waiting> waiting_;
  std::uint64_t last_ticket_ = 0;
  std::uint64_t next_warning_ms_ = 0;
};

}  // namespace ringtail::broker
