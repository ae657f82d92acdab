#include "broker/auth_backends/signed_token.h"

#include <fmt/format.h>
#include <openssl/err.h>

#include <algorithm>
#include <array>
#include <jwt/algorithm.hpp>
#include <utility>

#include "broker/auth/passwords.h"

namespace ringtail::broker {

namespace {

template <typename Hasher>
bool verify_public(const SignedToken& token, const SigningKey& key) {
  const auto [valid, error] =
      jwt::PEMSign<Hasher>::verify(key.material, token.signed_part, token.signature);
  return valid && !error;
}

// The library's own comparison stops at the first difference, which would leak the signature.
template <typename Hasher>
bool verify_secret(const SignedToken& token, const SigningKey& key) {
  const auto [expected, error] = jwt::HMACSign<Hasher>::sign(key.material, token.signed_part);
  return !error && equal_in_constant_time(expected, base64url_decode(token.signature).value_or(""));
}

struct TokenAlgorithm {
  std::string_view name;
  bool (*verify)(const SignedToken&, const SigningKey&);
};

const TokenAlgorithm* find_token_algorithm(std::string_view name) {
  static constexpr std::array<TokenAlgorithm, 9> kAll = {
      {{"RS256", verify_public<jwt::algo::RS256>},
       {"RS384", verify_public<jwt::algo::RS384>},
       {"RS512", verify_public<jwt::algo::RS512>},
       {"ES256", verify_public<jwt::algo::ES256>},
       {"ES384", verify_public<jwt::algo::ES384>},
       {"ES512", verify_public<jwt::algo::ES512>},
       {"HS256", verify_secret<jwt::algo::HS256>},
       {"HS384", verify_secret<jwt::algo::HS384>},
       {"HS512", verify_secret<jwt::algo::HS512>}}};
  const auto* const found = std::find_if(
      kAll.begin(), kAll.end(), [name](const TokenAlgorithm& one) { return one.name == name; });
  return found == kAll.end() ? nullptr : found;
}

// Null if it is not an object.
Json token_object(std::string_view encoded) {
  auto json = parse_client_json(base64url_decode(encoded).value_or(""));
  return json.ok() && json.value().is_object() ? std::move(json).value() : Json();
}

runtime::Status bad_token(std::string why) { return {runtime::Code::kInvalid, std::move(why)}; }

}  // namespace

runtime::Result<SignedToken> parse_token(std::string_view text) {
  if (std::count(text.begin(), text.end(), '.') != 2)
    return bad_token("the password is not a JSON Web Token");
  const std::size_t first = text.find('.');
  const std::size_t second = text.rfind('.');
  const Json header = token_object(text.substr(0, first));
  SignedToken token{text_member(header, "alg"), text_member(header, "kid"),
                    token_object(text.substr(first + 1, second - first - 1)),
                    std::string(text.substr(0, second)), std::string(text.substr(second + 1))};
  if (header.is_null() || token.claims.is_null() || !base64url_decode(token.signature)) {
    return bad_token("the password is not a JSON Web Token");
  }
  if (token.signature.empty() || token.algorithm == "none")
    return bad_token("the token is not signed");
  if (header.contains("crit"))
    return bad_token("the token needs an extension that is not supported");
  if (find_token_algorithm(token.algorithm) == nullptr) {
    return bad_token(
        fmt::format("the algorithm '{}' is not supported", token.algorithm.substr(0, 16)));
  }
  return token;
}

runtime::Status check_signature(const SignedToken& token, const SigningKey& key) {
  if (!token.algorithm.starts_with(key.algorithms)) {
    return bad_token(fmt::format("the algorithm {} does not fit the key, which is for {}",
                                 token.algorithm, key.algorithms));
  }
  const bool valid = find_token_algorithm(token.algorithm)->verify(token, key);
  ERR_clear_error();
  return valid ? runtime::Status() : bad_token("the signature is invalid");
}

}  // namespace ringtail::broker
