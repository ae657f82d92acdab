#include "broker/http/frontend.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <iterator>
#include <system_error>
#include <utility>

#include "broker/runtime/limits.h"
#include "broker/runtime/os/descriptors.h"
#include "broker/runtime/os/local_socket.h"
#include "broker/runtime/os/signals_blocked.h"

namespace ringtail::broker::http {

namespace {

ClientAddress client_address_of(const sockaddr_storage& address) {
  if (address.ss_family == AF_UNIX) return {"localhost", true, true};
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (address.ss_family == AF_INET6) {
    const in6_addr& six = reinterpret_cast<const sockaddr_in6&>(address).sin6_addr;
    inet_ntop(AF_INET6, &six, text.data(), text.size());
    return {text.data(),
            IN6_IS_ADDR_LOOPBACK(&six) || (IN6_IS_ADDR_V4MAPPED(&six) && six.s6_addr[12] == 127)};
  }
  const in_addr& four = reinterpret_cast<const sockaddr_in&>(address).sin_addr;
  inet_ntop(AF_INET, &four, text.data(), text.size());
  return {text.data(), ntohl(four.s_addr) >> 24 == 127};
}

std::size_t connection_limit() {
  return std::clamp<std::size_t>(runtime::descriptors_for_clients() / kDescriptorShare, kThreads,
                                 kConnectionsMax);
}

}  // namespace

runtime::Status Frontend::start(const std::vector<Endpoint>& endpoints, std::size_t workers) {
  auto loop = EventLoop::create();
  RT_TRY(loop.status());
  services_.loop = std::move(loop).value();
  services_.answers_exceeded = [this] {
    while (services_.answers.exceeded() && abort_least_active(true)) {
    }
  };
  for (const Endpoint& endpoint : endpoints) {
    RT_TRY(services_.loop->listen(endpoint.socket, [this, endpoint] { return accept(endpoint); }));
    if (endpoint.certificate == nullptr) continue;
    // Metrics report the certificate in use, so a renewal must not wait for a client.
    services_.loop->repeat(runtime::kTlsFilesCheckMs,
                           [certificate = endpoint.certificate] { certificate->current(); });
  }
  const runtime::SignalsBlocked blocked;  // signals belong to the main thread
  try {
    while (worker_threads_.size() < workers) {
      worker_threads_.emplace_back([this] { services_.workers.work(); });
    }
    io_thread_ = std::thread([this] { services_.loop->run(); });
  } catch (const std::system_error& error) {
    return {runtime::Code::kUnavailable,
            std::string("cannot start an HTTP thread: ") + error.what()};
  }
  return {};
}

void Frontend::stop() {
  if (services_.stopping.exchange(true) || !io_thread_.joinable()) return;
  services_.loop->post([this] {
    draining_ = true;
    services_.loop->stop_listening();
    for (HttpConnection& connection : connections_) connection.wind_down();
    if (connections_.empty()) services_.loop->release();
  });
}

void Frontend::join() {
  stop();
  if (io_thread_.joinable()) io_thread_.join();
  services_.workers.close();
  for (std::thread& thread : worker_threads_) thread.join();
  worker_threads_.clear();
}

// False: there is no room at present.
bool Frontend::accept(const Endpoint& endpoint) {
  if (services_.stopping) return false;
  if (connections_.size() >= connection_limit() && !abort_least_active(false)) return false;
  // The operator gets in even when clients have taken all descriptors that are meant for them.
  const int socket = endpoint.local ? ::accept4(endpoint.socket, nullptr, nullptr, SOCK_CLOEXEC)
                                    : runtime::accept_client(endpoint.socket, SOCK_CLOEXEC);
  if (socket < 0) return errno != EMFILE && errno != ENFILE && errno != ENOBUFS && errno != ENOMEM;
  serve(socket, endpoint);
  return true;
}

void Frontend::serve(int socket, const Endpoint& endpoint) {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  // The mode of the socket's file admits the same users, but a volume's mounter may change it.
  if (::getpeername(socket, reinterpret_cast<sockaddr*>(&address), &size) != 0 ||
      (endpoint.local && !runtime::peer_is_owner(socket))) {
    ::close(socket);
    return;
  }
  auto stream = services_.loop->adopt(
      socket, address.ss_family,
      endpoint.certificate == nullptr ? runtime::TlsContext() : endpoint.certificate->current());
  if (stream == nullptr) return;
  connections_.emplace_back(services_, std::move(stream), client_address_of(address));
  connections_.back().start([this, position = std::prev(connections_.end())] {
    connections_.erase(position);
    if (draining_ && connections_.empty()) services_.loop->release();
  });
}

// False: no such connection waits for its client.
bool Frontend::abort_least_active(bool with_large_answer) {
  HttpConnection* chosen = nullptr;
  for (HttpConnection& connection : connections_) {
    if (!connection.waits_for_client()) continue;
    if (with_large_answer && !connection.holds_large_answer()) continue;
    if (chosen == nullptr || connection.last_active() < chosen->last_active()) chosen = &connection;
  }
  if (chosen != nullptr) chosen->abort();
  return chosen != nullptr;
}

}  // namespace ringtail::broker::http
