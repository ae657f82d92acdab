#include "broker/auth_backends/signing_key.h"

#include <fmt/format.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/runtime/base64.h"

namespace ringtail::broker {

namespace {

constexpr int kRsaBitsMin = 2048;

template <typename Object>
using Released = std::unique_ptr<Object, void (*)(Object*)>;

runtime::Status unusable_key(std::string why) { return {runtime::Code::kInvalid, std::move(why)}; }

runtime::Result<SigningKey> key_of_openssl(EVP_PKEY* key) {
  if (key == nullptr) return unusable_key("it is not a valid public key, certificate or JWK");
  const int bits = EVP_PKEY_get_bits(key);
  SigningKey result;
  if (EVP_PKEY_get_base_id(key) == EVP_PKEY_RSA && bits >= kRsaBitsMin) {
    result.algorithms = "RS";
  } else if (EVP_PKEY_get_base_id(key) == EVP_PKEY_EC &&
             (bits == 256 || bits == 384 || bits == 521)) {
    result.algorithms = fmt::format("ES{}", std::min(bits, 512));
  } else {
    return unusable_key("it is neither RSA of at least 2048 bits nor P-256, P-384 or P-521");
  }
  const Released<BIO> out(BIO_new(BIO_s_mem()), BIO_vfree);
  if (PEM_write_bio_PUBKEY(out.get(), key) != 1) return unusable_key("it cannot be encoded");
  char* pem = nullptr;
  const long size = BIO_get_mem_data(out.get(), &pem);
  result.material.assign(pem, static_cast<std::size_t>(size));
  return result;
}

std::string jwk_bytes(const Json& jwk, const char* name) {
  return base64url_decode(text_member(jwk, name)).value_or("");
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
  return key_of_openssl(Released<EVP_PKEY>(made, EVP_PKEY_free).get());
}

}  // namespace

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
  const std::string type = text_member(jwk, "kty");
  const std::string use = text_member(jwk, "use");
  if (!use.empty() && use != "sig") return unusable_key("it is not for signatures");
  if (type != "RSA" && type != "EC" && type != "oct")
    return unusable_key("its kty is not RSA, EC or oct");
  auto key = type == "oct" ? SigningKey{"HS", jwk_bytes(jwk, "k")} : public_key_of_jwk(jwk, type);
  RT_TRY(key.status());
  if (key.value().material.empty()) return unusable_key("its secret is empty");
  const std::string algorithm = text_member(jwk, "alg");
  if (algorithm.empty()) return key;
  if (!algorithm.starts_with(key.value().algorithms))
    return unusable_key("its alg is not supported for its kty");
  key.value().algorithms = algorithm;
  return key;
}

runtime::Result<SigningKey> key_of_text(std::string_view text) {
  if (const auto jwk = parse_client_json(text); jwk.ok()) return key_of_jwk(jwk.value());
  const Released<BIO> in(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_vfree);
  const auto no_password = [](char*, int, int, void*) { return 0; };
  if (in == nullptr) return key_of_openssl(nullptr);
  if (text.find("-----BEGIN CERTIFICATE-----") == std::string_view::npos) {
    return key_of_openssl(
        Released<EVP_PKEY>(PEM_read_bio_PUBKEY(in.get(), nullptr, no_password, nullptr),
                           EVP_PKEY_free)
            .get());
  }
  const Released<X509> certificate(PEM_read_bio_X509(in.get(), nullptr, no_password, nullptr),
                                   X509_free);
  return key_of_openssl(certificate == nullptr ? nullptr : X509_get0_pubkey(certificate.get()));
}

}  // namespace ringtail::broker
