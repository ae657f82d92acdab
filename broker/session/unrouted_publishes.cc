#include "broker/session/unrouted_publishes.h"

#include <string_view>
#include <utility>

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kUnroutedCheckMs = 20;

}  // namespace

UnroutedPublishes::UnroutedPublishes(const SessionContext& context, QueueClient& queues,
                                     Confirms& confirms)
    : context_(context),
      queues_(queues),
      confirms_(confirms),
      timer_(context.services.shard.env().timers().make([this] { check(); })) {}

void UnroutedPublishes::add(PublishId id, queue::MessageRef message, ExtraKeys keys) {
  if (bytes_ >= kBytesMax || context_.services.queues.peers.is_cut_off()) {
    return confirms_.settle(id, true);
  }
  if (waiting_.empty()) timer_->start(kUnroutedCheckMs);
  bytes_ += message->footprint();
  waiting_.push_back({id, std::move(message), std::move(keys)});
}

bool UnroutedPublishes::is_routable(const Waiting& publish) const {
  const SessionServices& services = context_.services;
  const queue::Message& message = *publish.message;
  const Exchange* exchange = services.routes.find(context_.connection.vhost(), message.exchange());
  if (exchange == nullptr) return false;
  const std::string_view key =
      publish.keys.full_key.empty() ? message.routing_key() : publish.keys.full_key;
  const std::vector<std::string_view> further(publish.keys.further.begin(),
                                              publish.keys.further.end());
  const BasicView view(message);
  std::vector<const cluster::metadata::QueueRecord*> reached;
  services.routes.route(*exchange, {key, {}, further, services.chance.next(), &view}, reached);
  return !reached.empty();
}

void UnroutedPublishes::check() {
  if (queues_.closed()) return;
  const bool leased = context_.services.holds_lease();
  if (!leased && !context_.services.queues.peers.is_cut_off()) {
    return timer_->start(kUnroutedCheckMs);
  }
  for (const Waiting& publish : std::exchange(waiting_, {})) {
    confirms_.settle(publish.id, !leased || is_routable(publish));
  }
  bytes_ = 0;
  queues_.schedule_flush();
}

}  // namespace ringtail::broker
