#include "broker/standby/standby_runner.h"

#include <fmt/format.h>

#include <utility>

#include "broker/routing/stable_hash.h"
#include "broker/runtime/log/log.h"
#include "broker/session/connection/client_connection.h"
#include "broker/session/connection/connection_set.h"
#include "broker/standby/pairing.h"
#include "broker/standby/site_server.h"
#include "broker/standby/standby_link.h"
#include "cluster/metadata/service.h"

namespace ringtail::broker::standby {

namespace {

constexpr std::uint64_t kReconcileSoonMs = 5;
constexpr std::uint64_t kReconcileAgainMs = 1000;

void log_role(const std::string& vhost, const SiteRole* before, const SiteRole& role) {
  using runtime::LogLevel;
  if (before == nullptr || before->state != role.state) {
    runtime::log(role.state == SiteState::kSuperseded ? LogLevel::kWarning : LogLevel::kInfo,
                 "standby", "vhost '{}' is {} at this site, in generation {}", vhost,
                 name_of(role.state), role.generation);
  }
  if (!role.halt.empty() && (before == nullptr || before->halt != role.halt)) {
    runtime::log(LogLevel::kError, "standby", "vhost '{}' has stopped following: {}", vhost,
                 role.halt);
  }
  const std::string& error = role.progress.error;
  if (before == nullptr || before->progress.error == error) return;
  runtime::log(error.empty() ? LogLevel::kInfo : LogLevel::kWarning, "standby", "vhost '{}': {}",
               vhost, error.empty() ? "the link to the other site works" : error);
}

}  // namespace

StandbyRunner::StandbyRunner(const SessionServices& sessions, std::uint16_t shards,
                             QueueCalls& queue_calls, runtime::TlsHandshakes& tls_handshakes,
                             decltype(Services::propose) propose)
    : definitions_(sessions.view),
      services_{sessions, queue_calls, tls_handshakes, definitions_, std::move(propose)},
      shards_(shards),
      timer_(sessions.shard.env().timers().make([this] { reconcile(); })) {
  sessions.metadata.store().add_observer(definitions_);
  sessions.metadata.store().add_observer(*this);
}

StandbyRunner::~StandbyRunner() = default;

void StandbyRunner::serve() {
  serves_ = true;
  schedule();
}

void StandbyRunner::shut_down() {
  serves_ = false;
  timer_->stop();
  owned_.clear();
}

std::unique_ptr<TunnelEnd> StandbyRunner::accept(const std::string& vhost, TunnelEnd::Send send) {
  return std::make_unique<SiteServer>(services_, vhost, std::move(send));
}

void StandbyRunner::vhost_mode_changed(const cluster::metadata::VhostRecord& vhost) {
  if (vhost.mode() == cluster::metadata::VhostMode::kServing) return;
  const auto is_client = [&vhost](const ClientConnection& one) {
    return one.vhost() == vhost.name && !one.identity().is_standby_link;
  };
  services_.sessions.connections.close_if(is_client, why_not_serving(vhost));
}

void StandbyRunner::schedule() {
  if (serves_ && !std::exchange(is_scheduled_, true)) timer_->start(kReconcileSoonMs);
}

// Rendezvous hashing, so that another node's failure or return moves few links.
bool StandbyRunner::owns(const std::string& vhost) const {
  const runtime::Shard& shard = services_.sessions.shard;
  if (reduce_hash(stable_hash(vhost), shards_) != shard.id().value) return false;
  std::optional<std::pair<std::uint64_t, runtime::NodeId>> best;
  services_.sessions.view.for_each_node([&](const auto& node) {
    const std::pair rank(stable_hash(node->name, stable_hash(vhost)), node->id);
    if (node->accepts_work() && (!best || rank.first > best->first)) best = rank;
  });
  return best && best->second == shard.node();
}

void StandbyRunner::reconcile() {
  is_scheduled_ = false;
  const std::uint64_t now_ms = services_.sessions.shard.env().clock().monotonic_ms();
  std::map<std::string, Owned> former = std::exchange(owned_, {});
  services_.sessions.view.for_each_vhost([&](const auto& vhost) {
    if (vhost->role == nullptr || !owns(vhost->name)) return;
    const SiteRole& role = *vhost->role;
    Owned& owned = owned_[vhost->name] = std::move(former[vhost->name]);
    const auto before = std::exchange(owned.role, vhost->role);
    log_role(vhost->name, before.get(), role);
    if (before == nullptr || before->revision != role.revision ||
        before->progress.switch_steps != role.progress.switch_steps) {
      owned.since_ms = now_ms;
    }
    if (before != nullptr && before->pair == role.pair && before->uri == role.uri) return;
    owned.link = role.uri.empty() ? nullptr
                                  : std::make_unique<StandbyLink>(services_, vhost->name, role.uri);
  });
  for (auto& [vhost, owned] : owned_) look_after(vhost, owned);
  if (!owned_.empty()) timer_->start(kReconcileAgainMs);
}

void StandbyRunner::look_after(const std::string& vhost, Owned& owned) {
  if (owned.is_changing) return;
  SiteRole role = *owned.role;
  const std::uint64_t waited_ms =
      services_.sessions.shard.env().clock().monotonic_ms() - owned.since_ms;
  if (role.state == SiteState::kPromoting) {
    // Repeating the state shows when every queue accepts publishes. Only then may any deliver.
    change_role(vhost, role, [this, vhost](SiteRole promoted) {
      promoted.state = SiteState::kPrimary;
      change_role(vhost, promoted);
    });
  } else if (role.state == SiteState::kDraining && waited_ms >= kDrainTimeoutMs) {
    role.state = SiteState::kPrimary;
    change_role(vhost, role);
  } else if (role.state == SiteState::kStandby && role.switch_id != 0 &&
             waited_ms >= kSwitchTimeoutMs) {
    role.switch_id = 0;
    role.switch_error = fmt::format(
        "it has made no progress for {} s: {}", kSwitchTimeoutMs / 1000,
        role.progress.error.empty() ? "the standby has not caught up" : role.progress.error);
    change_role(vhost, role);
  }
}

void StandbyRunner::change_role(const std::string& vhost, const SiteRole& role,
                                std::function<void(SiteRole)> in_force) {
  owned_.at(vhost).is_changing = true;
  auto changed = [this, vhost, role, in_force = std::move(in_force)](const auto& result) {
    const auto owned = owned_.find(vhost);
    if (owned == owned_.end()) return;
    owned->second.is_changing = false;
    if (!in_force || result.outcome != cluster::metadata::Outcome::kReplaced) return;
    SiteRole next = role;
    ++next.revision;
    in_force(std::move(next));
  };
  services_.propose(cluster::metadata::SetSiteRole{vhost, role.revision, share(role)},
                    lifeline_.guard(std::move(changed)));
}

}  // namespace ringtail::broker::standby
