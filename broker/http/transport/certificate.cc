#include "broker/http/transport/certificate.h"

#include <utility>

#include "broker/runtime/limits.h"
#include "broker/runtime/log/log.h"

namespace ringtail::broker::http {

using runtime::log;
using runtime::LogLevel;
using runtime::Status;

Status Certificate::use(const runtime::TlsFiles& files) {
  auto context = runtime::TlsContext::server(config_, files);
  RT_TRY(context.status());
  context_ = std::move(context).value();
  log(LogLevel::kInfo, "listener", "TLS certificate of HTTP: {}",
      runtime::describe_certificate(files.certificate));
  return {};
}

Status Certificate::load() {
  looked_ = std::chrono::steady_clock::now();
  return reloader_.reload();
}

const runtime::TlsContext& Certificate::current() {
  const auto now = std::chrono::steady_clock::now();
  const bool asked = asked_.exchange(false);
  if (!asked && now - looked_ < std::chrono::milliseconds(runtime::kTlsFilesCheckMs)) {
    return context_;
  }
  looked_ = now;
  const Status status = reloader_.reload();
  if (status.ok()) {
    trouble_.clear();
  } else if (status.text() != trouble_) {
    trouble_ = status.text();
    log(LogLevel::kError, "listener",
        "the new TLS certificate of HTTP is not used, the old one stays: {}", trouble_);
  }
  return context_;
}

}  // namespace ringtail::broker::http
