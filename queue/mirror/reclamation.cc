#include "queue/mirror/reclamation.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace ringtail::queue {

namespace {

constexpr std::size_t kReclaimedPerTurn = 4096;

// Of several claims to one message, the strongest describes its latest delivery.
auto strength_of(const Claim& claim) {
  return std::tuple(claim.held, !claim.is_requeue(), claim.delivery_count);
}

}  // namespace

bool Reclamation::applies(const Copy& copy) {
  return copy.mirrors.await_claims && !copy.record->internal() &&
         copy.services.view.feature_level() >= runtime::kDeliverySafetyLevel;
}

Reclamation::Reclamation(Copy& copy, Master& master)
    : copy_(copy), master_(master), queue_(master.process().parts()), epoch_(copy.view().epoch) {
  on_collected_.wake = [this] {
    phase_ = Phase::kCollected;
    copy_.ask_turn();
  };
  queue_.core.awaits_claims = true;
  copy_.mirrors.await_claims(on_collected_);  // RC1
}

// --- collecting ---------------------------------------------------------------------------------

void Reclamation::handle(runtime::LetterPtr request) {
  if (request->kind == kDeliveredBefore) {
    auto& report = runtime::letter_cast<DeliveredBefore>(*request);
    reports_[report.led_epoch] = std::move(report.delivered);
  } else if (request->kind == kReclaim && phase_ != Phase::kTakingOut) {
    const auto& part = runtime::letter_cast<Reclaim>(*request);
    Claimant& claimant = claimants_[part.from];
    claimant.held_epoch = part.held_epoch;
    claimant.claims.insert(claimant.claims.end(), part.claims.begin(), part.claims.end());
    claimant.complete = part.last;
  } else if (must_wait(*request)) {
    deferred_.push_back(std::move(request));
  } else {
    master_.handle(std::move(request));
  }
}

// A publish waits if its fate depends on the consumers or on the number of ready messages, or if an
// earlier purge would remove it. All later ones then wait too, to keep their order.
bool Reclamation::must_wait(const runtime::Letter& request) {
  if (request.kind == kPublish) {
    const Rules* const rules = queue_.core.rules.get();
    const auto expires = [](const MessageRef& one) {
      return one->traits().expiration_ms != kNoExpiration;
    };
    defers_publishes_ =
        defers_publishes_ ||
        (rules != nullptr && (rules->refuses || rules->drops_head ||
                              rules->ttl_ms != Rules::kNone || rules->features.deduplication)) ||
        std::ranges::any_of(static_cast<const Publish&>(request).messages, expires);
    return defers_publishes_;
  }
  if (request.kind == kPurge || request.kind == kDelete) defers_publishes_ = true;
  if (request.kind != kInspect) return true;
  const auto& inspect = static_cast<const Inspect&>(request);
  return inspect.counts_as_use || inspect.awaits_acks || inspect.source != Qid{};
}

void Reclamation::peer_down(runtime::NodeId peer) {
  std::erase_if(deferred_, [peer](const auto& one) { return one->from.node == peer; });
  std::erase_if(claimants_, [peer](const auto& one) { return one.first.node == peer; });
  std::erase_if(wanted_, [peer](const auto& one) { return one.second.channel.node == peer; });
  std::erase_if(taken_, [peer](const Grant& one) { return one.channel.node == peer; });
}

// --- granting -----------------------------------------------------------------------------------

bool Reclamation::advance() {
  if (phase_ == Phase::kCollecting) return false;
  judge_claims();
  return take_out(kReclaimedPerTurn) || !queue_.backing.damage().ok();
}

// RC3
void Reclamation::judge_claims() {
  phase_ = Phase::kTakingOut;
  std::multimap<std::uint64_t, runtime::Address, std::greater<>> latest_first;
  for (const auto& [channel, claimant] : claimants_) {
    if (claimant.complete) latest_first.emplace(claimant.held_epoch, channel);
  }
  for (const auto& [held_epoch, channel] : latest_first) {
    auto reply = std::make_unique<Reclaimed>(queue_.core.qid);
    reply->epoch = epoch_;
    reply->granted = grant(channel, claimants_.at(channel));
    queue_.core.links.reply(channel, std::move(reply));
  }
  claimants_.clear();
}

bool Reclamation::grant(const runtime::Address& channel, const Claimant& claimant) {
  const auto is_invalid = [this](const Claim& claim) {
    const auto rival = wanted_.find(claim.position);
    return store::lane_of(claim.position) >= queue_.core.state.lanes() ||
           (claim.held && rival != wanted_.end() && rival->second.claim.held);
  };
  if (std::ranges::any_of(claimant.claims, is_invalid)) return false;
  for (const Claim& claim : claimant.claims) {
    Grant& known = wanted_.try_emplace(claim.position, Grant{channel, claim}).first->second;
    if (strength_of(claim) > strength_of(known.claim)) known = {channel, claim};
  }
  return true;
}

// The former master had also taken out every message that lies before a claimed one in its lane.
bool Reclamation::take_out(std::size_t limit) {
  QueueState& state = queue_.core.state;
  for (; !wanted_.empty(); --limit) {
    if (limit == 0) {
      copy_.ask_turn();
      return false;
    }
    const Grant& next = wanted_.begin()->second;
    const std::uint8_t lane = store::lane_of(next.claim.position);
    if (state.head_size(lane) == 0 && state.paged(lane) > 0) {
      if (!queue_.backing.store()->loader().loading(lane)) queue_.core.ask_turn();  // to read it
      return false;
    }
    Terms terms;
    Entry entry = state.take_fresh(next.claim.position, terms);
    if (entry && entry.position() != next.claim.position) {
      state.put_back(std::move(entry), terms, false);
      continue;
    }
    if (entry) {
      queue_.dispatcher.reclaim(std::move(entry), terms, next.claim, next.channel);
      taken_.push_back(next);
    }
    wanted_.erase(wanted_.begin());
  }
  return true;
}

// --- serving ------------------------------------------------------------------------------------

void Reclamation::finish() {
  judge_claims();
  take_out(SIZE_MAX);
  correct_flags();
  restore_consumers();
  for (const Grant& one : taken_) {
    if (!one.claim.held) repeat_settlement(one);  // RC4
  }
  // Deliveries start afterwards, because some of these may end consumers.
  for (runtime::LetterPtr& request : take_deferred()) master_.handle(std::move(request));
  queue_.core.awaits_claims = false;
  MasterPort(queue_).resume();
}

// RC6. A report counts if every master since then has said that it delivered nothing.
void Reclamation::correct_flags() {
  for (std::uint64_t epoch = epoch_ - 1; reports_.contains(epoch); --epoch) {
    const DeliveredSet& report = reports_.at(epoch);
    if (!report.up_to.empty()) return queue_.dispatcher.flags().take_report(report);
  }
}

// RC5. The first consumer becomes the single active one: that is the one which was served last.
void Reclamation::restore_consumers() {
  std::multimap<std::pair<runtime::Address, ConsumerId>, Position> held;
  for (const Grant& one : taken_) {
    if (one.claim.held) held.insert({{one.channel, one.claim.consumer}, one.claim.position});
  }
  std::multimap<std::tuple<std::uint64_t, bool, std::uint64_t>, runtime::LetterPtr> returning;
  for (runtime::LetterPtr& request : deferred_) {
    if (request->kind != kConsume) continue;
    const auto& one = runtime::letter_cast<Consume>(*request);
    if (one.rank == 0) continue;
    const auto order =
        std::tuple(epoch_ - one.served_epoch, !held.contains({one.from, one.consumer}), one.rank);
    returning.emplace(order, std::move(request));
  }
  std::erase(deferred_, nullptr);
  for (auto& [order, request] : returning) {
    const auto id = std::pair(request->from, runtime::letter_cast<Consume>(*request).consumer);
    master_.handle(std::move(request));
    ChannelLink* const link = queue_.core.links.find(id.first);
    if (link == nullptr || !link->consumers.contains(id.second)) continue;
    Consumer& consumer = *link->consumers.at(id.second);
    for (auto [at, end] = held.equal_range(id); at != end; ++at) {
      queue_.dispatcher.unacked().find(at->second | kReclaimedTokenBit, *link)->consumer =
          &consumer;
      --link->got;
      queue_.dispatcher.consumers().reclaimed(consumer);
    }
    held.erase(id);
  }
}

void Reclamation::repeat_settlement(const Grant& settled) {
  const Settlement how = settled.claim.how;
  const auto apply = [&](auto& letter) {
    letter.from = settled.channel;
    letter.tokens = {settled.claim.position | kReclaimedTokenBit};
    queue_.dispatcher.handle(letter);
  };
  if (settled.claim.is_requeue()) {
    Requeue requeue(queue_.core.qid);
    requeue.returned = how != Settlement::kRequeue;
    requeue.released = how == Settlement::kRelease;
    return apply(requeue);
  }
  Ack ack(queue_.core.qid);
  ack.rejected = how == Settlement::kReject;
  apply(ack);
}

}  // namespace ringtail::queue
