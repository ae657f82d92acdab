// One HTTP connection: reads a request, has a worker answer it, writes the answer, and repeats.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "broker/http/responder.h"
#include "broker/http/transport/buffer_budget.h"
#include "broker/http/transport/event_loop.h"
#include "broker/http/transport/worker_pool.h"

namespace ringtail::broker::http {

// What the connections of one Frontend share. Workers use the first four members only.
struct ConnectionServices {
  const Responder& responder;
  std::unique_ptr<EventLoop> loop = {};
  WorkerPool workers = {};
  std::atomic<bool> stopping = false;
  BufferBudget bodies{kBufferedBodiesMax};
  BufferBudget answers{kBufferedAnswersMax};
  std::function<void()> answers_exceeded = {};
};

struct ClientAddress {
  std::string host;  // numeric
  bool loopback = false;
  bool local = false;  // as Request::local
};

// Lives on its loop's thread. From start() until `ended` is called it always has exactly one
// operation pending, on the stream or on a worker. A worker has the request to itself meanwhile.
class HttpConnection {
 public:
  using Clock = std::chrono::steady_clock;

  HttpConnection(ConnectionServices& services, std::unique_ptr<ClientStream> stream,
                 ClientAddress address);

  // `ended` may destroy the connection, and is never called inside one of these functions.
  void start(std::function<void()> ended);
  // Closes the socket now. Only while waits_for_client().
  void abort();
  // The server stops: a request whose head was read still gets its answer, if the client is quick.
  void wind_down();

  bool waits_for_client() const { return state_ != State::kWorking && state_ != State::kAborted; }
  bool holds_large_answer() const { return BufferBudget::counts(answer_bytes_); }
  Clock::time_point last_active() const { return last_active_; }

 private:
  enum class State : std::uint8_t { kIdle, kHead, kWorking, kBody, kAnswer, kLingering, kAborted };
  using Step = void (HttpConnection::*)();
  static constexpr std::size_t kReadBytes = std::size_t{16} * 1024;

  void transition(State to);
  void arm_timeout();
  void note_progress(std::size_t bytes);
  void receive(Step then);
  void send(std::string_view bytes, Step then);
  void on_worker(Step job, Step then);

  void read_head();
  void authorise();
  void authorised();
  void read_body();
  void start_long_job();
  void compute_answer();
  void refuse(Response response);
  void send_answer();
  void send_answer_body();
  void answer_sent();
  void discard_input();
  void release_buffers();
  void end();

  ConnectionServices& services_;
  const std::unique_ptr<ClientStream> stream_;
  const ClientAddress address_;
  std::function<void()> ended_;
  State state_ = State::kIdle;
  Clock::time_point deadline_;  // of the state
  Clock::time_point last_active_;
  int requests_left_ = kRequestsPerConnection;

  RequestReader reader_;
  Router::Begun begun_;
  bool request_complete_ = false;
  bool refused_ = false;
  bool is_long_ = false;
  Response response_;
  std::string output_;  // the head of the answer, and a small body
  std::string large_body_;
  bool keep_alive_ = false;
  std::size_t body_bytes_ = 0;  // as charged to the budgets
  std::size_t answer_bytes_ = 0;
  std::array<char, kReadBytes> read_buffer_;
};

}  // namespace ringtail::broker::http
