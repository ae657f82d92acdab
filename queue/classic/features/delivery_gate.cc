#include "queue/classic/features/delivery_gate.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace ringtail::queue {

namespace {

// Due retries return to the queue in portions, because a parked message takes less memory than a
// requeued one, and some work on the requeued ones is proportional to their number.
constexpr std::size_t kDueRetriesAhead = 4096;
// No event tells a queue that the node has memory for more retries again.
constexpr std::uint64_t kMemoryCheckMs = 500;
// Deferred messages return in portions too, so that their bodies can be read together.
constexpr std::size_t kDeferredAhead = 256;

ParkedMessages& make_parked(QueueCore& core) {
  core.parked = std::make_unique<ParkedMessages>();
  return *core.parked;
}

}  // namespace

// MQTT derives packet ids from the order of a session's queue.
bool defers_repeated_returns(const QueueCore& core) {
  const cluster::metadata::QueueRecord& queue = *core.record;
  const std::string* const order =
      queue.policy == nullptr ? nullptr : queue.policy->text("requeue-order");
  const bool is_strict = core.turns != nullptr || queue.options.single_active_consumer ||
                         (order != nullptr && *order == "strict") || queue.internal() ||
                         queue.name.starts_with(cluster::metadata::kMqttSubscriptionPrefix);
  return queue.type().counts_deliveries && !is_strict &&
         core.rules->delivery_limit == Rules::kNone &&
         core.services.outboxes.view().feature_level() >= runtime::kDeliverySafetyLevel;
}

DeliveryGate::DeliveryGate(QueueCore& core, HeadDropper& dropper)
    : core_(core),
      dropper_(dropper),
      parked_(make_parked(core)),
      seed_(core.shard.env().rng().next()),
      timer_(core.shard.env().timers().make([this] {
        timer_due_ms_ = Rules::kNone;
        core_.events.resume();
      })) {}

// --- settings -----------------------------------------------------------------------------------

void DeliveryGate::configure(const QueueFeatures& features, const Unacked& unacked) {
  const QueueFeatures before = std::exchange(settings_, features);
  const auto header = [](const QueueFeatures& of) { return of.groups ? of.groups->header : ""; };
  const bool regrouped = header(before) != header(settings_);
  const bool became_strict = parked_.deferred() > 0 && !defers_repeated_returns(core_);
  if (regrouped || became_strict || before.retry != settings_.retry) return_all();
  if (!regrouped) return;
  core_.turns = settings_.groups ? std::make_unique<GroupTurns>(seed_) : nullptr;
  if (settings_.groups) unacked.for_each([this](const Entry& entry, Terms) { adopt(entry); });
}

// Several messages of a group may be out already. The group waits for the last of them.
void DeliveryGate::adopt(const Entry& entry) {
  const Message& message = *entry.message();
  if (message.body_released() && message.properties().empty()) return;  // released with the body
  const GroupKey group = group_of(message);
  if (group == 0) return;
  const Position holder = core_.turns->holder(group);
  if (holder > entry.position()) return;
  core_.turns->end(holder);
  core_.turns->begin(group, entry.position());
}

// advance() parks them again as far as the settings then require.
void DeliveryGate::return_all() {
  core_.state.returned().set_preferred(false);
  while (!parked_.empty()) {
    ParkedMessages::Parked one = parked_.take_first();
    one.terms = without_stored_count(core_.tables, one.entry.position(), one.terms);
    core_.unpark(std::move(one));
  }
}

// --- the next message ---------------------------------------------------------------------------

DeliveryGate::Next DeliveryGate::find_next(bool wanted) {
  QueueState& state = core_.state;
  reached_ = Limit::kNone;
  state.returned().set_preferred(false);
  for (;;) {
    if (!dropper_.drop_expired()) return Next::kLater;
    if (return_due() || return_deferred()) continue;
    if (state.ready() == 0 || !movers_.empty()) return Next::kNone;
    if (!state.can_take()) {
      core_.ask_turn();  // to read it
      return settings_.paused ? Next::kNone : Next::kLater;
    }
    const Position position = state.front().position();
    next_group_ = group_of(*state.front().message());
    const Position holder = next_group_ == 0 ? 0 : core_.turns->holder(next_group_);
    const bool blocked = holder != 0 && holder != position;
    if (!blocked && park_if_not_due()) continue;
    if (settings_.paused) return Next::kNone;
    const Limit limit = limit_on_first(position, blocked);
    if (!blocked && limit == Limit::kNone) return Next::kReady;
    if (!wanted) return Next::kNone;
    if (limit == Limit::kNone) {
      park_blocked();
    } else if (state.returned().empty()) {
      return stop_at(limit);
    } else {
      state.returned().set_preferred(true);  // they lie behind higher priorities
    }
  }
}

// A message that came back is in memory already, and only its delivery can make room.
DeliveryGate::Limit DeliveryGate::limit_on_first(Position position, bool blocked) const {
  const ReturnedMessages& returned = core_.state.returned();
  if (!returned.empty() && returned.first().entry.position() == position) return Limit::kNone;
  if (blocked) {
    const bool exhausted = settings_.groups && parked_.blocked() >= settings_.groups->look_ahead;
    return exhausted ? Limit::kLookAhead : Limit::kNone;
  }
  if (has_room_beside(parked_.retries())) return Limit::kNone;
  const bool was_requeued = core_.tables.find(SideTable::kDeliveryCounts, position) != nullptr;
  return was_requeued ? Limit::kNone : Limit::kRetries;
}

bool DeliveryGate::has_room_beside(std::size_t waiting) const {
  if (waiting < runtime::kWaitingRetriesWhenMemoryIsShort) return true;
  store::StoreShard* const stores = core_.services.stores;
  return waiting < runtime::kWaitingRetriesMax &&
         (stores == nullptr || !stores->memory().memory_is_short_now());
}

DeliveryGate::Next DeliveryGate::stop_at(Limit limit) {
  reached_ = limit;
  if (limit == Limit::kRetries) wake_at(core_.now_ms() + kMemoryCheckMs);
  return Next::kNone;
}

void DeliveryGate::park_blocked() {
  Terms terms;
  Entry entry = core_.state.take(terms);
  parked_.add_blocked(std::move(entry), terms, next_group_);
  core_.ask_turn();  // to read ahead, or release bodies
}

bool DeliveryGate::lets_pass(const Message& message, Position position) {
  if (settings_.paused || !movers_.empty() || !has_room_beside(parked_.retries())) return false;
  const GroupKey group = group_of(message);
  if (group != 0 && core_.turns->holder(group) != 0) return false;
  begin_turn(group, position);
  return true;
}

GroupKey DeliveryGate::group_of(const Message& message) {
  if (!settings_.groups) return 0;
  const std::string_view name =
      core_.feature_source()->header_of(message, settings_.groups->header, header_buffer_);
  if (name.empty()) return 0;
  return std::max<GroupKey>(std::hash<std::string_view>()(name) >> 1, 1);
}

void DeliveryGate::begin_turn(GroupKey group, Position position) {
  if (group != 0 && core_.turns->holder(group) == 0) core_.turns->begin(group, position);
}

// --- retries ------------------------------------------------------------------------------------

// Terms have a message's count once this master has dealt with its last requeue. So a due time is
// read once, and a later step of the wall clock has no effect.
bool DeliveryGate::park_if_not_due() {
  if (!core_.tables.has_message_rows()) return false;
  const Position position = core_.state.front().position();
  const SideRow* const row = core_.tables.find(SideTable::kDeliveryCounts, position);
  if (row == nullptr || core_.state.front_terms().returns() != 0) return false;
  const RetryTime due = retry_time_in(*row);
  const std::uint64_t longest_ms = due.requested     ? runtime::kRetryDelayMaxMs
                                   : settings_.retry ? settings_.retry->max_ms
                                                     : 0;
  const std::uint64_t wall_ms = core_.shard.env().clock().wall_ms();
  if (due.wall_ms <= wall_ms || longest_ms == 0) return false;
  Terms terms;
  Entry entry = core_.state.take(terms);
  terms.set_returns(count_in(*row).times);
  begin_turn(next_group_, position);
  delay(std::move(entry), terms, std::min(due.wall_ms - wall_ms, longest_ms));
  return true;
}

void DeliveryGate::delay(Entry entry, Terms terms, std::uint64_t wait_ms) {
  // Rounded up, and not from now_ms(), which may be one turn old: a retry is never early.
  const std::uint64_t due_ms = core_.shard.env().clock().monotonic_ns() / 1'000'000 + 1 + wait_ms;
  entry.mark_redelivered();
  parked_.add_retry(std::move(entry), terms, due_ms);
  core_.ask_turn();  // to read ahead, or release bodies
}

bool DeliveryGate::return_due() {
  bool any = false;
  while (const auto time_ms = parked_.first_time_ms()) {
    if (*time_ms > core_.now_ms()) {
      wake_at(*time_ms);
      break;
    }
    if (core_.state.returned().all().size() >= kDueRetriesAhead) break;
    core_.unpark(parked_.take_first_by_time());
    any = true;
  }
  return any;
}

void DeliveryGate::wake_at(std::uint64_t time_ms) {
  if (timer_due_ms_ <= time_ms) return;
  timer_due_ms_ = time_ms;
  timer_->start(time_ms - core_.now_ms());
}

// --- messages at the back -----------------------------------------------------------------------

void DeliveryGate::defer(Entry entry, Terms terms) {
  entry.mark_redelivered();
  parked_.add_deferred(std::move(entry), terms, core_.last_number());
  core_.ask_turn();  // to read ahead, or release bodies
}

// Returned messages leave in the order of their positions, so a portion ends where that differs
// from the order of their turns. Without room for more, the deferred ones take turns among
// themselves.
bool DeliveryGate::return_deferred() {
  const QueueState& state = core_.state;
  if (parked_.deferred() == 0 || !state.returned().empty()) return false;
  std::uint64_t next = UINT64_MAX;
  if (state.ready() > 0 && has_room_beside(parked_.deferred())) {
    if (!state.can_take()) return false;
    next = store::number_of(state.front().position());
  }
  Position last = 0;
  for (std::size_t count = 0; count < kDeferredAhead && parked_.deferred() > 0; ++count) {
    const ParkedMessages::Deferred& first = parked_.first_deferred();
    if (first.behind >= next || first.position < last) break;
    last = first.position;
    core_.unpark(parked_.take_first_deferred());
  }
  return last != 0;
}

// --- moves and figures --------------------------------------------------------------------------

void DeliveryGate::begin_move(const runtime::Address& channel) {
  if (!settings_.groups && parked_.empty()) return;
  movers_.insert(channel);
  return_all();
}

void DeliveryGate::end_moves(const std::function<bool(const runtime::Address&)>& is_gone) {
  std::erase_if(movers_, is_gone);
}

void DeliveryGate::describe(FeatureStats& stats) const {
  stats.retries_waiting = parked_.retries();
  if (parked_.retries() > 0) {
    stats.next_retry_ms = parked_.first_due_ms() - std::min(parked_.first_due_ms(), core_.now_ms());
  }
  stats.groups_active = core_.turns == nullptr ? 0 : core_.turns->size();
  stats.groups_blocked = parked_.blocked_groups();
  stats.messages_blocked = parked_.blocked();
  stats.look_ahead_exhausted = reached_ == Limit::kLookAhead;
  stats.retry_limit_reached = reached_ == Limit::kRetries;
}

}  // namespace ringtail::queue
