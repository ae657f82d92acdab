#include "broker/http/responder.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <exception>
#include <utility>

#include "broker/http/transport/cors.h"
#include "broker/http/transport/multipart.h"
#include "broker/runtime/text/gzip.h"

namespace ringtail::broker::http {

namespace {

// What is shorter is as quick to send as it is.
constexpr std::size_t kPackedMin = 1024;

std::uint64_t now_ms() {
  return static_cast<std::uint64_t>(std::chrono::steady_clock::now().time_since_epoch() /
                                    std::chrono::milliseconds(1));
}

bool takes_gzip(const Request& request) {
  const std::string_view accepted = request.header("accept-encoding");
  return accepted.find("gzip") != std::string_view::npos &&
         accepted.find("gzip;q=0") == std::string_view::npos;
}

// "/broker" has "/broker/api" and "/broker?x", not "/brokers".
bool is_below(std::string_view prefix, std::string_view target) {
  if (prefix.empty()) return true;
  return target.starts_with(prefix) &&
         (target.size() == prefix.size() || target[prefix.size()] == '/' ||
          target[prefix.size()] == '?');
}

// A form's file is as good as a body (RabbitMQ's management pages upload definitions so).
bool unwrap_form(Request& request) {
  const std::string_view type = request.header("content-type");
  if (request.body.empty() || !is_multipart_form(type)) return true;
  const auto file = form_part(type, request.body, "file");
  if (!file) return false;
  request.body.erase(0, static_cast<std::size_t>(file->data() - request.body.data()));
  request.body.resize(file->size());
  return true;
}

}  // namespace

// No proxy stands before the local socket.
std::string_view Responder::prefix_for(const Request& request) const {
  return request.local ? std::string_view() : config_.path_prefix;
}

bool Responder::is_health_check(const IncomingRequest& incoming) const {
  const std::string_view prefix = prefix_for(incoming.request);
  const std::string_view target = incoming.target;
  return target.starts_with(prefix) && target.substr(prefix.size()).starts_with("/api/health");
}

Router::Begun Responder::authorise(IncomingRequest& incoming) const {
  Request& request = incoming.request;
  const std::string_view prefix = prefix_for(request);
  Router::Begun begun;
  if (!is_below(prefix, incoming.target)) {
    begun.refused = not_found();
  } else if (!read_target(std::string_view(incoming.target).substr(prefix.size()), request)) {
    begun.refused = bad_request("the path is not well formed");
  } else {
    try {
      begun = router_.begin(request, now_ms());
    } catch (const std::exception&) {
      begun.refused = internal_error();
    }
  }
  if (!begun.refused && incoming.content_length > begun.route->body_limit) {
    begun.refused = body_too_large(incoming.content_length.value_or(0), begun.route->body_limit);
  }
  // Decoded, a target can take 50 times its size. That is not kept while the client is awaited.
  request.query.clear();
  request.segments = std::vector<std::string>();
  return begun;
}

Response Responder::answer(IncomingRequest& incoming, Router::Begun begun) const {
  Request& request = incoming.request;
  if (begun.refused) return decorate(request, std::move(*begun.refused));
  if (!unwrap_form(request)) {
    return decorate(request, bad_request("the form has no complete part named 'file'"));
  }
  read_target(std::string_view(incoming.target).substr(prefix_for(request).size()), request);
  try {
    return decorate(request, router_.finish(request, std::move(begun)));
  } catch (const std::exception&) {  // of a library
    return decorate(request, internal_error());
  }
}

Response Responder::decorate(const Request& request, Response response) const {
  allow_origin(config_, request, response);
  auto& headers = response.headers;
  for (const auto& configured : config_.headers) {
    std::erase_if(headers, [&](const auto& own) { return own.first == configured.first; });
    headers.emplace_back(configured);
  }
  const auto is_cache_control = [](const auto& header) { return header.first == "Cache-Control"; };
  if (response.status == 200 && std::none_of(headers.begin(), headers.end(), is_cache_control)) {
    headers.emplace_back("Cache-Control", "no-cache");
  }
  headers.emplace_back("Vary", "accept, accept-encoding, origin");
  if (response.body.size() >= kPackedMin && takes_gzip(request)) {
    headers.emplace_back("Content-Encoding", "gzip");
    response.body = gzip(response.body);
    response.body.shrink_to_fit();
  }
  return response;
}

std::string response_head(const Response& response, bool keep_alive, bool http_1_0) {
  std::string head =
      fmt::format("HTTP/1.1 {} {}\r\n", response.status, reason_phrase(response.status));
  const auto add = [&head](std::string_view name, std::string_view value) {
    // A line break in a value would start another header.
    if (value.find_first_of(std::string_view("\r\n\0", 3)) != std::string_view::npos) return;
    head.append(name).append(": ").append(value).append("\r\n");
  };
  for (const auto& [name, value] : response.headers) add(name, value);
  if (!response.body.empty()) add("Content-Type", response.content_type);
  if (response.status != 204) add("Content-Length", std::to_string(response.body.size()));
  if (!keep_alive || http_1_0) add("Connection", keep_alive ? "keep-alive" : "close");
  return head.append("\r\n");
}

}  // namespace ringtail::broker::http
