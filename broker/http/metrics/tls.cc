// Metrics of the certificates that the node has in use.
#include <algorithm>
#include <vector>

#include "broker/http/metrics/families.h"
#include "broker/runtime/config/config.h"
#include "broker/runtime/tls/tls_reloader.h"

namespace ringtail::broker::http {

namespace {

void add_first_expiry(MetricsText& text, const std::string& settings, const char* file,
                      const std::vector<runtime::CertificateTimes>& times) {
  if (times.empty()) return;
  std::int64_t first_s = times.front().end_s;
  for (const runtime::CertificateTimes& one : times) first_s = std::min(first_s, one.end_s);
  text.add(static_cast<double>(first_s), {{"settings", settings}, {"file", file}});
}

}  // namespace

void write_tls(MetricsText& text) {
  const std::vector<runtime::TlsInUse> all = runtime::tls_in_use();
  if (all.empty() || !text.wants("node_metrics")) return;
  text.begin_detailed("ringtail_tls_certificate_expiry_timestamp_seconds",
                      "When the first certificate of a file in use expires, in seconds since 1970; "
                      "settings is the prefix of its keys, and file is certfile or cacertfile",
                      prometheus::MetricType::Gauge);
  for (const runtime::TlsInUse& one : all) {
    add_first_expiry(text, one.config->keys, "certfile", one.certificates);
    add_first_expiry(text, one.config->keys, "cacertfile", one.authorities);
  }
  text.begin_detailed("ringtail_tls_files_refused",
                      "1 while the TLS files on disk are unusable and earlier ones stay in use",
                      prometheus::MetricType::Gauge);
  for (const runtime::TlsInUse& one : all) {
    text.add(one.refusal.empty() ? 0 : 1, {{"settings", one.config->keys}});
  }
}

}  // namespace ringtail::broker::http
