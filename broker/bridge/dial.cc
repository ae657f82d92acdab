#include "broker/bridge/dial.h"

#include <string>
#include <utility>
#include <vector>

#include "broker/runtime/config/config.h"
#include "broker/runtime/tls/tls_stream.h"

namespace ringtail::broker {

namespace {

using StreamResult = runtime::Result<std::unique_ptr<runtime::Stream>>;

StreamResult with_tls(std::unique_ptr<runtime::Stream> stream, runtime::TlsHandshakes& handshakes,
                      const AmqpUri& uri) {
  const runtime::TlsConfig config{.keys = "uri",
                                  .cert_file = uri.cert_file,
                                  .key_file = uri.key_file,
                                  .key_password = uri.key_password,
                                  .ca_file = uri.ca_file,
                                  .verify_peer = uri.verify,
                                  .depth = uri.depth};
  const auto files = runtime::read_tls_files(config);
  RT_TRY(files.status());
  auto context = runtime::TlsContext::client(config, files.value());
  RT_TRY(context.status());
  return {std::make_unique<runtime::TlsStream>(std::move(stream), std::move(context).value(),
                                               handshakes, runtime::TlsStream::Side::kClient,
                                               uri.server_name)};
}

void connect_to_any(runtime::Net& net, std::vector<std::string> addresses, std::uint16_t port,
                    Dialed done) {
  const std::string first = addresses.front();
  addresses.erase(addresses.begin());
  net.connect(
      first, port,
      [&net, rest = std::move(addresses), port, done = std::move(done)](StreamResult stream) {
        stream.ok() || rest.empty() ? done(std::move(stream))
                                    : connect_to_any(net, rest, port, done);
      });
}

}  // namespace

void dial(runtime::Env& env, runtime::TlsHandshakes& handshakes, const AmqpUri& uri, Dialed done) {
  Dialed connected = [&handshakes, uri, done = std::move(done)](StreamResult stream) {
    done(stream.ok() && uri.tls ? with_tls(std::move(stream).value(), handshakes, uri)
                                : std::move(stream));
  };
  runtime::Net& net = env.net();
  net.resolve(uri.host, [&net, port = uri.port, connected = std::move(connected)](
                            runtime::Result<std::vector<std::string>> addresses) {
    addresses.ok() ? connect_to_any(net, std::move(addresses).value(), port, connected)
                   : connected(addresses.status());
  });
}

}  // namespace ringtail::broker
