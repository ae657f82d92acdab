#include "broker/session/connection/draining_connection.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "broker/session/connection/client_connection.h"
#include "broker/session/session.h"

namespace ringtail::broker {

void DrainingConnection::stop_deliveries() {
  connection_.for_each_session([](Session& session) { session.subscriptions().set_stopped(true); });
}

void DrainingConnection::resume_deliveries() {
  connection_.for_each_session(
      [](Session& session) { session.subscriptions().set_stopped(false); });
}

bool DrainingConnection::consumes_lasting_queue() const {
  for (const auto& [number, session] : connection_.sessions_) {
    for (const auto& [qid, link] : session->queues().links()) {
      if (link->consumers > 0 && !link->record->exclusive() && !link->record->auto_delete)
        return true;
    }
  }
  return false;
}

bool DrainingConnection::holds_deliveries() const {
  for (const auto& [number, session] : connection_.sessions_) {
    std::uint64_t never_requeued = 0;
    for (const auto& [qid, link] : session->queues().links()) {
      if (link->record->exclusive() || link->record->type().is_log) never_requeued += link->unacked;
    }
    const ChannelFigures figures = session->figures();
    if (figures.messages_unacknowledged + figures.acks_uncommitted > never_requeued) return true;
  }
  return false;
}

void DrainingConnection::hold_input(bool hold) {
  // A client inside the node has no socket, but obeys flow control.
  if (!connection_.has_socket()) return connection_.count_full_links(hold ? 1 : -1);
  const bool awaits_confirm = std::ranges::any_of(connection_.sessions_, [](const auto& one) {
    return one.second->publisher().unconfirmed() > 0 || one.second->committing();
  });
  if (!hold || awaits_confirm) connection_.socket_->hold_input(hold);
}

bool DrainingConnection::is_quiet() const {
  if (connection_.has_socket() && connection_.socket_->unwritten() > 0) return false;
  return std::ranges::none_of(connection_.sessions_, [](const auto& one) {
    Session& session = *one.second;
    // What it keeps for a held queue has reached no queue, and may wait longer than any drain.
    if (session.publisher().is_held())
      return session.pending_requests() > 0 || session.queues().has_unsettled_publishes();
    return session.busy() || session.publisher().unconfirmed() > 0 || session.is_throttled();
  });
}

void DrainingConnection::flush_queues() {
  connection_.for_each_session([](Session& session) {
    std::map<runtime::Qid, QueueLink*> reachable;  // in a deterministic order
    for (const auto& [qid, link] : session.queues().links()) {
      if (!link->down && !link->stalled && !link->record->type().is_log)
        reachable.emplace(qid, link.get());
    }
    for (const auto& [qid, link] : reachable) {
      auto request = std::make_unique<queue::Inspect>(qid);
      request->counts_as_use = false;
      request->awaits_acks = true;
      session.queues().request(*link, std::move(request), [](runtime::Letter&) {});
    }
  });
}

void DrainingConnection::close(const char* reason) {
  if (!connection_.has_socket()) return connection_.close_forced(reason);
  const bool has_confirms = std::ranges::any_of(
      connection_.sessions_, [](const auto& one) { return one.second->publisher().last_id() > 0; });
  if (has_confirms) connection_.socket_->require_linger();
  connection_.close_forced(reason);
  hold_input(false);
}

}  // namespace ringtail::broker
