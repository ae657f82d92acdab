#pragma once

#include <openssl/x509.h>

#include <cstdlib>
#include <string>

namespace ringtail::runtime {

// The file of certificate authorities that OpenSSL trusts by default, for other libraries.
inline std::string system_ca_file() {
  const char* const chosen = std::getenv(X509_get_default_cert_file_env());
  return chosen != nullptr ? chosen : X509_get_default_cert_file();
}

}  // namespace ringtail::runtime
