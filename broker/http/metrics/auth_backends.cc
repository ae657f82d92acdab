// Metrics of the LDAP, OAuth 2 and HTTP back ends.
#include <map>
#include <string>

#include "broker/auth_backends/backend_statistics.h"
#include "broker/http/metrics/families.h"
#include "broker/shard/broker_shard.h"

namespace ringtail::broker::http {

namespace {

using FiguresByBackend = std::map<std::string, BackendFigures>;

FiguresByBackend sample_auth_backends(Call& call) {
  using Kind = runtime::AuthBackendKind;
  const runtime::AuthConfig& config = call.config().auth;
  FiguresByBackend sample;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    const ExternalBackends* const backends = shard.authenticator().backends();
    for (const Kind kind : {Kind::kLdap, Kind::kOAuth2, Kind::kHttp}) {
      if (backends == nullptr || !config.uses(kind)) continue;
      sample.emplace(name_of(kind), backends->statistics().figures(kind));
    }
  });
  return sample;
}

void write_backend_requests(MetricsText& text, const FiguresByBackend& sample) {
  text.begin_detailed(
      "ringtail_auth_backend_requests_total",
      "Finished requests to an authentication back end, by kind (login, vhost, resource, topic) "
      "and result (allowed, denied, failed); checks of a token's scopes need no request",
      prometheus::MetricType::Counter);
  for (const auto& [backend, figures] : sample) {
    for (std::size_t kind = 0; kind < kBackendRequestKinds.size(); ++kind) {
      for (std::size_t result = 0; result < kBackendResults.size(); ++result) {
        text.add(static_cast<double>(figures.requests[kind][result]),
                 {{"backend", backend},
                  {"kind", kBackendRequestKinds[kind]},
                  {"result", kBackendResults[result]}});
      }
    }
  }
}

}  // namespace

void write_auth_backends(MetricsText& text, Call& call) {
  if (!call.config().auth.uses_external() || !text.wants("auth_attempt_metrics")) return;
  const FiguresByBackend sample = sample_auth_backends(call);
  write_backend_requests(text, sample);
  text.begin_detailed("ringtail_auth_backend_request_duration_seconds",
                      "Time until an authentication back end answers, queueing included",
                      prometheus::MetricType::Histogram);
  for (const auto& [backend, figures] : sample) {
    text.add_histogram(kBackendDurationsUs, figures.durations.counts, figures.durations.sum, 1e6,
                       {{"backend", backend}});
  }
  text.begin_detailed("ringtail_auth_backend_requests_waiting",
                      "Requests to an authentication back end that are queued or in progress",
                      prometheus::MetricType::Gauge);
  for (const auto& [backend, figures] : sample) {
    text.add(static_cast<double>(figures.waiting), {{"backend", backend}});
  }
  text.begin_detailed("ringtail_auth_backend_cache_hits_total",
                      "Requests to an authentication back end that the cache answered",
                      prometheus::MetricType::Counter);
  for (const auto& [backend, figures] : sample) {
    text.add(static_cast<double>(figures.cache_hits), {{"backend", backend}});
  }
}

}  // namespace ringtail::broker::http
