#include "broker/runtime/tls/tls_reloader.h"

#include <algorithm>
#include <ctime>
#include <map>
#include <mutex>
#include <utility>

#include "broker/runtime/config/config.h"
#include "broker/runtime/log/log.h"

namespace ringtail::runtime {

namespace {

// Reloaders live on shards and on HTTP threads, and other HTTP threads read their reports.
struct TlsReports {
  std::mutex mutex;
  std::map<const TlsReloader*, TlsInUse> by_reloader;
};

TlsReports& tls_reports() {
  static auto* const reports = new TlsReports();  // a reloader may outlive other statics
  return *reports;
}

std::vector<CertificateTimes> times_or_none(std::string_view pem) {
  auto times = certificate_times(pem);
  return times.ok() ? std::move(times).value() : std::vector<CertificateTimes>();
}

}  // namespace

std::vector<TlsInUse> tls_in_use() {
  std::vector<TlsInUse> all;
  const std::lock_guard lock(tls_reports().mutex);
  for (const auto& [reloader, report] : tls_reports().by_reloader) all.push_back(report);
  std::sort(all.begin(), all.end(),
            [](const TlsInUse& a, const TlsInUse& b) { return a.config->keys < b.config->keys; });
  return all;
}

std::int64_t tls_clock_s() { return std::time(nullptr); }

TlsReloader::TlsReloader(const TlsConfig& config, TlsRole role, Install install)
    : config_(config), role_(role), install_(std::move(install)) {}

TlsReloader::~TlsReloader() {
  const std::lock_guard lock(tls_reports().mutex);
  tls_reports().by_reloader.erase(this);
}

Status TlsReloader::reload() {
  Result<TlsFiles> files = read_tls_files(config_);
  if (files.ok()) return offer(std::move(files).value(), tls_clock_s());
  report_refusal(files.status());
  return files.status();
}

// Files are compared by content: switching a symbolic link changes neither name nor time.
Status TlsReloader::offer(TlsFiles files, std::int64_t now_s) {
  if (in_use_ == files) {
    if (refused_)
      log(LogLevel::kInfo, "tls", "{}: the files on disk are those in use again", config_.keys);
    refused_.reset();
    verdict_ = {};
  } else if (refused_ != files || now_s < refused_at_s_ || now_s >= verdict_.holds_until_s) {
    verdict_ = try_files(files, now_s);
    refused_.reset();
    if (!verdict_.status.ok()) {
      // Revocations must not wait for a refused certificate.
      if (in_use_ && in_use_->revocation_lists != files.revocation_lists) {
        TlsFiles with_new_lists = *in_use_;
        with_new_lists.revocation_lists = files.revocation_lists;
        const TlsVerdict lists = try_files(with_new_lists, now_s);
        verdict_.holds_until_s = std::min(verdict_.holds_until_s, lists.holds_until_s);
      }
      refused_ = std::move(files);
      refused_at_s_ = now_s;
    }
  }
  report_refusal(verdict_.status);
  return verdict_.status;
}

TlsVerdict TlsReloader::try_files(const TlsFiles& files, std::int64_t now_s) {
  TlsVerdict verdict;
  if (in_use_) verdict = review_tls_change(config_, role_, *in_use_, files, now_s);
  if (verdict.status.ok()) verdict.status = install_(files);
  if (!verdict.status.ok()) return verdict;
  in_use_ = files;
  if (const Status fault = review_tls_files(config_, role_, files, now_s); !fault.ok()) {
    log(LogLevel::kWarning, "tls", "{}: handshakes may fail: {}", config_.keys, fault.text());
  }
  TlsInUse report{.config = &config_,
                  .description = describe_certificate(files.certificate),
                  .certificates = times_or_none(files.certificate),
                  .authorities = times_or_none(files.authorities)};
  const std::lock_guard lock(tls_reports().mutex);
  tls_reports().by_reloader[this] = std::move(report);
  return verdict;
}

void TlsReloader::report_refusal(const Status& status) const {
  if (!in_use_) return;
  const std::lock_guard lock(tls_reports().mutex);
  tls_reports().by_reloader[this].refusal = status.text();
}

}  // namespace ringtail::runtime
