#include "broker/auth_backends/ldap_connection.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <ldap.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <array>
#include <future>
#include <utility>

#include "broker/runtime/tls/system_ca.h"

namespace ringtail::broker {

namespace {

constexpr ber_len_t kLdapMessageMax = 4 * 1024 * 1024;
constexpr int kLdapEntriesMax = 2000;

// Shuts a socket down if it still exists at the deadline. libldap retries a TLS handshake for ever,
// whatever its timeouts are.
class SocketWatchdog {
 public:
  SocketWatchdog(int socket, Deadline deadline)
      : watcher_(std::async(std::launch::async, [own = fcntl(socket, F_DUPFD_CLOEXEC, 0),
                                                 ended = ended_.get_future(), deadline] {
          if (ended.wait_until(deadline) == std::future_status::timeout) shutdown(own, SHUT_RDWR);
          close(own);
        })) {}
  ~SocketWatchdog() { ended_.set_value(); }

 private:
  std::promise<void> ended_;
  std::future<void> watcher_;  // its destructor joins the thread
};

std::string take_ldap_text(char* text) {
  std::string taken = text == nullptr ? "" : text;
  ldap_memfree(text);
  return taken;
}

LdapEntry read_ldap_entry(LDAP* handle, LDAPMessage* message, const std::string& attribute) {
  LdapEntry entry{take_ldap_text(ldap_get_dn(handle, message))};
  berval** const values =
      attribute.empty() ? nullptr : ldap_get_values_len(handle, message, attribute.c_str());
  for (berval** value = values; value != nullptr && *value != nullptr; ++value) {
    entry.values.emplace_back((*value)->bv_val, (*value)->bv_len);
  }
  ldap_value_free_len(values);
  return entry;
}

}  // namespace

void LdapConnection::initialise_library() {
  int version = 0;
  ldap_get_option(nullptr, LDAP_OPT_PROTOCOL_VERSION, &version);
}

LdapConnection::LdapConnection(std::string uri, Deadline deadline)
    : uri_(std::move(uri)), deadline_(deadline) {}

LdapConnection::~LdapConnection() {
  if (handle_ != nullptr) ldap_unbind_ext(handle_, nullptr, nullptr);
}

runtime::Result<std::unique_ptr<LdapConnection>> LdapConnection::open(
    const runtime::LdapConfig& config, const std::string& host, Deadline deadline) {
  const std::uint64_t port = config.port != 0 ? config.port
                             : config.use_ssl ? LDAPS_PORT
                                              : LDAP_PORT;
  const bool ipv6 = host.find(':') != std::string::npos;
  std::unique_ptr<LdapConnection> connection(new LdapConnection(
      fmt::format("ldap://{}:{}", ipv6 ? "[" + host + "]" : host, port), deadline));
  RT_TRY(connection->connect());
  if (config.use_ssl || config.use_starttls) RT_TRY(connection->secure(config));
  return connection;
}

runtime::Status LdapConnection::connect() {
  RT_TRY(status_of(ldap_initialize(&handle_, uri_.c_str()), "connecting"));
  const int version = LDAP_VERSION3;
  ldap_set_option(handle_, LDAP_OPT_PROTOCOL_VERSION, &version);
  // Following a referral would send the password to a server that nobody has configured.
  ldap_set_option(handle_, LDAP_OPT_REFERRALS, LDAP_OPT_OFF);
  apply_deadline();
  RT_TRY(status_of(ldap_connect(handle_), "connecting"));
  Sockbuf* buffer = nullptr;
  ber_len_t most = kLdapMessageMax;
  ldap_get_option(handle_, LDAP_OPT_SOCKBUF, static_cast<void*>(&buffer));
  ber_sockbuf_ctrl(buffer, LBER_SB_OPT_SET_MAX_INCOMING, &most);
  return {};
}

runtime::Status LdapConnection::secure(const runtime::LdapConfig& config) {
  const runtime::ClientTlsConfig& tls = config.tls;
  const int required = tls.verify ? LDAP_OPT_X_TLS_HARD : LDAP_OPT_X_TLS_NEVER;
  const int oldest = LDAP_OPT_X_TLS_PROTOCOL_TLS1_2;
  const int as_server = 0;
  ldap_set_option(handle_, LDAP_OPT_X_TLS_REQUIRE_CERT, &required);
  ldap_set_option(handle_, LDAP_OPT_X_TLS_PROTOCOL_MIN, &oldest);
  if (tls.verify) {
    const std::string authorities = tls.ca_file.empty() ? runtime::system_ca_file() : tls.ca_file;
    ldap_set_option(handle_, LDAP_OPT_X_TLS_CACERTFILE, authorities.c_str());
  }
  if (!tls.cert_file.empty()) {
    ldap_set_option(handle_, LDAP_OPT_X_TLS_CERTFILE, tls.cert_file.c_str());
    ldap_set_option(handle_, LDAP_OPT_X_TLS_KEYFILE, tls.key_file.c_str());
  }
  if (ldap_set_option(handle_, LDAP_OPT_X_TLS_NEWCTX, &as_server) != LDAP_OPT_SUCCESS) {
    return {runtime::Code::kInvalid, "the files of auth_ldap.ssl_options cannot be loaded"};
  }
  apply_deadline();
  // With a network timeout, libldap would spin on a non-blocking socket.
  const timeval unlimited{-1, 0};
  ldap_set_option(handle_, LDAP_OPT_NETWORK_TIMEOUT, &unlimited);
  const SocketWatchdog watchdog(descriptor(), deadline_);
  const int code =
      config.use_ssl ? ldap_install_tls(handle_) : ldap_start_tls_s(handle_, nullptr, nullptr);
  if (code == LDAP_SUCCESS) return {};
  if (BackendClock::now() >= deadline_) return status_of(LDAP_TIMEOUT, "the TLS handshake");
  return {runtime::Code::kUnavailable,
          status_of(code, "TLS (check the certificate, its name and the CA file)").text()};
}

// The socket's own timeouts end a wait inside a TLS record, which libldap's do not.
void LdapConnection::apply_deadline() {
  const auto left_ms = time_until(deadline_).count();
  const timeval left{left_ms / 1000, left_ms % 1000 * 1000};
  ldap_set_option(handle_, LDAP_OPT_NETWORK_TIMEOUT, &left);
  ldap_set_option(handle_, LDAP_OPT_TIMEOUT, &left);
  const int socket = descriptor();
  if (socket < 0) return;
  for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO}) {
    setsockopt(socket, SOL_SOCKET, option, &left, sizeof left);
  }
}

int LdapConnection::descriptor() const {
  int socket = -1;
  ldap_get_option(handle_, LDAP_OPT_DESC, &socket);
  return socket;
}

runtime::Status LdapConnection::status_of(int code, std::string_view step) const {
  if (code == LDAP_SUCCESS) return {};
  const bool lost = code < 0 || code == LDAP_BUSY || code == LDAP_UNAVAILABLE;
  return {code == LDAP_TIMEOUT ? runtime::Code::kTimeout
          : lost               ? runtime::Code::kUnavailable
                               : runtime::Code::kInvalid,
          fmt::format("{}: {} failed: {}", uri_, step, ldap_err2string(code))};
}

runtime::Status LdapConnection::bind(const std::string& dn, const std::string& password) {
  // With a name and no password, servers succeed without checking anything (RFC 4513, 5.1.2).
  if (dn.empty() != password.empty() || dn.find('\0') != std::string::npos) {
    return {runtime::Code::kRefused, "an empty name or password is never accepted"};
  }
  apply_deadline();
  std::string secret = password;
  berval credentials{secret.size(), secret.data()};
  const int code = ldap_sasl_bind_s(handle_, dn.c_str(), LDAP_SASL_SIMPLE, &credentials, nullptr,
                                    nullptr, nullptr);
  switch (code) {
    case LDAP_INVALID_CREDENTIALS:
    case LDAP_INVALID_DN_SYNTAX:
    case LDAP_NO_SUCH_OBJECT:
    case LDAP_INAPPROPRIATE_AUTH:
    case LDAP_CONSTRAINT_VIOLATION:
    case LDAP_UNWILLING_TO_PERFORM:
      return {runtime::Code::kRefused,
              fmt::format("the bind as '{}' was refused: {}", dn, ldap_err2string(code))};
    default:
      return status_of(code, "the bind");
  }
}

runtime::Result<std::vector<LdapEntry>> LdapConnection::search(const LdapSearch& wanted) {
  if (wanted.base.find('\0') != std::string::npos)
    return runtime::Status(runtime::Code::kNotFound, "no DN");
  if (BackendClock::now() >= deadline_) return status_of(LDAP_TIMEOUT, "a search");
  apply_deadline();
  constexpr std::array kScopes = {LDAP_SCOPE_BASE, LDAP_SCOPE_ONELEVEL, LDAP_SCOPE_SUBTREE};
  std::string attribute = wanted.attribute.empty() ? LDAP_NO_ATTRS : wanted.attribute;
  std::array<char*, 2> attributes = {attribute.data(), nullptr};
  LDAPMessage* result = nullptr;
  const int code =
      ldap_search_ext_s(handle_, wanted.base.c_str(),
                        kScopes[static_cast<std::size_t>(wanted.scope)], wanted.filter.c_str(),
                        attributes.data(), 0, nullptr, nullptr, nullptr, kLdapEntriesMax, &result);
  const std::unique_ptr<LDAPMessage, int (*)(LDAPMessage*)> owned(result, ldap_msgfree);
  if (code == LDAP_NO_SUCH_OBJECT || code == LDAP_INVALID_DN_SYNTAX) {
    return runtime::Status(runtime::Code::kNotFound, fmt::format("'{}' is not found", wanted.base));
  }
  RT_TRY(status_of(code, "a search"));
  std::vector<LdapEntry> entries;
  for (LDAPMessage* one = ldap_first_entry(handle_, result); one != nullptr;
       one = ldap_next_entry(handle_, one)) {
    entries.push_back(read_ldap_entry(handle_, one, wanted.attribute));
  }
  return entries;
}

}  // namespace ringtail::broker
