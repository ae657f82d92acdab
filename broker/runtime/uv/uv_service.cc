#include "broker/runtime/uv/uv_service.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <string_view>

#include "broker/runtime/log/log.h"

namespace ringtail::runtime {

namespace {

void tell_service(std::string_view state) {
  const char* const name = std::getenv("NOTIFY_SOCKET");
  if (name == nullptr) return;
  const std::string_view path = name;
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  bool sent = false;
  if (!path.empty() && path.size() < sizeof address.sun_path) {
    std::memcpy(address.sun_path, path.data(), path.size());
    if (path.front() == '@') address.sun_path[0] = '\0';  // a name in no file system
    const int descriptor = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
    sent = sendto(descriptor, state.data(), state.size(), MSG_NOSIGNAL,
                  reinterpret_cast<const sockaddr*>(&address), length) >= 0;
    if (descriptor >= 0) close(descriptor);
  }
  if (!sent)
    log(LogLevel::kWarning, "node", "cannot send {} to the service manager at {}", state, path);
}

}  // namespace

void tell_service_ready() { tell_service("READY=1"); }
void tell_service_stopping() { tell_service("STOPPING=1"); }

}  // namespace ringtail::runtime
