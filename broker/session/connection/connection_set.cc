#include "broker/session/connection/connection_set.h"

#include "broker/runtime/limits.h"
#include "broker/session/connection/client_connection.h"
#include "broker/session/connection/connection_registry.h"

namespace ringtail::broker {

ConnectionSet::ConnectionSet(runtime::Shard& shard, std::function<void()> on_destroyed)
    : shard_(shard), on_destroyed_(std::move(on_destroyed)) {}

ConnectionSet::~ConnectionSet() {
  for (auto& [id, connection] : connections_) connection->abort_sessions();
  connections_.clear();
}

std::uint64_t ConnectionSet::new_id() {
  return (std::uint64_t{shard_.id().value} << kShardShift) | next_id_++;
}

void ConnectionSet::remove(ClientConnection& connection) {
  const auto found = connections_.find(connection.id());
  if (found == connections_.end()) return;
  connection.report_traffic();
  removed_.push_back(std::move(found->second));
  connections_.erase(found);
  shard_.flush_batches_at_turn_end(*this);
  if (connection.has_socket()) report_socket_closed();
}

void ConnectionSet::report_socket_closed() {
  shard_.post(broker_address(shard_.node(), shard_.id()),
              broker_address(shard_.node(), runtime::ShardId{0}),
              std::make_unique<ConnectionEnded>());
}

ClientConnection* ConnectionSet::find(std::uint64_t id) {
  const auto found = connections_.find(id);
  return found == connections_.end() ? nullptr : found->second.get();
}

void ConnectionSet::for_each(const Visit& visit) {
  for (auto at = connections_.begin(); at != connections_.end();) {
    const std::uint64_t id = at->first;
    visit(*at->second);
    at = connections_.upper_bound(id);
  }
}

std::uint64_t ConnectionSet::visit_some(std::uint64_t after, std::size_t limit,
                                        const Visit& visit) {
  auto next = connections_.upper_bound(after);
  std::uint64_t last = 0;
  for (; limit > 0 && next != connections_.end(); --limit, ++next) {
    visit(*next->second);
    last = next->first;
  }
  return next == connections_.end() ? 0 : last;
}

void ConnectionSet::close_if(const std::function<bool(const ClientConnection&)>& which,
                             const std::string& reason) {
  for_each([&](ClientConnection& connection) {
    if (which(connection)) connection.close_forced(reason);
  });
}

void ConnectionSet::shut_down() {
  shutting_down_ = true;
  for_each([](ClientConnection& connection) { connection.shut_down(); });
}

void ConnectionSet::session_count_changed(std::uint64_t id) {
  recounted_.push_back(id);
  shard_.flush_batches_at_turn_end(*this);
}

bool ConnectionSet::hold_refusal() {
  if (refusals_held_ >= runtime::kRefusalsHeldMax) return false;
  ++refusals_held_;
  return true;
}

void ConnectionSet::turn_end() noexcept {
  if (!recounted_.empty()) report_session_counts();
  if (removed_.empty()) return;
  removed_.clear();
  on_destroyed_();
}

void ConnectionSet::report_session_counts() {
  auto letter = std::make_unique<ChannelCounts>();
  letter->counts.reserve(recounted_.size());
  for (const std::uint64_t id : recounted_) {
    if (ClientConnection* connection = find(id)) {
      letter->counts.push_back({id, connection->take_session_count()});
    }
  }
  recounted_.clear();
  shard_.post(broker_address(shard_.node(), shard_.id()),
              ConnectionRegistry::address(shard_.node()), std::move(letter));
}

}  // namespace ringtail::broker
