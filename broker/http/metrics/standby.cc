// Metrics of the virtual hosts that are paired with another site. They come from the metadata, so
// all nodes of a cluster report the same.
#include <algorithm>
#include <array>
#include <memory>

#include "broker/http/metrics/families.h"
#include "broker/shard/broker_shard.h"
#include "cluster/metadata/store.h"
#include "cluster/metadata/vhosts/site_role.h"

namespace ringtail::broker::http {

using cluster::metadata::SiteRole;

namespace {

struct StandbyGauge {
  const char* name;
  const char* help;
  double (*value)(const SiteRole&);
};

constexpr std::array kStandbyGauges = {
    StandbyGauge{
        "ringtail_standby_complete_timestamp_seconds",
        "The time up to which the standby is complete; 0 until it has caught up",
        [](const SiteRole& role) { return static_cast<double>(role.progress.complete_ms) / 1000; }},
    StandbyGauge{"ringtail_standby_halted",
                 "1 if this site does not follow until an operator resumes it",
                 [](const SiteRole& role) {
                   const bool superseded = role.state == cluster::metadata::SiteState::kSuperseded;
                   return superseded || !role.halt.empty() ? 1.0 : 0.0;
                 }},
    StandbyGauge{"ringtail_standby_error", "1 if an error keeps the standby from advancing",
                 [](const SiteRole& role) { return role.progress.error.empty() ? 0.0 : 1.0; }},
    StandbyGauge{
        "ringtail_standby_queues_behind", "Queues that are catching up or do not answer",
        [](const SiteRole& role) { return static_cast<double>(role.progress.queues_behind); }},
    StandbyGauge{
        "ringtail_standby_exempt_queues",
        "Queues for which the standby's time of completeness does not hold",
        [](const SiteRole& role) { return static_cast<double>(role.progress.exempt_count); }},
};

}  // namespace

void write_standbys(MetricsText& text, Call& call,
                    const std::set<std::string, std::less<>>& vhosts) {
  if (!text.wants("standby_metrics")) return;
  std::vector<std::shared_ptr<const cluster::metadata::VhostRecord>> paired;
  std::uint64_t now_ms = 0;
  call.on_shard(runtime::ShardId{0}, [&](BrokerShard& shard) {
    now_ms = shard.shard().env().clock().wall_ms();
    shard.view().for_each_vhost([&](const auto& vhost) {
      if (vhost->role == nullptr) return;
      if (vhosts.empty() || vhosts.contains(vhost->name)) paired.push_back(vhost);
    });
  });
  constexpr prometheus::MetricType kType = prometheus::MetricType::Gauge;
  text.begin_detailed("ringtail_standby_state", "1, with this site's role in the label state",
                      kType);
  for (const auto& vhost : paired) {
    text.add(1, {{"vhost", vhost->name},
                 {"state", std::string(cluster::metadata::name_of(vhost->role->state))}});
  }
  for (const StandbyGauge& gauge : kStandbyGauges) {
    text.begin_detailed(gauge.name, gauge.help, kType);
    for (const auto& vhost : paired) text.add(gauge.value(*vhost->role), {{"vhost", vhost->name}});
  }
  text.begin_detailed("ringtail_standby_lag_seconds",
                      "Age of the time up to which the standby is complete; absent until it has "
                      "caught up",
                      kType);
  for (const auto& vhost : paired) {
    const std::uint64_t complete_ms = vhost->role->progress.complete_ms;
    if (complete_ms == 0) continue;
    text.add(static_cast<double>(now_ms - std::min(now_ms, complete_ms)) / 1000,
             {{"vhost", vhost->name}});
  }
}

}  // namespace ringtail::broker::http
