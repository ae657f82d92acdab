// The Unix socket in a node's data directory, through which ringtailctl on the same machine speaks
// to the node without a login (docs/decisions/0019-local-socket.md): what both sides share.
#pragma once

#include <string>

#include "broker/runtime/status.h"

namespace ringtail::runtime {

inline constexpr const char* kLocalSocketName = "ctl.sock";

// Where that socket is, or is to be. On any thread; its calls do not wait.
class LocalSocketPath {
 public:
  explicit LocalSocketPath(const std::string& data_dir);
  ~LocalSocketPath();
  LocalSocketPath(const LocalSocketPath&) = delete;
  LocalSocketPath& operator=(const LocalSocketPath&) = delete;

  // The file, for people.
  const std::string& name() const { return name_; }
  // The same for sockaddr_un, which has room for 107 bytes (unix(7)); valid as long as this lives.
  const std::string& address() const { return address_; }

  // Whether a process listens there. kUnavailable says why not, or that this user may not ask.
  Status probe() const;
  // Whether the file is this user's.
  bool is_own() const;
  // A socket that listens there, not blocking, for this user and root alone; the caller closes it,
  // and has the lock of the directory. What a process that is gone has left is replaced. kBusy: one
  // listens still; kIo.
  Result<int> listen() const;

 private:
  const std::string name_;
  std::string address_;
  int directory_ = -1;  // of a long name: `address_` leads through it
};

// Whether the other end of a Unix socket is root or the user of this process.
bool peer_is_owner(int socket);

}  // namespace ringtail::runtime
