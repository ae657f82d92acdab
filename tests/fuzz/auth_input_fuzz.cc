// What the external back ends parse: queries, URLs, redirects, tokens, claims, keys and verdicts.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/auth_backends/http_backend.h"
#include "broker/auth_backends/issuer_names.h"
#include "broker/auth_backends/ldap_evaluation.h"
#include "broker/auth_backends/redirect.h"
#include "broker/auth_backends/signed_token.h"
#include "broker/auth_backends/token_claims.h"
#include "broker/auth_backends/words.h"
#include "broker/runtime/check.h"
#include "broker/runtime/text/web_url.h"

namespace auth_input_fuzz {

namespace broker = ringtail::broker;
namespace runtime = ringtail::runtime;

struct EchoDirectory final : broker::LdapDirectory {
  runtime::Result<std::vector<broker::LdapEntry>> search(
      const broker::LdapSearch& wanted) override {
    RT_CHECK(wanted.filter.find('(', 1) == std::string::npos, "a value has become filter syntax");
    return std::vector<broker::LdapEntry>{{wanted.base, {wanted.base}}};
  }
};

void read_json(const broker::Json& json) {
  if (const auto key = broker::key_of_jwk(json); key.ok()) {
    for (const std::string& algorithm : key.value().algorithms) {
      const broker::SignedToken token{algorithm, "", {}, "a.b", std::string(64, 'x')};
      (void)broker::check_signature(token, {key.value()});
    }
  }
  if (!json.is_object()) return;
  runtime::OAuth2Config config;
  config.audiences[""] = {.id = "r", .additional_scopes_key = "a.b"};
  const auto audience = broker::audience_of(json, config);
  if (!audience.ok()) return;
  const auto user = broker::principal_of_claims(json, *audience.value(), false, 1000);
  if (!user.ok()) return;
  const broker::AccessQuestion topic{broker::AccessQuestion::About::kTopic, "/", "x",
                                     ringtail::amqp::Permission::kWrite, "k"};
  RT_CHECK(
      !user.value().scopes.allows_any_key(topic) || user.value().scopes.allowing(topic) != nullptr,
      "every key is allowed, but not this one");
}

void follow_redirect(const std::string& location) {
  const auto next =
      broker::redirect_target(*runtime::parse_web_url("https://u:p@h/a/b?c"), location);
  if (!next.ok()) return;
  const runtime::WebUrl& url = next.value();
  RT_CHECK(url.tls && url.login.empty(), "a redirect leaves TLS or has credentials");
  RT_CHECK(url.target.starts_with('/') && url.target.find_first_of(" \r\n") == std::string::npos,
           "a redirect changes the request's syntax");
}

}  // namespace auth_input_fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace auth_input_fuzz;
  const std::string text(reinterpret_cast<const char*>(data), size);
  (void)broker::parse_tag_queries(text);
  if (const auto query = broker::parse_ldap_query(text); query.ok()) {
    EchoDirectory directory;
    broker::LdapVariables variables = broker::user_variables(text);
    variables["user_dn"] = text;
    (void)broker::LdapEvaluation(directory, variables, "base").holds(query.value());
  }
  if (const auto url = runtime::parse_web_url(text)) {
    const auto again = runtime::parse_web_url(url->origin());
    RT_CHECK(again && again->host == url->host && again->port == url->port,
             "the origin names another server");
  }
  follow_redirect(text);
  broker::IssuerNames names;
  names.add(text);
  RT_CHECK(!names.contains(""), "a token without an issuer is accepted");
  if (const auto token = broker::parse_token(text); token.ok()) {
    RT_CHECK(
        !broker::check_signature(token.value(), {broker::SigningKey{{"HS256"}, "secret"}}).ok(),
        "a forged token is accepted");
  }
  if (const auto json = broker::parse_client_json(text); json.ok()) read_json(json.value());
  RT_CHECK(!broker::read_http_verdict(text, true).verdict.allowed() ||
               broker::lower_case(text).find("allow") != std::string::npos,
           "another answer allows");
  return 0;
}
