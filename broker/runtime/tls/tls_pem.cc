#include "broker/runtime/tls/tls_pem.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <algorithm>
#include <climits>

#include "broker/runtime/tls/tls_certificate.h"

namespace ringtail::runtime {

namespace {

template <typename T, typename Read>
Result<std::vector<Owned<T>>> read_pem_objects(std::string_view pem, const std::string& name,
                                               Read read_next) {
  ERR_clear_error();
  std::vector<Owned<T>> objects;
  const Owned<BIO> bio = memory_bio(pem);
  while (T* object = read_next(bio.get(), nullptr, give_password, nullptr)) {
    objects.emplace_back(object);
  }
  // OpenSSL reports the end of the text as an error.
  const unsigned long error = ERR_peek_last_error();
  if (ERR_GET_LIB(error) != ERR_LIB_PEM || ERR_GET_REASON(error) != PEM_R_NO_START_LINE) {
    return Status(Code::kInvalid, name + ": " + openssl_reason("is not a PEM file"));
  }
  ERR_clear_error();
  return objects;
}

}  // namespace

Owned<BIO> memory_bio(std::string_view text) {
  const std::size_t size = std::min<std::size_t>(text.size(), INT_MAX);
  return Owned<BIO>(BIO_new_mem_buf(text.data(), static_cast<int>(size)));
}

int give_password(char* buffer, int size, int /*writing*/, void* password) {
  const auto* text = static_cast<const std::string*>(password);
  if (text == nullptr || text->empty() || text->size() > static_cast<std::size_t>(size)) return -1;
  std::copy(text->begin(), text->end(), buffer);
  return static_cast<int>(text->size());
}

Result<std::vector<Owned<X509>>> read_certificates(std::string_view pem, const std::string& name) {
  auto certificates = read_pem_objects<X509>(pem, name, PEM_read_bio_X509);
  if (certificates.ok() && certificates.value().empty()) {
    return Status(Code::kInvalid, name + ": there is no certificate in PEM form in it");
  }
  return certificates;
}

Result<std::vector<Owned<X509_CRL>>> read_crls(std::string_view pem, const std::string& name) {
  return read_pem_objects<X509_CRL>(pem, name, PEM_read_bio_X509_CRL);
}

bool seconds_of(const ASN1_TIME* time, std::int64_t& seconds) {
  const Owned<ASN1_TIME> epoch(ASN1_TIME_set(nullptr, 0));
  int days = 0;
  int rest = 0;
  if (epoch == nullptr || ASN1_TIME_diff(&days, &rest, epoch.get(), time) != 1) return false;
  seconds = std::int64_t{days} * 86400 + rest;
  return true;
}

}  // namespace ringtail::runtime
