#include "tests/sim/product/ledger.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <utility>

#include "tests/sim/seeds.h"

namespace ringtail::sim::product {

namespace {

constexpr std::string_view kMarker = "payload-";
// Retransmissions, elections and reconnections go on for this long after a fault has ended.
constexpr Ms kAftermath = 12'000;
// A consumer that a fault has detached from its queue has been told this long after its end.
constexpr Ms kConsumerAftermath = 5000;
// A connection stays stalled for up to this long after its link has healed.
constexpr Ms kRetransmission = 2000;

bool may_reach(const QueueHistory& from, const QueueHistory& to, const Message& message) {
  if (&from == &to) return true;
  if (from.dead_letter_target != nullptr && from.may_drop(message) &&
      may_reach(*from.dead_letter_target, to, message)) {
    return true;
  }
  return std::ranges::any_of(
      from.forwards_to, [&](const QueueHistory* next) { return may_reach(*next, to, message); });
}

// Each deletion is judged separately. It also takes what is published until the queue is back.
bool is_deleted_with(const QueueHistory& queue, const Message& message) {
  if (queue.deletions.empty() || message.sent > queue.available) return false;
  return !queue.restored_after_deletion || message.staged ||
         (!message.persistent && queue.may_forget_transient) ||
         std::ranges::none_of(queue.deletions, [&](const Deletion& one) {
           return message.sent > one.available && message.confirmed < one.time;
         });
}

// Whether the message may have ended in this queue or in one that it could go on to.
bool may_be_gone(const QueueHistory& queue, const Message& message) {
  if (queue.is_waived(message)) return true;
  if (is_deleted_with(queue, message)) return true;
  if (queue.may_drop(message) &&
      (queue.dead_letter_target == nullptr || may_be_gone(*queue.dead_letter_target, message))) {
    return true;
  }
  return std::ranges::any_of(queue.forwards_to,
                             [&](const QueueHistory* next) { return may_be_gone(*next, message); });
}

bool is_accounted_for(const Message& message) {
  return message.confirmed == kNever || message.consumed ||
         may_be_gone(*message.first_queue, message);
}

}  // namespace

std::string Message::body() const {
  std::string text = fmt::format("{}{}-", kMarker, id);
  text.resize(text.size() + size, '.');
  return text + '$';
}

bool Message::precedes(const Message& other, const QueueHistory& queue) const {
  if (id >= other.id || confirmed == kNever || priority != other.priority ||
      !goes_straight_to(queue))
    return false;
  return confirmed < other.sent ||
         (first_of_channel != nullptr && first_of_channel == other.first_of_channel);
}

bool Message::may_be_passed_again_to(const QueueHistory& queue) const {
  for (const QueueHistory* source = first_queue; source != nullptr && source != &queue;
       source = source->dead_letter_target) {
    const std::vector<Ms>& returns = source->former_replicas_returned;
    if (sent <= std::max(source->rewound, returns.empty() ? 0 : returns.back())) return true;
  }
  return false;
}

bool QueueHistory::may_drop(const Message& message) const {
  return std::ranges::any_of(drop_rules, [&](const auto& rule) { return rule(message); });
}

bool QueueHistory::is_waived(const Message& message) const {
  if (!message.persistent && may_forget_transient && may_forget_transient(message)) return true;
  return std::ranges::any_of(waivers, [&](const Waiver& one) {
    return message.sent <= one.until && (!one.concerns || one.concerns(message));
  });
}

bool QueueHistory::may_have_lost(const Message& message) const {
  return is_waived(message) || (!deletions.empty() && message.sent <= available);
}

bool QueueHistory::may_have_left(const Message& message) const {
  return message.consumed || may_drop(message) || !forwards_to.empty() || may_have_lost(message);
}

QueueHistory& Ledger::add_queue(const std::string& name) {
  queues_.emplace_back().name = name;
  return queues_.back();
}

QueueHistory* Ledger::find_queue(const std::string& name) {
  const auto found = std::ranges::find(queues_, name, &QueueHistory::name);
  return found == queues_.end() ? nullptr : &*found;
}

Message& Ledger::sent(QueueHistory& queue, std::size_t size) {
  Message& message = messages_.emplace_back(
      Message{.id = messages_.size(), .first_queue = &queue, .size = size, .sent = clock_.now()});
  queue.messages.push_back(&message);
  return message;
}

void Ledger::confirmed(Message& message) {
  message.confirmed = clock_.now();
  accounted_ = std::min(accounted_, message.id);
  note("confirmed", fmt::format("{} to {}, sent at {} ms{}", message.id, message.first_queue->name,
                                message.sent, message.persistent ? "" : ", transient"));
}

Message* Ledger::delivered(QueueHistory& queue, std::string_view payload, Ms requested) {
  std::size_t id = SIZE_MAX;
  if (const std::size_t at = payload.find(kMarker); at != std::string_view::npos) {
    std::from_chars(payload.data() + at + kMarker.size(), payload.data() + payload.size(), id);
  }
  if (id >= messages_.size() || !payload.ends_with(messages_[id].body())) {
    fail(fmt::format("{} delivered a message that nobody published", queue.name));
    return nullptr;
  }
  for (std::size_t copy = id + 1;
       copy < messages_.size() && messages_[copy].original == &messages_[id]; ++copy) {
    if (messages_[copy].first_queue != &queue) continue;
    id = copy;
    break;
  }
  Message& message = messages_[id];
  const std::string what = fmt::format("{} from {}", id, queue.name);
  note("delivered", what);
  if (message.rolled_back) fail("a rolled back message was delivered: " + what);
  if (latest_due() < message.sent + message.delay) fail("delivered before its delay: " + what);
  if (!may_reach(*message.first_queue, queue, message)) {
    fail(fmt::format("no rule let a message leave {}: {}", message.first_queue->name, what));
  }
  if (&queue != message.first_queue) note("delivered from another queue");
  for (const auto& check : queue.delivery_checks) check(message, requested);
  ++message.deliveries;
  queue.last_use = std::max({queue.last_use, message.sent, requested});
  return &message;
}

void Ledger::deleted(QueueHistory& queue, std::uint32_t master, bool mirrored) {
  note("queue deleted", queue.name);
  queue.deletions.push_back(
      {clock_.now(), master, mirrored, std::exchange(queue.available, kNever), queue.last_use});
}

Ms& Ledger::disturb(std::set<std::uint32_t> nodes) {
  return disturbances_.emplace_back(Disturbance{std::move(nodes), clock_.now()}).until;
}

void Ledger::note(const std::string& event, std::string_view detail) {
  static const bool trace = environment_number("RINGTAIL_SIM_TRACE", 0) != 0;
  ++counts_[event];
  if (trace) fmt::print(stderr, "{:>7} ms  {} {}\n", clock_.now(), event, detail);
}

void Ledger::fail(const std::string& violation) {
  note("VIOLATION", violation);
  violations_.push_back(fmt::format("at {} ms: {}", clock_.now(), violation));
}

std::set<std::uint32_t> Ledger::disturbed_between(Ms from, Ms to) const {
  std::set<std::uint32_t> nodes;
  for (const Disturbance& one : disturbances_) {
    if (one.from > to || (one.until != kNever && one.until + kConsumerAftermath < from)) continue;
    nodes.insert(one.nodes.begin(), one.nodes.end());
  }
  return nodes;
}

bool Ledger::had_consumer(const QueueHistory& queue, const Deletion& deletion) const {
  return std::ranges::any_of(queue.subscriptions, [&](const Subscription& one) {
    if (one.requested <= deletion.available || one.confirmed >= deletion.time ||
        one.ended <= deletion.time)
      return false;
    // A fault that was over before the subscription began does not concern it.
    const Ms from = std::max(deletion.time, one.requested + kConsumerAftermath - kRetransmission);
    const std::set<std::uint32_t> disturbed = disturbed_between(from, deletion.time);
    return 2 * disturbed.size() < nodes_ && !disturbed.contains(deletion.master) &&
           !disturbed.contains(one.node);
  });
}

bool Ledger::were_healthy(const std::set<std::uint32_t>& nodes, Ms since) const {
  const std::set<std::uint32_t> disturbed = disturbed_between(since, clock_.now());
  return 2 * disturbed.size() < nodes_ &&
         std::ranges::none_of(nodes, [&](std::uint32_t node) { return disturbed.contains(node); });
}

bool Ledger::stayed_with_majority(std::uint32_t node, Ms since) const {
  const auto had_majority = [&](const Disturbance& latest) {
    const Ms time = std::max(latest.from, since);
    std::set<std::uint32_t> absent;
    for (const Disturbance& one : disturbances_) {
      if (one.from <= time && (one.until == kNever || one.until + kRetransmission >= time))
        absent.insert(one.nodes.begin(), one.nodes.end());
    }
    return 2 * absent.size() < nodes_;
  };
  return disturbances_of(node, since, clock_.now()) == 0 &&
         std::ranges::all_of(disturbances_, had_majority);
}

std::size_t Ledger::disturbances_since(Ms time) const {
  return static_cast<std::size_t>(std::ranges::count_if(disturbances_, [time](const auto& one) {
    return one.until == kNever || one.until + kAftermath >= time;
  }));
}

std::size_t Ledger::disturbances_of(std::uint32_t node, Ms from, Ms to) const {
  return static_cast<std::size_t>(std::ranges::count_if(disturbances_, [=](const auto& one) {
    return one.nodes.contains(node) && one.from <= to &&
           (one.until == kNever || one.until + kConsumerAftermath >= from);
  }));
}

// For the end of a run, when nothing is published any more.
bool Ledger::all_accounted_for() {
  while (accounted_ < messages_.size() && is_accounted_for(messages_[accounted_])) ++accounted_;
  return accounted_ == messages_.size();
}

void Ledger::close() {
  for (const QueueHistory& queue : queues_) {
    for (const Deletion& deletion : queue.deletions) {
      if (std::ranges::none_of(queue.deletion_rules, [&](auto& rule) { return rule(deletion); })) {
        fail(fmt::format("{} was deleted at {} ms without a true reason", queue.name,
                         deletion.time));
      }
    }
    std::vector<std::size_t> lost;
    for (const Message* message : queue.messages) {
      if (!is_accounted_for(*message)) lost.push_back(message->id);
    }
    if (lost.empty()) continue;
    fail(fmt::format("{} confirmed messages of {} are lost: {:.100}", lost.size(), queue.name,
                     fmt::format("{}", fmt::join(lost, " "))));
  }
}

}  // namespace ringtail::sim::product
