// Requests to one URL, over connections that are kept. Thread-safe.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/auth_backends/idle_pool.h"
#include "broker/http_client/http_client.h"
#include "broker/runtime/text/web_url.h"

namespace ringtail::broker {

using FormFields = std::vector<std::pair<std::string, std::string>>;

class WebService {
 public:
  struct Options {
    runtime::ClientTlsConfig tls;
    std::chrono::milliseconds connect_timeout;
    std::uint64_t body_max;
    // Whether the fields or the client certificate are credentials. If so, a redirect to another
    // origin is an error. The URL's login goes to no other origin in any case.
    bool confidential = true;
  };

  WebService(runtime::WebUrl url, Options options)
      : url_(std::move(url)), options_(std::move(options)) {}

  // The body of a reply with status 200 or 201, after at most five redirects. An error names the
  // server, never a field.
  runtime::Result<std::string> call(bool post, const FormFields& fields, Deadline deadline);

 private:
  runtime::Result<std::string> follow(http_client::HttpClient::Message message, Deadline deadline);
  // To the URL's own origin.
  runtime::Result<http_client::Reply> send(const http_client::HttpClient::Message& message,
                                           Deadline deadline);
  http_client::HttpClient::Server server_at(const runtime::WebUrl& url) const;

  const runtime::WebUrl url_;
  const Options options_;
  IdlePool<http_client::HttpClient> idle_{std::chrono::seconds(60)};
};

}  // namespace ringtail::broker
