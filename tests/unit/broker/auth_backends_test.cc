// The parts of the external back ends that need no answer from a server.
#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "broker/auth/external_permissions.h"
#include "broker/auth_backends/answer_cache.h"
#include "broker/auth_backends/backend_workers.h"
#include "broker/auth_backends/ldap_bind_guard.h"
#include "broker/auth_backends/ldap_evaluation.h"
#include "broker/auth_backends/ldap_groups.h"
#include "broker/auth_backends/redirect.h"
#include "broker/auth_backends/token_claims.h"
#include "broker/runtime/config/config.h"

namespace auth_backends_test {

using namespace ringtail;
using namespace ringtail::broker;
using About = AccessQuestion::About;

namespace {

runtime::Config configured(const std::string& text) {
  runtime::Config config;
  const runtime::Status status = apply_config_text(config, text, "f");
  REQUIRE_MESSAGE(status.ok(), status.text());
  return config;
}

// The entry "group" has every member, "missing" does not exist, and "down" fails.
struct FakeDirectory final : LdapDirectory {
  runtime::Result<std::vector<LdapEntry>> search(const LdapSearch& wanted) override {
    if (wanted.base == "missing") return runtime::Status(runtime::Code::kNotFound, "");
    if (wanted.base == "down") return runtime::Status(runtime::Code::kTimeout, "");
    return std::vector<LdapEntry>{{wanted.base, {"a", "b"}}};
  }
};

// Every search finds the same groups.
struct FixedGroups final : LdapDirectory {
  runtime::Result<std::vector<LdapEntry>> search(const LdapSearch& /*wanted*/) override {
    return groups;
  }
  std::vector<LdapEntry> groups;
};

// A port on loopback that takes connections and never reads.
struct SilentPort {
  SilentPort() {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address);
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    REQUIRE(::bind(listener, generic, size) == 0);
    REQUIRE(::listen(listener, 1) == 0);
    REQUIRE(::getsockname(listener, generic, &size) == 0);
    number = ntohs(address.sin_port);
  }
  ~SilentPort() { ::close(listener); }

  const int listener = ::socket(AF_INET, SOCK_STREAM, 0);
  std::uint16_t number = 0;
};

std::optional<bool> holds(const std::string& text) {
  FakeDirectory directory;
  const auto query = parse_ldap_query(text);
  REQUIRE_MESSAGE(query.ok(), query.status().text());
  const auto result =
      LdapEvaluation(directory, {{"user_dn", "u"}, {"name", "a.*"}}, "base").holds(query.value());
  return result.ok() ? std::optional(result.value()) : std::nullopt;
}

Principal with_claims(const std::string& claims, const std::string& settings = "") {
  const runtime::Config config = configured(
      "auth_backends.1 = oauth2\nauth_oauth2.resource_server_id = r\nauth_oauth2.issuer = "
      "https://i\n" +
      settings);
  const Json parsed = parse_json(claims).value();
  return principal_of_claims(parsed, *audience_of(parsed, config.auth.oauth2).value(), false, 1000)
      .value();
}

bool may_read(const std::string& pattern, const std::string& name) {
  const Principal user =
      with_claims(R"({"aud": "r", "sub": "a*/b", "scope": ["r.read:*/)" + pattern + "\"]}");
  return user.scopes.allowing({About::kQueue, "v*", name, amqp::Permission::kRead}) != nullptr;
}

}  // namespace

TEST_CASE("values are escaped in DNs, filters and regular expressions") {
  const LdapVariables variables = {
      {"username", "#a,b=c+\\\n "}, {"user_dn", "cn=x,dc=y"}, {"name", "${user_dn}."}};
  CHECK(fill_ldap_pattern("cn=${username},o=x", variables, FilledAs::kDn) ==
        R"(cn=\#a\,b\=c\+\\\0a\ ,o=x)");
  CHECK(fill_ldap_pattern("${user_dn}", variables, FilledAs::kDn) == "cn=x,dc=y");
  CHECK(fill_ldap_pattern("^${name}", variables, FilledAs::kRegex) == R"(^\$\{user_dn\}\.)");
  CHECK_FALSE(fill_ldap_pattern("${vhost}", variables, FilledAs::kText));
  CHECK(equality_filter("uid", std::string("*)(\\\0", 5)) == R"((uid=\2a\29\28\5c\00))");
}

TEST_CASE("what a query cannot decide is never allowed") {
  CHECK(holds(R"({'not', {in_group, "missing"}})") == false);
  CHECK(holds(R"({'not', {'and', [{exists, "missing"}, {constant, true}]}})") == false);
  CHECK(holds(R"({'not', {equals, "${vhost}", "x"}})") == false);
  CHECK(holds(R"({'not', {for, []}})") == false);
  CHECK(holds(R"({'or', [{in_group, "missing"}, {in_group, "group"}]} % comment)") == true);
  CHECK(holds(R"({'or', [{in_group, "down"}, {constant, true}]}.)") == std::nullopt);
  CHECK(holds(R"({match, "ab", "${name}"})") == false);
  CHECK(holds(R"({for, [{name, <<"a.*">>, {match, "xbx", {attribute, "e", "cn"}}}]})") == true);
}

TEST_CASE("an invalid query or key file stops the start, and the error names its key") {
  const std::string ldap = "auth_backends.1 = ldap\nauth_ldap.servers.1 = h\n";
  const std::string oauth2 = "auth_backends.2 = oauth2\nauth_oauth2.resource_server_id = r";
  for (const std::string& line : std::vector<std::string>{
           "auth_ldap.queries.vhost_access = {constant, maybe}",
           "auth_ldap.queries.vhost_access = {constant, true} x",
           "auth_ldap.queries.topic_access = {in_grop, \"x\"}",
           "auth_ldap.queries.tags = {constant, true}",
           "auth_ldap.queries.tags = [{a, {exists, \"${usr}\"}}]",
           "auth_ldap.queries.resource_access = {match, \"a\", \"(\"}",
           "auth_ldap.queries.resource_access = {in_group, \"x\", \"a)(b\"}",
           "auth_ldap.queries.resource_access = {in_group_nested, \"x\"}",
           "auth_ldap.queries.tags = " + std::string(100'000, '['),
           "auth_ldap.user_dn_pattern = ${user}",
           "auth_ldap.queries.resource_access = {for, [{permission, wirte, {constant, true}}]}",
           "auth_oauth2.signing_keys.k = /dev/null\n" + oauth2}) {
    const auto made = BackendWorkers::create(configured(ldap + line).auth, nullptr);
    CHECK_MESSAGE(made.status().text().starts_with(line.substr(0, line.find(' '))),
                  made.status().text());
  }
}

TEST_CASE("scope patterns have wildcards, and variables that are plain text") {
  CHECK(may_read("a*b", "abab"));
  CHECK(may_read("a%2A+b", "a* b"));
  CHECK(may_read("{sub}-{vhost}", "a*/b-v*"));
  CHECK_FALSE(may_read("ab*ba", "aba"));
  CHECK_FALSE(may_read("b*", "ab"));
  CHECK_FALSE(may_read("a.c", "abc"));
  CHECK_FALSE(may_read("{sub}", "ax/b"));
  CHECK_FALSE(may_read("{vhost}", "vx"));
  CHECK_FALSE(may_read("{absent}*", "x"));
  CHECK_FALSE(may_read("*/*/*", "x"));
}

TEST_CASE("the audience chooses the resource server and its prefix") {
  const std::string second =
      "auth_oauth2.resource_servers.1.id = s\nauth_oauth2.resource_servers.1.scope_prefix = ''\n";
  const std::string scopes = R"(", "scope": "r.tag:one tag:two", "exp": 1e300})";
  CHECK(with_claims(R"({"aud": "r)" + scopes, second).tags == std::vector<std::string>{"one"});
  CHECK(with_claims(R"({"aud": "s)" + scopes, second).tags == std::vector<std::string>{"two"});
}

TEST_CASE("a redirect is resolved against its request, and never makes it less private") {
  const auto target = [](const std::string& from, const std::string& location) {
    const auto url = redirect_target(runtime::parse_web_url(from).value(), location);
    return url.ok() ? url.value().origin() + url.value().target : std::string("refused");
  };
  const std::string base = "https://h/a/b?c=/d";
  CHECK(target(base, "x") == "https://h:443/a/x");
  CHECK(target(base, "?x=/../") == "https://h:443/a/b?x=/../");
  CHECK(target(base, "../../x/.") == "https://h:443/x/");
  CHECK(target(base, "/x:y#z") == "https://h:443/x:y");
  CHECK(target(base, "//o:1") == "https://o:1/");
  CHECK(target(base, "HTTPS://o/x") == "https://o:443/x");
  CHECK(target(base, "/x y") == "refused");
  CHECK(target(base, "http://localhost/") == "refused");
  CHECK(target("http://localhost/", "http://o/") == "refused");
  CHECK(target("http://localhost/", "https://o/") == "https://o:443/");
}

TEST_CASE("the cache is bounded in bytes, expires, and tells passwords apart") {
  AnswerCache cache(runtime::AuthConfig{});
  const Deadline start;
  const auto key = [&cache](const std::string& user, const std::optional<std::string>& password) {
    return cache.key_of({.login = {user, password}});
  };
  // Fifteen of these fit.
  const BackendReply large{AuthVerdict::allow(""),
                           {.dn = std::string(AnswerCache::kBytesMax / 16, 'd')}};
  for (int n = 0; n < 16; ++n) cache.keep(key(std::to_string(n), "p"), large, start);
  cache.keep(key("huge", "p"), {AuthVerdict::allow(std::string(AnswerCache::kBytesMax, 'r'))},
             start);
  CHECK_FALSE(cache.find(key("huge", "p"), start));
  cache.keep(key("refused", "p"), {AuthVerdict::deny("")}, start);
  CHECK(cache.find(key("1", "p"), start + std::chrono::seconds(14)));
  CHECK_FALSE(cache.find(key("0", "p"), start));
  CHECK_FALSE(cache.find(key("refused", "p"), start));
  CHECK_FALSE(cache.find(key("1", std::nullopt), start));
  CHECK_FALSE(cache.find(key("1p", ""), start));
  CHECK_FALSE(cache.find(key("1", "p"), start + std::chrono::seconds(15)));
  // What has expired leaves room.
  for (int n = 0; n < 15'000; ++n) {
    cache.keep(key(std::to_string(n), "p"), {AuthVerdict::allow("")}, start);
  }
  CHECK(cache.find(key("0", "p"), start));
}

TEST_CASE("the DNs of a user's nested groups are limited in bytes") {
  FixedGroups directory;
  for (const char letter : std::string("abcde")) {
    directory.groups.push_back({std::string(NestedGroups::kBytesMax / 4, letter)});
  }
  NestedGroups groups({}, "member", "user");
  const auto within = groups.contains(directory, directory.groups[3].dn);
  REQUIRE(within.ok());
  CHECK(within.value());
  CHECK(groups.contains(directory, directory.groups[4].dn).status().code() ==
        runtime::Code::kNoSpace);
  CHECK(groups.contains(directory, "other").status().code() == runtime::Code::kNoSpace);
}

TEST_CASE("refused LDAP passwords are limited, apart from those of open connections") {
  using Retry = LdapCredentials::Retry;
  const SilentPort port;
  runtime::LdapConfig config;
  config.port = port.number;
  LdapConnection::initialise_library();
  const auto connection =
      LdapConnection::open(config, "127.0.0.1", BackendClock::now() + std::chrono::hours(1));
  REQUIRE_MESSAGE(connection.ok(), connection.status().text());
  LdapBindGuard guard(std::chrono::hours(1));
  // The connection itself refuses an empty name, so the server need not answer.
  const auto is_sent = [&](std::size_t number, Retry retry) {
    const std::string password = (retry == Retry::kNever ? "c" : "l") + std::to_string(number);
    const runtime::Status refusal = guard.verify(*connection.value(), {"", password, retry});
    return refusal.text().find("empty name") != std::string::npos;
  };
  for (const Retry retry : {Retry::kNever, Retry::kAfterDelay}) {
    std::size_t sent = 0;
    for (std::size_t n = 0; n < LdapBindGuard::kFailuresMax; ++n)
      sent += is_sent(n, retry) ? 1U : 0U;
    CHECK(sent == LdapBindGuard::kFailuresMax);
    CHECK_FALSE(is_sent(0, retry));
    CHECK(is_sent(LdapBindGuard::kFailuresMax, retry));
    CHECK_FALSE(is_sent(0, retry));
    CHECK(is_sent(1, retry));
  }
  CHECK_FALSE(is_sent(3, Retry::kNever));
}

TEST_CASE("a connection remembers a bounded number of answers, and only those it uses") {
  ExternalPermissions permissions({.authorised_by = {runtime::AuthBackendKind::kLdap}});
  const auto question = [](std::size_t n) {
    return AccessQuestion{About::kQueue, "/", std::to_string(n)};
  };
  CHECK_FALSE(permissions.allows(question(0)));
  CHECK((permissions.take_unanswered() == question(0)));
  for (std::size_t n = 0; n < 1000; ++n) {
    permissions.record(question(n), true);
    REQUIRE(permissions.allows(question(n)));
  }
  CHECK(permissions.keep_used().size() == ExternalPermissions::kAnswersMax);
  CHECK(permissions.allows(question(999)));
  CHECK(permissions.keep_used().size() == 1);
}

}  // namespace auth_backends_test
