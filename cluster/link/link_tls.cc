#include "cluster/link/link_tls.h"

#include <utility>

#include "broker/runtime/limits.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/tls/tls_stream.h"
#include "cluster/link/link_limits.h"

namespace ringtail::cluster {

using runtime::Result;
using runtime::Status;
using runtime::Stream;
using runtime::TlsContext;
using runtime::TlsFiles;
using runtime::TlsStream;

LinkTls::LinkTls(const runtime::TlsConfig& config)
    : config_(config), reloader_(config, runtime::TlsRole::kLink, [this](const TlsFiles& files) {
        return install(files);
      }) {}

Status LinkTls::load() { return reloader_.reload(); }

Status LinkTls::use(TlsFiles files) {
  return reloader_.offer(std::move(files), runtime::tls_clock_s());
}

Status LinkTls::install(const TlsFiles& files) {
  Result<TlsContext> server = TlsContext::server(config_, files);
  RT_TRY(server.status());
  Result<TlsContext> client = TlsContext::peer(config_, files);
  RT_TRY(client.status());
  runtime::log(runtime::LogLevel::kInfo, "link", "TLS between nodes, certificate: {}",
               runtime::describe_certificate(files.certificate));
  server_.put(std::move(server).value());
  client_.put(std::move(client).value());
  return {};
}

LinkSecurity::LinkSecurity(runtime::Env& env, const Cookies& cookie, const LinkTls* tls)
    : cookie_(cookie),
      tls_(tls),
      handshakes_(env, kHandshakeTimeoutMs, runtime::kTlsHandshakesMax) {}

std::unique_ptr<Stream> LinkSecurity::dialed(std::unique_ptr<Stream> stream) {
  if (!has_tls()) return stream;
  return std::make_unique<TlsStream>(std::move(stream), tls_->client(), handshakes_,
                                     TlsStream::Side::kClient);
}

std::unique_ptr<Stream> LinkSecurity::accepted(std::unique_ptr<Stream> stream) {
  if (!has_tls()) return stream;
  return std::make_unique<TlsStream>(std::move(stream), tls_->server(), handshakes_,
                                     TlsStream::Side::kServer);
}

}  // namespace ringtail::cluster
