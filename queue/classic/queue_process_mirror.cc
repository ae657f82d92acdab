// A queue whose changes go round a ring (queue/mirror/): what its mirrors' actor asks of it.
#include <algorithm>
#include <array>
#include <utility>

#include "broker/runtime/check.h"
#include "queue/classic/browser.h"
#include "queue/classic/queue_process.h"

namespace ringtail::queue {

using runtime::Address;

void QueueProcess::set_ring(MasterRing* ring) {
  if ((ring_ == nullptr) == (ring == nullptr)) return;
  ring_ = ring;
  if (ring_ == nullptr) {
    shard_.add(address_.actor, *this);
  } else {
    shard_.remove(address_.actor);
  }
}

// Of several lanes the numbers say little.
std::uint64_t QueueProcess::delivered_up_to() const {
  if (state_.lanes() > 1) return state_.next_number() - 1;
  return std::max(delivered_before_, store::number_of(order_.furthest()));
}

void QueueProcess::delivered_elsewhere(std::uint64_t number) {
  if (number <= redelivered_up_to_) return;
  redelivered_up_to_ = number;
  if (store_ == nullptr) return;
  // The journal notes it for the next start.
  for (std::size_t lane = 0; lane < state_.lanes(); ++lane) {
    store_->may_deliver(store::position_at(static_cast<std::uint8_t>(lane), number));
  }
}

// --- taking over, and giving up -----------------------------------------------------------------

void QueueProcess::take_over(Contents& contents, std::uint64_t delivered,
                             const std::vector<OutboxRun>& letters) {
  annotations_ = contents.take_annotations();
  if (!letters.empty()) outbox().restore(letters);
  std::vector<KeptMessage> dead;
  state_.restore_next(contents.next());
  delivered_before_ = delivered;
  forwarded_up_to_ = last_number();
  const std::uint64_t on_disk_up_to = contents.on_disk().up_to;
  std::uint64_t bytes = contents.on_disk().bytes;
  std::uint64_t expiring = contents.on_disk().expiring;
  std::vector<std::uint8_t> paged;
  for (const auto& [lane, count] : contents.on_disk().lanes) {
    if (count == 0) continue;
    state_.restore_paged(lane, count, std::exchange(bytes, 0), std::exchange(expiring, 0));
    paged.push_back(lane);
  }
  contents.drain([&](KeptMessage& one) {
    if (outbox_ != nullptr && outbox_->awaits(one.position)) {
      dead.push_back(std::move(one));
      return;
    }
    const bool redelivered = store::number_of(one.position) <= delivered;
    state_.restore(std::move(one.message), one.position, one.terms, redelivered);
  });
  if (state_.ready_expiring() > 0) rules();
  if (auto returns = contents.take_returns(); !returns.empty()) {
    rules().returns.restore(std::move(returns));
  }
  store_ = contents.take_store();
  if (store_ != nullptr) take_over_store(delivered, paged);
  for (KeptMessage& one : dead) resume_outbox(one.message, one.position, one.terms);
  survey(on_disk_up_to);
  look_at_outbox();
}

void QueueProcess::take_over_store(std::uint64_t delivered,
                                   const std::vector<std::uint8_t>& paged) {
  store::StoreOwner& owner = *this;
  store_->set_owner(owner);
  store_->delivered_elsewhere(delivered, state_.lanes());
  for (const std::uint8_t lane : paged) store_->paged_from(store::position_at(lane, 1));
  make_backing();
  if (!store_->failure().ok()) note_damage(store_->failure());
}

bool QueueProcess::give_up(Contents& contents, std::uint64_t purged_up_to) {
  if (outbox_ != nullptr) outbox_->end(false);
  reader_.reset();
  outbox_reader_.reset();
  browser_.reset();
  const bool readable = !is_unreadable();
  Contents::OnDisk on_disk;
  on_disk.up_to = written();
  on_disk.bytes = state_.ready_bytes();
  on_disk.expiring = state_.ready_expiring();
  for (std::size_t lane = 0; lane < state_.lanes(); ++lane) {
    const auto of = static_cast<std::uint8_t>(lane);
    on_disk.count += on_disk.lanes[of] = state_.paged(of);
  }
  visit_returned(
      [&contents](std::uint64_t number, ReturnCount count) { contents.came_back(number, count); });
  contents.merge_annotations(std::exchange(annotations_, {}));
  give_up_memory(contents, on_disk);
  Contents::Purge purge{purged_up_to, {}};
  visit_above(0, [&](const Entry& entry, Terms terms, Whereabouts) {
    const std::uint64_t number = store::number_of(entry.position());
    if (number > purged_up_to) return false;
    purge.kept[number] = {entry.position(), store::facts_of(*entry.message(), terms)};
    return true;
  });
  const auto count_paged = [&](const store::CountedMessage& one) {
    ++on_disk.count;
    ++on_disk.lanes[store::lane_of(one.position)];
    on_disk.bytes += one.facts.body_size;
    if (one.facts.expires) ++on_disk.expiring;
    const std::uint64_t number = store::number_of(one.position);
    if (number <= purged_up_to) purge.kept[number] = one;
  };
  if (outbox_ != nullptr) outbox_->for_each_paged(count_paged);
  contents.set_purged(std::move(purge));
  contents.set_next(state_.next_number());
  contents.set_store(std::move(store_), std::move(on_disk), last_number());
  released_.reset();
  backing_.reset();
  return readable;
}

// What is on the disk, too, leaves memory.
void QueueProcess::give_up_memory(Contents& contents, Contents::OnDisk& on_disk) {
  std::vector<KeptMessage> all;
  visit_above(0, [&](const Entry& entry, Terms terms, Whereabouts where) {
    const std::uint64_t size = entry.message()->body_size();
    if (where == Whereabouts::kHandedOut) {
      on_disk.bytes += size;
      if (terms.expires()) ++on_disk.expiring;
    }
    if (store::number_of(entry.position()) <= on_disk.up_to) {
      ++on_disk.count;
      ++on_disk.lanes[store::lane_of(entry.position())];
    } else {
      on_disk.bytes -= size;
      if (terms.expires()) --on_disk.expiring;
      all.push_back({entry.message(), entry.position(), terms});
    }
    return true;
  });
  std::sort(all.begin(), all.end(), [](const KeptMessage& left, const KeptMessage& right) {
    return store::number_of(left.position) < store::number_of(right.position);
  });
  for (KeptMessage& one : all) contents.insert(std::move(one));
}

// --- publishing ---------------------------------------------------------------------------------

bool QueueProcess::would_refuse(const Publish& letter, const Message& message, std::uint64_t held,
                                std::uint64_t held_bytes) {
  if (keeps_ && backing_ != nullptr && !backing_->damage.ok()) return true;
  if (rules_ == nullptr) return false;
  return (rules_->refuses && may_refuse(letter, message) &&
          would_pass_limit(letter, held + 1, held_bytes + message.body_size())) ||
         (rules_->admits && !rules_->admits(message));
}

void QueueProcess::refuse_publish(const Address& channel, std::uint64_t number,
                                  MessageRef message) {
  ChannelLink& link = links_.find_or_add(channel);
  link.rejected.push_back(number);
  if (!message || rules_ == nullptr) return;
  if (rules_->refuses) rules_->rejected.add(now_ms());
  if (rules_->options.overflow == cluster::metadata::Overflow::kRejectPublishDlx) {
    die_outside(DeathReason::kMaxLength, *message);
  }
}

Terms QueueProcess::terms_now(const Message& message) {
  if (rules_ == nullptr && message.traits().expiration_ms == kNoExpiration) return {};
  rules();
  return terms_of(message);
}

void QueueProcess::publish_committed(std::vector<MessageRef>& messages,
                                     std::span<const Terms> terms) {
  look_at_rates();
  counts_[MessageEvent::kPublish] += messages.size();
  if (!terms.empty()) rules();
  if (rules_ != nullptr) {
    rules_->drops_left += messages.size();
    drop_by_rules();
  }
  for (std::size_t at = 0; at < messages.size(); ++at) {
    enqueue(std::move(messages[at]), terms.empty() ? Terms() : terms[at], true);
  }
  if (store_ != nullptr) store_->end_publish();  // a mark of deliveries is a record of its own
  dispatch();
  shard_.flush_batches_at_turn_end(*this);
}

store::JournalPosition QueueProcess::take_published() {
  if (store_ == nullptr) return 0;
  store_->end_publish();
  const store::JournalPosition position = store_->take_published();
  if (position != 0) store_->await();
  return position;
}

void QueueProcess::settle_when_kept(const Address& channel, std::uint64_t up_to,
                                    store::JournalPosition position) {
  const ChannelLink* link = links_.find(channel);
  if (store_ == nullptr || link == nullptr) return links_.settle(channel, up_to);
  // Nor before what the channel has published since.
  position = std::max(position, backing_->confirms.last_position());
  if (position == 0) return links_.settle(channel, up_to);
  backing_->confirms.add({position, 0, channel, link->settled + 1, up_to, now_ms()});
  store_->await();
}

// --- the ring -----------------------------------------------------------------------------------

Qid QueueProcess::stored_qid() const {
  return ring_ == nullptr ? qid_ : store::qid_of_copy(qid_, ring_->joined());
}

void QueueProcess::gone_from_ring(const Entry& entry, Terms terms) {
  ring_->removed({entry.position(), store::facts_of(*entry.message(), terms)});
}

void QueueProcess::purge_ring() { ring_->purged(last_number(), busy_messages()); }

void QueueProcess::await_consumers(bool wait) {
  awaits_consumers_ = wait;
  if (!wait) consumer_left();
}

void QueueProcess::may_go_on() {
  dispatch();
  serve_gets();
  shard_.flush_batches_at_turn_end(*this);
}

// What waits at the head of a lane is older than all behind it.
bool QueueProcess::has_older_ready(std::uint64_t number) const {
  for (std::size_t lane = 0; lane < state_.lanes(); ++lane) {
    const auto of = static_cast<std::uint8_t>(lane);
    if (state_.paged(of) > 0 && (number == 0 || store_->next_to_load(of) < number)) return true;
  }
  bool found = false;
  state_.visit_above(0, [&](const Entry& entry, Terms, Whereabouts) {
    found = found || number == 0 || store::number_of(entry.position()) < number;
    return false;
  });
  return found;
}

bool QueueProcess::has_older(std::uint64_t number) const {
  bool found = has_older_ready(number);
  const auto look_at = [&](Position position) {
    found = found || number == 0 || store::number_of(position) < number;
  };
  visit_busy([&](const Entry& entry, Terms) { look_at(entry.position()); });
  if (outbox_ != nullptr) outbox_->for_each_paged([&](const auto& one) { look_at(one.position); });
  return found;
}

void QueueProcess::visit_returned(
    const std::function<void(std::uint64_t, ReturnCount)>& visit) const {
  if (rules_ == nullptr) return;
  ReturnCountMap all = rules_->returns.all();
  visit_above(0, [&](const Entry& entry, Terms terms, Whereabouts where) {
    if (terms.returns() > 0) all[store::number_of(entry.position())].times = terms.returns();
    return where != Whereabouts::kWaiting;
  });
  for (const auto& [number, count] : all) visit(number, count);
}

std::unique_ptr<store::BacklogReader> QueueProcess::read_backlog(std::uint64_t above,
                                                                 std::function<void()> moved) {
  RT_CHECK(store_ != nullptr, "a backlog without a store");
  return std::make_unique<store::BacklogReader>(*store_, state_.lanes(), above, std::move(moved));
}

std::uint64_t QueueProcess::visit_alive(
    const Portion& portion, const std::function<void(const Entry&, Terms)>& visit) const {
  std::uint64_t up_to = std::min(last_number(), portion.up_to);
  std::array<std::size_t, 256> of_lane{};
  std::vector<std::pair<Entry, Terms>> found;
  visit_above(portion.above, [&](const Entry& entry, Terms terms, Whereabouts where) {
    if (store::number_of(entry.position()) > up_to) return false;
    found.emplace_back(Entry(entry.message(), entry.position()), terms);
    if (where != Whereabouts::kWaiting) return true;
    std::size_t& weight = of_lane[store::lane_of(entry.position())];
    weight += portion.weight_of(entry);
    if (weight < portion.weight) return true;
    up_to = std::min(up_to, store::number_of(entry.position()));
    return false;
  });
  std::sort(found.begin(), found.end(), [](const auto& left, const auto& right) {
    return store::number_of(left.first.position()) < store::number_of(right.first.position());
  });
  for (const auto& [entry, terms] : found) {
    if (store::number_of(entry.position()) <= up_to) visit(entry, terms);
  }
  return up_to;
}

}  // namespace ringtail::queue
