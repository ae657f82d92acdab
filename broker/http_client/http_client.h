// A blocking HTTP/1.1 client with time limits, over TCP, TLS or a Unix socket.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "broker/runtime/config/auth_config.h"
#include "broker/runtime/status.h"

namespace ringtail::http_client {

struct Reply {
  int status = 0;
  std::string body;
  std::string warning;        // the header X-Warning
  std::string location = {};  // the header Location
};

// Connects at the first request and keeps the connection for as long as the server does.
class HttpClient {
 public:
  struct Server {
    std::string host = "localhost";
    std::uint16_t port = 80;
    bool tls = false;
    std::string socket_path = {};  // not empty: a Unix socket instead of host and port
    runtime::ClientTlsConfig tls_options = {};
    std::chrono::milliseconds connect_timeout{5000};
    std::uint64_t body_max = UINT64_MAX;  // a longer reply is a failure
    std::string user_agent = "ringtailctl";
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
  // A `silence` above zero also limits the time in which no byte is sent or received.
  runtime::Result<Reply> send(const Message& message, std::chrono::milliseconds timeout,
                              std::chrono::milliseconds silence = {});
  // Whether the server accepts a connection.
  bool connects();

 private:
  class Connection;

  const Server server_;
  std::unique_ptr<Connection> connection_;  // null: not connected
};

}  // namespace ringtail::http_client
