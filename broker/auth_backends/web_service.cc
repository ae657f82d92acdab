#include "broker/auth_backends/web_service.h"

#include <fmt/format.h>

#include <memory>

#include "broker/auth_backends/redirect.h"
#include "broker/runtime/text/base64.h"
#include "broker/runtime/text/percent.h"

namespace ringtail::broker {

namespace {

using http_client::HttpClient;

constexpr int kRedirectsMax = 5;

std::string encoded_form(const FormFields& fields) {
  std::string form;
  for (const auto& [name, value] : fields) {
    form += fmt::format("{}{}={}", form.empty() ? "" : "&", runtime::percent_encode(name),
                        runtime::percent_encode(value));
  }
  return form;
}

// After 301 or 302 a POST would become a GET without its fields, and so ask something else.
bool is_followed(int status, bool post) {
  return status == 303 || status == 307 || status == 308 ||
         (!post && (status == 301 || status == 302));
}

runtime::Status service_failure(std::string why) {
  return {runtime::Code::kUnavailable, std::move(why)};
}

}  // namespace

runtime::Result<std::string> WebService::call(bool post, const FormFields& fields,
                                              Deadline deadline) {
  const std::string form = encoded_form(fields);
  HttpClient::Message message{post ? "POST" : "GET", url_.target};
  if (post) {
    message.headers["Content-Type"] = "application/x-www-form-urlencoded";
    message.body = form;
  } else if (!form.empty()) {
    message.target += (url_.target.find('?') == std::string::npos ? '?' : '&') + form;
  }
  if (!url_.login.empty()) message.headers["Authorization"] = "Basic " + base64_encode(url_.login);
  auto body = follow(std::move(message), deadline);
  if (body.ok()) return body;
  return body.status().within(url_.origin() + url_.target.substr(0, url_.target.find('?')));
}

runtime::Result<std::string> WebService::follow(HttpClient::Message message, Deadline deadline) {
  runtime::WebUrl at = url_;
  for (int redirects = 0;; ++redirects) {
    const bool home = same_origin(at, url_);
    auto reply = home ? send(message, deadline)
                      : HttpClient(server_at(at)).send(message, time_until(deadline));
    const auto named = [&](const runtime::Status& error) {
      return home ? error : error.within("redirected to " + at.origin());
    };
    if (!reply.ok()) return named(reply.status());
    const int status = reply.value().status;
    if (status == 200 || status == 201) return std::move(reply.value().body);
    if (!is_followed(status, message.method == "POST")) {
      return named(service_failure(fmt::format("status {}", status)));
    }
    if (redirects == kRedirectsMax) {
      return service_failure(fmt::format("more than {} redirects", kRedirectsMax));
    }
    auto next = redirect_target(at, reply.value().location);
    if (!next.ok()) return named(next.status());
    at = std::move(next).value();
    if (!same_origin(at, url_)) {
      if (options_.confidential) {
        return service_failure(fmt::format(
            "the redirect to {} is not followed: credentials go to no other origin", at.origin()));
      }
      message.headers.erase("Authorization");
    }
    message.target = at.target;
    if (status == 303) {
      message.method = "GET";
      message.body = {};
      message.headers.erase("Content-Type");
    }
  }
}

HttpClient::Server WebService::server_at(const runtime::WebUrl& url) const {
  return {url.host,          url.port,  url.tls, "", options_.tls, options_.connect_timeout,
          options_.body_max, "ringtail"};
}

runtime::Result<http_client::Reply> WebService::send(const HttpClient::Message& message,
                                                     Deadline deadline) {
  std::unique_ptr<HttpClient> client = idle_.take();
  const bool reused = client != nullptr;
  if (!reused) client = std::make_unique<HttpClient>(server_at(url_));
  auto reply = client->send(message, time_until(deadline));
  // The server may have closed a kept connection just now. The client then makes a new one.
  if (reused && reply.status().code() == runtime::Code::kUnavailable) {
    reply = client->send(message, time_until(deadline));
  }
  reply.ok() ? idle_.give(std::move(client)) : idle_.clear();
  return reply;
}

}  // namespace ringtail::broker
