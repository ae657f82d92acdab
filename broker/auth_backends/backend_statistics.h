// What the external back ends of a node were asked, and how they answered. Thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <mutex>

#include "broker/auth/authenticator.h"
#include "broker/runtime/histogram.h"

namespace ringtail::broker {

inline constexpr std::size_t kBackendKinds = 4;  // of runtime::AuthBackendKind
inline constexpr std::array kBackendRequestKinds = {"login", "vhost", "resource", "topic"};
// By AuthVerdict::Kind.
inline constexpr std::array kBackendResults = {"allowed", "denied", "failed"};
inline constexpr std::array<std::uint64_t, 12> kBackendDurationsUs = {
    1'000,   2'500,   5'000,   10'000,    25'000,    50'000,
    100'000, 250'000, 500'000, 1'000'000, 2'500'000, 5'000'000};

struct BackendFigures {
  std::array<std::array<std::uint64_t, kBackendResults.size()>, kBackendRequestKinds.size()>
      requests{};
  runtime::Histogram<kBackendDurationsUs> durations;
  std::uint64_t waiting = 0;
  std::uint64_t cache_hits = 0;
};

class BackendStatistics {
 public:
  void count_start(const BackendRequest& request);
  void count_cache_hit(const BackendRequest& request);
  void count_end(const BackendRequest& request, AuthVerdict::Kind result,
                 std::uint64_t duration_us);

  BackendFigures figures(runtime::AuthBackendKind kind) const;

 private:
  BackendFigures& figures_for(const BackendRequest& request);

  mutable std::mutex mutex_;
  std::array<BackendFigures, kBackendKinds> figures_;
};

}  // namespace ringtail::broker
