#include "broker/auth_backends/signing_key.h"

#include <fmt/format.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/runtime/text/base64.h"

namespace ringtail::broker {

namespace {

constexpr int kRsaBitsMin = 2048;

runtime::Status unusable_key(std::string why) { return {runtime::Code::kInvalid, std::move(why)}; }

// Empty: the key is too weak or of another type.
std::vector<std::string> algorithms_of_key(const EVP_PKEY* key) {
  const int type = EVP_PKEY_get_base_id(key);
  const int bits = EVP_PKEY_get_bits(key);
  if (type == EVP_PKEY_RSA && bits >= kRsaBitsMin) {
    return {"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"};
  }
  if (type == EVP_PKEY_RSA_PSS && bits >= kRsaBitsMin) return {"PS256", "PS384", "PS512"};
  if (type == EVP_PKEY_EC && (bits == 256 || bits == 384 || bits == 521)) {
    return {fmt::format("ES{}", std::min(bits, 512))};
  }
  if (type != EVP_PKEY_ED25519 && type != EVP_PKEY_ED448) return {};
  return {"EdDSA", std::string(type == EVP_PKEY_ED448 ? "Ed448" : "Ed25519")};
}

// Takes over `made`, which may be null.
runtime::Result<SigningKey> key_of_openssl(EVP_PKEY* made) {
  if (made == nullptr) return unusable_key("it is not a valid public key, certificate or JWK");
  SigningKey key{algorithms_of_key(made), "", {made, EVP_PKEY_free}};
  if (!key.algorithms.empty()) return key;
  return unusable_key("it is not RSA of at least 2048 bits, P-256, P-384, P-521, Ed25519 or Ed448");
}

// UAA has published its numbers with padding, and in the standard alphabet.
std::string jwk_bytes(const Json& jwk, const char* name) {
  std::string text = text_member(jwk, name);
  text.erase(text.find_last_not_of('=') + 1);
  std::replace(text.begin(), text.end(), '+', '-');
  std::replace(text.begin(), text.end(), '/', '_');
  return base64url_decode(text).value_or("");
}

// UAA uses Java's names, such as SHA256withRSA and HMACSHA256.
std::string jwk_algorithm(const Json& jwk) {
  std::string name = text_member(jwk, "alg");
  if (name.starts_with("HMACSHA")) return "HS" + name.substr(7);
  if (name.starts_with("SHA") && name.ends_with("withRSA")) return "RS" + name.substr(3, 3);
  return name;
}

runtime::Result<SigningKey> secret_key(std::string secret) {
  if (secret.empty()) return unusable_key("its secret is empty");
  return SigningKey{{"HS256", "HS384", "HS512"}, std::move(secret)};
}

// RFC 8037.
runtime::Result<SigningKey> edwards_key_of_jwk(const Json& jwk) {
  const std::string curve = text_member(jwk, "crv");
  if (curve != "Ed25519" && curve != "Ed448")
    return unusable_key("its crv is not Ed25519 or Ed448");
  const std::string point = jwk_bytes(jwk, "x");
  return key_of_openssl(EVP_PKEY_new_raw_public_key(
      curve == "Ed448" ? EVP_PKEY_ED448 : EVP_PKEY_ED25519, nullptr,
      reinterpret_cast<const unsigned char*>(point.data()), point.size()));
}

runtime::Result<SigningKey> public_key_of_jwk(const Json& jwk, const std::string& type) {
  const auto number = [&jwk](const char* name) {
    const std::string bytes = jwk_bytes(jwk, name);
    return Released<BIGNUM>(BN_bin2bn(reinterpret_cast<const unsigned char*>(bytes.data()),
                                      static_cast<int>(bytes.size()), nullptr),
                            BN_free);
  };
  const Released<BIGNUM> modulus = number("n");
  const Released<BIGNUM> exponent = number("e");
  const std::string curve = text_member(jwk, "crv");
  const std::string point = '\x04' + jwk_bytes(jwk, "x") + jwk_bytes(jwk, "y");
  const Released<OSSL_PARAM_BLD> builder(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
  if (type == "RSA") {
    if (BN_num_bits(exponent.get()) < 2) return unusable_key("its exponent is invalid");
    OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, modulus.get());
    OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, exponent.get());
  } else {
    OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, curve.c_str(), 0);
    OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(),
                                     point.size());
  }
  const Released<OSSL_PARAM> parameters(OSSL_PARAM_BLD_to_param(builder.get()), OSSL_PARAM_free);
  const Released<EVP_PKEY_CTX> context(EVP_PKEY_CTX_new_from_name(nullptr, type.c_str(), nullptr),
                                       EVP_PKEY_CTX_free);
  EVP_PKEY* made = nullptr;
  if (parameters != nullptr && EVP_PKEY_fromdata_init(context.get()) == 1) {
    EVP_PKEY_fromdata(context.get(), &made, EVP_PKEY_PUBLIC_KEY, parameters.get());
  }
  return key_of_openssl(made);
}

runtime::Result<SigningKey> key_of_type(const Json& jwk) {
  const std::string type = text_member(jwk, "kty");
  if (type == "RSA" || type == "EC") return public_key_of_jwk(jwk, type);
  if (type == "OKP") return edwards_key_of_jwk(jwk);
  if (type == "oct") return secret_key(jwk_bytes(jwk, "k"));
  if (type == "MAC") return secret_key(text_member(jwk, "value"));
  return unusable_key(
      fmt::format("its kty '{}' is not RSA, EC, OKP, oct or MAC", type.substr(0, 16)));
}

}  // namespace

bool SigningKey::is_for(std::string_view algorithm) const {
  return std::find(algorithms.begin(), algorithms.end(), algorithm) != algorithms.end();
}

std::optional<std::string> base64url_decode(std::string_view text) {
  if (text.find_first_of("+/=") != std::string_view::npos) return std::nullopt;
  std::string plain(text);
  std::replace(plain.begin(), plain.end(), '-', '+');
  std::replace(plain.begin(), plain.end(), '_', '/');
  plain.append((4 - plain.size() % 4) % 4, '=');
  return base64_decode(plain);
}

std::string text_member(const Json& object, const std::string& name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : "";
}

runtime::Result<SigningKey> key_of_jwk(const Json& jwk) {
  const std::string use = text_member(jwk, "use");
  if (!use.empty() && use != "sig") return unusable_key("it is not for signatures");
  auto key = key_of_type(jwk);
  const std::string algorithm = jwk_algorithm(jwk);
  if (!key.ok() || algorithm.empty()) return key;
  if (!key.value().is_for(algorithm)) {
    return unusable_key(
        fmt::format("its alg '{}' is not supported for its kty", algorithm.substr(0, 16)));
  }
  key.value().algorithms = {algorithm};
  return key;
}

runtime::Result<SigningKey> key_of_text(std::string_view text) {
  if (const auto jwk = parse_client_json(text); jwk.ok()) return key_of_jwk(jwk.value());
  const Released<BIO> in(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_vfree);
  const auto no_password = [](char*, int, int, void*) { return 0; };
  if (in == nullptr) return key_of_openssl(nullptr);
  if (text.find("-----BEGIN CERTIFICATE-----") == std::string_view::npos) {
    return key_of_openssl(PEM_read_bio_PUBKEY(in.get(), nullptr, no_password, nullptr));
  }
  const Released<X509> certificate(PEM_read_bio_X509(in.get(), nullptr, no_password, nullptr),
                                   X509_free);
  return key_of_openssl(certificate == nullptr ? nullptr : X509_get_pubkey(certificate.get()));
}

}  // namespace ringtail::broker
