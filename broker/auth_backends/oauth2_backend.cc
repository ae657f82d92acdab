#include "broker/auth_backends/oauth2_backend.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "broker/auth_backends/key_set.h"
#include "broker/auth_backends/signed_token.h"
#include "broker/auth_backends/token_claims.h"

namespace ringtail::broker {

namespace {

class OAuth2Backend final : public AuthBackend {
 public:
  explicit OAuth2Backend(const runtime::OAuth2Config& config) : config_(config), keys_(config) {}

  runtime::Status read_files() { return keys_.read_files(); }

  BackendReply answer(const BackendRequest& request, Deadline deadline) override {
    const auto parsed = parse_token(request.login.password.value_or(""));
    if (!parsed.ok()) return {AuthVerdict::deny(parsed.status().text())};
    const SignedToken& token = parsed.value();
    const auto& allowed = config_.algorithms;
    if (!allowed.empty() &&
        std::find(allowed.begin(), allowed.end(), token.algorithm) == allowed.end()) {
      return {AuthVerdict::deny(
          fmt::format("the algorithm {} is not in auth_oauth2.algorithms", token.algorithm))};
    }
    const std::string& key_id = token.key_id.empty() ? config_.default_key : token.key_id;
    const auto key = keys_.find(key_id, deadline);
    if (!key.ok()) {
      const bool unknown = key.status().code() == runtime::Code::kNotFound;
      return {(unknown ? AuthVerdict::deny : AuthVerdict::failure)(key.status().text())};
    }
    if (const runtime::Status checked = check_signature(token, key.value()); !checked.ok()) {
      return {AuthVerdict::deny(checked.text())};
    }
    const auto now_ms =
        std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
    auto user = principal_of_claims(token.claims, config_, static_cast<std::uint64_t>(now_ms));
    if (!user.ok()) return {AuthVerdict::deny(user.status().text())};
    return {AuthVerdict::allow(fmt::format("the token is valid, and signed with key '{}'", key_id)),
            std::move(user).value()};
  }

 private:
  const runtime::OAuth2Config& config_;
  KeySet keys_;
};

}  // namespace

runtime::Result<std::unique_ptr<AuthBackend>> make_oauth2_backend(
    const runtime::AuthConfig& config) {
  auto backend = std::make_unique<OAuth2Backend>(config.oauth2);
  RT_TRY(backend->read_files());
  return std::unique_ptr<AuthBackend>(std::move(backend));
}

}  // namespace ringtail::broker
