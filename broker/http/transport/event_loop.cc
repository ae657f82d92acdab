#include "broker/http/transport/event_loop.h"

#include <unistd.h>

#include <chrono>
#include <list>
#include <optional>
#include <string>
#include <utility>  // Boost 1.74's Asio needs it first

// clang-format off
#include <boost/asio/basic_stream_socket.hpp>
#include <boost/asio/basic_waitable_timer.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/ssl/stream.hpp>
// clang-format on

namespace ringtail::broker::http {

namespace {

namespace asio = boost::asio;
using boost::system::error_code;

// A concrete executor compiles much faster than the default, polymorphic one.
using LoopExecutor = asio::io_context::executor_type;
using LoopSocket = asio::basic_stream_socket<asio::generic::stream_protocol, LoopExecutor>;
using LoopTimer =
    asio::basic_waitable_timer<std::chrono::steady_clock,
                               asio::wait_traits<std::chrono::steady_clock>, LoopExecutor>;

constexpr std::chrono::milliseconds kAcceptPause{100};

// One handler type for all transfers, so that each operation's templates are instantiated once.
struct TransferHandler {
  ClientStream::Done done;
  void operator()(const error_code& error, std::size_t bytes) const { done(error ? 0 : bytes); }
};

class AsioStream final : public ClientStream {
 public:
  explicit AsioStream(const LoopExecutor& executor) : socket_(executor), timer_(executor) {}
  ~AsioStream() override { AsioStream::close(); }

  LoopSocket& socket() { return socket_; }

  void use_tls(const runtime::TlsContext& tls) {
    SSL_CTX_up_ref(tls.get());  // ssl::context takes over one reference
    asio::ssl::context context(tls.get());
    tls_.emplace(socket_, context);
  }

  void read_some(std::span<char> buffer, Done done) override {
    const auto into = asio::buffer(buffer.data(), buffer.size());
    if (!tls_ || shut_down_) return socket_.async_read_some(into, TransferHandler{std::move(done)});
    if (handshake_done_) return tls_->async_read_some(into, TransferHandler{std::move(done)});
    tls_->async_handshake(asio::ssl::stream_base::server,
                          [this, buffer, done = std::move(done)](const error_code& error) {
                            if (error) return done(0);
                            handshake_done_ = true;
                            read_some(buffer, done);
                          });
  }

  void write_some(std::string_view bytes, Done done) override {
    const auto from = asio::buffer(bytes.data(), bytes.size());
    if (tls_) return tls_->async_write_some(from, TransferHandler{std::move(done)});
    socket_.async_write_some(from, TransferHandler{std::move(done)});
  }

  void shutdown(std::function<void()> done) override {
    shut_down_ = true;
    auto finish = [this, done = std::move(done)](const error_code& = {}) {
      error_code ignored;
      socket_.shutdown(asio::socket_base::shutdown_send, ignored);
      done();
    };
    if (!tls_) return asio::post(timer_.get_executor(), std::function<void()>(std::move(finish)));
    // The peer's close_notify is not awaited: a request body may still come before it.
    SSL_set_shutdown(tls_->native_handle(), SSL_RECEIVED_SHUTDOWN);
    tls_->async_shutdown(std::move(finish));
  }

  void close_after(int milliseconds) override {
    cancel_close();
    armed_ = std::make_shared<bool>();
    timer_.expires_after(std::chrono::milliseconds(milliseconds));
    timer_.async_wait([this, armed = std::weak_ptr<bool>(armed_)](const error_code&) {
      if (!armed.expired()) close();
    });
  }

  void cancel_close() override {
    armed_.reset();
    timer_.cancel();
  }

  void close() override {
    error_code ignored;
    socket_.close(ignored);
  }

 private:
  LoopSocket socket_;
  std::optional<asio::ssl::stream<LoopSocket&>> tls_;
  LoopTimer timer_;
  // Lives while the timer counts. An expired timer's callback can no longer be cancelled.
  std::shared_ptr<bool> armed_;
  bool handshake_done_ = false;
  bool shut_down_ = false;
};

class AsioLoop final : public EventLoop {
 public:
  ~AsioLoop() override { AsioLoop::stop_listening(); }

  void run() override { context_.run(); }
  void release() override { work_.reset(); }
  void post(std::function<void()> task) override {
    asio::post(context_.get_executor(), std::move(task));
  }

  runtime::Status listen(int socket, std::function<bool()> accept) override {
    Listener& listener = listeners_.emplace_back(context_.get_executor(), std::move(accept));
    error_code error;
    listener.socket.assign(asio::generic::stream_protocol(AF_UNSPEC, 0), socket, error);
    if (error) return {runtime::Code::kIo, "cannot watch an HTTP listener: " + error.message()};
    await_client(listener);
    return {};
  }

  void stop_listening() override {
    for (Listener& listener : listeners_) {
      error_code ignored;
      if (listener.socket.is_open()) listener.socket.release(ignored);
    }
    for (Repetition& repetition : repetitions_) {
      repetition.task = nullptr;
      repetition.timer.cancel();
    }
  }

  void repeat(std::uint64_t interval_ms, std::function<void()> task) override {
    repetitions_.push_back({LoopTimer(context_.get_executor()),
                            std::chrono::milliseconds(interval_ms), std::move(task)});
    await_repetition(repetitions_.back());
  }

  std::unique_ptr<ClientStream> adopt(int socket, int family,
                                      const runtime::TlsContext& tls) override {
    auto stream = std::make_unique<AsioStream>(context_.get_executor());
    error_code error;
    stream->socket().assign(asio::generic::stream_protocol(family, 0), socket, error);
    if (error) {
      ::close(socket);
      return nullptr;
    }
    try {
      if (tls) stream->use_tls(tls);
    } catch (const boost::system::system_error&) {
      return nullptr;
    }
    return stream;
  }

 private:
  struct Listener {
    Listener(const LoopExecutor& executor, std::function<bool()> on_client)
        : socket(executor), pause(executor), accept(std::move(on_client)) {}
    LoopSocket socket;
    LoopTimer pause;
    std::function<bool()> accept;
  };

  struct Repetition {
    LoopTimer timer;
    std::chrono::milliseconds interval;
    std::function<void()> task;  // null: stopped
  };

  static void await_repetition(Repetition& repetition) {
    repetition.timer.expires_after(repetition.interval);
    repetition.timer.async_wait([&repetition](const error_code&) {
      if (repetition.task == nullptr) return;
      repetition.task();
      await_repetition(repetition);
    });
  }

  static void await_client(Listener& listener) {
    if (!listener.socket.is_open()) return;
    listener.socket.async_wait(asio::socket_base::wait_read, [&listener](const error_code& error) {
      if (!listener.socket.is_open()) return;
      if (!error && listener.accept()) return await_client(listener);
      listener.pause.expires_after(kAcceptPause);
      listener.pause.async_wait([&listener](const error_code&) { await_client(listener); });
    });
  }

  asio::io_context context_{1};
  asio::executor_work_guard<LoopExecutor> work_{context_.get_executor()};
  // Makes Asio open its descriptors during construction, where a failure is caught.
  LoopTimer first_timer_{context_.get_executor()};
  std::list<Listener> listeners_;
  std::list<Repetition> repetitions_;
};

}  // namespace

runtime::Result<std::unique_ptr<EventLoop>> EventLoop::create() {
  try {
    return std::unique_ptr<EventLoop>(std::make_unique<AsioLoop>());
  } catch (const boost::system::system_error& error) {
    return runtime::Status(runtime::Code::kUnavailable,
                           std::string("cannot start the HTTP server: ") + error.what());
  }
}

}  // namespace ringtail::broker::http
