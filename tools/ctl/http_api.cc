#include "tools/ctl/http_api.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "broker/http_client/http_client.h"
#include "broker/runtime/os/local_socket.h"
#include "broker/runtime/text/base64.h"
#include "tools/ctl/named_node.h"

namespace ringtail::ctl {

using http_client::HttpClient;

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

runtime::Result<Reply> reply_of(runtime::Result<http_client::Reply> sent) {
  RT_TRY(sent.status());
  http_client::Reply& reply = sent.value();
  return Reply{reply.status, std::move(reply.body), std::move(reply.warning)};
}

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr milliseconds kPause{kPauseMs};
constexpr milliseconds kForever = std::chrono::hours(24);
// A node of this machine that hangs keeps nobody from another one for longer.
constexpr milliseconds kNameTimeout{2000};

// "http://host:port".
std::string origin_of(const Url& url) {
  return fmt::format("{}://{}:{}", url.tls ? "https" : "http",
                     url.host.find(':') == std::string::npos ? url.host : "[" + url.host + "]",
                     url.port);
}

class HttpApi final : public Api {
 public:
  HttpApi(const Ways& ways, double timeout_s) : ways_(ways), url_(ways.url.value_or(Url())) {
    if (timeout_s > 0) {
      deadline_ = Clock::now() + milliseconds(static_cast<std::int64_t>(timeout_s * 1000));
    }
    choose_way();
  }

  Result<Reply> call(const Request& request) override {
    if (std::exchange(choose_again_, false)) choose_way();
    const milliseconds left = time_left();
    if (left <= milliseconds::zero()) return timed_out();
    if (!client_) return nobody_answers("");
    Result<Reply> result = send(request);
    if (result.ok()) {
      answered_ = true;
      return result;
    }
    if (result.status().code() == Code::kTimeout &&
        (request.timeout_ms == 0 || time_left() <= milliseconds::zero())) {
      return timed_out();
    }
    if (result.status().code() == Code::kInvalid) {
      return Status(
          Code::kUnavailable,
          fmt::format("{}: {}. For a private certificate authority, name its file in SSL_CERT_FILE",
                      where(), result.status().text()));
    }
    return nobody_answers(fmt::format("\n * {}: {}", where(), result.status().text()));
  }

  bool connects(const std::string& host, std::uint16_t port) override {
    return HttpClient({.host = host.empty() ? url_.host : host, .port = port}).connects();
  }

  bool pause() override {
    const milliseconds left = time_left();
    if (left <= milliseconds::zero()) return false;
    ::poll(nullptr, 0, static_cast<int>(std::min(left, kPause).count()));
    return true;
  }

  std::string where() const override {
    if (socket_) return socket_->name();
    return ways_.url ? origin_of(url_) + url_.prefix : ways_.data_dirs.front().path;
  }
  bool local() const override { return socket_.has_value(); }
  std::string passed_over() const override { return local() ? "" : passed_over_; }

 private:
  void choose_way() {
    passed_over_.clear();
    for (const Ways::Directory& directory : ways_.data_dirs) {
      const Status status = judge(socket_.emplace(directory.path), directory.own_only);
      if (status.ok()) return use({.socket_path = socket_->address()});
      passed_over_ += "\n * " + status.text();
    }
    socket_.reset();
    client_.reset();
    if (ways_.url) use({.host = url_.host, .port = url_.port, .tls = url_.tls});
  }

  // Whether the node that is meant is behind it.
  Status judge(const runtime::LocalSocketPath& socket, bool own_only) const {
    RT_TRY(socket.probe());
    if (own_only && !socket.is_own()) {
      return {Code::kUnavailable,
              socket.name() + ": another user's; --data-dir says that it is meant"};
    }
    if (ways_.foreign_node.empty()) return {};
    const auto who = reply_of(
        HttpClient({.socket_path = socket.address()})
            .send({"GET", "/api/app"}, std::clamp(time_left() / 2, milliseconds(1), kNameTimeout)));
    if (who.ok() && name_in(who.value()) == ways_.foreign_node) return {};
    return {Code::kUnavailable, socket.name() + ": not " + ways_.foreign_node};
  }

  void use(HttpClient::Server server) { client_.emplace(std::move(server)); }

  Result<Reply> send(const Request& request) {
    const HttpClient::Message message = message_of(request);
    const auto send = [&] {
      return reply_of(client_->send(message, time_left(), milliseconds(request.timeout_ms)));
    };
    Result<Reply> result = send();
    if (result.ok() || !local() || request.method != "GET" || time_left() <= milliseconds::zero())
      return result;
    // When the app starts or stops its connections end, and the socket stays.
    return send();
  }

  milliseconds time_left() const {
    if (deadline_ == Clock::time_point::max()) return kForever;
    return std::chrono::duration_cast<milliseconds>(deadline_ - Clock::now());
  }

  Status timed_out() const {
    return {Code::kTimeout,
            fmt::format("no answer from {} in the time given by --timeout", where())};
  }

  Status nobody_answers(const std::string& last_attempt) {
    choose_again_ = !answered_;  // it may be about to start
    return {Code::kUnavailable,
            fmt::format("unable to perform an operation on the node at {}: no response.\n\n"
                        "Most common reasons for this are:\n\n"
                        " * the node is not running\n"
                        " * it uses a different data directory (set --data-dir)\n"
                        " * its management port is different or disabled (set --url "
                        "http://user:password@host:port)\n"
                        " * name resolution, the network or a firewall blocks the connection\n\n"
                        "attempted to contact:{}{}",
                        where(), passed_over(), last_attempt)};
  }

  HttpClient::Message message_of(const Request& request) const {
    HttpClient::Message out{request.method, url_.prefix + "/api/" + request.path, request.headers};
    if (request.login || !local()) {
      const auto& [user, password] = request.login.value_or(std::pair(url_.user, url_.password));
      out.headers.emplace("Authorization", "Basic " + broker::base64_encode(user + ":" + password));
    }
    if (request.body) {
      out.body = *request.body;
      out.headers.emplace("Content-Type", "application/json");
    }
    return out;
  }

  const Ways ways_;
  const Url url_;
  std::optional<runtime::LocalSocketPath> socket_;  // none: `client_` leads to `url_`
  std::optional<HttpClient> client_;                // none: there is no way at present
  std::string passed_over_;
  bool answered_ = false;
  bool choose_again_ = false;
  Clock::time_point deadline_ = Clock::time_point::max();
};

}  // namespace

std::unique_ptr<Api> make_http_api(const Ways& ways, double timeout_s) {
  return std::make_unique<HttpApi>(ways, timeout_s);
}

}  // namespace ringtail::ctl
