#include "broker/mqtt_cluster/will_keeper.h"

#include <algorithm>
#include <utility>

#include "broker/auth/auth.h"
#include "broker/message/container.h"
#include "broker/runtime/log/log.h"
#include "broker/session/client_limits.h"
#include "broker/session/mqtt_queues.h"

namespace ringtail::broker {

namespace {

// Clients that connected while there was no keeper have this long to withdraw their earlier wills.
constexpr std::uint64_t kWillGraceMs = 1000;
constexpr std::uint64_t kWillPauseMs = 20;
// The wills of a lost node are written in batches of this size.
constexpr std::size_t kWillBatch = 1024;
constexpr std::size_t kWillWaitersMax = 100'000;

}  // namespace

WillKeeper::WillKeeper(const SessionServices& services, queue::QueueRegistry& queues,
                       const cluster::metadata::QueueRecord& queue, const runtime::Address& address)
    : services_(services),
      vhost_(queue.vhost),
      address_(address),
      log_(services, queues, queue, *this),
      timer_(services.shard.env().timers().make([this] { act(); })) {}

// Another node's clock may have set `due_ms`, so the wait is never longer than the delay.
void WillKeeper::on_entry(WillRecord record, const queue::MessageRef& entry) {
  std::uint64_t act_at_ms = WillTable::kNever;
  if (record.state == WillRecord::State::kDelayed) {
    const std::uint64_t wall_ms = services_.shard.env().clock().wall_ms();
    act_at_ms = now_ms() + std::min(record.due_ms - std::min(record.due_ms, wall_ms),
                                    std::uint64_t{record.delay_s} * 1000);
  }
  table_.apply({std::move(record), entry, act_at_ms});
}

void WillKeeper::on_log_changed() {
  if (log_.ready() && acts_from_ms_ == 0) {
    acts_from_ms_ = now_ms() + kWillGraceMs;
    check_owners();
  }
  std::erase_if(waiters_,
                [this](const auto& one) { return answer_if_done(one.first, one.second); });
}

void WillKeeper::write(const WillRecord& record, const queue::MessageRef& will) {
  const queue::MessageRef entry = record.encode(will);
  log_.write(record, entry);
  on_entry(record, entry);
}

// --- requests -----------------------------------------------------------------------------------

void WillKeeper::handle(const WillRequest& request) {
  using Action = WillRequest::Action;
  Waiter waiter{request.client_id, request.request};
  if (log_.failed()) return void(answer_if_done(request.from, waiter));
  if (!log_.ready() || !services_.holds_lease() || !is_up(request.from.node, request.life) ||
      waiters_.size() >= kWillWaitersMax) {
    return;
  }
  const WillTable::Will* const current = table_.find(request.client_id);
  const bool owns = current != nullptr && current->record.owner == request.from &&
                    current->record.life == request.life;
  waiter.connects = request.action == Action::kStart || request.action == Action::kResume;
  if (waiter.connects || request.action == Action::kReplace) {
    if (!owns) waiter.outcome = connect(request);
  } else if (owns && current->record.state == WillRecord::State::kConnected) {
    request.action == Action::kPublish ? end(*current, request.delay_s) : remove(request.client_id);
  }
  waiters_.erase(request.from);
  if (!answer_if_done(request.from, waiter)) waiters_.emplace(request.from, std::move(waiter));
  schedule();
}

// MQTT 5.0, 3.1.2.5 and 3.1.3.2.2: only resuming the session cancels a will, and only a delayed
// one.
WillReply::Outcome WillKeeper::connect(const WillRequest& request) {
  if (const WillTable::Will* const earlier = table_.find(request.client_id)) {
    const WillRecord& record = earlier->record;
    const bool spared = request.spares_delayed && record.delay_s != 0;
    if (spared && request.action != WillRequest::Action::kReplace)
      return WillReply::Outcome::kDenied;
    // Its node could not be reached when the client id was claimed.
    if (record.state == WillRecord::State::kConnected && is_up(record.owner.node, record.life)) {
      services_.shard.post(address_, record.owner,
                           std::make_unique<ClientIdLetter>(kEvictClientId, std::string()));
    }
    const bool cancelled = request.action == WillRequest::Action::kReplace ||
                           (request.action == WillRequest::Action::kResume && record.delay_s != 0);
    cancelled && !spared ? remove(request.client_id) : end(*earlier, 0);
  }
  if (!request.will) return WillReply::Outcome::kDone;
  // Wills are not paged out, and a delayed one outlasts its client, so they must not raise an
  // alarm.
  const std::uint64_t limit = std::min(kWillBytesMax, highest_watermark(services_) / 4);
  if (std::max(table_.bytes(), log_.stored_bytes()) + request.will->footprint() > limit)
    return WillReply::Outcome::kFull;
  write({WillRecord::State::kConnected, request.client_id, request.user, request.from, request.life,
         request.delay_s},
        request.will);
  return WillReply::Outcome::kDone;
}

bool WillKeeper::answer_if_done(const runtime::Address& to, const Waiter& waiter) {
  const bool waits = log_.is_writing(waiter.client_id) ||
                     (waiter.connects && log_.is_publishing(waiter.client_id));
  if (waits && !log_.failed()) return false;
  auto reply = std::make_unique<WillReply>();
  reply->request = waiter.request;
  reply->outcome = log_.failed() ? WillReply::Outcome::kUnavailable : waiter.outcome;
  services_.shard.post(address_, to, std::move(reply));
  return true;
}

// --- publishing ---------------------------------------------------------------------------------

// It invalidates `will`.
void WillKeeper::end(const WillTable::Will& will, std::uint32_t delay_s) {
  WillRecord record = will.record;
  if (const Refusal refusal = refuse(will, delay_s != 0)) {
    runtime::log(runtime::LogLevel::kWarning, "mqtt",
                 "the will of client '{}' in vhost '{}' is dropped: {}", for_log(record.client_id),
                 for_log(vhost_), for_log(refusal->text));
    return remove(record.client_id);
  }
  record.state = delay_s == 0 ? WillRecord::State::kDue : WillRecord::State::kDelayed;
  record.delay_s = delay_s;
  record.due_ms = services_.shard.env().clock().wall_ms() + std::uint64_t{delay_s} * 1000;
  write(record, will.message);
}

// An external back end cannot be asked without the connection, so its answer at CONNECT counts.
Refusal WillKeeper::refuse(const WillTable::Will& will, bool delayed) const {
  const std::string_view name = will.message->exchange();
  const auto exchange = services_.view.exchange(vhost_, name);
  if (exchange == nullptr) return amqp::not_found_exchange(vhost_, name);
  if (exchange->internal) return amqp::internal_exchange_refused(vhost_, name);
  const WillRecord& record = will.record;
  const Declarer who{services_,           record.user, vhost_,
                     record.user.empty(), nullptr,     record.client_id};
  if (Refusal refusal = refuse_permission(who, amqp::Permission::kWrite, "exchange", name))
    return refusal;
  if (Refusal refusal = delayed ? refuse_delayed_will(who) : std::nullopt) return refusal;
  if (exchange->type != "topic") return std::nullopt;
  const std::string full_key = extra_keys_of(*will.message).full_key;
  return refuse_topic(who, amqp::Permission::kWrite, name,
                      full_key.empty() ? will.message->routing_key() : full_key);
}

bool WillKeeper::is_up(runtime::NodeId node, std::uint64_t life) const {
  const auto record = services_.view.node(node);
  return record != nullptr && record->up && record->life == life;
}

void WillKeeper::check_owners() {
  if (!log_.ready()) return;
  table_.schedule_lost([this](const WillRecord& one) { return !is_up(one.owner.node, one.life); },
                       now_ms());
  schedule();
}

void WillKeeper::schedule() {
  const WillTable::Will* const next = table_.next();
  if (next == nullptr) return;
  const std::uint64_t at_ms = std::max(next->act_at_ms, acts_from_ms_);
  timer_->start(at_ms - std::min(at_ms, now_ms()));
}

void WillKeeper::act() {
  if (!log_.ready()) return;
  const WillTable::Will* will = nullptr;
  while ((will = table_.next()) != nullptr && will->act_at_ms <= now_ms()) {
    if (log_.unconfirmed() >= kWillBatch || !services_.holds_lease())
      return timer_->start(kWillPauseMs);
    end(*will, will->record.state == WillRecord::State::kConnected ? will->record.delay_s : 0);
  }
  schedule();
}

}  // namespace ringtail::broker
