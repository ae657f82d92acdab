#include "broker/http/transport/message.h"

#include <algorithm>

#include "broker/codec/amqp091/utf8.h"

namespace ringtail::broker::http {

namespace {

// In a query, unlike in a path, '+' is a space.
bool read_query(std::string_view query, Request& request) {
  while (!query.empty()) {
    const std::size_t end = std::min(query.find('&'), query.size());
    std::string pair(query.substr(0, end));
    query.remove_prefix(std::min(end + 1, query.size()));
    std::replace(pair.begin(), pair.end(), '+', ' ');
    const std::size_t equals = std::min(pair.find('='), pair.size());
    const auto name = percent_decode(std::string_view(pair).substr(0, equals));
    const auto value =
        percent_decode(std::string_view(pair).substr(std::min(equals + 1, pair.size())));
    if (!name || !value) return false;
    if (!name->empty()) request.query.emplace(*name, *value);
  }
  return true;
}

}  // namespace

std::string_view Request::header(std::string_view name) const {
  const auto found = headers.find(name);
  return found == headers.end() ? std::string_view() : found->second;
}

std::string_view Request::parameter(std::string_view name) const {
  const auto [first, end] = query.equal_range(name);
  return first == end ? std::string_view() : std::prev(end)->second;
}

bool Request::flag(std::string_view name) const {
  std::string value(parameter(name));
  std::transform(value.begin(), value.end(), value.begin(), [](char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  });
  return value == "true";
}

bool read_target(std::string_view target, Request& request) {
  target = target.substr(0, target.find('#'));
  const std::size_t question = std::min(target.find('?'), target.size());
  std::string_view path = target.substr(0, question);
  request.path = path;
  request.segments.clear();
  while (!path.empty()) {
    const std::size_t end = std::min(path.find('/'), path.size());
    if (end > 0) {
      auto segment = percent_decode(path.substr(0, end));
      if (!segment) return false;
      request.segments.push_back(std::move(*segment));
    }
    path.remove_prefix(std::min(end + 1, path.size()));
  }
  return read_query(target.substr(std::min(question + 1, target.size())), request);
}

Response json_response(const Json& json, int status) {
  Response response;
  response.status = status;
  response.body = json_text(json);
  return response;
}

Response failure(int status, std::string_view error, const Json& reason) {
  return json_response({{"error", std::string(error)}, {"reason", reason}}, status);
}

Response bad_request(const Json& reason) { return failure(400, "bad_request", reason); }

Response not_authorised(std::string_view reason) {
  Response response = failure(401, "not_authorised", std::string(reason));
  response.headers.emplace_back("WWW-Authenticate", "Basic realm=\"RabbitMQ Management\"");
  return response;
}

Response not_found() { return failure(404, "Object Not Found", "Not Found"); }

Response internal_error() {
  return failure(500, "internal_error", "the request could not be worked on");
}

void add_warning(Response& response, std::string_view text) {
  constexpr std::size_t kLongest = 4000;
  std::string line(amqp::utf8_prefix(text, kLongest));
  std::replace_if(
      line.begin(), line.end(),
      [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }, ' ');
  if (text.size() > kLongest) line += "...";
  response.headers.emplace_back("X-Warning", std::move(line));
}

Response created() {
  Response response;
  response.status = 201;
  return response;
}

Response no_content() {
  Response response;
  response.status = 204;
  return response;
}

}  // namespace ringtail::broker::http
