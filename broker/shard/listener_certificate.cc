#include "broker/shard/listener_certificate.h"

#include "broker/runtime/log/log.h"
#include "broker/shard/client_intake.h"

namespace ringtail::broker {

using runtime::log;
using runtime::LogLevel;
using runtime::Status;

Status ListenerCertificate::load() {
  RT_TRY(reloader_.reload());
  timer_ = shard_.env().timers().make([this] { check(false); });
  timer_->start(runtime::kTlsFilesCheckMs, runtime::kTlsFilesCheckMs);
  return {};
}

Status ListenerCertificate::use(const runtime::TlsFiles& files) {
  auto context = runtime::TlsContext::server(config_, files);
  RT_TRY(context.status());
  changed_ = true;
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

void ListenerCertificate::check(bool asked) {
  changed_ = false;
  const Status status = reloader_.reload();
  if (status.ok()) {
    trouble_.clear();
    if (asked && !changed_) {
      log(LogLevel::kInfo, "listener", "the TLS certificate files have not changed");
    }
  } else if (asked || status.text() != trouble_) {
    trouble_ = status.text();
    log(LogLevel::kError, "listener", "the new TLS certificate is not used, the old one stays: {}",
        status.text());
  }
}

}  // namespace ringtail::broker
