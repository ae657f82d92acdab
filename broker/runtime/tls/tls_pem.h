// Private to this folder: ownership of OpenSSL's objects, and reading them from PEM text.
#pragma once

#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/status.h"

namespace ringtail::runtime {

struct OpensslFree {
  void operator()(BIO* bio) const { BIO_free(bio); }
  void operator()(X509* certificate) const { X509_free(certificate); }
  void operator()(X509_CRL* list) const { X509_CRL_free(list); }
  void operator()(X509_STORE* store) const { X509_STORE_free(store); }
  void operator()(X509_STORE_CTX* context) const { X509_STORE_CTX_free(context); }
  void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
  void operator()(ASN1_TIME* time) const { ASN1_TIME_free(time); }
  void operator()(STACK_OF(X509) * borrowed) const { sk_X509_free(borrowed); }
  void operator()(STACK_OF(X509_NAME) * names) const {
    sk_X509_NAME_pop_free(names, X509_NAME_free);
  }
};
template <typename T>
using Owned = std::unique_ptr<T, OpensslFree>;

Owned<BIO> memory_bio(std::string_view text);

// A password callback that never asks at a terminal. `password` is a std::string, or null.
int give_password(char* buffer, int size, int writing, void* password);

// At least one. An error begins with `name`.
Result<std::vector<Owned<X509>>> read_certificates(std::string_view pem, const std::string& name);
// Possibly none. An error begins with `name`.
Result<std::vector<Owned<X509_CRL>>> read_crls(std::string_view pem, const std::string& name);

// Seconds since 1970. False: the time is malformed.
bool seconds_of(const ASN1_TIME* time, std::int64_t& seconds);

}  // namespace ringtail::runtime
