#include "broker/auth/auth.h"

#include <algorithm>
#include <array>

#include "broker/codec/amqp091/field_table.h"
#include "broker/runtime/bytes.h"
#include "broker/runtime/limits.h"

namespace ringtail::broker {

using runtime::CertLogin;
using runtime::Config;

namespace {

// In the order in which they are offered, whatever the order of the configuration.
constexpr std::array<std::string_view, 4> kMechanisms = {"AMQPLAIN", "PLAIN", "EXTERNAL",
                                                         "ANONYMOUS"};

struct Credentials {
  bool well_formed = false;
  std::string user;
  std::string password;
};

bool is_offered(const Config& config, std::string_view mechanism, bool over_tls) {
  const auto& configured = config.auth_mechanisms;
  if (std::find(configured.begin(), configured.end(), mechanism) == configured.end()) return false;
  return mechanism != "EXTERNAL" || over_tls;
}

// RFC 4616: [authorization identity] NUL user NUL password.
Credentials parse_plain(std::string_view response) {
  const std::size_t first = response.find('\0');
  if (first == std::string_view::npos) return {};
  const std::size_t second = response.find('\0', first + 1);
  if (second == std::string_view::npos) return {};
  return {true, std::string(response.substr(first + 1, second - first - 1)),
          std::string(response.substr(second + 1))};
}

// A field table without its length, with the long strings LOGIN and PASSWORD.
Credentials parse_amqplain(std::string_view response) {
  const auto entries = runtime::as_bytes(response);
  if (!amqp::validate_table(entries)) return {};
  const auto user = amqp::find_in_table(entries, "LOGIN");
  const auto password = amqp::find_in_table(entries, "PASSWORD");
  if (!user || !password || !user->as_text() || !password->as_text()) return {};
  return {true, std::string(*user->as_text()), std::string(*password->as_text())};
}

runtime::Result<LoginRequest> by_password(Credentials given) {
  if (!given.well_formed) return runtime::Status(runtime::Code::kInvalid, "malformed response");
  return LoginRequest{std::move(given.user), std::move(given.password)};
}

std::string alternative_name(const Config& config, const runtime::TlsInfo& tls) {
  const auto& names = tls.peer_alternative_names;
  const std::string& type = config.cert_login_san_type;
  auto found = names.find(type.empty() ? "dns" : type);
  if (found == names.end() && type.empty()) found = names.find("email");
  if (found == names.end() || config.cert_login_san_index >= found->second.size()) return {};
  return found->second[config.cert_login_san_index];
}

std::string name_in_certificate(const Config& config, const runtime::TlsInfo& tls) {
  switch (config.cert_login) {
    case CertLogin::kDistinguishedName:
      return tls.peer_subject;
    case CertLogin::kCommonName:
      return tls.peer_common_name;
    case CertLogin::kSubjectAltName:
      return alternative_name(config, tls);
  }
  return {};
}

}  // namespace

runtime::Result<LoginRequest> login_by_certificate(const Config& config,
                                                   const runtime::TlsInfo& tls) {
  if (!tls.has_peer_certificate) {
    return runtime::Status(runtime::Code::kNotFound,
                           "the client showed no certificate that was verified");
  }
  std::string name = name_in_certificate(config, tls);
  if (name.empty()) {
    return runtime::Status(runtime::Code::kNotFound,
                           "the client's certificate lacks the name that logs in");
  }
  return LoginRequest{std::move(name)};
}

std::string offered_mechanisms(const Config& config, bool over_tls) {
  std::string out;
  for (const std::string_view mechanism : kMechanisms) {
    if (!is_offered(config, mechanism, over_tls)) continue;
    if (!out.empty()) out += ' ';
    out += mechanism;
  }
  return out;
}

runtime::Result<LoginRequest> read_sasl(const Config& config, const SaslResponse& given) {
  if (is_offered(config, given.mechanism, given.tls != nullptr)) {
    if (given.mechanism == "PLAIN") return by_password(parse_plain(given.response));
    if (given.mechanism == "AMQPLAIN") return by_password(parse_amqplain(given.response));
    if (given.mechanism == "EXTERNAL") return login_by_certificate(config, *given.tls);
    if (given.mechanism == "ANONYMOUS") {
      if (config.anonymous_user.empty())
        return runtime::Status(runtime::Code::kNotFound, "invalid credentials");
      return by_password({true, config.anonymous_user, config.anonymous_pass});
    }
  }
  return runtime::Status(runtime::Code::kUnsupported, "unknown mechanism");
}

bool looks_like_token(std::string_view text) {
  return text.starts_with("eyJ") && std::count(text.begin(), text.end(), '.') == 2;
}

std::string shown_user(std::string_view name) {
  return looks_like_token(name) ? "(a token)"
                                : std::string(name.substr(0, runtime::kShortStringMax));
}

std::string for_log(std::string_view text) {
  std::string out(text.substr(0, runtime::kShortStringMax));
  std::replace_if(
      out.begin(), out.end(),
      [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; }, '?');
  return out;
}

}  // namespace ringtail::broker
