// Decides when changed TLS files replace those in use, and reports what is in use.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "broker/runtime/status.h"
#include "broker/runtime/tls/tls_context.h"
#include "broker/runtime/tls/tls_review.h"

namespace ringtail::runtime {

// What new connections of one TlsConfig get. The files on disk may differ.
struct TlsInUse {
  const TlsConfig* config = nullptr;
  std::string description = {};  // see describe_certificate()
  std::vector<CertificateTimes> certificates = {};
  std::vector<CertificateTimes> authorities = {};
  std::string refusal = {};  // why the files on disk are not in use; empty: they are
};

// One for each TlsReloader of the process that has files in use. Any thread.
std::vector<TlsInUse> tls_in_use();

// Seconds since 1970 by the clock that OpenSSL uses in handshakes, which is never simulated.
std::int64_t tls_clock_s();

// Used by one thread at a time.
class TlsReloader {
 public:
  // Makes contexts of the files and gives them to new connections. If it fails, it changes nothing.
  using Install = std::function<Status(const TlsFiles&)>;

  // `config` outlives it.
  TlsReloader(const TlsConfig& config, TlsRole role, Install install);
  ~TlsReloader();
  TlsReloader(const TlsReloader&) = delete;
  TlsReloader& operator=(const TlsReloader&) = delete;

  // Reads the files and offers them. Blocks for a moment.
  Status reload();
  // Installs the files unless they are in use or would break something that works. An error says
  // why they are not in use. The first files have nothing to break, so their faults are logged.
  Status offer(TlsFiles files, std::int64_t now_s);

 private:
  TlsVerdict try_files(const TlsFiles& files, std::int64_t now_s);
  void report_refusal(const Status& status) const;

  const TlsConfig& config_;
  const TlsRole role_;
  const Install install_;
  std::optional<TlsFiles> in_use_;
  // Parsing is slow, so refused files are tried again only when the verdict may have changed.
  std::optional<TlsFiles> refused_;
  TlsVerdict verdict_;
  std::int64_t refused_at_s_ = 0;
};

}  // namespace ringtail::runtime
