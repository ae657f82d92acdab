// The certificate of some listeners. All shards get it before the first connection, and again when
// its files have changed. One that cannot be used is logged, and the last good one stays in use.
// Connections keep what they began with. Lives on shard 0.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "broker/runtime/config/config.h"
#include "broker/runtime/shard.h"
#include "broker/runtime/status.h"
#include "broker/runtime/timer.h"
#include "broker/runtime/tls/tls_reloader.h"

namespace ringtail::broker {

class ListenerCertificate {
 public:
  // `config` is a part of the node's configuration.
  ListenerCertificate(runtime::Shard& shard, std::uint16_t shards, const runtime::TlsConfig& config)
      : shard_(shard),
        shards_(shards),
        config_(config),
        reloader_(config, runtime::TlsRole::kListener,
                  [this](const runtime::TlsFiles& files) { return use(files); }) {}

  // The error names the file.
  runtime::Status load();
  // Looks whether the files have changed. If `asked`, the result is logged in any case.
  void check(bool asked);

 private:
  runtime::Status use(const runtime::TlsFiles& files);

  runtime::Shard& shard_;
  const std::uint16_t shards_;
  const runtime::TlsConfig& config_;
  runtime::TlsReloader reloader_;
  bool changed_ = false;  // by the current check()
  std::string trouble_;   // the last that was logged; empty: none
  std::unique_ptr<runtime::Timer> timer_;
};

}  // namespace ringtail::broker
