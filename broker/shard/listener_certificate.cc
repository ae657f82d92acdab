#include "broker/shard/listener_certificate.h"

#include "broker/runtime/log.h"
#include "broker/shard/client_intake.h"

namespace ringtail::broker {

using runtime::log;
using runtime::LogLevel;
using runtime::Status;

Status ListenerCertificate::load() {
  runtime::Result<runtime::TlsFiles> files = runtime::read_tls_files(config_);
  RT_TRY(files.status());
  RT_TRY(use(files.value()));
  files_ = std::move(files).value();
  timer_ = shard_.env().timers().make([this] { check(false); });
  timer_->start(runtime::kTlsFilesCheckMs, runtime::kTlsFilesCheckMs);
  return {};
}

Status ListenerCertificate::use(const runtime::TlsFiles& files) {
  auto context = runtime::TlsContext::server(config_, files);
  RT_TRY(context.status());
  log(LogLevel::kInfo, "listener", "TLS certificate: {}",
      runtime::describe_certificate(files.certificate));
  // Letters keep their order: a shard has it before the first connection.
  for (std::uint16_t i = 0; i < shards_; ++i) {
    shard_.post(broker_address(shard_.node(), shard_.id()),
                broker_address(shard_.node(), runtime::ShardId{i}),
                std::make_unique<UseCertificate>(config_, context.value()));
  }
  return {};
}

// By content: a file may be another one behind the same name and time (links that are switched).
// Files are replaced one by one, so that what does not fit together may be half of a change; each
// state is tried once.
void ListenerCertificate::check(bool asked) {
  runtime::Result<runtime::TlsFiles> files = runtime::read_tls_files(config_);
  Status status = files.status();
  if (files.ok()) {
    if (files.value() == files_) {
      if (asked) log(LogLevel::kInfo, "listener", "the TLS certificate files have not changed");
      return;
    }
    files_ = files.value();
    status = use(files.value());
  }
  if (status.ok()) {
    trouble_.clear();
  } else if (asked || status.text() != trouble_) {
    trouble_ = status.text();
    log(LogLevel::kError, "listener", "the new TLS certificate is not used, the old one stays: {}",
        status.text());
  }
}

}  // namespace ringtail::broker
