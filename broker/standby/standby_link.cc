#include "broker/standby/standby_link.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/standby/local_site.h"
#include "broker/standby/operations.h"
#include "broker/standby/remote_site.h"
#include "broker/standby/replicator.h"

namespace ringtail::broker::standby {

namespace {

constexpr std::uint64_t kReconnectMinMs = 100;
constexpr std::uint64_t kReconnectMaxMs = 2000;

}  // namespace

StandbyLink::StandbyLink(const Services& services, std::string vhost, std::string uris)
    : services_(services),
      vhost_(std::move(vhost)),
      uris_(std::move(uris)),
      connect_timer_(services.sessions.shard.env().timers().make([this] { connect(); })),
      disconnect_timer_(services.sessions.shard.env().timers().make([this] { disconnect(); })) {
  connect_timer_->start(0);
}

StandbyLink::~StandbyLink() = default;

void StandbyLink::connect() {
  runtime::Env& env = services_.sessions.shard.env();
  if (!services_.sessions.holds_lease()) return connect_timer_->start(kReconnectMinMs);
  const std::vector<std::string_view> all = split_site_uris(uris_);
  const auto uri = parse_amqp_uri(all[attempts_++ % all.size()]);
  failure_.clear();
  connected_ms_ = env.clock().monotonic_ms();
  if (!uri.ok()) return fail(uri.status().text());
  shown_ = uri.value().shown;
  const auto failed = [this](const std::string& reason) { fail(reason); };
  const auto opened = [this, &env, failed] {
    local_ = std::make_unique<LocalSite>(services_, vhost_);
    replicator_ = std::make_unique<Replicator>(env, *local_, *remote_, failed);
  };
  remote_ = connect_to_site(services_, uri.value(), vhost_, {opened, failed});
}

void StandbyLink::fail(const std::string& reason) {
  if (!failure_.empty()) return;
  failure_ = fmt::format("the link to {} is down: {}", shown_, reason);
  disconnect_timer_->start(0);
}

void StandbyLink::disconnect() {
  replicator_.reset();
  remote_.reset();
  local_.reset();
  const std::uint64_t lasted_ms =
      services_.sessions.shard.env().clock().monotonic_ms() - connected_ms_;
  delay_ms_ =
      std::clamp(lasted_ms > kReconnectMaxMs ? 0 : 2 * delay_ms_, kReconnectMinMs, kReconnectMaxMs);
  connect_timer_->start(delay_ms_);

  const auto vhost = services_.sessions.view.vhost(vhost_);
  if (vhost == nullptr || vhost->role == nullptr || vhost->role->progress.error == failure_) return;
  // Each node that is tried fails with a text of its own, and one of those is enough.
  const bool is_repeated = attempts_ % split_site_uris(uris_).size() != 0 &&
                           vhost->role->progress.error.starts_with("the link to ");
  if (is_repeated) return;
  cluster::metadata::StandbyProgress progress = vhost->role->progress;
  progress.error = failure_;
  services_.propose(
      cluster::metadata::ReportStandby{vhost_, vhost->role->revision, share(progress)},
      [](const cluster::metadata::CommandResult&) {});
}

}  // namespace ringtail::broker::standby
