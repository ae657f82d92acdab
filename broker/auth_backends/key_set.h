// The signing keys and the names of one identity provider: those in the configuration, and those
// that it publishes. Thread-safe.
//
// What it publishes is fetched at the first login, when a token names an unknown key or issuer,
// and when it is older than five minutes. It stays valid while the provider cannot be reached.
#pragma once

#include <condition_variable>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "broker/auth_backends/backend.h"
#include "broker/auth_backends/issuer_names.h"
#include "broker/auth_backends/signing_key.h"

namespace ringtail::broker {

class KeySet {
 public:
  // `config` outlives it.
  explicit KeySet(const runtime::TokenProvider& config);

  // Call this first.
  runtime::Status read_files();

  // In these two, kNotFound refuses the token. Any other error: the provider could not be asked.

  // Several keys can have one id (RFC 7517, 4.5).
  runtime::Result<std::vector<SigningKey>> find(const std::string& id, Deadline deadline);
  // `name` is the claim `iss` of a verified token, or empty.
  runtime::Status check_issuer(const std::string& name, Deadline deadline);

 private:
  using Keys = std::map<std::string, std::vector<SigningKey>>;
  struct Published {
    Keys keys;
    std::map<std::string, std::string> unusable;  // key id to the reason
    IssuerNames names;
  };

  // Fetches if that is due, or waits for a running fetch. `known`: the caller can do without.
  // An error says why `published_` may be incomplete.
  runtime::Status update(std::unique_lock<std::mutex>& lock, bool known, Deadline deadline);
  void refresh(std::unique_lock<std::mutex>& lock, Deadline deadline);
  runtime::Result<Published> fetch(Deadline deadline) const;
  runtime::Result<Json> get_json(const std::string& url, bool discovery, Deadline deadline) const;

  const runtime::TokenProvider& config_;
  Keys from_files_;
  IssuerNames configured_names_;
  std::mutex mutex_;
  std::condition_variable fetched_;
  Published published_;
  bool fetching_ = false;
  runtime::Status last_fetch_;
  Deadline next_fetch_;  // the earliest, so that made-up key ids cannot flood the issuer
  Deadline stale_at_;
};

}  // namespace ringtail::broker
