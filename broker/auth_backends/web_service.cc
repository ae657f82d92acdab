#include "broker/auth_backends/web_service.h"

#include <fmt/format.h>

#include <memory>

#include "broker/runtime/base64.h"
#include "broker/runtime/percent.h"

namespace ringtail::broker {

runtime::Result<std::string> WebService::call(bool post, const FormFields& fields,
                                              Deadline deadline) {
  using http_client::HttpClient;
  std::string form;
  for (const auto& [name, value] : fields) {
    form += fmt::format("{}{}={}", form.empty() ? "" : "&", runtime::percent_encode(name),
                        runtime::percent_encode(value));
  }
  HttpClient::Message message{post ? "POST" : "GET", url_.target};
  if (post) {
    message.headers["Content-Type"] = "application/x-www-form-urlencoded";
    message.body = form;
  } else if (!form.empty()) {
    message.target += (url_.target.find('?') == std::string::npos ? '?' : '&') + form;
  }
  if (!url_.login.empty()) message.headers["Authorization"] = "Basic " + base64_encode(url_.login);

  std::unique_ptr<HttpClient> client = idle_.take();
  const bool reused = client != nullptr;
  if (!reused) {
    client = std::make_unique<HttpClient>(HttpClient::Server{url_.host, url_.port, url_.tls, "",
                                                             options_.tls, options_.connect_timeout,
                                                             options_.body_max, "ringtail"});
  }
  auto reply = client->send(message, time_until(deadline));
  // The server may have closed a kept connection just now. The client then makes a new one.
  if (reused && reply.status().code() == runtime::Code::kUnavailable) {
    reply = client->send(message, time_until(deadline));
  }
  const std::string where = url_.origin() + url_.target.substr(0, url_.target.find('?'));
  if (!reply.ok()) {
    idle_.clear();
    return reply.status().within(where);
  }
  idle_.give(std::move(client));
  const int status = reply.value().status;
  if (status == 200 || status == 201) return std::move(reply.value().body);
  return runtime::Status(runtime::Code::kUnavailable, fmt::format("{}: status {}", where, status));
}

}  // namespace ringtail::broker
