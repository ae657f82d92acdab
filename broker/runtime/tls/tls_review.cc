#include "broker/runtime/tls/tls_review.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "broker/runtime/config/config.h"
#include "broker/runtime/tls/tls_certificate.h"
#include "broker/runtime/tls/tls_pem.h"

namespace ringtail::runtime {

namespace {

template <typename T>
std::vector<Owned<T>> parsed_or_none(Result<std::vector<Owned<T>>> parsed) {
  return parsed.ok() ? std::move(parsed).value() : std::vector<Owned<T>>();
}

std::string quoted_subject(const X509* certificate) {
  return "'" + distinguished_name(X509_get_subject_name(certificate)) + "'";
}

bool has_signed(X509* issuer, X509* certificate) {
  return X509_check_issued(issuer, certificate) == X509_V_OK &&
         X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
}

bool is_self_issued(const X509* certificate) {
  return X509_NAME_cmp(X509_get_subject_name(certificate), X509_get_issuer_name(certificate)) == 0;
}

// One set of files at one time.
class FileReview {
 public:
  enum Part : std::uint8_t { kOwn, kChain, kAuthorities, kLists, kParts };

  FileReview(const TlsConfig& config, TlsRole role, const TlsFiles& files, std::int64_t now_s)
      : config_(config),
        role_(role),
        now_s_(now_s),
        chain_(parsed_or_none(read_certificates(files.certificate, ""))),
        authorities_(parsed_or_none(read_certificates(files.authorities, ""))) {
    if (!chain_.empty()) {
      faults_[kOwn] = in_certificate_file(own_fault());
      faults_[kChain] = in_certificate_file(role == TlsRole::kLink ? link_fault() : chain_fault());
    }
    if (config.verify_peer) {
      faults_[kAuthorities] = authorities_fault();
      faults_[kLists] = lists_fault(files.revocation_lists);
    }
    ERR_clear_error();
  }

  const std::array<Status, kParts>& faults() const { return faults_; }
  // When the next period of validity that was looked at begins or ends.
  std::int64_t holds_until_s() const { return holds_until_s_; }

  // A missing issuer is usually a root that clients have. `earlier` can show that it is not.
  Status dropped_issuer(FileReview& earlier) {
    if (chain_.empty() || is_self_issued(own()) || issuer_of(own()) != nullptr) return {};
    const X509* const issuer = earlier.issuer_of(own());
    ERR_clear_error();
    if (issuer == nullptr || is_self_issued(issuer)) return {};
    return in_certificate_file(
        fmt::format("the intermediate certificate {} is missing", quoted_subject(issuer)));
  }

 private:
  X509* own() const { return chain_.front().get(); }

  Status in_certificate_file(const std::string& fault) const {
    if (fault.empty()) return {};
    return {Code::kInvalid, fmt::format("certificate file '{}': {}", config_.cert_file, fault)};
  }

  // A null time counts as not reached.
  bool reached(const ASN1_TIME* time) {
    std::int64_t seconds = 0;
    if (time == nullptr || !seconds_of(time, seconds)) return false;
    if (seconds > now_s_) holds_until_s_ = std::min(holds_until_s_, seconds);
    return seconds <= now_s_;
  }

  // Here and below, an empty text means that there is no fault.
  std::string period_fault(const ASN1_TIME* begin, const ASN1_TIME* end) {
    if (!reached(begin)) return "is not valid before " + time_text(begin);
    return reached(end) ? "expired at " + time_text(end) : "";
  }

  std::string time_fault(const X509* certificate) {
    const std::string fault =
        period_fault(X509_get0_notBefore(certificate), X509_get0_notAfter(certificate));
    return fault.empty() ? "" : "the certificate " + quoted_subject(certificate) + " " + fault;
  }

  std::string own_fault() {
    if (std::string fault = time_fault(own()); !fault.empty()) return fault;
    const auto lacks = [this](int purpose) { return X509_check_purpose(own(), purpose, 0) != 1; };
    const bool no_server = lacks(X509_PURPOSE_SSL_SERVER);
    if (!no_server && (role_ != TlsRole::kLink || !lacks(X509_PURPOSE_SSL_CLIENT))) return "";
    return fmt::format("the key usage of the certificate {} does not allow a TLS {}",
                       quoted_subject(own()), no_server ? "server" : "client");
  }

  // Prefers one that is valid now. Null: neither file has it.
  X509* issuer_of(X509* certificate) {
    X509* found = nullptr;
    for (const auto* file : {&authorities_, &chain_}) {
      for (const Owned<X509>& candidate : *file) {
        if (!has_signed(candidate.get(), certificate)) continue;
        found = candidate.get();
        if (time_fault(found).empty()) return found;
      }
    }
    return found;
  }

  // Clients have their own copy of the root, so only the certificates below it count.
  std::string chain_fault() {
    if (is_self_issued(own())) return "";
    X509* issuer = issuer_of(own());
    if (issuer == nullptr && chain_.size() > 1) {
      return fmt::format("none of the certificates after {} has signed it", quoted_subject(own()));
    }
    // Authorities that have signed each other form a cycle.
    for (std::size_t left = chain_.size() + authorities_.size();
         left > 0 && issuer != nullptr && !is_self_issued(issuer); --left) {
      if (std::string fault = time_fault(issuer); !fault.empty()) return fault;
      issuer = issuer_of(issuer);
    }
    return "";
  }

  // Verifies the certificate as another node with the same authorities does.
  std::string link_fault() {
    if (authorities_.empty()) return "";
    const Owned<X509_STORE> store(X509_STORE_new());
    const Owned<STACK_OF(X509)> sent(sk_X509_new_null());
    const Owned<X509_STORE_CTX> verifier(X509_STORE_CTX_new());
    RT_CHECK(store != nullptr && sent != nullptr && verifier != nullptr, "out of memory");
    for (const Owned<X509>& one : authorities_) X509_STORE_add_cert(store.get(), one.get());
    for (const Owned<X509>& one : chain_) {
      sk_X509_push(sent.get(), one.get());
      time_fault(one.get());  // for holds_until_s_
    }
    const int ready = X509_STORE_CTX_init(verifier.get(), store.get(), own(), sent.get());
    RT_CHECK(ready == 1, "out of memory");
    X509_STORE_CTX_set_time(verifier.get(), 0, now_s_);
    X509_STORE_CTX_set_depth(verifier.get(), static_cast<int>(config_.depth));
    if (X509_verify_cert(verifier.get()) == 1) return "";
    return fmt::format("the authorities in '{}' do not verify the certificate {}: {}",
                       config_.ca_file, quoted_subject(own()),
                       X509_verify_cert_error_string(X509_STORE_CTX_get_error(verifier.get())));
  }

  Status authorities_fault() {
    bool any_valid = false;
    for (const Owned<X509>& one : authorities_) any_valid |= time_fault(one.get()).empty();
    if (any_valid || authorities_.empty()) return {};
    return {Code::kInvalid,
            fmt::format("certificate authorities file '{}': no authority is valid: {}",
                        config_.ca_file, time_fault(authorities_.front().get()))};
  }

  Status lists_fault(const std::string& pem) {
    std::string fault;
    for (const Owned<X509_CRL>& list : parsed_or_none(read_crls(pem, ""))) {
      const bool may_expire = config_.crl_check == CrlCheck::kBestEffort;
      fault = period_fault(X509_CRL_get0_lastUpdate(list.get()),
                           may_expire ? nullptr : X509_CRL_get0_nextUpdate(list.get()));
      if (fault.empty()) return {};
    }
    if (fault.empty()) return {};
    return {Code::kInvalid,
            fmt::format("{}.crl_sources: no revocation list is current: the last one {}",
                        config_.keys, fault)};
  }

  const TlsConfig& config_;
  const TlsRole role_;
  const std::int64_t now_s_;
  const std::vector<Owned<X509>> chain_;
  const std::vector<Owned<X509>> authorities_;
  std::int64_t holds_until_s_ = TlsVerdict().holds_until_s;
  std::array<Status, kParts> faults_;
};

}  // namespace

Status review_tls_files(const TlsConfig& config, TlsRole role, const TlsFiles& files,
                        std::int64_t now_s) {
  const FileReview review(config, role, files, now_s);
  for (const Status& fault : review.faults()) RT_TRY(fault);
  return {};
}

TlsVerdict review_tls_change(const TlsConfig& config, TlsRole role, const TlsFiles& in_use,
                             const TlsFiles& offered, std::int64_t now_s) {
  FileReview before(config, role, in_use, now_s);
  FileReview after(config, role, offered, now_s);
  auto faults = after.faults();
  if (faults[FileReview::kChain].ok()) faults[FileReview::kChain] = after.dropped_issuer(before);
  // The chain of an expired certificate is not worth keeping.
  if (!before.faults()[FileReview::kOwn].ok()) faults[FileReview::kChain] = {};
  TlsVerdict verdict;
  verdict.holds_until_s = std::min(before.holds_until_s(), after.holds_until_s());
  for (std::size_t part = 0; part < faults.size() && verdict.status.ok(); ++part) {
    if (before.faults()[part].ok()) verdict.status = faults[part];
  }
  return verdict;
}

}  // namespace ringtail::runtime
