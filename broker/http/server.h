// The HTTP server: accepts connections, and answers their requests through a Router, on a few
// threads of its own. Its clients, however many or slow, cost the shards nothing but what they ask.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "broker/http/node_facts.h"
#include "broker/http/router.h"
#include "broker/runtime/status.h"

namespace ringtail::broker::http {

// Made, started and stopped by the node on its main thread.
class HttpServer {
 public:
  // `gateway` and `config` outlive it.
  HttpServer(Gateway& gateway, const runtime::Config& config);
  ~HttpServer();

  // Answers other nodes. Opens the listeners that the configuration asks for, if there are any,
  // then serves. `facts` are completed with
  // them. A port in use is kBusy; as with AMQP, a missing ::1 is passed over.
  runtime::Status start(NodeFacts facts);
  // The same while the node's app is stopped: app_control.h alone, for these users. Without any no
  // port is opened, since nobody could log in there: the LocalDoor is left.
  runtime::Status start_stopped(NodeFacts facts, std::vector<Call::UserPtr> users);
  // The metrics alone, on config.http.metrics_port and metrics_tls_port.
  runtime::Status start_metrics(NodeFacts facts);
  // Closes the listeners, ends what is going on and waits for the threads. Requests that are being
  // worked on get their answers, so the shards must still run. Idempotent.
  void stop();

  // The next client over TLS gets what the files of the certificate hold then. Any thread.
  void reload_certificate();

  // 0: not started.
  std::uint16_t first_port() const;
  // `facts` of start(), completed.
  const NodeFacts& facts() const;

 private:
  runtime::Status serve();

  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace ringtail::broker::http
