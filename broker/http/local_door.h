// Where the operator of this machine comes in: the listening end of runtime/local_socket.h.
//
// Owned by the App from the first start to the end of the process, and lent to one HTTP server
// after the other: who connects between two of them waits, and is not told that nobody is there.
#pragma once

#include <unistd.h>

#include <string>

#include "broker/runtime/os/local_socket.h"

namespace ringtail::broker::http {

class LocalDoor {
 public:
  explicit LocalDoor(const std::string& data_dir) : path_(data_dir) {}
  ~LocalDoor() {
    if (socket_ < 0) return;
    ::unlink(path_.address().c_str());
    ::close(socket_);
  }

  // Once; fails as LocalSocketPath::listen() does.
  runtime::Status open() {
    const auto listening = path_.listen();
    if (listening.ok()) socket_ = listening.value();
    return listening.status();
  }
  int socket() const { return socket_; }  // -1: it is not open
  const std::string& name() const { return path_.name(); }

 private:
  const runtime::LocalSocketPath path_;
  int socket_ = -1;
};

}  // namespace ringtail::broker::http
