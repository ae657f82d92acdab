#include "broker/queue_client/queue_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <optional>
#include <set>

#include "broker/runtime/feature_level.h"
#include "broker/runtime/limits.h"

namespace ringtail::broker {

using cluster::metadata::QueueRecord;
using runtime::NodeId;
using runtime::Qid;

namespace {

bool is_superseded(const QueueLink& link, const QueueRecord& current) {
  return link.mirrored() && (current.address() != link.address ||
                             (current.view != nullptr && current.epoch() != link.epoch));
}

bool is_out_of_reach(const QueueRecord& queue, const Peers& peers) {
  return queue.vacant() || peers.is_unreached(queue.home);
}

// The last unsettled publish from before the queue had mirrors, which cannot be sent again.
std::optional<std::uint64_t> last_unbuffered(const QueueLink& link) {
  std::uint64_t up_to = link.next_number - 1;
  if (!link.publishes.empty()) up_to = link.publishes.first_number() - 1;
  if (!link.kept.empty()) up_to = link.kept.first_number() - 1;
  return up_to > link.last_settled() ? std::optional(up_to) : std::nullopt;
}

// RC6, MR3. The link stays with a master that hands over until that master's last deliveries and
// confirms are here.
bool awaits_step_down(const QueueClientServices& services, QueueClient& client, QueueLink& link) {
  const bool expects_replies =
      link.consumers > 0 || client.pending_requests() > 0 || last_unbuffered(link).has_value();
  if (link.stepped_down || !expects_replies ||
      !link.claims.outlive(claim_route(services, client.address(), link))) {
    return false;
  }
  if (link.on_step_down != nullptr) return true;
  link.on_step_down = std::make_unique<queue::Waiter>();
  link.on_step_down->wake = [&client, &link] {
    link.stepped_down = true;
    if (!client.closed() && !link.lost) client.queue_changed(link.record->qid);
  };
  return services.barrier.await_step_down(link.address, *link.on_step_down);
}

// Sorted by qid, so that the simulator sees the same order in every run.
std::vector<QueueLink*> links_to(const QueueClient& client, NodeId node) {
  std::vector<QueueLink*> found;
  for (const auto& [qid, link] : client.links()) {
    if (link->address.node == node) found.push_back(link.get());
  }
  std::sort(found.begin(), found.end(),
            [](const QueueLink* a, const QueueLink* b) { return a->record->qid < b->record->qid; });
  return found;
}

void reject_unbuffered(QueueClientOwner& owner, QueueLink& link) {
  const std::optional<std::uint64_t> up_to = last_unbuffered(link);
  if (!up_to) return;
  owner.on_publishes_lost(link, *up_to);
  link.settle(*up_to);
}

}  // namespace

amqp::AmqpError unusable_queue(queue::Answer answer, const QueueRecord& queue) {
  if (answer == queue::Answer::kInUse && queue.type().is_log) {
    return amqp::precondition_failed(
        fmt::format("stream '{}' in vhost '{}' has no room for another stored offset or publisher "
                    "name: delete unused offsets, or raise the memory high watermark",
                    queue.name, queue.vhost));
  }
  return answer == queue::Answer::kDamaged ? amqp::not_found_queue_damaged(queue.vhost, queue.name)
                                           : amqp::not_found_queue(queue.vhost, queue.name);
}

QueueClient::Notices QueueClient::close(const runtime::Address* notify, queue::RequestId request) {
  closed_ = true;
  if (flow_ != nullptr) flow_->close();
  Notices notices;
  std::vector<QueueLink*> mirrored;
  for (auto& [qid, link] : links_) {
    services_.links.remove(qid, address_.actor);
    if (link->full) owner_.on_full_links_changed(-1);
    if (link->down) continue;
    const bool wants_notice = notify != nullptr && !link->idle();
    if (wants_notice) ++notices.awaited;
    if (link->mirrored()) {
      mirrored.push_back(link.get());
      continue;
    }
    auto gone = std::make_unique<queue::ChannelGone>(qid);
    if (wants_notice) {
      gone->wants_notice = true;
      gone->notify = *notify;
      gone->request = request;
      if (is_remote(*link)) notices.remote.push_back(link->address.node);
    }
    post(*link, std::move(gone));
  }
  const bool has_requests = !pending_.empty();
  pending_.clear();
  services_.shard.remove(address_.actor);
  services_.departures.take(address_, mirrored, has_requests, notify, request);
  return notices;
}

// --- links --------------------------------------------------------------------------------------

QueueLink& QueueClient::link_to(const QueueRecordPtr& record) {
  QueueLink* const link = find(record->qid);
  return link != nullptr ? *link : add_link(record);
}

QueueLink& QueueClient::add_link(const QueueRecordPtr& record) {
  if ((links_.size() >> sweep_bits_) != 0) schedule_flush();
  if (links_.bucket_count() == 1) links_.rehash(2);  // most sessions use one queue
  auto& link = links_[record->qid];
  // The record may have changed while a request was pending.
  const QueueRecordPtr current = current_record(*record);
  link = std::make_unique<QueueLink>(current != nullptr ? current : record);
  link->claims.note_incarnation(claim_route(services_, address_, *link));
  update_state(*link);
  services_.links.add(record->qid, address_.actor, *this);
  return *link;
}

// Decides whether the link's queue can be reached now, later or not at all.
void QueueClient::update_state(QueueLink& link) {
  const Peers& peers = services_.peers;
  const bool up = peers.is_up(link.address.node);
  const bool abandoned = retired_ != nullptr && retired_->abandoned.contains(link.record->qid);
  link.congested = peers.is_congested(link.address.node);
  link.waits = QueueLink::Wait::kNothing;
  link.counts = &services_.traffic.of(*link.record);
  link.bytes.set_limit(is_remote(link) ? runtime::kRemotePublishWindowBytes
                                       : runtime::kPublishWindowBytes);
  link.below_minimum = is_below_minimum(*link.record);
  link.stalled = link.mirrored() && !abandoned && is_out_of_reach(*link.record, peers);
  if (!link.mirrored()) {
    link.down = !up || abandoned;
    return;
  }
  link.down = abandoned;
  if (link.down) return;
  if (link.record->vacant()) {
    link.waits = QueueLink::Wait::kEpoch;
  } else if (!up) {
    link.waits = QueueLink::Wait::kNode;
  }
}

// An RPC server publishes to a new queue for each of its clients, so such links would pile up.
void QueueClient::sweep() {
  if ((links_.size() >> sweep_bits_) == 0) return;
  owner_.on_links_invalidated();
  std::erase_if(links_, [this](const auto& entry) {
    const QueueLink& link = *entry.second;
    if (!link.idle() || current_record(*link.record) != nullptr) return false;
    services_.links.remove(entry.first, address_.actor);
    return true;
  });
  sweep_bits_ = static_cast<std::uint8_t>(std::bit_width(2 * links_.size() + 63));
}

bool QueueClient::has_full_link() const {
  return (flow_ != nullptr && flow_->is_throttled()) ||
         std::any_of(links_.begin(), links_.end(),
                     [](const auto& entry) { return entry.second->full; });
}

bool QueueClient::has_unsettled_publishes() const {
  return std::any_of(links_.begin(), links_.end(),
                     [](const auto& entry) { return entry.second->messages.outstanding() > 0; });
}

const QueueRecord* replicated_queue(const QueueClient& client,
                                    const cluster::metadata::View& view) {
  for (const auto& [qid, link] : client.links()) {
    if (link->mirrored() && has_possible_successor(view, *link->record)) return link->record.get();
  }
  return nullptr;
}

QueueRecordPtr QueueClient::current_record(const QueueRecord& queue) const {
  QueueRecordPtr current = services_.view.queue(queue.vhost, queue.name);
  return current != nullptr && current->qid == queue.qid ? std::move(current) : nullptr;
}

// --- batches ------------------------------------------------------------------------------------

void QueueClient::flush() {
  if (!closed_ && !changed_.empty()) [[unlikely]]
    follow_masters();
  if (closed_) return;
  bool has_settled = false;
  for (QueueLink* link : dirty_) {
    has_settled |= send_settlements(*link);
    link->dirty = false;
    if (link->publishes.empty()) continue;
    flow().add(*link);
    check_window(*link);
  }
  dirty_.clear();
  if (flow_ == nullptr) return;
  // A worker that does not use confirms acknowledges its input right after publishing the result.
  if (has_settled) flow_->send_unconfirmed_now();
  flow_->send_admitted();
}

void QueueClient::send_batches() {
  if (flow_ != nullptr) flow_->send_all_now();
  for (QueueLink* link : dirty_) {
    send_batches(*link);
    link->dirty = false;
  }
  dirty_.clear();
}

// The client cannot tell this order from its own: settlements free places in the queue, and
// publishes take new ones at its end. A waiting link leaves the former to its claims and buffers
// the latter.
void QueueClient::send_batches(QueueLink& link) {
  send_settlements(link);
  if (link.publishes.empty()) return;
  flow().send_now(link);
  check_window(link);
}

// Returns whether there were any that remove messages.
bool QueueClient::send_settlements(QueueLink& link) {
  const bool removes = link.acks || link.rejects;
  const auto send = [&](auto& batch) {
    if (batch == nullptr) return;
    if (link.waiting()) return batch.reset();
    post(link, std::move(batch));
  };
  if (link.acks) owner_.on_acks_sent(link, link.acks->tokens.size());
  send(link.bounces);
  send(link.acks);
  send(link.rejects);
  send(link.requeues);
  if (link.claims.has_batch() && !link.waiting()) {
    link.claims.commit_in_batches(claim_route(services_, address_, link));
  }
  return removes;
}

void QueueClient::post(const QueueLink& link, std::unique_ptr<queue::QueueLetter> letter) {
  letter->epoch = link.epoch;
  services_.shard.post(address_, link.address, std::move(letter));
}

void QueueClient::check_window(QueueLink& link) {
  if (link.full || link.open()) return;
  link.full = true;
  owner_.on_full_links_changed(1);
}

void QueueClient::reopen(QueueLink& link) {
  if (!link.full || !link.open()) return;
  link.full = false;
  owner_.on_full_links_changed(-1);
}

// --- requests -----------------------------------------------------------------------------------

void QueueClient::after_pending(std::function<void()> action) {
  if (pending_.empty()) return action();
  pending_.add_turn(std::move(action));
}

void QueueClient::complete(queue::RequestId id, runtime::LetterPtr reply) {
  pending_.answer(id, std::move(reply));
  if (!closed_) owner_.on_reply_handled();
}

queue::Consume* QueueClient::pending_consume(Qid qid, queue::ConsumerId consumer) {
  queue::Consume* found = nullptr;
  pending_.each_unanswered([&](Request& request) {
    if (request.again == nullptr || request.queue->qid != qid) return;
    if (request.again->kind != queue::kConsume) return;
    auto& consume = runtime::letter_cast<queue::Consume>(*request.again);
    if (consume.consumer == consumer) found = &consume;
  });
  return found;
}

void QueueClient::fail_for_down_node(const QueueRecord& queue, ErrorCause cause) {
  // A transient queue ends with its node, although this node has not heard of it yet.
  if (!queue.durable) return fail(amqp::not_found_queue(queue.vhost, queue.name), cause);
  const Peers& peers = services_.peers;
  fail(amqp::not_found_home_node_down(queue.vhost, queue.name, peers.name(queue.home),
                                      peers.is_cut_off()),
       cause);
}

// --- new masters --------------------------------------------------------------------------------

// Handled at the end of the turn, because a node that fails takes many masters with it. A queue
// that only gains or loses its mirrors keeps its consumers, which the record after several changes
// would no longer show.
void QueueClient::queue_changed(Qid qid) {
  QueueLink* const link = find(qid);
  const QueueRecordPtr current = link == nullptr ? nullptr : current_record(*link->record);
  if (current != nullptr && !link->waiting() && current->address() == link->address &&
      link->mirrored() != (current->view != nullptr)) {
    link->record = current;
    link->epoch = current->epoch();
    if (!link->mirrored()) link->kept.clear();
  }
  // The record may be gone by the end of the turn, and a former master reports no deletion.
  if (current != nullptr && is_superseded(*link, *current)) link->waits = QueueLink::Wait::kEpoch;
  if (current != nullptr) {
    link->claims.observe(current);
    link->below_minimum = is_below_minimum(*current);
    owner_.on_queue_changed(*link, *current);
  }
  changed_.push_back(qid);
  schedule_flush();
}

// A master that is alive reports the deletion itself. A snapshot, which gives no cause, does not
// show whether the link's master was still the master then.
void QueueClient::queue_removed(Qid qid) {
  QueueLink* const link = find(qid);
  if (link == nullptr) return;
  const cluster::metadata::View& view = services_.view;
  const bool by_snapshot = view.feature_level() >= runtime::kLossProtectionLevel &&
                           view.deletion_cause() == cluster::metadata::DeletionCause::kUnknown;
  if ((by_snapshot && link->mirrored()) || link->stalled) link->waits = QueueLink::Wait::kEpoch;
  if (link->waiting()) queue_changed(qid);
}

void QueueClient::follow_masters() {
  std::vector<Qid> changed = std::exchange(changed_, {});
  std::sort(changed.begin(), changed.end());
  changed.erase(std::unique(changed.begin(), changed.end()), changed.end());
  Moves moves;
  for (const Qid qid : changed) {
    if (QueueLink* link = find(qid)) follow_master(*link, moves);
  }
  finish_moves(moves);
}

// Decides whether the link stays, moves or ends.
void QueueClient::follow_master(QueueLink& link, Moves& moves) {
  const QueueRecordPtr current = current_record(*link.record);
  if (current == nullptr) {
    if (link.waiting()) moves.ended.push_back(&link);
    return;
  }
  if (link.stalled && current->view == nullptr && current->address() == link.address) {
    abandon(link);  // nothing is held for a queue without mirrors
    return moves.ended.push_back(&link);
  }
  // An unmirrored queue moves when its node returns with an empty disk or with other shards.
  if (!link.mirrored() && current->view == nullptr && current->address() == link.address) return;
  const bool awaits_master = link.waiting() && link.record->vacant();
  if (current->address() == link.address && current->vacant() == awaits_master &&
      (current->epoch() == link.epoch || !link.mirrored() || current->view == nullptr)) {
    // The same master. The queue may have gained or lost its mirrors.
    const bool lost = current->view == nullptr && link.mirrored() && link.waiting();
    link.record = current;
    link.epoch = current->epoch();
    // Only a mirrored queue recognises what is sent again after its node was lost.
    if (lost && !link.down) return moves.ended.push_back(&link);
    if (!link.mirrored()) link.kept.clear();
    if (link.mirrored() && link.down) update_state(link);
    return;
  }
  if (retired_ != nullptr) retired_->abandoned.erase(current->qid);
  if (current->view == nullptr && !services_.peers.is_up(current->home) && !link.down) {
    link.record = current;
    moves.ended.push_back(&link);
  } else if (!awaits_step_down(services_, *this, link)) {
    move_link(link, current, moves);
  }
}

void QueueClient::move_link(QueueLink& link, QueueRecordPtr current, Moves& moves) {
  if (link.kept.has_sent() &&
      (current->vacant() || may_have_forgotten_publishes(*link.record, *current))) {
    // ST3. Once a stream had later publishing ids, it would take the rejected ones for duplicates.
    if (current->type().is_log) link.drop_unsent();
    link.kept.clear();
  }
  reject_unbuffered(owner_, link);
  if (!link.publishes.empty()) link.kept.add(*link.take_batch(), false);
  const Qid qid = current->qid;
  link.claims.observe(current);
  auto successor = std::make_unique<QueueLink>(std::move(current));
  if (link.claims.outlive(claim_route(services_, address_, link))) {
    link.heir = successor.get();
    successor->ack_timeout_ms = link.ack_timeout_ms;
    successor->claims = std::move(link.claims);
    successor->claims.leave(link.epoch);
  }
  successor->take_publishes(link);
  successor->first_consumer = next_consumer_;
  update_state(*successor);
  if (successor->stalled) stall(*successor);
  pending_.each_unanswered([&](Request& request) {
    if (request.queue == nullptr || request.queue->qid != qid) return;
    request.waits = true;
    request.request = new_request_id();  // so that a late reply of the former master is ignored
    if (request.again == nullptr) moves.unanswered.push_back(qid);
  });
  link.lost = true;
  moves.attached.push_back(successor.get());
  moves.replaced.push_back(std::exchange(links_[qid], std::move(successor)));
}

void QueueClient::finish_moves(Moves& moves) {
  if (moves.ended.empty() && moves.attached.empty()) return;
  schedule_flush();
  if (!moves.attached.empty()) {
    owner_.on_links_invalidated();
    owner_.move_consumers();
    for (auto& replaced : moves.replaced) retire(std::move(replaced));
    attach(moves.attached);
  }
  if (!moves.ended.empty() || !moves.unanswered.empty() ||
      std::ranges::any_of(moves.attached, &QueueLink::stalled)) {
    end_moved(moves);
  }
  if (!closed_) owner_.on_failover_handled();
}

// Sends the masters of these links what has been waiting for them.
void QueueClient::attach(const std::vector<QueueLink*>& links) {
  // Such a queue takes publishes only from its consumer.
  if (std::ranges::any_of(links,
                          [](const QueueLink* link) { return link->record->single_writer(); }))
    owner_.resubscribe(links);
  for (QueueLink* link : links) {
    reopen(*link);
    if (link->down || link->waiting()) continue;
    link->kept.resend(services_.shard, address_, link->address, link->record->qid, link->epoch);
    if (!link->mirrored()) link->kept.clear();
    check_window(*link);
  }
  owner_.resubscribe(links);
  resend_requests();
}

void QueueClient::resend_requests() {
  pending_.each_unanswered([&](Request& request) {
    if (!request.waits || request.again == nullptr) return;
    const QueueLink* const link = find(request.queue->qid);
    if (link == nullptr || link->down || link->waiting()) return;
    request.request = new_request_id();
    request.node = link->address.node;
    request.queue = link->record;
    request.waits = false;
    owner_.refresh_request(request.again);
    services_.shard.post(address_, link->address,
                         request.copy(*request.again, request.request, link->epoch));
  });
}

// --- nodes that fail and return -----------------------------------------------------------------

void QueueClient::peer_changed(NodeId node, bool up) {
  if (!closed_) follow_masters();
  if (closed_) return;
  if (!up) return peer_down(node);
  Moves moves;
  for (QueueLink* link : links_to(*this, node)) {
    if (!link->mirrored()) {
      link->down = false;
    } else if (link->down) {
      update_state(*link);
    } else if (link->waits == QueueLink::Wait::kNode) {
      update_state(*link);
      moves.attached.push_back(link);
    } else if (link->waits == QueueLink::Wait::kEpoch) {
      // The master is still the same if it was this node that the others lost.
      const QueueRecordPtr current = current_record(*link->record);
      if (current != nullptr && current->epoch() == link->epoch) move_link(*link, current, moves);
    }
  }
  finish_moves(moves);
}

void QueueClient::peer_down(NodeId node) {
  if (retired_ != nullptr) {
    std::erase_if(retired_->abandoned, [node](const auto& one) { return one.second == node; });
  }
  std::vector<QueueLink*> lost;
  for (QueueLink* link : links_to(*this, node)) {
    if (!await_next_master(*link)) lost.push_back(link);
  }
  complete_deletes(lost);
  if (closed_) return;
  end_links(lost, [node](const Request& one) { return one.node == node && !one.waits; });
}

// Returns false if the queue will not get another master.
bool QueueClient::await_next_master(QueueLink& link) {
  if (!link.mirrored()) return false;
  const QueueRecordPtr current = current_record(*link.record);
  if (current == nullptr || current->view == nullptr) return false;
  link.down = false;
  link.stalled = current->vacant();
  link.waits = QueueLink::Wait::kEpoch;
  pending_.each_unanswered([&](Request& request) {
    if (request.queue != nullptr && request.queue->qid == link.record->qid) request.waits = true;
  });
  return true;
}

void QueueClient::peer_reached(NodeId node, bool reached) {
  if (!closed_) follow_masters();
  if (closed_) return;
  Moves moves;
  for (QueueLink* link : links_to(*this, node)) {
    if (reached) {
      link->stalled = link->stalled && link->record->vacant();
      if (link->waits == QueueLink::Wait::kNode) moves.attached.push_back(link);
      if (link->waits == QueueLink::Wait::kNode || link->down) update_state(*link);
    } else if (link->mirrored() && !link->down && !is_deleted(*link)) {
      stall(*link);
    } else {
      abandon(*link);
      moves.ended.push_back(link);
    }
  }
  if (reached) return finish_moves(moves);
  end_links(moves.ended, [this, node](const Request& one) {
    const QueueLink* const link = one.queue == nullptr ? nullptr : find(one.queue->qid);
    return one.node == node || (link != nullptr && link->stalled);
  });
  if (!closed_) owner_.on_failover_handled();
}

// What is posted to an unreachable node arrives when it is reached again, so acknowledgements and
// publishes are sent as before. Confirms that are mixed with held publishes wait with them.
void QueueClient::stall(QueueLink& link) {
  link.stalled = true;
  if (link.holds_unreported()) return;
  if (link.messages.outstanding() > 0) owner_.on_publishes_lost(link, link.next_number - 1);
  link.drop_unsent();
  link.settle(link.next_number - 1);
  if (std::exchange(link.full, false)) owner_.on_full_links_changed(-1);
}

// A queue on an unreachable node may still receive, and answer, all that it was sent. ChannelGone
// follows that, and whatever the queue sends before it confirms belongs to the old link.
void QueueClient::abandon(const QueueLink& link) {
  if (link.down || link.waiting()) return;
  auto gone = std::make_unique<queue::ChannelGone>(link.record->qid);
  gone->wants_notice = true;
  gone->notify = address_;
  post(link, std::move(gone));
  retired().abandoned[link.record->qid] = link.address.node;
}

bool QueueClient::drop_stale(const runtime::Letter& letter) {
  if (letter.kind < queue::kSettled || letter.kind > queue::kChannelForgotten) return false;
  const Qid qid = static_cast<const queue::QueueLetter&>(letter).qid;
  if (!retired_->abandoned.contains(qid)) return false;
  if (letter.kind != queue::kChannelForgotten) return true;
  retired_->abandoned.erase(qid);
  if (QueueLink* link = find(qid)) update_state(*link);
  return true;
}

void QueueClient::peer_congested(NodeId node, bool congested) {
  for (const auto& [qid, link] : links_) {
    if (link->address.node != node) continue;
    link->congested = congested;
    reopen(*link);
  }
}

// --- links that end -----------------------------------------------------------------------------

void QueueClient::end_moved(const Moves& moves) {
  complete_deletes(moves.ended);
  if (closed_) return;
  std::set<Qid> ended;
  for (const QueueLink* link : moves.ended) ended.insert(link->record->qid);
  for (const QueueLink* link : moves.attached) {
    if (link->stalled) ended.insert(link->record->qid);
  }
  const std::set<Qid> unanswered(moves.unanswered.begin(), moves.unanswered.end());
  end_links(moves.ended, [&](const Request& request) {
    if (request.queue == nullptr) return false;
    return ended.contains(request.queue->qid) ||
           (request.again == nullptr && unanswered.contains(request.queue->qid));
  });
}

// A request to delete a queue has succeeded if the queue is gone, whoever deleted it.
void QueueClient::complete_deletes(const std::vector<QueueLink*>& links) {
  std::vector<std::pair<queue::RequestId, Qid>> done;
  pending_.each_unanswered([&](const Request& request) {
    if (request.again == nullptr || request.again->kind != queue::kDelete) return;
    const bool ends = std::any_of(links.begin(), links.end(), [&](const QueueLink* link) {
      return link->record->qid == request.queue->qid;
    });
    if (ends && current_record(*request.queue) == nullptr) {
      done.emplace_back(request.request, request.queue->qid);
    }
  });
  for (const auto& [id, qid] : done) {
    auto reply = std::make_unique<queue::DeleteResult>(qid);
    reply->answer = queue::Answer::kNotFound;
    complete(id, std::move(reply));
    if (closed_) return;
  }
}

// `is_lost` selects the requests that will get no reply. Unlike RabbitMQ, this fails the session if
// a consumer's client cannot be told of the cancellation.
void QueueClient::end_links(const std::vector<QueueLink*>& links, const RequestFilter& is_lost) {
  const bool first_is_lost = !pending_.empty() && is_lost(pending_.front());
  QueueRecordPtr unanswered;
  if (first_is_lost && pending_.front().fallback == nullptr) unanswered = pending_.front().queue;
  pending_.refuse_behind(is_lost, [this](const QueueRecord& queue) { fail_for_down_node(queue); });
  const QueueRecordPtr unnotified = owner_.end_consumers(links, unanswered == nullptr);
  for (QueueLink* link : links) end_link(*link);
  if (!links.empty()) schedule_flush();
  if (unanswered != nullptr) return fail_for_down_node(*unanswered);
  if (unnotified != nullptr) return fail_for_down_node(*unnotified, ErrorCause::kBackground);
  if (first_is_lost) {
    Request& first = pending_.front();
    complete(first.request, std::move(first.fallback));
  }
  if (!closed_ && !links.empty()) owner_.on_failover_handled();
}

void QueueClient::end_link(QueueLink& link) {
  owner_.on_links_invalidated();
  if (std::exchange(link.full, false)) owner_.on_full_links_changed(-1);
  if (link.messages.outstanding() > 0) owner_.on_publishes_lost(link, link.next_number - 1);
  std::unique_ptr<QueueLink> own = std::move(links_.extract(link.record->qid).mapped());
  services_.links.remove(own->record->qid, address_.actor);
  if (own->mirrored() || (own->next_number > 1 && !is_deleted(*own))) {
    // Numbering continues, because a master may have received the rejected publishes. The queue may
    // have one even if this node has not heard that it is mirrored.
    own->drop_unsent();
    own->settle(own->next_number - 1);
    QueueLink& successor = add_link(own->record);
    successor.first_consumer = next_consumer_;
    successor.take_publishes(*own);
  }
  retire(std::move(own));
}

// Destroys the link, or keeps it while the client can still settle its deliveries.
void QueueClient::retire(std::unique_ptr<QueueLink> link) {
  std::erase(dirty_, link.get());
  if (link->unacked == 0) return;
  owner_.on_link_retired(*link);
  link->lost = true;
  link->heir = nullptr;
  link->claims = {};
  link->ack_timeout_ms = 0;
  link->publishes.clear();
  link->acks.reset();
  link->rejects.reset();
  link->requeues.reset();
  link->bounces.reset();
  retired().links.push_back(std::move(link));
}

void QueueClient::release_retired(QueueLink& link) {
  if (link.unacked > 0) return;
  std::erase_if(retired_->links, [&link](const auto& one) { return one.get() == &link; });
}

PublishFlow& QueueClient::flow() {
  if (flow_ == nullptr) flow_ = std::make_unique<PublishFlow>(services_, owner_, address_);
  return *flow_;
}

QueueClient::Retired& QueueClient::retired() {
  if (retired_ == nullptr) retired_ = std::make_unique<Retired>();
  return *retired_;
}

}  // namespace ringtail::broker
