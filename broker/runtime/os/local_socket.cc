#include "broker/runtime/os/local_socket.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace ringtail::runtime {

namespace {

int new_unix_socket() { return ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0); }

// `call` is bind(2) or connect(2). False: errno says why.
template <typename Call>
bool at_unix_address(Call call, int socket, const std::string& address) {
  sockaddr_un name{};
  name.sun_family = AF_UNIX;
  address.copy(name.sun_path, sizeof name.sun_path - 1);
  return socket >= 0 && call(socket, reinterpret_cast<const sockaddr*>(&name), sizeof name) == 0;
}

}  // namespace

LocalSocketPath::LocalSocketPath(const std::string& data_dir)
    : name_(data_dir + "/" + kLocalSocketName), address_(name_) {
  if (name_.size() < sizeof(sockaddr_un::sun_path)) return;
  directory_ = ::open(data_dir.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
  address_ = fmt::format("/proc/self/fd/{}/{}", directory_, kLocalSocketName);
}

LocalSocketPath::~LocalSocketPath() {
  if (directory_ >= 0) ::close(directory_);
}

Status LocalSocketPath::probe() const {
  const int socket = new_unix_socket();
  const int error = at_unix_address(::connect, socket, address_) ? 0 : errno;
  if (socket >= 0) ::close(socket);
  if (error == 0 || error == EAGAIN) return {};  // the second: its backlog is full
  const char* why = std::strerror(error);
  if (error == EACCES) why = "only root and the node's user may use it";
  if (error == ECONNREFUSED) why = "its node does not run any more";
  return {Code::kUnavailable, fmt::format("{}: {}", name_, why)};
}

bool LocalSocketPath::is_own() const {
  struct stat file {};
  return ::stat(address_.c_str(), &file) == 0 && file.st_uid == ::geteuid();
}

Result<int> LocalSocketPath::listen() const {
  if (probe().ok()) return Status{Code::kBusy, name_ + " is in use by another node"};
  ::unlink(address_.c_str());
  const int socket = new_unix_socket();
  // Nobody can connect before listen(), so the mode is in time.
  if (at_unix_address(::bind, socket, address_) &&
      ::chmod(address_.c_str(), S_IRUSR | S_IWUSR) == 0 && ::listen(socket, SOMAXCONN) == 0) {
    return socket;
  }
  const Status failed{Code::kIo, fmt::format("{}: {}", name_, std::strerror(errno))};
  if (socket >= 0) ::close(socket);
  return failed;
}

bool peer_is_owner(int socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
         (peer.uid == 0 || peer.uid == ::geteuid());
}

}  // namespace ringtail::runtime
