// The certificate of HTTP over TLS. Its files are checked at intervals, and when somebody connects
// after reload().
#pragma once

#include <atomic>
#include <chrono>
#include <string>

#include "broker/runtime/config/config.h"
#include "broker/runtime/tls/tls_reloader.h"

namespace ringtail::broker::http {

// Used by the thread that accepts; reload() by any.
class Certificate {
 public:
  // `config` outlives it.
  explicit Certificate(const runtime::TlsConfig& config)
      : config_(config),
        reloader_(config, runtime::TlsRole::kListener,
                  [this](const runtime::TlsFiles& files) { return use(files); }) {}

  // At the start: an error names the file and the reason.
  runtime::Status load();
  // One that cannot be used is logged, and the last good one stays.
  const runtime::TlsContext& current();
  // The next current() looks, however short ago the last look was.
  void reload() { asked_ = true; }

 private:
  runtime::Status use(const runtime::TlsFiles& files);

  const runtime::TlsConfig& config_;
  runtime::TlsContext context_;
  runtime::TlsReloader reloader_;
  std::string trouble_;  // the last that was logged; empty: none
  std::chrono::steady_clock::time_point looked_;
  std::atomic<bool> asked_ = false;
};

}  // namespace ringtail::broker::http
