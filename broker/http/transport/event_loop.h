// Asynchronous sockets for the HTTP server. Boost.Asio is included by event_loop.cc alone, because
// it is slow to compile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>

#include "broker/runtime/status.h"
#include "broker/runtime/tls/tls_context.h"

namespace ringtail::broker::http {

// An accepted connection, with or without TLS. Used on its loop's thread, one operation at a time.
// It and the buffer must live until the operation's callback has run, which is never inside the
// call.
class ClientStream {
 public:
  // The bytes transferred. 0: the peer closed, the operation failed, or close() was called.
  using Done = std::function<void(std::size_t)>;

  virtual ~ClientStream() = default;
  // The first read includes the TLS handshake.
  virtual void read_some(std::span<char> buffer, Done done) = 0;
  virtual void write_some(std::string_view bytes, Done done) = 0;
  // Tells the peer that nothing more is sent. Later reads return undecrypted bytes.
  virtual void shutdown(std::function<void()> done) = 0;
  // Closes the stream after this time, unless it is called again or cancelled before.
  virtual void close_after(int milliseconds) = 0;
  virtual void cancel_close() = 0;
  virtual void close() = 0;
};

// Runs the callbacks of its streams on the thread that calls run(). It outlives its streams.
class EventLoop {
 public:
  static runtime::Result<std::unique_ptr<EventLoop>> create();
  virtual ~EventLoop() = default;

  // Returns after stop_listening(), once nothing is pending and release() has been called.
  virtual void run() = 0;
  virtual void release() = 0;
  // The only function that any thread may call.
  virtual void post(std::function<void()> task) = 0;

  // Calls `accept` whenever a connection waits at the listening socket, which stays the caller's.
  // When `accept` returns false, the next call comes after a pause.
  virtual runtime::Status listen(int socket, std::function<bool()> accept) = 0;
  virtual void stop_listening() = 0;
  // Calls `task` at this interval until stop_listening().
  virtual void repeat(std::uint64_t interval_ms, std::function<void()> task) = 0;

  // Takes ownership of a connected socket. Null, with the socket closed, if resources are lacking.
  virtual std::unique_ptr<ClientStream> adopt(int socket, int family,
                                              const runtime::TlsContext& tls) = 0;
};

}  // namespace ringtail::broker::http
