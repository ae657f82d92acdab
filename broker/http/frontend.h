// Accepts HTTP connections on some listening sockets and serves them, with one thread for all I/O
// and a few workers. It bounds the number of connections and the memory of their answers.
#pragma once

#include <cstddef>
#include <list>
#include <thread>
#include <vector>

#include "broker/http/transport/certificate.h"
#include "broker/http/transport/http_connection.h"

namespace ringtail::broker::http {

// Started and stopped by its owner's thread, once. All else happens on its own threads.
class Frontend {
 public:
  // The socket and the certificate are borrowed until join() has returned.
  struct Endpoint {
    int socket = -1;
    Certificate* certificate = nullptr;  // null: no TLS
    bool local = false;                  // the Unix socket
  };

  // `responder` outlives it.
  explicit Frontend(const Responder& responder) : services_{.responder = responder} {}
  ~Frontend() { join(); }

  runtime::Status start(const std::vector<Endpoint>& endpoints, std::size_t workers);
  // Stops accepting and winds the connections down, without waiting.
  void stop();
  // Stops, and waits until every connection has ended.
  void join();

 private:
  bool accept(const Endpoint& endpoint);
  void serve(int socket, const Endpoint& endpoint);
  bool abort_least_active(bool with_large_answer);

  ConnectionServices services_;
  std::list<HttpConnection> connections_;
  bool draining_ = false;  // the loop has seen stop()
  std::thread io_thread_;
  std::vector<std::thread> worker_threads_;
};

}  // namespace ringtail::broker::http
