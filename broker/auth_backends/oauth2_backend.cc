#include "broker/auth_backends/oauth2_backend.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "broker/auth_backends/key_set.h"
#include "broker/auth_backends/signed_token.h"
#include "broker/auth_backends/token_claims.h"

namespace ringtail::broker {

namespace {

// For the errors of KeySet.
BackendReply refusal_or_failure(const runtime::Status& status) {
  const bool refused = status.code() == runtime::Code::kNotFound;
  return {(refused ? AuthVerdict::deny : AuthVerdict::failure)(status.text())};
}

class OAuth2Backend final : public AuthBackend {
 public:
  explicit OAuth2Backend(const runtime::OAuth2Config& config) : config_(config) {}

  runtime::Status read_files() {
    for (const auto& [name, provider] : config_.providers) {
      RT_TRY(key_sets_.try_emplace(name, provider).first->second.read_files());
    }
    return {};
  }

  BackendReply answer(const BackendRequest& request, Deadline deadline) override {
    const auto token = parse_token(request.login.password.value_or(""));
    if (!token.ok()) return {AuthVerdict::deny(token.status().text())};
    const auto audience = audience_of(token.value().claims, config_);
    if (!audience.ok()) return {AuthVerdict::deny(audience.status().text())};
    return check(token.value(), *audience.value(), deadline);
  }

 private:
  // Only the audience's own provider is asked, so no provider can sign for another's audience.
  BackendReply check(const SignedToken& token, const runtime::TokenAudience& audience,
                     Deadline deadline) {
    const runtime::TokenProvider& provider = config_.providers.at(audience.provider);
    KeySet& key_set = key_sets_.at(audience.provider);
    const auto& allowed = provider.algorithms;
    if (!allowed.empty() &&
        std::find(allowed.begin(), allowed.end(), token.algorithm) == allowed.end()) {
      return {AuthVerdict::deny(fmt::format("the algorithm {} is not in {}.algorithms",
                                            token.algorithm, provider.key_prefix))};
    }
    const std::string& key_id = token.key_id.empty() ? provider.default_key : token.key_id;
    const auto keys = key_set.find(key_id, deadline);
    if (!keys.ok()) return refusal_or_failure(keys.status());
    if (const runtime::Status checked = check_signature(token, keys.value()); !checked.ok()) {
      return {AuthVerdict::deny(checked.text())};
    }
    const runtime::Status issued = key_set.check_issuer(text_member(token.claims, "iss"), deadline);
    if (!issued.ok()) return refusal_or_failure(issued);
    const auto now_ms =
        std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
    auto user = principal_of_claims(token.claims, audience, config_.require_exp,
                                    static_cast<std::uint64_t>(now_ms));
    if (!user.ok()) return {AuthVerdict::deny(user.status().text())};
    return {AuthVerdict::allow(fmt::format("the token is valid, and signed with key '{}'", key_id)),
            std::move(user).value()};
  }

  const runtime::OAuth2Config& config_;
  std::map<std::string, KeySet> key_sets_;  // by provider
};

}  // namespace

runtime::Result<std::unique_ptr<AuthBackend>> make_oauth2_backend(
    const runtime::AuthConfig& config) {
  auto backend = std::make_unique<OAuth2Backend>(config.oauth2);
  RT_TRY(backend->read_files());
  return std::unique_ptr<AuthBackend>(std::move(backend));
}

}  // namespace ringtail::broker
