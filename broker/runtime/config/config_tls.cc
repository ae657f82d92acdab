// The settings of TLS: ssl_options.*, the listeners for it, who a certificate logs in.
#include <algorithm>
#include <array>
#include <limits>

#include "broker/runtime/config/config_key.h"

namespace ringtail::runtime {

namespace {

constexpr unsigned kDepthLargest = 255;

std::string apply_verify(ConfigDraft& draft, std::string_view value) {
  if (value != "verify_peer" && value != "verify_none") return "is not verify_peer or verify_none";
  draft.tls->verify_peer = value == "verify_peer";
  return {};
}

template <std::string TlsConfig::*kText>
std::string apply_tls_text(ConfigDraft& draft, std::string_view value) {
  return apply_text(draft.tls->*kText, value);
}

template <bool TlsConfig::*kSwitch>
std::string apply_tls_switch(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(draft.tls->*kSwitch, value);
}

std::string apply_depth(ConfigDraft& draft, std::string_view value) {
  std::uint64_t depth = 0;
  if (!parse_whole_number(value, depth) || depth > kDepthLargest) {
    return "is not a number of intermediate certificates (0 to 255)";
  }
  draft.tls->depth = static_cast<unsigned>(depth);
  return {};
}

// An old version beside new ones is left out; alone it would leave nothing to speak (tls_done()).
std::string apply_version(ConfigDraft& draft, std::string_view value) {
  auto& versions = draft.tls->versions;
  if (value == "tlsv1.1" || value == "tlsv1" || value == "sslv3") {
    draft.config.warnings.push_back(draft.tls->keys + ".versions: " + std::string(value) +
                                    " is not supported (tlsv1.2 and tlsv1.3 are)");
  } else if (value != "tlsv1.2" && value != "tlsv1.3") {
    return "is not a TLS version (tlsv1.2, tlsv1.3)";
  }
  if (std::find(versions.begin(), versions.end(), value) == versions.end()) {
    versions.emplace_back(value);
  }
  return {};
}

std::string apply_cipher(ConfigDraft& draft, std::string_view value) {
  // What OpenSSL would take for more than one name has no place here.
  const auto in_name = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_';
  };
  if (value.empty() || !std::all_of(value.begin(), value.end(), in_name)) {
    return "is not the name of a cipher (as 'openssl ciphers' prints them)";
  }
  draft.tls->ciphers.emplace_back(value);
  return {};
}

std::string apply_tls_timeout(ConfigDraft& draft, std::string_view value) {
  constexpr std::uint32_t kLongest = std::numeric_limits<std::uint32_t>::max();
  std::uint64_t time_ms = kLongest;
  if (value != "infinity" &&
      (!parse_whole_number(value, time_ms) || time_ms < 1 || time_ms > kLongest)) {
    return "is not a time (in milliseconds, at least 1; or infinity)";
  }
  draft.config.tls.handshake_timeout_ms = static_cast<std::uint32_t>(time_ms);
  return {};
}

std::string apply_cert_login(ConfigDraft& draft, std::string_view value) {
  if (value == "distinguished_name") {
    draft.config.cert_login = CertLogin::kDistinguishedName;
  } else if (value == "common_name") {
    draft.config.cert_login = CertLogin::kCommonName;
  } else if (value == "subject_alternative_name" || value == "subject_alt_name") {
    draft.config.cert_login = CertLogin::kSubjectAltName;
  } else {
    return "is not distinguished_name, common_name or subject_alternative_name";
  }
  return {};
}

std::string apply_san_type(ConfigDraft& draft, std::string_view value) {
  constexpr std::array<std::string_view, 5> kTypes = {"dns", "ip", "email", "uri", "other_name"};
  if (std::find(kTypes.begin(), kTypes.end(), value) == kTypes.end()) {
    return "is not dns, ip, email, uri or other_name";
  }
  draft.config.cert_login_san_type = value;
  return {};
}

std::string apply_san_index(ConfigDraft& draft, std::string_view value) {
  return parse_whole_number(value, draft.config.cert_login_san_index) ? ""
                                                                      : "is not an index (from 0)";
}

std::string apply_crl_check(ConfigDraft& draft, std::string_view value) {
  constexpr std::array<std::string_view, 4> kModes = {"false", "peer", "true", "best_effort"};
  const auto* mode = std::find(kModes.begin(), kModes.end(), value);
  if (mode == kModes.end()) return "is not true, false, peer or best_effort";
  draft.tls->crl_check = static_cast<CrlCheck>(mode - kModes.begin());
  return {};
}

std::string apply_crl_source(ConfigDraft&, std::string_view value) {
  return value == "dir" ? "" : "is not supported (dir is): download the lists to a directory";
}

std::string apply_crl_directory(ConfigDraft& draft, std::string_view value) {
  return apply_text(draft.tls->crl_directories.emplace_back(), value);
}

std::string apply_tls_listener(ConfigDraft& draft, std::string_view value) {
  if (draft.part == "default" && value.find(':') == std::string_view::npos) {
    return apply_amqps_port(draft, value);
  }
  return apply_listener_value(draft.extra_tls_ports, draft.config.extra_amqps_listeners, value);
}

std::string apply_none_ssl(ConfigDraft& draft, std::string_view value) {
  if (value != "none") return "is not 'none' (ports go to listeners.ssl.default)";
  draft.ssl_none = true;
  return {};
}

constexpr std::array kTlsKeys = {
    applied("listeners.ssl.**", apply_tls_listener,
            "listener for AMQP over TLS: `port` or `address:port`"),
    applied("listeners.ssl", apply_none_ssl, "`none` disables AMQP over TLS (default)"),
    applied("TLS.certfile", apply_tls_text<&TlsConfig::cert_file>,
            "PEM file with the node's certificate, followed by any intermediate certificates"),
    applied("TLS.keyfile", apply_tls_text<&TlsConfig::key_file>, "PEM file with the private key"),
    applied("TLS.password", apply_tls_text<&TlsConfig::key_password>,
            "password of an encrypted private key"),
    applied("TLS.cacertfile", apply_tls_text<&TlsConfig::ca_file>,
            "PEM file with the CA certificates used to verify client certificates"),
    applied("TLS.verify", apply_verify,
            "`verify_none` (default), or `verify_peer` to request client certificates and reject "
            "invalid ones"),
    applied("TLS.fail_if_no_peer_cert", apply_tls_switch<&TlsConfig::fail_if_no_peer_cert>,
            "with `verify_peer`, `true` rejects clients that present no certificate (default: "
            "`false`)"),
    applied("TLS.depth", apply_depth,
            "maximum number of intermediate certificates in a client's chain (default: 10)"),
    applied("TLS.versions.**", apply_version,
            "TLS versions to enable: `tlsv1.2`, `tlsv1.3` (default: both); older versions are "
            "skipped with a warning"),
    applied("TLS.ciphers.**", apply_cipher,
            "cipher suites in order of preference, by OpenSSL or IANA name; unavailable ones are "
            "skipped with a warning. A TLS version with no cipher suite in the list is disabled"),
    applied("TLS.honor_cipher_order", apply_tls_switch<&TlsConfig::honor_cipher_order>,
            "`true` prefers the node's cipher order to the client's (default: `true`)"),
    applied("TLS.reuse_sessions", apply_tls_switch<&TlsConfig::reuse_sessions>,
            "`true` enables session tickets, except with `verify_peer` (default: `true`)"),
    applied("TLS.crl_check", apply_crl_check,
            "[certificate revocation](../operate/tls.md#revocation) checks: `false` (default), "
            "`true`, `peer` "
            "or `best_effort`"),
    applied("TLS.crl_sources.*", apply_crl_source,
            "type of the CRL source; only `dir` is supported"),
    applied("TLS.crl_sources.*.path", apply_crl_directory,
            "directory of certificate revocation lists in PEM format"),
    refused("TLS.cacerts.** TLS.cert TLS.key.**",
            "certificates and keys must be in files: `cacertfile`, `certfile`, `keyfile`"),
    ignored("TLS.client_renegotiation TLS.secure_renegotiate ssl_allow_poodle_attack",
            "renegotiation and SSL 3 are always off"),
    ignored("ssl_options TLS.bypass_pem_cache TLS.crl_sources.*.timeout TLS.dh TLS.dhfile "
            "TLS.honor_ecc_order TLS.log_alert TLS.log_level TLS.psk_identity",
            "it tunes Erlang's TLS library"),
    applied("ssl_handshake_timeout", apply_tls_timeout,
            "TLS handshake timeout in milliseconds (default: 5000)"),
    applied("ssl_cert_login_from", apply_cert_login,
            "certificate field used as the username in `EXTERNAL` logins: `distinguished_name` "
            "(default; RFC 4514 format), `common_name` or `subject_alternative_name`"),
    applied("ssl_cert_login_san_type", apply_san_type,
            "type of subject alternative name to use: `dns`, `ip`, `email`, `uri` or `other_name` "
            "(default: `dns`, or `email` if the certificate has no DNS name)"),
    applied("ssl_cert_login_san_index", apply_san_index,
            "zero-based index among the subject alternative names of that type (default: 0)"),
};

bool has_tls_listener(const Config& config) {
  return config.amqps_port != 0 || !config.extra_amqps_listeners.empty();
}

Status needs(const std::string& what, const std::string& missing) {
  return Status(Code::kInvalid, what + " needs " + missing);
}

Status protocol_done(const TlsConfig& tls) {
  if (tls.crl_check != CrlCheck::kNone && tls.crl_directories.empty()) {
    return needs(tls.keys + ".crl_check", "revocation lists: " + tls.keys + ".crl_sources.N.path");
  }
  const auto spoken = [](const std::string& version) {
    return version == "tlsv1.2" || version == "tlsv1.3";
  };
  if (!tls.versions.empty() && std::none_of(tls.versions.begin(), tls.versions.end(), spoken)) {
    return needs(tls.keys + ".versions", "tlsv1.2 or tlsv1.3");
  }
  return {};
}

}  // namespace

std::span<const ConfigKey> tls_keys() { return kTlsKeys; }

std::string apply_amqps_port(ConfigDraft& draft, std::string_view value) {
  std::uint64_t port = 0;
  if (value != "none" && (!parse_whole_number(value, port) || port > 65535)) {
    return "is not a port (1 to 65535; 0 or none opens none)";
  }
  draft.config.amqps_port = static_cast<std::uint16_t>(port);
  return {};
}

Status listener_tls_done(const TlsConfig& tls, const std::string& listener) {
  const std::string& keys = tls.keys;
  if (tls.cert_file.empty()) return needs(listener, "a certificate: " + keys + ".certfile");
  if (tls.key_file.empty()) return needs(listener, "its key: " + keys + ".keyfile");
  if (tls.verify_peer && tls.ca_file.empty()) {
    return needs(keys + ".verify = verify_peer",
                 "the authorities to trust: " + keys + ".cacertfile");
  }
  if (tls.fail_if_no_peer_cert && !tls.verify_peer) {
    return needs(keys + ".fail_if_no_peer_cert = true", keys + ".verify = verify_peer");
  }
  if (tls.crl_check != CrlCheck::kNone && !tls.verify_peer) {
    return needs(keys + ".crl_check", keys + ".verify = verify_peer");
  }
  return protocol_done(tls);
}

Status link_tls_done(const TlsConfig& tls) {
  const bool any = !tls.cert_file.empty() || !tls.key_file.empty() || !tls.ca_file.empty();
  if (!any) return {};
  if (tls.cert_file.empty()) return needs("TLS between nodes", "cluster_ssl_options.certfile");
  if (tls.key_file.empty()) return needs("TLS between nodes", "cluster_ssl_options.keyfile");
  if (tls.ca_file.empty()) {
    return needs("TLS between nodes", "the cluster's authority: cluster_ssl_options.cacertfile");
  }
  return protocol_done(tls);
}

Status tls_done(ConfigDraft& draft) {
  Config& config = draft.config;
  for (const std::uint16_t port : draft.extra_tls_ports) {
    for (const std::string& address : config.bind) {
      config.extra_amqps_listeners.push_back({address, port});
    }
  }
  draft.extra_tls_ports.clear();
  if (!has_tls_listener(config)) return {};
  const std::string listener =
      "the TLS listener on port " + std::to_string(config.amqps_port != 0
                                                       ? config.amqps_port
                                                       : config.extra_amqps_listeners.front().port);
  return listener_tls_done(config.tls, listener);
}

}  // namespace ringtail::runtime
