// The `cache` back end: the latest answers of the other back ends. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <list>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>

#include "broker/auth_backends/backend.h"
#include "broker/auth_backends/salted_digest.h"

namespace ringtail::broker {

class AnswerCache {
 public:
  // About 20,000 ordinary answers.
  static constexpr std::size_t kBytesMax = std::size_t{16} * 1024 * 1024;

  explicit AnswerCache(const runtime::AuthConfig& config);

  // A salted digest, so that no password is kept.
  std::string key_of(const BackendRequest& request) const;
  std::optional<BackendReply> find(const std::string& key, Deadline now);
  // Failures are never kept. The oldest entries make room.
  void keep(const std::string& key, const BackendReply& reply, Deadline now);

 private:
  struct Entry {
    std::string key;
    BackendReply reply;
    Deadline expires;
    std::size_t bytes = 0;
  };

  static std::size_t bytes_of(const Entry& entry);
  void drop_oldest();

  const std::chrono::milliseconds ttl_;
  const bool keeps_refusals_;
  const SaltedDigest digest_;
  std::mutex mutex_;
  std::size_t bytes_ = 0;
  std::list<Entry> entries_;  // oldest first
  std::unordered_map<std::string, std::list<Entry>::iterator> by_key_;
};

}  // namespace ringtail::broker
