// The signing keys of the issuer: those in files, and those that it publishes. Thread-safe.
//
// Published keys are fetched at the first login, when a token names an unknown key, and when they
// are older than five minutes. They stay valid while the issuer cannot be reached.
#pragma once

#include <condition_variable>
#include <map>
#include <mutex>
#include <string>

#include "broker/auth_backends/backend.h"
#include "broker/auth_backends/signing_key.h"

namespace ringtail::broker {

class KeySet {
 public:
  // `config` outlives it.
  explicit KeySet(const runtime::OAuth2Config& config) : config_(config) {}

  // Call this first.
  runtime::Status read_files();
  // kNotFound: there is no such key. Any other error: the issuer could not be asked.
  runtime::Result<SigningKey> find(const std::string& id, Deadline deadline);

 private:
  using Keys = std::map<std::string, SigningKey>;

  void refresh(std::unique_lock<std::mutex>& lock, Deadline deadline);
  runtime::Result<Keys> fetch(Deadline deadline) const;
  runtime::Result<Json> get_json(const std::string& url, bool discovery, Deadline deadline) const;

  const runtime::OAuth2Config& config_;
  Keys from_files_;
  std::mutex mutex_;
  std::condition_variable fetched_;
  Keys published_;
  bool fetching_ = false;
  runtime::Status last_fetch_;
  Deadline next_fetch_;  // the earliest, so that made-up key ids cannot flood the issuer
  Deadline stale_at_;
};

}  // namespace ringtail::broker
