#include "broker/http/transport/request_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/status.hpp>
#include <boost/version.hpp>
#include <limits>
#include <utility>

#include "broker/http/transport/limits.h"

namespace ringtail::broker::http {

namespace beast = boost::beast;

namespace {

std::string lower_case(beast::string_view text) {
  std::string lower(text.data(), text.size());
  std::transform(lower.begin(), lower.end(), lower.begin(), [](char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  });
  return lower;
}

Response head_too_large() {
  return failure(
      431, "request_header_fields_too_large",
      fmt::format("a request's head may have {} bytes and {} headers", kHeadMax, kHeadersMax));
}

Response malformed_request(const beast::error_code& error) {
  return bad_request("the request is not well formed: " + error.message());
}

}  // namespace

// Parses one request straight into an IncomingRequest.
class RequestReader::Parser final : public beast::http::basic_parser<true> {
 public:
  explicit Parser(IncomingRequest& into) : into_(into) {
    header_limit(static_cast<std::uint32_t>(kHeadMax));
    body_limit(std::numeric_limits<std::uint64_t>::max());  // it depends on the route
  }

  // Parses from the front of `input` until more is needed, or the head or the body is complete.
  beast::error_code consume(std::string& input) {
    const bool in_head = !is_header_done();
    beast::error_code error;
    std::size_t at = 0;
    while (!error && at < input.size() && !(in_head ? is_header_done() : is_done())) {
      at += put(boost::asio::const_buffer(input.data() + at, input.size() - at), error);
    }
    input.erase(0, at);
    return error == beast::http::error::need_more ? beast::error_code() : error;
  }

 private:
  using Error = beast::error_code;
  using Text = beast::string_view;

  void on_request_impl(beast::http::verb, Text method, Text target, int version, Error&) override {
    into_.request.method.assign(method.data(), method.size());
    into_.target.assign(target.data(), target.size());
    into_.http_1_0 = version == 10;
  }
  void on_field_impl(beast::http::field, Text name, Text value, Error& error) override {
    if (is_header_done()) return;  // a trailer
    if (++headers_ > kHeadersMax) error = beast::http::error::header_limit;
    into_.request.headers[lower_case(name)].assign(value.data(), value.size());
  }
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(beast::http::field, Text, Text, Error&) override {}
#endif
  std::size_t on_body_impl(Text bytes, Error&) override {
    into_.request.body.append(bytes.data(), bytes.size());
    return bytes.size();
  }
  std::size_t on_chunk_body_impl(std::uint64_t, Text bytes, Error& error) override {
    return on_body_impl(bytes, error);
  }
  void on_response_impl(int, Text, int, Error&) override {}
  void on_header_impl(Error&) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>&, Error&) override {}
  void on_chunk_header_impl(std::uint64_t, Text, Error&) override {}
  void on_finish_impl(Error&) override {}

  IncomingRequest& into_;
  std::size_t headers_ = 0;
};

RequestReader::RequestReader() : parser_(std::make_unique<Parser>(current_)) {}

RequestReader::~RequestReader() = default;

void RequestReader::next() {
  // Assigning an empty string would keep the capacity.
  std::string().swap(current_.request.body);
  current_ = {};
  parser_ = std::make_unique<Parser>(current_);
  head_bytes_ = 0;
  input_.shrink_to_fit();
}

RequestReader::Progress RequestReader::fail(Response fault) {
  fault_ = std::move(fault);
  return Progress::kFailed;
}

RequestReader::Progress RequestReader::read_head() {
  // RFC 9112, 2.2: empty lines before a request are ignored.
  if (head_bytes_ == 0) input_.erase(0, input_.find_first_not_of("\r\n"));
  const std::size_t before = input_.size();
  const beast::error_code error = parser_->consume(input_);
  head_bytes_ += before - input_.size();
  const bool done = !error && parser_->is_header_done();
  if (error == beast::http::error::header_limit) return fail(head_too_large());
  if (error) return fail(malformed_request(error));
  if (head_bytes_ + (done ? 0 : input_.size()) > kHeadMax) return fail(head_too_large());
  return done ? check_head() : Progress::kNeedMore;
}

RequestReader::Progress RequestReader::check_head() {
  const auto& headers = current_.request.headers;
  // RFC 9112, 6.3: with another coding, the end of the body is unknown.
  if (const auto coding = headers.find("transfer-encoding");
      coding != headers.end() &&
      (!parser_->chunked() || !beast::iequals(coding->second, "chunked"))) {
    return fail(bad_request("the only transfer encoding that is read is chunked"));
  }
  if (const auto length = parser_->content_length()) current_.content_length = *length;
  current_.has_body = !parser_->is_done();
  current_.keep_alive = parser_->keep_alive();
  const auto expect = headers.find("expect");
  current_.expects_continue = !current_.http_1_0 && expect != headers.end() &&
                              beast::iequals(expect->second, "100-continue");
  return Progress::kDone;
}

RequestReader::Progress RequestReader::read_body(std::size_t limit) {
  // In debug builds, Beast asserts when it is given the shortest chunked body in pieces.
  constexpr std::string_view kEmptyChunkedBody = "0\r\n\r\n";
  if (parser_->chunked() && current_.request.body.empty() &&
      input_.size() < kEmptyChunkedBody.size()) {
    return Progress::kNeedMore;
  }
  if (const beast::error_code error = parser_->consume(input_)) {
    return fail(malformed_request(error));
  }
  const std::size_t size = current_.request.body.size();
  if (size > limit) return fail(body_too_large(size, limit));
  if (parser_->is_done()) return Progress::kDone;
  // What the parser leaves is an incomplete chunk header or trailer.
  return input_.size() > kHeadMax ? fail(head_too_large()) : Progress::kNeedMore;
}

Response body_too_large(std::uint64_t size, std::size_t limit) {
  return failure(413, "payload_too_large",
                 fmt::format("the body has at least {} bytes; the limit is {}", size, limit));
}

std::string_view reason_phrase(int status) {
  const beast::string_view phrase =
      beast::http::obsolete_reason(beast::http::int_to_status(static_cast<unsigned>(status)));
  return {phrase.data(), phrase.size()};
}

}  // namespace ringtail::broker::http
