// What lies between a parsed request and the Router: the path prefix, form uploads, CORS, the
// configured headers and compression.
#pragma once

#include <string>

#include "broker/http/router.h"
#include "broker/http/transport/request_reader.h"
#include "broker/runtime/config/config.h"

namespace ringtail::broker::http {

// Has no state of its own. Any thread; authorise() and answer() wait for shards.
class Responder {
 public:
  // Both outlive it.
  Responder(Router& router, const runtime::HttpConfig& config) : router_(router), config_(config) {}

  // Decides from the head whether the request may go on, and so whether its body is read.
  Router::Begun authorise(IncomingRequest& incoming) const;
  // Of a complete request, or of one that was refused.
  Response answer(IncomingRequest& incoming, Router::Begun begun) const;
  // Adds the headers that every answer has, and compresses a long body.
  Response decorate(const Request& request, Response response) const;
  bool is_health_check(const IncomingRequest& incoming) const;

 private:
  std::string_view prefix_for(const Request& request) const;

  Router& router_;
  const runtime::HttpConfig& config_;
};

// The status line and the headers, up to and including the empty line.
std::string response_head(const Response& response, bool keep_alive, bool http_1_0);

}  // namespace ringtail::broker::http
