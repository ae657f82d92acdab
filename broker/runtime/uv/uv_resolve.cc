#include <netdb.h>
#include <sys/socket.h>

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "broker/runtime/os/resolver.h"
#include "broker/runtime/uv/uv_error.h"
#include "broker/runtime/uv/uv_listener.h"
#include "broker/runtime/uv/uv_tcp.h"

namespace ringtail::runtime {

namespace {

using Resolved = std::function<void(Result<std::vector<std::string>>)>;

struct LookUp {
  uv_getaddrinfo_t request{};
  std::string host;
  std::vector<Resolved> waiting;
};

// The last answer for each name, shared by all loops. It is used at once and refreshed in the
// background, so that a slow name server delays only the first connection.
struct KnownHost {
  std::vector<std::string> addresses;
  std::map<uv_loop_t*, LookUp*> under_way;
};
std::mutex known_hosts_mutex;
std::map<std::string, KnownHost> known_hosts;

void on_resolved(uv_getaddrinfo_t* request, int error, addrinfo* list) noexcept {
  const std::unique_ptr<LookUp> own(static_cast<LookUp*>(request->data));
  const std::vector<std::string> addresses = numeric_addresses(list);
  uv_freeaddrinfo(list);
  {
    const std::lock_guard hold(known_hosts_mutex);
    KnownHost& known = known_hosts[own->host];
    known.under_way.erase(request->loop);
    if (error != UV_EAI_AGAIN && error != UV_ECANCELED) known.addresses = addresses;
  }
  if (error == UV_ECANCELED) return;  // the loop is ending, and so is whoever asked
  const std::string why = error != 0 ? uv_strerror(error) : "no address";
  for (const Resolved& done : own->waiting) {
    addresses.empty() ? done(Status(Code::kNotFound, "cannot resolve " + own->host + ": " + why))
                      : done(addresses);
  }
}

}  // namespace

// A look-up under way when the loop ends holds that up until the system gives its answer.
void UvNet::resolve(const std::string& host, Resolved done) {
  sockaddr_storage numeric{};
  if (parse_address(host, 0, numeric).ok()) {
    loop_.defer([host, done = std::move(done)] { done(std::vector<std::string>{host}); });
    return;
  }
  const std::lock_guard hold(known_hosts_mutex);
  KnownHost& known = known_hosts[host];
  const bool answered = !known.addresses.empty();
  if (answered) {
    loop_.defer([addresses = known.addresses, done] { done(addresses); });
    if (!known.under_way.empty()) return;
  } else if (const auto own = known.under_way.find(loop_.handle()); own != known.under_way.end()) {
    return own->second->waiting.push_back(std::move(done));
  }
  auto look_up = std::make_unique<LookUp>();
  look_up->host = host;
  if (!answered) look_up->waiting.push_back(done);
  look_up->request.data = look_up.get();
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  const int error =
      uv_getaddrinfo(loop_.handle(), &look_up->request, on_resolved, host.c_str(), nullptr, &hints);
  if (error == 0) {
    known.under_way[loop_.handle()] = look_up.release();  // on_resolved() has it
  }
  if (error == 0 || answered) return;
  const Status failed = uv_status(error, "cannot resolve " + host);
  loop_.defer([failed, done = std::move(done)] { done(failed); });
}

}  // namespace ringtail::runtime
