#include "broker/http_client/http_client.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>  // Boost 1.74's Asio needs it first
#include <vector>

// clang-format off
#include <boost/asio/basic_stream_socket.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/ssl/error.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/version.hpp>
// clang-format on

namespace ringtail::http_client {

namespace asio = boost::asio;
namespace beast = boost::beast;
using boost::system::error_code;
using runtime::Code;
using runtime::Status;

namespace {

using ClientClock = std::chrono::steady_clock;
using ClientProtocol = asio::generic::stream_protocol;
// A concrete executor compiles much faster than the default, polymorphic one.
using ClientSocket = asio::basic_stream_socket<ClientProtocol, asio::io_context::executor_type>;

// For an answer after the request could not be sent in full.
constexpr std::chrono::milliseconds kRefusalWait{500};
constexpr std::uint32_t kReplyHeadMax = 256 * 1024;

// Parses one response straight into a Reply.
class ReplyParser final : public beast::http::basic_parser<false> {
 public:
  ReplyParser(bool head_only, std::uint64_t body_max) {
    header_limit(kReplyHeadMax);
    body_limit(body_max);
    skip(head_only);
    eager(true);
  }

  Reply reply;

 private:
  using Text = beast::string_view;

  void on_response_impl(int status, Text, int, error_code&) override { reply.status = status; }
  void on_field_impl(beast::http::field, Text name, Text value, error_code&) override {
    if (beast::iequals(name, "X-Warning")) reply.warning.assign(value.data(), value.size());
    if (beast::iequals(name, "Location")) reply.location.assign(value.data(), value.size());
  }
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(beast::http::field, Text, Text, error_code&) override {}
#endif
  std::size_t on_body_impl(Text bytes, error_code&) override {
    reply.body.append(bytes.data(), bytes.size());
    return bytes.size();
  }
  std::size_t on_chunk_body_impl(std::uint64_t, Text bytes, error_code& error) override {
    return on_body_impl(bytes, error);
  }
  void on_request_impl(beast::http::verb, Text, Text, int, error_code&) override {}
  void on_header_impl(error_code&) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>&, error_code&) override {}
  void on_chunk_header_impl(std::uint64_t, Text, error_code&) override {}
  void on_finish_impl(error_code&) override {}
};

// Some servers omit the space after the status code if they give no reason. The parser needs it.
void complete_status_line(std::string& input) {
  constexpr std::size_t kEnd = std::string_view("HTTP/1.1 200").size();
  if (input.starts_with("HTTP/") && input.size() > kEnd && input[kEnd] == '\r') {
    input.insert(kEnd, 1, ' ');
  }
}

std::string request_head(const HttpClient::Server& server, const HttpClient::Message& message) {
  const bool ipv6 = server.host.find(':') != std::string::npos;
  std::string host = ipv6 ? "[" + server.host + "]" : server.host;
  if (server.port != (server.tls ? 443 : 80)) host += fmt::format(":{}", server.port);
  std::string head = fmt::format("{} {} HTTP/1.1\r\nHost: {}\r\nAccept: */*\r\nUser-Agent: {}\r\n",
                                 message.method, message.target, host, server.user_agent);
  for (auto [name, value] : message.headers) {
    // A header's value cannot contain control characters.
    std::replace_if(
        value.begin(), value.end(),
        [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }, ' ');
    head += fmt::format("{}: {}\r\n", name, value);
  }
  if (!message.body.empty() || message.method != "GET") {
    head += fmt::format("Content-Length: {}\r\n", message.body.size());
  }
  return head + "\r\n";
}

}  // namespace

// One connection. Each function runs the event loop until its work is done or the deadline comes.
class HttpClient::Connection {
 public:
  void set_deadline(ClientClock::time_point deadline, std::chrono::milliseconds silence = {}) {
    deadline_ = final_deadline_ = deadline;
    silence_ = silence;
    note_progress();
  }

  // Tries each address of the host.
  Status open(const Server& server) {
    for (const ClientProtocol::endpoint& endpoint : endpoints_of(server)) {
      socket_.close(result_.error);
      socket_.async_connect(endpoint, handler());
      if (await(std::min(deadline_, ClientClock::now() + server.connect_timeout))) continue;
      if (server.socket_path.empty()) socket_.set_option(asio::ip::tcp::no_delay(true));
      return server.tls ? start_tls(server) : Status();
    }
    return {Code::kUnavailable, "no connection"};
  }

  // Between requests, a connection is readable only if the server has closed it.
  bool is_reusable() {
    pollfd socket{socket_.native_handle(), POLLIN, 0};
    return keep_alive_ && input_.empty() && ::poll(&socket, 1, 0) == 0;
  }

  runtime::Result<Reply> exchange(const Server& server, const Message& message) {
    const std::string head = request_head(server, message);
    // A server that refuses a request may answer, and close, before it has read all of it.
    const bool written = write(head) && write(message.body);
    const auto until =
        written ? final_deadline_ : std::min(deadline_, ClientClock::now() + kRefusalWait);
    while (true) {
      ReplyParser parser(message.method == "HEAD", server.body_max);
      if (const error_code error = read(parser, until)) {
        return written ? failure("reading the answer", error)
                       : failure("sending the request", asio::error::broken_pipe);
      }
      keep_alive_ = written && parser.keep_alive();
      if (parser.reply.status >= 200) return std::move(parser.reply);
    }
  }

 private:
  struct Outcome {
    error_code error;
    std::size_t bytes = 0;
  };
  // One type for all operations, so that their templates are instantiated once.
  struct Handler {
    Outcome* outcome;
    void operator()(const error_code& error, std::size_t bytes = 0) const {
      *outcome = {error, bytes};
    }
  };

  Handler handler() { return {&result_}; }

  void note_progress() {
    if (silence_.count() > 0) deadline_ = std::min(final_deadline_, ClientClock::now() + silence_);
  }

  error_code await(ClientClock::time_point deadline) {
    context_.restart();
    context_.run_until(deadline);
    if (context_.stopped()) return result_.error;
    socket_.close(result_.error);
    context_.run();
    return asio::error::timed_out;
  }

  Status failure(std::string_view step, const error_code& error) const {
    return {ClientClock::now() >= deadline_ ? Code::kTimeout : Code::kUnavailable,
            fmt::format("{} failed: {}", step, error.message())};
  }

  std::vector<ClientProtocol::endpoint> endpoints_of(const Server& server) {
    if (!server.socket_path.empty()) {
      return {asio::local::stream_protocol::endpoint(server.socket_path)};
    }
    using Resolver = asio::ip::basic_resolver<asio::ip::tcp, asio::io_context::executor_type>;
    Resolver resolver(context_.get_executor());
    std::vector<ClientProtocol::endpoint> endpoints;
    for (const auto& entry : resolver.resolve(server.host, std::to_string(server.port),
                                              Resolver::numeric_service, result_.error)) {
      endpoints.emplace_back(entry.endpoint());
    }
    return endpoints;
  }

  Status start_tls(const Server& server) {
    const std::string& host = server.host;
    const runtime::ClientTlsConfig& options = server.tls_options;
    asio::ssl::context context(asio::ssl::context::tls_client);
    options.ca_file.empty() ? context.set_default_verify_paths()
                            : context.load_verify_file(options.ca_file);
    context.set_verify_mode(options.verify ? asio::ssl::verify_peer : asio::ssl::verify_none);
    if (!options.cert_file.empty()) {
      // An encrypted key must fail, not prompt on the terminal.
      SSL_CTX_set_default_passwd_cb(context.native_handle(),
                                    [](char*, int, int, void*) { return 0; });
      context.use_certificate_chain_file(options.cert_file);
      context.use_private_key_file(options.key_file, asio::ssl::context::pem);
    }
    SSL* const session = tls_.emplace(socket_, context).native_handle();
    SSL_set_min_proto_version(session, TLS1_2_VERSION);
    const bool is_address =
        X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(session), host.c_str()) == 1;
    if (!is_address && (SSL_set1_host(session, host.c_str()) != 1 ||
                        SSL_set_tlsext_host_name(session, host.c_str()) != 1)) {
      return {Code::kUnavailable, "the host name cannot be used with TLS"};
    }
    tls_->async_handshake(asio::ssl::stream_base::client, handler());
    const error_code error =
        await(std::min(deadline_, ClientClock::now() + server.connect_timeout));
    if (const long verdict = SSL_get_verify_result(session);
        options.verify && verdict != X509_V_OK) {
      return {Code::kInvalid, fmt::format("the server's certificate is refused: {}",
                                          X509_verify_cert_error_string(verdict))};
    }
    return error ? failure("the TLS handshake", error) : Status();
  }

  bool write(std::string_view bytes) {
    for (; !bytes.empty(); bytes.remove_prefix(result_.bytes)) {
      const auto from = asio::buffer(bytes.data(), bytes.size());
      tls_ ? tls_->async_write_some(from, handler()) : socket_.async_write_some(from, handler());
      if (await(deadline_)) return false;
      note_progress();
    }
    return true;
  }

  error_code read(ReplyParser& parser, ClientClock::time_point until) {
    while (true) {
      error_code error;
      if (!parser.is_header_done()) complete_status_line(input_);
      if (!input_.empty()) {
        input_.erase(0, parser.put(asio::const_buffer(input_.data(), input_.size()), error));
      }
      if (error && error != beast::http::error::need_more) return error;
      if (parser.is_done()) return {};
      const auto into = asio::buffer(buffer_.data(), buffer_.size());
      tls_ ? tls_->async_read_some(into, handler()) : socket_.async_read_some(into, handler());
      error = await(std::min(until, deadline_));
      // An answer without a length ends with the connection. Many servers send no close_notify.
      const bool closed = error == asio::error::eof || error == asio::ssl::error::stream_truncated;
      if (closed && parser.is_header_done()) parser.put_eof(error);
      if (error || parser.is_done()) return error;
      input_.append(buffer_.data(), result_.bytes);
      note_progress();
    }
  }

  asio::io_context context_{1};
  ClientSocket socket_{context_.get_executor()};
  std::optional<asio::ssl::stream<ClientSocket&>> tls_;
  ClientClock::time_point deadline_;  // progress moves it towards the final one
  ClientClock::time_point final_deadline_;
  std::chrono::milliseconds silence_{};
  Outcome result_;
  std::array<char, std::size_t{64} * 1024> buffer_{};
  std::string input_;  // received and not yet parsed
  bool keep_alive_ = false;
};

HttpClient::HttpClient(Server server) : server_(std::move(server)) {}

HttpClient::~HttpClient() = default;

runtime::Result<Reply> HttpClient::send(const Message& message, std::chrono::milliseconds timeout,
                                        std::chrono::milliseconds silence) {
  try {
    // It is kept only after a complete exchange.
    std::unique_ptr<Connection> connection = std::move(connection_);
    const bool reused = connection != nullptr && connection->is_reusable();
    if (!reused) connection = std::make_unique<Connection>();
    connection->set_deadline(ClientClock::now() + timeout, silence);
    if (!reused) RT_TRY(connection->open(server_));
    auto reply = connection->exchange(server_, message);
    if (reply.ok()) connection_ = std::move(connection);
    return reply;
  } catch (const boost::system::system_error& error) {
    return Status(Code::kUnavailable, error.what());
  }
}

bool HttpClient::connects() {
  try {
    const auto connection = std::make_unique<Connection>();
    connection->set_deadline(ClientClock::time_point::max());
    return connection->open(server_).ok();
  } catch (const boost::system::system_error&) {
    return false;
  }
}

}  // namespace ringtail::http_client
