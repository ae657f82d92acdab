#include "broker/move/move.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "broker/message/redrive.h"
#include "broker/runtime/log/log.h"
#include "cluster/metadata/vhosts/site_role.h"

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kMoveBatchMessages = 1000;
// The source keeps held messages in memory, except for their bodies.
constexpr std::uint64_t kMoveHeldMax = 100'000;
constexpr std::size_t kKeepReasonsMax = 100;
constexpr std::uint64_t kMoveTickMs = 20;
constexpr std::uint64_t kMoveStallMs = 60'000;
// A link does not show whose bytes it moves, so other traffic excuses a silent queue only so long.
constexpr std::uint64_t kMoveTransferMaxMs = 1'800'000;

std::string source_fault(queue::Answer answer) {
  if (answer == queue::Answer::kNotFound) return "the source queue was deleted";
  if (answer == queue::Answer::kDamaged) return "the source queue is damaged";
  return "the source queue is waiting for a queue that it dead-letters to";
}

}  // namespace

Refusal refuse_move_access(const Declarer& who, const std::string& source) {
  if (auto refusal = refuse_permission(who, amqp::Permission::kRead, "queue", source)) {
    return refusal;
  }
  return refuse_permission(who, amqp::Permission::kWrite, "exchange", "");
}

Move::Move(const SessionServices& services, QueueCalls& calls, MoveStatus status,
           runtime::Qid source)
    : services_(services),
      calls_(calls),
      address_(services.shard.add(*this)),
      qid_(source),
      status_(std::move(status)),
      progress_at_ms_(now_ms()),
      timer_(services.shard.env().timers().make([this] { tick(); })) {
  timer_->start(kMoveTickMs, kMoveTickMs);
  services_.shard.flush_batches_at_turn_end(*this);
}

Move::~Move() { services_.shard.remove(address_.actor); }

bool Move::may_be_destroyed() const {
  return phase_ == Phase::kEnded &&
         std::none_of(destinations_.begin(), destinations_.end(),
                      [](const auto& entry) { return entry.second.awaits_reply(); });
}

MoveDestination::RecordPtr Move::source() const {
  auto queue = services_.view.queue(status_.request.vhost, status_.request.source);
  return queue != nullptr && queue->qid == qid_ ? queue : nullptr;
}

Move::SourceLink Move::current_link() const {
  const auto queue = source();
  if (queue == nullptr) return {};
  const auto own = services_.view.node(address_.node);
  const bool vacant = queue->vacant();
  return {queue->address(), queue->epoch(), own == nullptr ? 0 : own->life,
          !vacant && services_.queues.peers.is_up(queue->home)};
}

// Then it holds nothing for this move any more.
bool Move::source_is_lost() const {
  const auto queue = source();
  if (queue == nullptr) return true;
  if (queue->view != nullptr) return queue->vacant();
  const auto home = services_.view.node(queue->home);
  return home == nullptr || !home->up;
}

void Move::post(std::unique_ptr<queue::QueueLetter> letter) {
  const auto queue = source();
  if (queue == nullptr) return;
  letter->epoch = queue->epoch();
  services_.shard.post(address_, queue->address(), std::move(letter));
}

// The messages that the move waits for may still be crossing a slow link.
bool Move::is_transferring() const {
  const auto is_busy = [this](const MoveDestination::RecordPtr& queue) {
    if (queue == nullptr) return false;
    const runtime::Address home = queue->address();
    return now_ms() < services_.shard.link_progress(home.node, home.shard).busy_ms + kMoveStallMs;
  };
  if (outcome_ != MoveState::kRunning) return false;
  if (phase_ == Phase::kTaking) return is_busy(source());
  return std::any_of(destinations_.begin(), destinations_.end(), [&](const auto& entry) {
    return entry.second.awaits_reply() &&
           is_busy(services_.view.queue(status_.request.vhost, entry.first));
  });
}

void Move::tick() {
  const std::uint64_t waited_ms = now_ms() - progress_at_ms_;
  const bool stalled =
      waited_ms >= kMoveStallMs && (waited_ms >= kMoveTransferMaxMs || !is_transferring());
  if (phase_ == Phase::kReleasing) {
    if (stalled || source_is_lost()) return end();
    if (current_link() != link_) release();
    return;
  }
  if (stalled) {
    stop(MoveState::kFailed, fmt::format("no queue has replied for {} s", waited_ms / 1000));
    progress_at_ms_ = now_ms();
    return release();
  }
  if (phase_ == Phase::kTaking && current_link() != link_) {
    phase_ = Phase::kSending;
    link_ = {};
  }
  send_unless_held();
}

void Move::send_unless_held() {
  bool held = false;
  bool sending = false;
  for (auto& [name, destination] : destinations_) {
    if (destination.is_held(services_.alarms.holds())) {
      held = true;
    } else {
      destination.send();
      sending = sending || !destination.idle();
    }
  }
  if (held && !sending) progress_at_ms_ = now_ms();
  if (held || sending) status_.state = held ? MoveState::kBlocked : MoveState::kRunning;
  services_.shard.flush_batches_at_turn_end(*this);
}

void Move::turn_end() noexcept {
  if (phase_ == Phase::kReleasing || phase_ == Phase::kEnded) return;
  const auto idle = [](const auto& entry) { return entry.second.idle(); };
  if (!std::all_of(destinations_.begin(), destinations_.end(), idle)) return;
  if (outcome_ != MoveState::kRunning) return release();
  if (phase_ == Phase::kSending) take_next();
}

void Move::take_next() {
  if (source() == nullptr) return stop(MoveState::kFailed, source_fault(queue::Answer::kNotFound));
  if (source_is_lost()) return stop(MoveState::kFailed, "the source queue is down");
  const MoveRequest& request = status_.request;
  if (const Refusal refusal = refuse_move_access(
          {services_, request.user, request.vhost, request.unchecked}, request.source)) {
    return stop(MoveState::kFailed, refusal->text);
  }
  const SourceLink link = current_link();
  if (!link.reachable) return;
  if (link != link_ && request_ != 0) {
    // Whatever was held or not yet removed is ready again, and is looked at once more.
    post(std::make_unique<queue::ChannelGone>(qid_));
    status_.kept_by_reason.clear();
    status_.kept = passed_ = 0;
    source_drained_ = false;
  }
  link_ = link;
  const std::uint64_t left = status_.request.limit - status_.moved - status_.kept;
  if (source_drained_ || left == 0) return stop(MoveState::kFinished, "");
  const std::uint64_t held = status_.kept + passed_;
  if (held >= kMoveHeldMax) {
    return stop(MoveState::kFailed,
                fmt::format("stopped after passing over {} messages", kMoveHeldMax));
  }
  progress_at_ms_ = now_ms();
  status_.state = services_.alarms.any() ? MoveState::kBlocked : MoveState::kRunning;
  if (status_.state == MoveState::kBlocked) return;
  auto letter = std::make_unique<queue::Take>(qid_);
  letter->request = ++request_;
  letter->count =
      static_cast<std::uint32_t>(std::min({left, kMoveBatchMessages, kMoveHeldMax - held}));
  letter->up_to = up_to_;
  post(std::move(letter));
  phase_ = Phase::kTaking;
}

void Move::receive(runtime::LetterPtr letter) noexcept {
  if (letter->kind == queue::kTaken && phase_ == Phase::kTaking) {
    auto& batch = runtime::letter_cast<queue::Taken>(*letter);
    if (batch.request == request_ && outcome_ == MoveState::kRunning) taken(batch);
  } else if (letter->kind == queue::kChannelForgotten && phase_ == Phase::kReleasing) {
    end();
  }
}

void Move::taken(queue::Taken& batch) {
  phase_ = Phase::kSending;
  progress_at_ms_ = now_ms();
  if (batch.answer != queue::Answer::kOk) {
    return stop(MoveState::kFailed, source_fault(batch.answer));
  }
  if (!status_.total) status_.total = std::min(batch.messages_ready, status_.request.limit);
  up_to_ = batch.up_to;
  passed_ += batch.passed;
  source_drained_ = batch.finished;
  for (queue::Delivery& delivery : batch.deliveries) assign(std::move(delivery));
  send_unless_held();
}

void Move::assign(queue::Delivery delivery) {
  const MoveRequest& request = status_.request;
  std::optional<DeathOrigin> origin;
  if (!request.destination) {
    origin = last_death(*delivery.message);
    if (!origin) return on_kept(KeepReason::kNoDeath, "", 1);
    if (origin->queue == request.source) return on_kept(KeepReason::kSameQueue, "", 1);
  }
  const std::string& name = origin ? origin->queue : *request.destination;
  MoveDestination* const destination = destination_named(name);
  if (destination == nullptr) return on_kept(KeepReason::kQueueMissing, name, 1);
  if (origin) delivery.message = with_original_route(*delivery.message, *origin);
  if (may_look_like_cycle(*delivery.message, name) && destination->dead_letters()) {
    delivery.message = with_deaths_excused(*delivery.message);
  }
  destination->add(std::move(delivery));
}

MoveDestination* Move::destination_named(const std::string& name) {
  const auto known = destinations_.find(name);
  if (known != destinations_.end()) return &known->second;
  auto queue = services_.view.queue(status_.request.vhost, name);
  if (queue == nullptr || queue->internal()) return nullptr;
  MoveDestination::Owner& owner = *this;
  return &destinations_.try_emplace(name, services_, calls_, owner, std::move(queue)).first->second;
}

void Move::on_moved(std::vector<queue::DeliveryToken> tokens) {
  status_.moved += tokens.size();
  if (phase_ != Phase::kSending) return;
  progress_at_ms_ = now_ms();
  auto letter = std::make_unique<queue::Ack>(qid_);
  letter->tokens = std::move(tokens);
  post(std::move(letter));
  services_.shard.flush_batches_at_turn_end(*this);
}

void Move::on_kept(KeepReason reason, const std::string& destination, std::size_t count) {
  if (phase_ != Phase::kSending) return;
  services_.shard.flush_batches_at_turn_end(*this);
  if (status_.request.destination) {
    return stop(MoveState::kFailed, keep_reason_text(reason, destination));
  }
  if (count == 0) return;
  auto& counts = status_.kept_by_reason;
  const bool named = counts.size() < kKeepReasonsMax || counts.contains({reason, destination});
  counts[{reason, named ? destination : ""}] += count;
  status_.kept += count;
}

void Move::stop(MoveState outcome, std::string error) {
  if (outcome_ != MoveState::kRunning) return;
  outcome_ = outcome;
  status_.error = std::move(error);
  // The queues of such a vhost refuse without saying why.
  if (const auto vhost = services_.view.vhost(status_.request.vhost);
      outcome == MoveState::kFailed && vhost != nullptr &&
      vhost->mode() != cluster::metadata::VhostMode::kServing) {
    status_.error = why_not_serving(*vhost);
  }
  for (auto& [name, destination] : destinations_) destination.stop();
  services_.shard.flush_batches_at_turn_end(*this);
}

void Move::release() {
  phase_ = Phase::kReleasing;
  link_ = current_link();
  auto letter = std::make_unique<queue::ChannelGone>(qid_);
  letter->wants_notice = true;
  letter->notify = address_;
  post(std::move(letter));
}

void Move::end() {
  phase_ = Phase::kEnded;
  timer_->stop();
  status_.state = outcome_;
  status_.ended_at_ms = services_.shard.env().clock().wall_ms();
  std::erase_if(destinations_, [](const auto& entry) { return !entry.second.awaits_reply(); });
  runtime::log(
      outcome_ == MoveState::kFailed ? runtime::LogLevel::kWarning : runtime::LogLevel::kInfo,
      "audit", "move {} from queue '{}' in vhost '{}' {}: {} moved, {} kept{}{}", status_.id,
      status_.request.source, status_.request.vhost, move_state_name(outcome_), status_.moved,
      status_.kept, status_.error.empty() ? "" : ": ", status_.error);
}

}  // namespace ringtail::broker
