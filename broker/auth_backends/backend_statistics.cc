#include "broker/auth_backends/backend_statistics.h"

namespace ringtail::broker {

namespace {

// Its index in kBackendRequestKinds.
std::size_t backend_request_kind(const BackendRequest& request) {
  if (!request.question) return 0;
  if (request.question->about == AccessQuestion::About::kVhost) return 1;
  return request.question->about == AccessQuestion::About::kTopic ? 3 : 2;
}

}  // namespace

BackendFigures& BackendStatistics::figures_for(const BackendRequest& request) {
  return figures_[static_cast<std::size_t>(request.source.kind)];
}

void BackendStatistics::count_start(const BackendRequest& request) {
  const std::lock_guard lock(mutex_);
  ++figures_for(request).waiting;
}

void BackendStatistics::count_cache_hit(const BackendRequest& request) {
  const std::lock_guard lock(mutex_);
  ++figures_for(request).cache_hits;
}

void BackendStatistics::count_end(const BackendRequest& request, AuthVerdict::Kind result,
                                  std::uint64_t duration_us) {
  const std::lock_guard lock(mutex_);
  BackendFigures& own = figures_for(request);
  --own.waiting;
  ++own.requests[backend_request_kind(request)][static_cast<std::size_t>(result)];
  own.durations.add(duration_us);
}

BackendFigures BackendStatistics::figures(runtime::AuthBackendKind kind) const {
  const std::lock_guard lock(mutex_);
  return figures_[static_cast<std::size_t>(kind)];
}

}  // namespace ringtail::broker
