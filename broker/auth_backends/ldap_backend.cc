#include "broker/auth_backends/ldap_backend.h"

#include <fmt/format.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "broker/auth_backends/ldap_bind_guard.h"
#include "broker/auth_backends/ldap_evaluation.h"
#include "broker/auth_backends/ldap_servers.h"

namespace ringtail::broker {

namespace {

using runtime::LdapBind;

LdapVariables ldap_variables(const Principal& user, const std::optional<AccessQuestion>& question) {
  LdapVariables variables = user_variables(user.name);
  variables["user_dn"] = user.dn;
  if (!question) return variables;
  variables["vhost"] = question->vhost;
  if (!user.client_id.empty()) variables["client_id"] = user.client_id;
  if (question->about == AccessQuestion::About::kVhost) return variables;
  variables.insert({{"resource", question->resource_word()},
                    {"name", question->name},
                    {"permission", question->permission_word()}});
  if (question->about != AccessQuestion::About::kTopic) return variables;
  variables.insert({{"routing_key", question->routing_key},
                    {"variable_map.username", user.name},
                    {"variable_map.vhost", question->vhost}});
  if (!user.client_id.empty()) variables["variable_map.client_id"] = user.client_id;
  return variables;
}

LdapCredentials::Retry retry_of(const LoginRequest& login) {
  return login.by_operator ? LdapCredentials::Retry::kAtOnce : LdapCredentials::Retry::kAfterDelay;
}

LdapCredentials credentials_of(const Principal& user, const LoginRequest& login) {
  return {user.bind_name, login.password.value_or(""), retry_of(login)};
}

class LdapBackend final : public AuthBackend {
 public:
  explicit LdapBackend(const runtime::LdapConfig& config)
      : config_(config),
        group_base_(config.group_lookup_base.empty() ? config.lookup_base
                                                     : config.group_lookup_base),
        servers_(config),
        binds_(std::chrono::milliseconds(config.refusal_delay_ms)) {}

  runtime::Status compile() {
    RT_TRY(check_ldap_pattern(config_.user_dn_pattern).within("auth_ldap.user_dn_pattern"));
    RT_TRY(check_ldap_pattern(config_.user_bind_pattern).within("auth_ldap.user_bind_pattern"));
    if (!config_.lookup_attribute.empty() && !is_attribute_name(config_.lookup_attribute)) {
      return {runtime::Code::kInvalid,
              fmt::format("auth_ldap.dn_lookup_attribute: '{}' is not an attribute name",
                          config_.lookup_attribute)};
    }
    RT_TRY(compile("vhost_access", config_.vhost_query, vhost_query_));
    RT_TRY(compile("resource_access", config_.resource_query, resource_query_));
    RT_TRY(compile("topic_access", config_.topic_query, topic_query_));
    auto tags = parse_tag_queries(config_.tag_queries);
    RT_TRY(tags.status().within("auth_ldap.queries.tags"));
    tag_queries_ = std::move(tags).value();
    for (const auto& [tag, query] : tag_queries_) RT_TRY(check_group_base("tags", query));
    return {};
  }

  BackendReply answer(const BackendRequest& request, Deadline deadline) override {
    if (request.question) {
      if (query_for(*request.question).op == LdapQuery::Op::kTrue)
        return {AuthVerdict::allow("the query is not set, or always true")};
    } else if (request.login.password && request.login.password->empty()) {
      return {AuthVerdict::deny("an empty password is never accepted")};
    } else if (!request.login.password && config_.other_bind.as == LdapBind::As::kUser) {
      return {AuthVerdict::deny("a login without a password needs auth_ldap.other_bind")};
    }
    auto reply = servers_.run(deadline, [&](LdapConnection& connection) {
      return request.question ? authorise(connection, request) : log_in(connection, request.login);
    });
    if (reply.ok()) return std::move(reply).value();
    const bool refused = reply.status().code() == runtime::Code::kRefused;
    return {(refused ? AuthVerdict::deny : AuthVerdict::failure)(reply.status().text())};
  }

 private:
  runtime::Status compile(const std::string& key, const std::string& text, LdapQuery& query) const {
    auto parsed = parse_ldap_query(text);
    RT_TRY(parsed.status().within("auth_ldap.queries." + key));
    query = std::move(parsed).value();
    return check_group_base(key, query);
  }

  runtime::Status check_group_base(const std::string& key, const LdapQuery& query) const {
    if (!group_base_.empty() || !uses_nested_groups(query)) return {};
    return {runtime::Code::kInvalid,
            "auth_ldap.queries." + key + ": in_group_nested needs auth_ldap.group_lookup_base"};
  }

  const LdapQuery& query_for(const AccessQuestion& question) const {
    if (question.about == AccessQuestion::About::kVhost) return vhost_query_;
    return question.about == AccessQuestion::About::kTopic ? topic_query_ : resource_query_;
  }

  // A connection keeps the identity of its last use, so this precedes all searches.
  // A refused service account is not the user's mistake.
  runtime::Status search_as(LdapConnection& connection, const LdapBind& account,
                            const LdapCredentials& user, const LoginRequest& login) {
    if (account.as == LdapBind::As::kUser) return binds_.act_as(connection, user);
    const runtime::Status bound =
        binds_.act_as(connection, {account.dn, account.password, retry_of(login)});
    return bound.code() == runtime::Code::kRefused
               ? runtime::Status(runtime::Code::kInvalid, bound.text())
               : bound;
  }

  runtime::Result<BackendReply> authorise(LdapConnection& connection,
                                          const BackendRequest& request) {
    const Principal& user = request.principal;
    const LdapCredentials own{user.bind_name, user.password, LdapCredentials::Retry::kNever};
    // A user whose account was disabled loses the permissions.
    if (config_.other_bind.as == LdapBind::As::kUser) RT_TRY(binds_.verify(connection, own));
    RT_TRY(search_as(connection, config_.other_bind, own, request.login));
    LdapEvaluation evaluation(connection, ldap_variables(user, request.question), group_base_);
    const auto holds = evaluation.holds(query_for(*request.question));
    RT_TRY(holds.status());
    return BackendReply{
        (holds.value() ? AuthVerdict::allow : AuthVerdict::deny)(evaluation.trace())};
  }

  runtime::Result<BackendReply> log_in(LdapConnection& connection, const LoginRequest& login) {
    Principal user{.name = login.user, .any_routing_key = topic_query_.op == LdapQuery::Op::kTrue};
    RT_TRY(identify(connection, login, user));
    if (!tag_queries_.empty())
      RT_TRY(search_as(connection, config_.other_bind, credentials_of(user, login), login));
    LdapEvaluation evaluation(connection, ldap_variables(user, std::nullopt), group_base_);
    for (const auto& [tag, query] : tag_queries_) {
      const auto holds = evaluation.holds(query);
      RT_TRY(holds.status());
      if (holds.value()) user.tags.push_back(tag);
    }
    std::string reason = fmt::format("the DN is '{}'", user.dn);
    if (!tag_queries_.empty()) reason += "; for tags, " + evaluation.trace();
    return BackendReply{AuthVerdict::allow(std::move(reason)), std::move(user)};
  }

  // Finds the user's DN, and checks the password if there is one.
  runtime::Status identify(LdapConnection& connection, const LoginRequest& login, Principal& user) {
    const LdapVariables variables = user_variables(login.user);
    const std::string& own = config_.user_bind_pattern;
    const auto dn = fill_ldap_pattern(config_.user_dn_pattern, variables, FilledAs::kDn);
    const auto bind_name = own.empty() ? dn : fill_ldap_pattern(own, variables, FilledAs::kDn);
    if (!dn || !bind_name)
      return {runtime::Code::kRefused, "the name is not of the form DOMAIN\\user"};
    user.dn = *dn;
    user.bind_name = *bind_name;
    const bool looks_up = !config_.lookup_attribute.empty();
    const bool as_user = config_.lookup_bind.as == LdapBind::As::kUser;
    if (looks_up && (!as_user || !login.password)) {
      RT_TRY(search_as(connection, as_user ? config_.other_bind : config_.lookup_bind,
                       credentials_of(user, login), login));
      RT_TRY(look_up_dn(connection, variables, user.dn));
      user.bind_name = user.dn;
    }
    if (!login.password) return {};
    const LdapCredentials credentials = credentials_of(user, login);
    RT_TRY(binds_.verify(connection, credentials));
    if (!looks_up || !as_user) return {};
    RT_TRY(binds_.act_as(connection, credentials));
    return look_up_dn(connection, variables, user.dn);
  }

  // As in RabbitMQ, the pattern is the DN of a user who is not found.
  runtime::Status look_up_dn(LdapConnection& connection, const LdapVariables& variables,
                             std::string& dn) const {
    const std::string filter = equality_filter(
        config_.lookup_attribute,
        fill_ldap_pattern(config_.user_dn_pattern, variables, FilledAs::kText).value());
    const auto found =
        connection.search({config_.lookup_base, LdapSearch::Scope::kSubtree, filter});
    RT_TRY(found.status());
    if (found.value().size() > 1) {
      return {runtime::Code::kRefused,
              fmt::format("{} entries match {}", found.value().size(), filter)};
    }
    if (!found.value().empty()) dn = found.value().front().dn;
    return {};
  }

  const runtime::LdapConfig& config_;
  const std::string group_base_;
  LdapQuery vhost_query_;
  LdapQuery resource_query_;
  LdapQuery topic_query_;
  TagQueries tag_queries_;
  LdapServers servers_;
  LdapBindGuard binds_;
};

}  // namespace

runtime::Result<std::unique_ptr<AuthBackend>> make_ldap_backend(const runtime::AuthConfig& config) {
  auto backend = std::make_unique<LdapBackend>(config.ldap);
  RT_TRY(backend->compile());
  LdapConnection::initialise_library();
  return std::unique_ptr<AuthBackend>(std::move(backend));
}

}  // namespace ringtail::broker
