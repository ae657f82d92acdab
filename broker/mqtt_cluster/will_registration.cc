#include "broker/mqtt_cluster/will_registration.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/mqtt_cluster/state_queues.h"
#include "broker/mqtt_cluster/will_keepers.h"

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kWillFirstRetryMs = 50;
constexpr std::uint64_t kWillLastRetryMs = 500;
constexpr std::uint64_t kConnackDelayMaxMs = 5000;
constexpr std::uint64_t kWillFinishSlowMs = 1000;
// Wills that the keeper has not confirmed count towards no limit, so they are not tracked for ever.
constexpr std::uint64_t kUnconfirmedWillMs = 60'000;

}  // namespace

bool WillRegistration::is_needed(const ClientConnection& client, bool has_will) {
  const cluster::metadata::Store& view = client.services().view;
  return view.feature_level() >= runtime::kLossProtectionLevel &&
         (has_will || view.queue(client.vhost(), kWillsQueue) != nullptr);
}

WillRegistration::WillRegistration(const ClientConnection& client, const MqttQueues& queues,
                                   Events& events, const AuthorisedMessage& will,
                                   std::uint32_t delay_s, bool resumes)
    : client_(client),
      queues_(queues),
      events_(events),
      address_(client.services().shard.add(*this)),
      life_(client.node_incarnation()),
      will_(will.get()),
      delay_s_(delay_s),
      timer_(client.services().shard.env().timers().make([this] { attempt(); })) {
  begin(resumes ? Action::kResume : Action::kStart);
}

WillRegistration::~WillRegistration() { client_.services().shard.remove(address_.actor); }

QueueRecordPtr WillRegistration::find_queue() const {
  return client_.services().view.queue(client_.vhost(), kWillsQueue);
}

bool WillRegistration::is_stored() const {
  const QueueRecordPtr queue = stored_ ? find_queue() : nullptr;
  return queue != nullptr && queue->qid == sent_to_;
}

// A queue that is about to be created, or to get a new master, counts as available.
bool WillRegistration::is_keeper_available() const {
  const Peers& peers = client_.services().queues.peers;
  const QueueRecordPtr queue = find_queue();
  if (peers.is_cut_off() || queue == nullptr) return !peers.is_cut_off();
  return queue->view == nullptr ? peers.is_up(queue->home)
                                : !queue->vacant() && !peers.is_unreached(queue->home);
}

void WillRegistration::finish(std::optional<std::uint32_t> delay_s) {
  if (action_ == Action::kDiscard || (action_ == Action::kPublish && (delay_s || is_idle())))
    return;
  delay_s_ = delay_s.value_or(0);
  begin(delay_s ? Action::kPublish : Action::kDiscard);
}

void WillRegistration::begin(Action action) {
  action_ = action;
  request_ = static_cast<std::uint64_t>(action);
  began_ms_ = client_.services().shard.env().clock().monotonic_ms();
  pause_ms_ = kWillFirstRetryMs;
  attempt();
}

void WillRegistration::attempt() {
  const SessionServices& services = client_.services();
  const QueueRecordPtr queue = find_queue();
  const std::uint64_t waited_ms = services.shard.env().clock().monotonic_ms() - began_ms_;
  if (client_.node_incarnation() != life_ || (queue == nullptr && !will_)) return stop();
  if (is_finishing()) {
    if (queue == nullptr || queue->qid != sent_to_) return stop();
    if (!stored_ && waited_ms >= kUnconfirmedWillMs) return stop();
    // The end of the node's incarnation publishes the will too.
    if (waited_ms >= kWillFinishSlowMs && services.connections.shutting_down()) return stop();
    if (waited_ms >= kWillFinishSlowMs) events_.on_finish_delayed();
  } else if (is_connecting() && (waited_ms >= kConnackDelayMaxMs || !is_keeper_available())) {
    return stop_delaying_connack();
  }
  timer_->start(pause_ms_);
  pause_ms_ = std::min(2 * pause_ms_, kWillLastRetryMs);
  if (queue == nullptr) return create_queue();
  if (is_keeper_available() && services.queues.peers.is_up(queue->home)) send(*queue);
}

void WillRegistration::create_queue() {
  if (creating_ || !is_keeper_available()) return;
  const Refusal refusal =
      propose_mqtt_state_queue(client_.services(), address_, client_.vhost(), kWillsQueue);
  creating_ = !refusal;
  if (creating_) return;
  events_.on_will_unprotected(refusal->text);
  stop();
}

void WillRegistration::send(const cluster::metadata::QueueRecord& queue) {
  auto request = std::make_unique<WillRequest>();
  request->request = request_;
  request->action = action_;
  request->vhost = client_.vhost();
  request->client_id = client_.identity().client_id;
  request->life = life_;
  request->delay_s = queues_.may_delay_will() ? delay_s_ : 0;
  request->spares_delayed = !queues_.may_end_will();
  if (will_ && !is_finishing()) {
    if (client_.identity().external == nullptr) request->user = client_.user();
    request->will = will_;
    sent_to_ = queue.qid;
  }
  client_.services().shard.post(address_, WillKeepers::address_for(queue), std::move(request));
}

void WillRegistration::receive(runtime::LetterPtr letter) noexcept {
  if (letter->kind == kEvictClientId) return events_.on_taken_over();
  if (letter->kind == kWillReply) return answered(runtime::letter_cast<WillReply>(*letter));
  if (letter->kind != cluster::metadata::kProposed) return;
  creating_ = false;
  const auto& result = runtime::letter_cast<cluster::metadata::Proposed>(*letter).result;
  if (is_idle() || is_finishing()) return;
  if (result.queue != nullptr) return attempt();
  if (result.outcome != cluster::metadata::Outcome::kQueueLimit) return;
  events_.on_will_unprotected("the vhost's queue limit is reached");
  stop();
}

void WillRegistration::answered(const WillReply& reply) {
  if (is_idle() || reply.request != request_) return;
  if (reply.outcome == WillReply::Outcome::kUnavailable) {
    if (is_connecting()) stop_delaying_connack();
    return;
  }
  denied_ = reply.outcome == WillReply::Outcome::kDenied;
  stored_ = will_ && !is_finishing() && reply.outcome == WillReply::Outcome::kDone;
  if (reply.outcome == WillReply::Outcome::kFull) {
    events_.on_will_unprotected(
        fmt::format("the vhost's wills have reached their limit: {} bytes, or a quarter of the "
                    "memory watermark",
                    kWillBytesMax));
  }
  stop();
}

// Whether another node could store the will. A fault of the queue itself must not lock out clients.
bool WillRegistration::is_isolated() const {
  const SessionServices& services = client_.services();
  const QueueRecordPtr queue = find_queue();
  return !services.holds_lease() || services.queues.peers.is_cut_off() ||
         (queue != nullptr && services.queues.peers.is_unreached(queue->home));
}

// An accepted client may publish from now on, so an earlier will would arrive out of order.
void WillRegistration::stop_delaying_connack() {
  refuses_ = will_ && is_isolated();
  if (refuses_) return stop();
  if (will_) events_.on_will_unprotected(fmt::format("queue '{}' is unavailable", kWillsQueue));
  begin(Action::kReplace);
  events_.on_registration_changed();
}

void WillRegistration::stop() {
  request_ = 0;
  timer_->stop();
  events_.on_registration_changed();
}

}  // namespace ringtail::broker
