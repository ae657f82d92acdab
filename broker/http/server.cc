#include "broker/http/server.h"

#include <list>
#include <system_error>
#include <thread>

#include "broker/http/app_control.h"
#include "broker/http/frontend.h"
#include "broker/http/peer_desk.h"
#include "broker/http/responder.h"
#include "broker/http/routes/routes.h"
#include "broker/http/transport/certificate.h"
#include "broker/http/transport/limits.h"
#include "broker/http/transport/listen_socket.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/os/any_port.h"
#include "broker/runtime/os/signals_blocked.h"

namespace ringtail::broker::http {

using runtime::Code;
using runtime::log;
using runtime::LogLevel;
using runtime::Status;

struct HttpServer::Impl {
  struct Port {
    std::uint16_t port;
    const char* protocol;
    const char* name;          // for the log
    Certificate* certificate;  // null: in the clear
    std::string address;       // empty: those of `bind`
  };

  Impl(Gateway& shards_gateway, const runtime::Config& node_config)
      : gateway(shards_gateway), config(node_config) {}

  Status listen();
  Status listen_for_metrics();
  Status listen(const Port& wanted);
  Status start_threads();

  Gateway& gateway;
  const runtime::Config& config;
  bool of_metrics = false;          // and of nothing else
  const runtime::HttpConfig plain;  // what they are served by: no prefix, no other origins
  bool local_only = false;
  NodeFacts facts;
  std::unique_ptr<Router> router;
  std::unique_ptr<Responder> responder;
  std::unique_ptr<PeerDesk> desk;  // null: the node is in no cluster at present
  std::vector<ListenSocket> sockets;
  std::vector<Frontend::Endpoint> endpoints;  // of `sockets`
  Certificate certificate{config.http.tls};
  Certificate metrics_certificate{config.http.metrics_tls};
  std::list<Frontend> frontends;
  std::vector<std::thread> threads;  // of `desk`
};

Status HttpServer::Impl::listen() {
  if (of_metrics) return listen_for_metrics();
  if (config.management_enabled) {
    RT_TRY(listen({config.management_port, "http", "HTTP", nullptr, config.http.address}));
  }
  if (config.http.tls_port == 0) return {};
  RT_TRY(certificate.load());
  return listen(
      {config.http.tls_port, "https", "HTTP over TLS", &certificate, config.http.tls_address});
}

Status HttpServer::Impl::listen_for_metrics() {
  const runtime::HttpConfig& http = config.http;
  if (http.metrics_enabled) {
    RT_TRY(
        listen({http.metrics_port, "http/prometheus", "metrics", nullptr, http.metrics_address}));
  }
  if (http.metrics_tls_port == 0) return {};
  if (const Status loaded = metrics_certificate.load(); !loaded.ok()) {
    if (sockets.empty()) return loaded;
    log(LogLevel::kError, "listener", "no metrics over TLS: {}", loaded.text());
    return {};
  }
  return listen({http.metrics_tls_port, "https/prometheus", "metrics over TLS",
                 &metrics_certificate, http.metrics_tls_address});
}

// With port 0 all addresses share the one that the first has got.
Status HttpServer::Impl::listen(const Port& wanted) {
  const auto addresses = wanted.address.empty() ? config.bind : std::vector{wanted.address};
  std::vector<ListenSocket> opened;
  Status skipped;
  RT_TRY(runtime::retry_for_any_port(wanted.port, [&]() -> Status {
    opened.clear();
    for (const std::string& address : addresses) {
      auto listening = ListenSocket::open(address, opened.empty() ? wanted.port : opened[0].port());
      if (listening.ok()) {
        opened.push_back(std::move(listening).value());
        continue;
      }
      if (listening.status().code() != Code::kInvalid || address != "::1") {
        return listening.status();
      }
      skipped = listening.status();
    }
    return {};
  }));
  if (!skipped.ok()) log(LogLevel::kWarning, "listener", "{}", skipped.text());
  for (ListenSocket& one : opened) {
    log(LogLevel::kInfo, "listener", "{} on {}", wanted.name, one.name());
    facts.listeners.push_back({wanted.protocol, one.address(), one.port()});
    endpoints.push_back({one.socket(), wanted.certificate});
    sockets.push_back(std::move(one));
  }
  return opened.empty() ? skipped : Status();
}

Status HttpServer::Impl::start_threads() {
  if (!endpoints.empty()) {
    const std::size_t workers = kThreads + (config.auth.uses_external() ? kAuthWaitersMax : 0);
    RT_TRY(frontends.emplace_back(*responder)
               .start(endpoints, of_metrics ? kMetricsThreads : workers));
  }
  // With threads and limits of its own, so that no client of a port can hold it up.
  const int local = of_metrics || facts.app == nullptr ? -1 : facts.app->local_socket();
  if (local >= 0) {
    RT_TRY(frontends.emplace_back(*responder).start({{local, nullptr, true}}, kLocalThreads));
  }
  const runtime::SignalsBlocked blocked;  // signals belong to the main thread
  try {
    while (desk != nullptr && threads.size() < kPeerThreads) {
      threads.emplace_back([this] { desk->work(); });
    }
  } catch (const std::system_error& error) {
    return {Code::kUnavailable, std::string("cannot start an HTTP thread: ") + error.what()};
  }
  return {};
}

HttpServer::HttpServer(Gateway& gateway, const runtime::Config& config)
    : impl_(std::make_unique<Impl>(gateway, config)) {}

HttpServer::~HttpServer() { stop(); }

Status HttpServer::start(NodeFacts facts) {
  impl_->facts = std::move(facts);
  impl_->router = std::make_unique<Router>(impl_->gateway, impl_->facts);
  add_routes(*impl_->router);
  impl_->desk = std::make_unique<PeerDesk>(impl_->gateway, *impl_->router);
  RT_TRY(impl_->desk->open());
  return serve();
}

Status HttpServer::start_stopped(NodeFacts facts, std::vector<Call::UserPtr> users) {
  impl_->facts = std::move(facts);
  impl_->router = std::make_unique<Router>(impl_->gateway, impl_->facts);
  impl_->local_only = users.empty();
  impl_->router->set_stopped(std::move(users));
  add_app_routes(*impl_->router);
  add_page_routes(*impl_->router);
  return serve();
}

Status HttpServer::start_metrics(NodeFacts facts) {
  impl_->of_metrics = true;
  impl_->facts = std::move(facts);
  impl_->router = std::make_unique<Router>(impl_->gateway, impl_->facts);
  add_metrics_routes(*impl_->router, impl_->config.http);
  return serve();
}

Status HttpServer::serve() {
  impl_->responder = std::make_unique<Responder>(
      *impl_->router, impl_->of_metrics ? impl_->plain : impl_->config.http);
  Status status = impl_->local_only ? Status() : impl_->listen();
  if (status.ok()) status = impl_->start_threads();
  if (!status.ok()) stop();
  return status;
}

void HttpServer::stop() {
  for (Frontend& frontend : impl_->frontends) frontend.stop();
  if (impl_->desk != nullptr) impl_->desk->close();
  for (std::thread& thread : impl_->threads) thread.join();
  impl_->threads.clear();
  impl_->frontends.clear();
  impl_->endpoints.clear();
  impl_->sockets.clear();
  impl_->desk.reset();
}

const NodeFacts& HttpServer::facts() const { return impl_->facts; }

std::uint16_t HttpServer::first_port() const {
  return impl_->sockets.empty() ? 0 : impl_->sockets.front().port();
}

void HttpServer::reload_certificate() {
  impl_->certificate.reload();
  impl_->metrics_certificate.reload();
}

}  // namespace ringtail::broker::http
