#include "broker/runtime/tls/tls_context.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "broker/runtime/config/config.h"
#include "broker/runtime/tls/tls_certificate.h"
#include "broker/runtime/tls/tls_pem.h"

namespace ringtail::runtime {

namespace {

Status wrong(const std::string& what, const std::string& why) {
  return Status(Code::kInvalid, what + ": " + why);
}

Status use_certificate(SSL_CTX* context, const TlsConfig& config, const TlsFiles& files) {
  const std::string name = "certificate file '" + config.cert_file + "'";
  auto certificates = read_certificates(files.certificate, name);
  RT_TRY(certificates.status());
  bool leaf = true;
  for (const Owned<X509>& certificate : certificates.value()) {
    const int used = leaf ? SSL_CTX_use_certificate(context, certificate.get())
                          : static_cast<int>(SSL_CTX_add1_chain_cert(context, certificate.get()));
    if (used != 1) return wrong(name, openssl_reason("cannot be used"));
    leaf = false;
  }
  return {};
}

Status use_key(SSL_CTX* context, const TlsConfig& config, const TlsFiles& files) {
  const std::string name = "key file '" + config.key_file + "'";
  const Owned<BIO> bio = memory_bio(files.key);
  auto* password = const_cast<std::string*>(&config.key_password);
  const Owned<EVP_PKEY> key(PEM_read_bio_PrivateKey(bio.get(), nullptr, give_password, password));
  if (key == nullptr) {
    const bool encrypted = files.key.find("ENCRYPTED") != std::string::npos;
    const std::string reason = openssl_reason("it cannot be read");
    if (!encrypted)
      return wrong(name, "there is no private key in PEM form in it (" + reason + ")");
    return wrong(name, config.key_password.empty()
                           ? "it is encrypted; set " + config.keys + ".password"
                           : config.keys + ".password does not open it (" + reason + ")");
  }
  if (SSL_CTX_use_PrivateKey(context, key.get()) != 1 || SSL_CTX_check_private_key(context) != 1) {
    return wrong(name, "does not belong to the certificate in '" + config.cert_file + "' (" +
                           openssl_reason("another key") + ")");
  }
  return {};
}

// Trusts them, and names them to clients that are asked for a certificate.
Status use_authorities(SSL_CTX* context, std::string_view pem, const std::string& name,
                       bool tell_clients) {
  auto certificates = read_certificates(pem, name);
  RT_TRY(certificates.status());
  Owned<STACK_OF(X509_NAME)> names(sk_X509_NAME_new_null());
  X509_STORE* store = SSL_CTX_get_cert_store(context);
  for (const Owned<X509>& certificate : certificates.value()) {
    if (X509_STORE_add_cert(store, certificate.get()) != 1) {
      return wrong(name, openssl_reason("cannot be used"));
    }
    X509_NAME* subject = X509_NAME_dup(X509_get_subject_name(certificate.get()));
    if (subject != nullptr) sk_X509_NAME_push(names.get(), subject);
  }
  if (tell_clients) SSL_CTX_set_client_CA_list(context, names.release());
  return {};
}

Status use_versions(SSL_CTX* context, const TlsConfig& config) {
  int lowest = TLS1_2_VERSION;
  int highest = TLS1_3_VERSION;
  if (!config.versions.empty()) {
    const auto has = [&config](std::string_view version) {
      return std::find(config.versions.begin(), config.versions.end(), version) !=
             config.versions.end();
    };
    if (!has("tlsv1.2")) lowest = TLS1_3_VERSION;
    if (!has("tlsv1.3")) highest = TLS1_2_VERSION;
  }
  if (lowest > highest) return wrong(config.keys + ".versions", "no TLS version remains enabled");
  SSL_CTX_set_min_proto_version(context, lowest);
  SSL_CTX_set_max_proto_version(context, highest);
  return {};
}

// OpenSSL's name for a cipher, which may be given by IANA's. Empty: OpenSSL does not have it.
std::string openssl_cipher(const std::string& given) {
  const std::string alias = OPENSSL_cipher_name(given.c_str());
  const std::string& name = alias == "(NONE)" ? given : alias;
  const Owned<SSL_CTX> trial(SSL_CTX_new(TLS_method()));
  RT_CHECK(trial != nullptr, "OpenSSL makes no context: out of memory");
  const int known = name.starts_with("TLS_") ? SSL_CTX_set_ciphersuites(trial.get(), name.c_str())
                                             : SSL_CTX_set_cipher_list(trial.get(), name.c_str());
  ERR_clear_error();
  return known == 1 ? name : std::string();
}

// OpenSSL keeps the suites of TLS 1.3 apart from the ciphers of the versions before it; a list that
// names none of one kind leaves the versions of the other.
Status use_ciphers(SSL_CTX* context, const TlsConfig& config) {
  if (config.ciphers.empty()) {
    // OpenSSL's own, but AES-128 before AES-256: as good for what passes here, and the faster.
    SSL_CTX_set_ciphersuites(
        context, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");
    SSL_CTX_set_cipher_list(
        context,
        "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256:DHE-RSA-AES128-GCM-SHA256:"
        "ALL:!COMPLEMENTOFDEFAULT:!eNULL");
    return {};
  }
  std::string suites;
  std::string ciphers;
  for (const std::string& given : config.ciphers) {
    const std::string cipher = openssl_cipher(given);
    if (cipher.empty()) continue;
    std::string& list = cipher.starts_with("TLS_") ? suites : ciphers;
    list += (list.empty() ? "" : ":") + cipher;
  }
  if (suites.empty() && ciphers.empty()) {
    return wrong(config.keys + ".ciphers",
                 "'" + config.ciphers.front() + "' is not a cipher of OpenSSL, nor is any other");
  }
  if (suites.empty()) {
    SSL_CTX_set_max_proto_version(context, TLS1_2_VERSION);
  } else {
    SSL_CTX_set_ciphersuites(context, suites.c_str());
  }
  if (ciphers.empty()) {
    SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
  } else {
    SSL_CTX_set_cipher_list(context, ciphers.c_str());
  }
  if (SSL_CTX_get_min_proto_version(context) > SSL_CTX_get_max_proto_version(context)) {
    return wrong(config.keys + ".ciphers",
                 "none of them belongs to a version of " + config.keys + ".versions");
  }
  return {};
}

int accept_without_current_list(int verified, X509_STORE_CTX* chain) {
  const int error = X509_STORE_CTX_get_error(chain);
  if (error != X509_V_ERR_UNABLE_TO_GET_CRL && error != X509_V_ERR_CRL_HAS_EXPIRED) return verified;
  X509_STORE_CTX_set_error(chain, X509_V_OK);
  return 1;
}

// After the mode of verification has been set.
Status use_revocation_lists(SSL_CTX* context, const TlsConfig& config, const TlsFiles& files) {
  if (config.crl_check == CrlCheck::kNone) return {};
  X509_STORE* store = SSL_CTX_get_cert_store(context);
  const auto lists = read_crls(files.revocation_lists, config.keys + ".crl_sources");
  RT_TRY(lists.status());
  for (const Owned<X509_CRL>& list : lists.value()) X509_STORE_add_crl(store, list.get());
  ERR_clear_error();
  X509_STORE_set_flags(store, config.crl_check == CrlCheck::kPeer
                                  ? X509_V_FLAG_CRL_CHECK
                                  : X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
  if (config.crl_check == CrlCheck::kBestEffort) {
    SSL_CTX_set_verify(context, SSL_CTX_get_verify_mode(context), accept_without_current_list);
  }
  return {};
}

void use_verification(SSL_CTX* context, const TlsConfig& config) {
  int mode = SSL_VERIFY_NONE;
  if (config.verify_peer) {
    mode = SSL_VERIFY_PEER;
    if (config.fail_if_no_peer_cert) mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  }
  SSL_CTX_set_verify(context, mode, nullptr);
  SSL_CTX_set_verify_depth(context, static_cast<int>(config.depth));
}

// A client that reconnects may show a ticket instead of the whole handshake; the node keeps
// nothing. Not where clients show certificates: a ticket would outlive the certificate.
void use_sessions(SSL_CTX* context, bool tickets) {
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  static constexpr unsigned char kContextId[] = "ringtail";
  SSL_CTX_set_session_id_context(context, kContextId, sizeof kContextId - 1);
  SSL_CTX_set_num_tickets(context, tickets ? 1 : 0);
  if (!tickets) SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
}

Owned<SSL_CTX> new_context(const SSL_METHOD* method) {
  ERR_clear_error();
  Owned<SSL_CTX> context(SSL_CTX_new(method));
  RT_CHECK(context != nullptr, "OpenSSL makes no context: out of memory");
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  SSL_CTX_set_mode(context.get(), SSL_MODE_RELEASE_BUFFERS);
  return context;
}

}  // namespace

TlsContext::TlsContext(const TlsContext& other) : context_(other.context_) {
  if (context_ != nullptr) SSL_CTX_up_ref(context_);
}

TlsContext::~TlsContext() { SSL_CTX_free(context_); }

Result<TlsContext> TlsContext::server(const TlsConfig& config, const TlsFiles& files) {
  Owned<SSL_CTX> context = new_context(TLS_server_method());
  if (config.honor_cipher_order) {
    SSL_CTX_set_options(context.get(), SSL_OP_CIPHER_SERVER_PREFERENCE);
  }
  SSL_CTX_set_dh_auto(context.get(), 1);
  RT_TRY(use_versions(context.get(), config));
  RT_TRY(use_ciphers(context.get(), config));
  RT_TRY(use_certificate(context.get(), config, files));
  RT_TRY(use_key(context.get(), config, files));
  if (!config.ca_file.empty()) {
    RT_TRY(use_authorities(context.get(), files.authorities,
                           "certificate authorities file '" + config.ca_file + "'",
                           config.verify_peer));
  }
  use_verification(context.get(), config);
  RT_TRY(use_revocation_lists(context.get(), config, files));
  use_sessions(context.get(), config.reuse_sessions && !config.verify_peer);
  return TlsContext(context.release());
}

Result<TlsContext> TlsContext::client(bool verify, std::string_view authorities) {
  Owned<SSL_CTX> context = new_context(TLS_client_method());
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  if (verify) {
    SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
    if (authorities.empty()) {
      SSL_CTX_set_default_verify_paths(context.get());
    } else {
      RT_TRY(use_authorities(context.get(), authorities, "certificate authorities", false));
    }
  }
  return TlsContext(context.release());
}

Result<TlsContext> TlsContext::client(const TlsConfig& config, const TlsFiles& files) {
  if (!config.ca_file.empty() && files.authorities.empty()) {
    return wrong("certificate authorities file '" + config.ca_file + "'", "it is empty");
  }
  Result<TlsContext> context = client(config.verify_peer, files.authorities);
  if (!context.ok()) return context;
  SSL_CTX_set_verify_depth(context.value().get(), static_cast<int>(config.depth));
  if (config.cert_file.empty()) return context;
  RT_TRY(use_certificate(context.value().get(), config, files));
  RT_TRY(use_key(context.value().get(), config, files));
  return context;
}

Result<TlsContext> TlsContext::peer(const TlsConfig& config, const TlsFiles& files) {
  Owned<SSL_CTX> context = new_context(TLS_client_method());
  RT_TRY(use_versions(context.get(), config));
  RT_TRY(use_ciphers(context.get(), config));
  RT_TRY(use_certificate(context.get(), config, files));
  RT_TRY(use_key(context.get(), config, files));
  RT_TRY(use_authorities(context.get(), files.authorities,
                         "certificate authorities file '" + config.ca_file + "'", false));
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  SSL_CTX_set_verify_depth(context.get(), static_cast<int>(config.depth));
  RT_TRY(use_revocation_lists(context.get(), config, files));
  return TlsContext(context.release());
}

std::vector<std::string> unavailable_ciphers(const TlsConfig& config) {
  std::vector<std::string> names = config.ciphers;
  std::erase_if(names, [](const std::string& name) { return !openssl_cipher(name).empty(); });
  return names;
}

Result<std::vector<std::string>> cipher_suites(const TlsConfig& config) {
  const Owned<SSL_CTX> context = new_context(TLS_method());
  RT_TRY(use_versions(context.get(), config));
  RT_TRY(use_ciphers(context.get(), config));
  // Only a session knows which of them fit the versions.
  const std::unique_ptr<SSL, void (*)(SSL*)> session(SSL_new(context.get()), SSL_free);
  if (session == nullptr) return Status(Code::kIo, openssl_reason("no session"));
  STACK_OF(SSL_CIPHER)* const ciphers = SSL_get1_supported_ciphers(session.get());
  std::vector<std::string> names;
  for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); ++i) {
    names.emplace_back(SSL_CIPHER_get_name(sk_SSL_CIPHER_value(ciphers, i)));
  }
  sk_SSL_CIPHER_free(ciphers);
  return names;
}

std::string describe_certificate(std::string_view pem) {
  const Owned<BIO> bio = memory_bio(pem);
  const Owned<X509> certificate(PEM_read_bio_X509(bio.get(), nullptr, give_password, nullptr));
  ERR_clear_error();
  if (certificate == nullptr) return {};
  return distinguished_name(X509_get_subject_name(certificate.get())) + ", valid until " +
         time_text(X509_get0_notAfter(certificate.get()));
}

Result<std::vector<CertificateTimes>> certificate_times(std::string_view pem) {
  const Owned<BIO> bio = memory_bio(pem);
  std::vector<CertificateTimes> times;
  while (true) {
    const Owned<X509> certificate(PEM_read_bio_X509(bio.get(), nullptr, give_password, nullptr));
    ERR_clear_error();
    if (certificate == nullptr) break;
    CertificateTimes& one = times.emplace_back();
    if (!seconds_of(X509_get0_notBefore(certificate.get()), one.begin_s) ||
        !seconds_of(X509_get0_notAfter(certificate.get()), one.end_s)) {
      ERR_clear_error();
      return Status(Code::kInvalid, "a certificate does not say until when it is valid");
    }
  }
  if (times.empty()) return Status(Code::kInvalid, "there is no certificate in PEM form");
  return times;
}

}  // namespace ringtail::runtime
