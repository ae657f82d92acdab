#include <doctest/doctest.h>

#include <map>

#include "broker/http/transport/cors.h"

namespace http_cors_test {

namespace http = ringtail::broker::http;
using Headers = std::map<std::string, std::string>;

namespace {

Headers answer(const ringtail::runtime::HttpConfig& config, const std::string& method,
               const std::map<std::string, std::string>& headers) {
  http::Request request;
  request.method = method;
  request.headers.insert(headers.begin(), headers.end());
  http::Response response;
  if (method == "OPTIONS") response.headers.emplace_back("Allow", "HEAD, GET, OPTIONS");
  allow_origin(config, request, response);
  return {response.headers.begin(), response.headers.end()};
}

}  // namespace

TEST_CASE("pages of other origins read nothing unless they are named") {
  ringtail::runtime::HttpConfig config;
  const Headers from_page = {{"origin", "http://console.example"}};
  CHECK(answer(config, "GET", from_page).empty());
  config.cors_origins = {"http://other.example", "http://console.example"};
  CHECK(answer(config, "GET", {}).empty());
  CHECK(answer(config, "GET", {{"origin", "http://console.example.org"}}).empty());
  CHECK(answer(config, "GET", from_page) ==
        Headers{{"Access-Control-Allow-Origin", "http://console.example"},
                {"Access-Control-Allow-Credentials", "true"}});
}

TEST_CASE("a browser that asks first hears what it may send") {
  ringtail::runtime::HttpConfig config;
  config.cors_origins = {"*"};
  config.cors_max_age_s = 60;
  CHECK(answer(config, "OPTIONS",
               {{"origin", "http://any.example"},
                {"access-control-request-headers", "authorization"}}) ==
        Headers{{"Allow", "HEAD, GET, OPTIONS"},
                {"Access-Control-Allow-Origin", "http://any.example"},
                {"Access-Control-Max-Age", "60"},
                {"Access-Control-Allow-Methods", "HEAD, GET, OPTIONS"},
                {"Access-Control-Allow-Headers", "authorization"}});
}

}  // namespace http_cors_test
