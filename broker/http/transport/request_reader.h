// Turns the bytes of a connection into requests, with Boost.Beast's parser. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "broker/http/transport/message.h"

namespace ringtail::broker::http {

struct IncomingRequest {
  Request request;     // method, headers and body; the target is not yet decoded into it
  std::string target;  // as sent
  std::optional<std::uint64_t> content_length;
  bool has_body = false;
  bool expects_continue = false;
  bool keep_alive = false;
  bool http_1_0 = false;
};

// One for each connection, on one thread at a time.
class RequestReader {
 public:
  enum class Progress : std::uint8_t { kNeedMore, kDone, kFailed };

  RequestReader();
  ~RequestReader();

  void append(std::string_view bytes) { input_.append(bytes); }
  // Whether any byte of the current request has arrived.
  bool started() const { return head_bytes_ > 0 || !input_.empty(); }

  // Each consumes what has been appended, up to the end of its part of the request.
  Progress read_head();
  Progress read_body(std::size_t limit);
  // After kFailed: the answer. The connection can carry no further request.
  const Response& fault() const { return fault_; }

  IncomingRequest& current() { return current_; }
  // Drops the current request. Bytes behind it belong to the next one.
  void next();

 private:
  class Parser;

  Progress check_head();
  Progress fail(Response fault);

  IncomingRequest current_;
  std::unique_ptr<Parser> parser_;
  std::string input_;
  std::size_t head_bytes_ = 0;
  Response fault_;
};

// 413. `size` may be that of the part which has arrived.
Response body_too_large(std::uint64_t size, std::size_t limit);
// "Not Found" for 404.
std::string_view reason_phrase(int status);

}  // namespace ringtail::broker::http
