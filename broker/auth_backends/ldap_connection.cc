#include "broker/auth_backends/ldap_connection.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <ldap.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <future>
#include <utility>

#include "broker/runtime/tls/system_ca.h"

namespace ringtail::broker {

namespace {

constexpr ber_len_t kLdapMessageMax = 4 * 1024 * 1024;
constexpr int kLdapEntriesMax = 10'000;
constexpr std::size_t kLdapDetailMax = 120;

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

timeval ldap_time_until(Deadline until) {
  const auto left_ms = time_until(until).count();
  return {left_ms / 1000, left_ms % 1000 * 1000};
}

std::string ldap_text_option(LDAP* handle, int option) {
  char* text = nullptr;
  ldap_get_option(handle, option, static_cast<void*>(&text));
  return take_ldap_text(text);
}

// Built with GnuTLS, as on Debian 12, libldap ignores its options for versions (ldap.conf(5)).
void offer_ldap_tls_versions(LDAP* handle, const runtime::LdapConfig& config) {
  const bool tls12 = config.allows_tls("tlsv1.2");
  const bool tls13 = config.allows_tls("tlsv1.3");
  if (ldap_text_option(handle, LDAP_OPT_X_TLS_PACKAGE) == "GnuTLS") {
    const std::string priorities = fmt::format("NORMAL:-VERS-ALL{}{}", tls13 ? ":+VERS-TLS1.3" : "",
                                               tls12 ? ":+VERS-TLS1.2" : "");
    ldap_set_option(handle, LDAP_OPT_X_TLS_CIPHER_SUITE, priorities.c_str());
    return;
  }
  const int oldest = tls12 ? LDAP_OPT_X_TLS_PROTOCOL_TLS1_2 : LDAP_OPT_X_TLS_PROTOCOL_TLS1_3;
  const int newest = tls13 ? LDAP_OPT_X_TLS_PROTOCOL_TLS1_3 : LDAP_OPT_X_TLS_PROTOCOL_TLS1_2;
  ldap_set_option(handle, LDAP_OPT_X_TLS_PROTOCOL_MIN, &oldest);
  ldap_set_option(handle, LDAP_OPT_X_TLS_PROTOCOL_MAX, &newest);
}

// Why a server refused a bind, if it says so: in the password policy control, or as Active
// Directory does, with a code in its diagnostic message.
std::string bind_refusal_detail(LDAP* handle, LDAPMessage* answer) {
  char* message = nullptr;
  LDAPControl** controls = nullptr;
  ldap_parse_result(handle, answer, nullptr, nullptr, &message, nullptr, &controls, 0);
  std::string detail = take_ldap_text(message);
  LDAPControl* const policy =
      ldap_control_find(LDAP_CONTROL_PASSWORDPOLICYRESPONSE, controls, nullptr);
  LDAPPasswordPolicyError error = PP_noError;
  if (policy != nullptr)
    ldap_parse_passwordpolicy_control(handle, policy, nullptr, nullptr, &error);
  ldap_controls_free(controls);
  if (error != PP_noError) detail = ldap_passwordpolicy_err2txt(error);
  return detail.empty() ? "" : fmt::format(" ({})", detail.substr(0, kLdapDetailMax));
}

// kOk unless this result concerns the one search, and not the directory (RFC 4511, appendix A).
runtime::Status undecided_search(int code) {
  switch (code) {
    case LDAP_NO_SUCH_OBJECT:
    case LDAP_INVALID_DN_SYNTAX:
      return {runtime::Code::kNotFound, "is not found"};
    case LDAP_REFERRAL:
    case LDAP_PARTIAL_RESULTS:
      return {runtime::Code::kUnsupported, "is on another server, and referrals are not followed"};
    case LDAP_INSUFFICIENT_ACCESS:
    case LDAP_ALIAS_PROBLEM:
    case LDAP_ALIAS_DEREF_PROBLEM:
    case LDAP_LOOP_DETECT:
    case LDAP_NO_SUCH_ATTRIBUTE:
    case LDAP_UNDEFINED_TYPE:
    case LDAP_INAPPROPRIATE_MATCHING:
    case LDAP_INVALID_SYNTAX:
      return {runtime::Code::kUnsupported,
              fmt::format("cannot be searched: {}", ldap_err2string(code))};
    case LDAP_SIZELIMIT_EXCEEDED:
    case LDAP_ADMINLIMIT_EXCEEDED:
      return {runtime::Code::kNoSpace,
              fmt::format("cannot be searched: {}", ldap_err2string(code))};
    default:
      return {};
  }
}

}  // namespace

void LdapConnection::initialise_library() {
  int version = 0;
  ldap_get_option(nullptr, LDAP_OPT_PROTOCOL_VERSION, &version);
}

LdapConnection::LdapConnection(std::string uri, std::chrono::milliseconds timeout,
                               Deadline deadline)
    : uri_(std::move(uri)), timeout_(timeout), deadline_(deadline) {}

LdapConnection::~LdapConnection() {
  if (handle_ != nullptr) ldap_unbind_ext(handle_, nullptr, nullptr);
}

runtime::Result<std::unique_ptr<LdapConnection>> LdapConnection::open(
    const runtime::LdapConfig& config, const std::string& host, Deadline deadline) {
  const std::uint64_t port = config.port != 0 ? config.port
                             : config.use_ssl ? LDAPS_PORT
                                              : LDAP_PORT;
  const bool ipv6 = host.find(':') != std::string::npos;
  std::unique_ptr<LdapConnection> connection(
      new LdapConnection(fmt::format("ldap://{}:{}", ipv6 ? "[" + host + "]" : host, port),
                         std::chrono::milliseconds(config.timeout_ms), deadline));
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
  limit_waits(deadline_);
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
  const int as_server = 0;
  ldap_set_option(handle_, LDAP_OPT_X_TLS_REQUIRE_CERT, &required);
  offer_ldap_tls_versions(handle_, config);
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
  limit_waits(deadline_);
  // With a network timeout, libldap would spin on a non-blocking socket.
  const timeval unlimited{-1, 0};
  ldap_set_option(handle_, LDAP_OPT_NETWORK_TIMEOUT, &unlimited);
  const SocketWatchdog watchdog(descriptor(), deadline_);
  const int code =
      config.use_ssl ? ldap_install_tls(handle_) : ldap_start_tls_s(handle_, nullptr, nullptr);
  if (code == LDAP_SUCCESS) return check_tls_version(config);
  if (BackendClock::now() >= deadline_) return status_of(LDAP_TIMEOUT, "the TLS handshake");
  return status_of(code, "TLS (check the certificate, its name, the CA file and the versions)");
}

// libldap reports no error for an option that it ignores, so the outcome is checked too.
runtime::Status LdapConnection::check_tls_version(const runtime::LdapConfig& config) const {
  const std::string version = ldap_text_option(handle_, LDAP_OPT_X_TLS_VERSION);
  for (const std::string number : {"1.2", "1.3"}) {
    if (version.ends_with(number) && config.allows_tls("tlsv" + number)) return {};
  }
  return {runtime::Code::kUnavailable,
          fmt::format("{}: the TLS version '{}' is not in auth_ldap.ssl_options.versions", uri_,
                      version)};
}

// The socket's own timeouts end a wait inside a message or TLS record, which libldap's do not.
void LdapConnection::limit_waits(Deadline until) {
  const timeval left = ldap_time_until(until);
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

runtime::Status LdapConnection::status_of(int code, std::string_view step) {
  if (code == LDAP_SUCCESS) return {};
  const bool busy = code == LDAP_BUSY || code == LDAP_UNAVAILABLE;
  if (code < 0 || busy) usable_ = false;
  return {code == LDAP_TIMEOUT ? runtime::Code::kTimeout
          : code < 0           ? runtime::Code::kUnavailable
          : busy               ? runtime::Code::kBusy
                               : runtime::Code::kInvalid,
          fmt::format("{}: {} failed: {}", uri_, step, ldap_err2string(code))};
}

runtime::Status LdapConnection::abandon(std::string_view step) {
  return status_of(LDAP_LOCAL_ERROR, step);
}

void LdapConnection::begin_request(Deadline deadline, std::function<bool()> give_up) {
  deadline_ = deadline;
  give_up_ = std::move(give_up);
  answered_ = false;
}

void LdapConnection::end_request(bool succeeded) {
  give_up_ = nullptr;
  if (!succeeded) identity_.clear();
}

bool LdapConnection::has_input() const {
  pollfd socket{descriptor(), POLLIN, 0};
  return poll(&socket, 1, 0) > 0;
}

// The server's result code, or a negative one of libldap's.
int LdapConnection::await(int request, Deadline until, Answer& answer) {
  while (true) {
    const bool in_doubt = give_up_ && !answered_;
    const Deadline pause = in_doubt ? std::min(until, BackendClock::now() + timeout_ / 4) : until;
    limit_waits(pause);
    timeval left = ldap_time_until(pause);
    LDAPMessage* message = nullptr;
    const int type = ldap_result(handle_, request, LDAP_MSG_ALL, &left, &message);
    answer.reset(message);
    if (type < 0) return LDAP_SERVER_DOWN;
    if (type > 0) break;
    // libldap may return a little early.
    if (BackendClock::now() >= until) return LDAP_TIMEOUT;
    if (pause < std::min(until, deadline_) && give_up_()) return LDAP_TIMEOUT;
  }
  answered_ = true;
  int code = LDAP_OTHER;
  const int parsed =
      ldap_parse_result(handle_, answer.get(), &code, nullptr, nullptr, nullptr, nullptr, 0);
  return parsed == LDAP_SUCCESS ? code : LDAP_DECODING_ERROR;
}

// Servers show their root entry to anybody. A refusal is an answer too.
runtime::Status LdapConnection::probe() {
  const runtime::Status result = search({}).status();
  return answered_ && usable_ ? runtime::Status() : result;
}

runtime::Status LdapConnection::bind(const std::string& dn, const std::string& password,
                                     const std::string& label) {
  // With a name and no password, servers succeed without checking anything (RFC 4513, 5.1.2).
  if (dn.empty() != password.empty() || dn.find('\0') != std::string::npos) {
    return {runtime::Code::kRefused, "an empty name or password is never accepted"};
  }
  const Deadline until = std::max(deadline_, BackendClock::now() + timeout_ * 19 / 20);
  limit_waits(until);
  identity_.clear();
  std::string secret = password;
  berval credentials{secret.size(), secret.data()};
  int request = 0;
  std::string policy_oid = LDAP_CONTROL_PASSWORDPOLICYREQUEST;
  LDAPControl policy{policy_oid.data(), {0, nullptr}, 0};  // not critical
  std::array<LDAPControl*, 2> controls = {&policy, nullptr};
  int code = ldap_sasl_bind(handle_, dn.c_str(), LDAP_SASL_SIMPLE, &credentials, controls.data(),
                            nullptr, &request);
  Answer answer(nullptr, ldap_msgfree);
  if (code == LDAP_SUCCESS) code = await(request, until, answer);
  switch (code) {
    case LDAP_SUCCESS:
      identity_ = label;
      return {};
    case LDAP_INVALID_CREDENTIALS:
    case LDAP_INVALID_DN_SYNTAX:
    case LDAP_NO_SUCH_OBJECT:
    case LDAP_INAPPROPRIATE_AUTH:
    case LDAP_CONSTRAINT_VIOLATION:
    case LDAP_UNWILLING_TO_PERFORM:
      return {runtime::Code::kRefused,
              fmt::format("the bind as '{}' was refused: {}{}", dn, ldap_err2string(code),
                          bind_refusal_detail(handle_, answer.get()))};
    default:
      return status_of(code, "the bind");
  }
}

runtime::Result<std::vector<LdapEntry>> LdapConnection::search(const LdapSearch& wanted) {
  if (wanted.base.find('\0') != std::string::npos)
    return runtime::Status(runtime::Code::kNotFound, "no DN");
  if (BackendClock::now() >= deadline_)
    return runtime::Status(runtime::Code::kTimeout, uri_ + ": no time was left for a search");
  limit_waits(deadline_);
  constexpr std::array kScopes = {LDAP_SCOPE_BASE, LDAP_SCOPE_ONELEVEL, LDAP_SCOPE_SUBTREE};
  std::string attribute = wanted.attribute.empty() ? LDAP_NO_ATTRS : wanted.attribute;
  std::array<char*, 2> attributes = {attribute.data(), nullptr};
  int request = 0;
  int code =
      ldap_search_ext(handle_, wanted.base.c_str(), kScopes[static_cast<std::size_t>(wanted.scope)],
                      wanted.filter.c_str(), attributes.data(), 0, nullptr, nullptr, nullptr,
                      kLdapEntriesMax, &request);
  Answer answer(nullptr, ldap_msgfree);
  if (code == LDAP_SUCCESS) code = await(request, deadline_, answer);
  if (const runtime::Status undecided = undecided_search(code); !undecided.ok()) {
    return runtime::Status(undecided.code(), fmt::format("'{}' {}", wanted.base, undecided.text()));
  }
  RT_TRY(status_of(code, "a search"));
  std::vector<LdapEntry> entries;
  for (LDAPMessage* one = ldap_first_entry(handle_, answer.get()); one != nullptr;
       one = ldap_next_entry(handle_, one)) {
    entries.push_back(read_ldap_entry(handle_, one, wanted.attribute));
  }
  return entries;
}

}  // namespace ringtail::broker
