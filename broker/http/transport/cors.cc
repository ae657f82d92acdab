#include "broker/http/transport/cors.h"

#include <algorithm>

namespace ringtail::broker::http {

void allow_origin(const runtime::HttpConfig& config, const Request& request, Response& response) {
  const std::string origin(request.header("origin"));
  const auto& known = config.cors_origins;
  if (origin.empty()) return;
  const bool named = std::find(known.begin(), known.end(), origin) != known.end();
  if (!named && std::find(known.begin(), known.end(), "*") == known.end()) return;
  auto& headers = response.headers;
  headers.emplace_back("Access-Control-Allow-Origin", origin);
  // Logins that a browser keeps are for pages that the operator has named.
  if (named) headers.emplace_back("Access-Control-Allow-Credentials", "true");
  if (request.method != "OPTIONS") return;
  headers.emplace_back("Access-Control-Max-Age", std::to_string(config.cors_max_age_s));
  const auto allow = std::find_if(headers.begin(), headers.end(),
                                  [](const auto& header) { return header.first == "Allow"; });
  if (allow != headers.end()) {
    headers.emplace_back("Access-Control-Allow-Methods", std::string(allow->second));
  }
  const std::string_view asked = request.header("access-control-request-headers");
  if (!asked.empty()) headers.emplace_back("Access-Control-Allow-Headers", asked);
}

}  // namespace ringtail::broker::http
