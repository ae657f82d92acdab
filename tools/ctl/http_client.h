// A blocking HTTP/1.1 client with time limits, over TCP, TLS or a Unix socket.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "broker/runtime/status.h"
#include "tools/ctl/api.h"

namespace ringtail::ctl {

// Connects at the first request and keeps the connection for as long as the server does.
class HttpClient {
 public:
  struct Server {
    std::string host = "localhost";
    std::uint16_t port = 80;
    bool tls = false;  // the certificate must name `host` and lead to an authority of this machine
    std::string socket_path = {};  // not empty: a Unix socket instead of host and port
  };
  struct Message {
    std::string method;
    std::string target;  // encoded
    std::map<std::string, std::string> headers = {};
    std::string_view body = {};
  };

  explicit HttpClient(Server server);
  ~HttpClient();

  // kTimeout: connected, but not answered within `timeout`. kUnavailable: any other failure.
  runtime::Result<Reply> send(const Message& message, std::chrono::milliseconds timeout);
  // Whether the server accepts a connection.
  bool connects();

 private:
  class Connection;

  const Server server_;
  std::unique_ptr<Connection> connection_;  // null: not connected
};

}  // namespace ringtail::ctl
