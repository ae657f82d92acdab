#include "broker/auth_backends/signed_token.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <array>
#include <utility>

#include "broker/auth/passwords.h"
#include "broker/runtime/config/token_algorithms.h"

namespace ringtail::broker {

namespace {

const unsigned char* octets_of(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

// Null for EdDSA, whose curve decides.
const EVP_MD* digest_of_token(std::string_view algorithm) {
  if (algorithm.starts_with("Ed")) return nullptr;
  if (algorithm.ends_with("256")) return EVP_sha256();
  return algorithm.ends_with("384") ? EVP_sha384() : EVP_sha512();
}

// A token has the two numbers side by side (RFC 7518, 3.4). Empty: their length is wrong.
std::string ecdsa_signature_as_der(std::string_view pair, const EVP_PKEY* key) {
  const int half = (EVP_PKEY_get_bits(key) + 7) / 8;
  const Released<ECDSA_SIG> numbers(ECDSA_SIG_new(), ECDSA_SIG_free);
  if (numbers == nullptr || pair.size() != 2 * static_cast<std::size_t>(half)) return {};
  ECDSA_SIG_set0(numbers.get(), BN_bin2bn(octets_of(pair), half, nullptr),
                 BN_bin2bn(octets_of(pair) + half, half, nullptr));
  std::string der(static_cast<std::size_t>(std::max(i2d_ECDSA_SIG(numbers.get(), nullptr), 0)), 0);
  auto* end = reinterpret_cast<unsigned char*>(der.data());
  if (!der.empty()) i2d_ECDSA_SIG(numbers.get(), &end);
  return der;
}

bool verify_public(const SignedToken& token, EVP_PKEY* key) {
  const Released<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_PKEY_CTX* options = nullptr;
  if (context == nullptr ||
      EVP_DigestVerifyInit(context.get(), &options, digest_of_token(token.algorithm), nullptr,
                           key) != 1) {
    return false;
  }
  // RFC 7518, 3.5.
  if (token.algorithm.starts_with("PS") &&
      (EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) <= 0 ||
       EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) <= 0)) {
    return false;
  }
  const std::string signature = token.algorithm.starts_with("ES")
                                    ? ecdsa_signature_as_der(token.signature, key)
                                    : token.signature;
  return EVP_DigestVerify(context.get(), octets_of(signature), signature.size(),
                          octets_of(token.signed_part), token.signed_part.size()) == 1;
}

bool verify_secret(const SignedToken& token, std::string_view secret) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> expected{};
  unsigned size = 0;
  return HMAC(digest_of_token(token.algorithm), secret.data(), static_cast<int>(secret.size()),
              octets_of(token.signed_part), token.signed_part.size(), expected.data(),
              &size) != nullptr &&
         equal_in_constant_time(
             std::string_view(reinterpret_cast<const char*>(expected.data()), size),
             token.signature);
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
  const auto signature = base64url_decode(text.substr(second + 1));
  SignedToken token{text_member(header, "alg"), text_member(header, "kid"),
                    token_object(text.substr(first + 1, second - first - 1)),
                    std::string(text.substr(0, second)), signature.value_or("")};
  if (header.is_null() || token.claims.is_null() || !signature) {
    return bad_token("the password is not a JSON Web Token");
  }
  if (token.signature.empty() || token.algorithm == "none")
    return bad_token("the token is not signed");
  if (header.contains("crit"))
    return bad_token("the token needs an extension that is not supported");
  if (!runtime::is_token_algorithm(token.algorithm)) {
    return bad_token(
        fmt::format("the algorithm '{}' is not supported", token.algorithm.substr(0, 16)));
  }
  return token;
}

runtime::Status check_signature(const SignedToken& token, const std::vector<SigningKey>& keys) {
  std::vector<std::string> others;
  bool fits = false;
  for (const SigningKey& key : keys) {
    if (!key.is_for(token.algorithm)) {
      others.insert(others.end(), key.algorithms.begin(), key.algorithms.end());
      continue;
    }
    fits = true;
    const bool valid = key.public_key == nullptr ? verify_secret(token, key.secret)
                                                 : verify_public(token, key.public_key.get());
    ERR_clear_error();
    if (valid) return {};
  }
  if (fits) return bad_token("the signature is invalid");
  return bad_token(fmt::format("the algorithm {} does not fit the key, which is for {}",
                               token.algorithm, fmt::join(others, ", ")));
}

}  // namespace ringtail::broker
