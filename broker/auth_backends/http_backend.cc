#include "broker/auth_backends/http_backend.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <string>
#include <utility>
#include <vector>

#include "broker/auth_backends/web_service.h"
#include "broker/auth_backends/words.h"

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kHttpVerdictMax = 4096;

FormFields fields_of(const Principal& user, const AccessQuestion& question) {
  FormFields fields = {{"username", user.name}, {"vhost", question.vhost}};
  if (question.about == AccessQuestion::About::kVhost) {
    fields.emplace_back("ip", user.address);
  } else {
    fields.insert(fields.end(), {{"resource", question.resource_word()},
                                 {"name", question.name},
                                 {"permission", question.permission_word()}});
  }
  fields.emplace_back("tags", fmt::to_string(fmt::join(user.tags, " ")));
  if (question.about == AccessQuestion::About::kTopic) {
    fields.insert(fields.end(), {{"routing_key", question.routing_key},
                                 {"variable_map.username", user.name},
                                 {"variable_map.vhost", question.vhost}});
  }
  if (!user.client_id.empty()) {
    const bool topic = question.about == AccessQuestion::About::kTopic;
    fields.emplace_back(topic ? "variable_map.client_id" : "client_id", user.client_id);
  }
  return fields;
}

class HttpBackend final : public AuthBackend {
 public:
  explicit HttpBackend(const runtime::HttpAuthConfig& config)
      : post_(config.post),
        user_(service(config, config.user_url)),
        vhost_(service(config, config.vhost_url)),
        resource_(service(config, config.resource_url)),
        topic_(service(config, config.topic_url)) {}

  BackendReply answer(const BackendRequest& request, Deadline deadline) override {
    const auto& question = request.question;
    FormFields fields = {{"username", request.login.user}};
    if (request.login.password) fields.emplace_back("password", *request.login.password);
    if (!request.login.client_id.empty()) {
      fields.insert(fields.end(),
                    {{"vhost", request.login.vhost}, {"client_id", request.login.client_id}});
    }
    if (question) fields = fields_of(request.principal, *question);
    const auto body = (question ? service_for(*question) : user_).call(post_, fields, deadline);
    if (!body.ok()) return {AuthVerdict::failure(body.status().text())};
    BackendReply reply = read_http_verdict(body.value(), !question);
    reply.principal.name = request.login.user;
    return reply;
  }

 private:
  // The configuration has checked the URL.
  static WebService service(const runtime::HttpAuthConfig& config, const std::string& url) {
    return {runtime::parse_web_url(url).value(),
            {config.tls, std::chrono::milliseconds(config.connect_timeout_ms), kHttpVerdictMax}};
  }
  WebService& service_for(const AccessQuestion& question) {
    if (question.about == AccessQuestion::About::kVhost) return vhost_;
    return question.about == AccessQuestion::About::kTopic ? topic_ : resource_;
  }

  const bool post_;
  WebService user_;
  WebService vhost_;
  WebService resource_;
  WebService topic_;
};

}  // namespace

// What a service says about a login is not repeated, because it may quote the password.
BackendReply read_http_verdict(std::string_view body, bool is_login) {
  std::vector<std::string> words = split_words(lower_case(body));
  const std::string first = words.empty() ? "" : words.front();
  if (first == "deny") {
    return {AuthVerdict::deny(
        fmt::format("the service answered '{}'",
                    is_login ? first : fmt::to_string(fmt::join(split_words(body), " "))))};
  }
  if (first != "allow" || (!is_login && words.size() > 1)) {
    return {AuthVerdict::failure(
        fmt::format("its answer of {} bytes is neither 'allow' nor 'deny'", body.size()))};
  }
  words.erase(words.begin());
  return {AuthVerdict::allow("the service answered 'allow'"), {.tags = std::move(words)}};
}

runtime::Result<std::unique_ptr<AuthBackend>> make_http_backend(const runtime::AuthConfig& config) {
  return std::unique_ptr<AuthBackend>(std::make_unique<HttpBackend>(config.http));
}

}  // namespace ringtail::broker
