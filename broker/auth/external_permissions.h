// What is known of the permissions of one client that an external back end authorises.
//
// Permission checks are synchronous. One that needs an answer from the back end refuses, and leaves
// its question here. Whoever gets a refusal calls take_unanswered(). If there is a question, it has
// the Authenticator answer it, records the answer and repeats the operation.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "broker/auth/principal.h"

namespace ringtail::broker {

// Used by one thread at a time.
class ExternalPermissions {
 public:
  static constexpr std::size_t kAnswersMax = 256;

  explicit ExternalPermissions(Principal principal) : principal_(std::move(principal)) {}

  const Principal& principal() const { return principal_; }
  bool has_token() const {
    return principal_.authorised_by.kind == runtime::AuthBackendKind::kOAuth2;
  }
  // From now on nothing is allowed.
  void expire() { expired_ = true; }
  bool expired() const { return expired_; }

  bool allows(const AccessQuestion& question);
  // Whether a question about a topic is allowed with every routing key.
  bool allows_any_key(const AccessQuestion& question) const;
  bool has_unanswered() const { return unanswered_.has_value(); }
  std::optional<AccessQuestion> take_unanswered() { return std::exchange(unanswered_, {}); }

  void record(const AccessQuestion& question, bool allowed);
  void forget(const AccessQuestion& question) { answers_.erase(question); }
  // Forgets the answers that were not used since the last call, and returns the other questions.
  std::vector<AccessQuestion> keep_used();

 private:
  struct Answer {
    bool allowed = false;
    bool used = false;
    std::uint64_t last_use = 0;
  };

  Principal principal_;
  bool expired_ = false;
  std::map<AccessQuestion, Answer> answers_;
  std::uint64_t uses_ = 0;
  std::optional<AccessQuestion> unanswered_;
};

}  // namespace ringtail::broker
