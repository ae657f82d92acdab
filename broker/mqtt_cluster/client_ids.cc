#include "broker/mqtt_cluster/client_ids.h"

#include <algorithm>

namespace ringtail::broker {

namespace {

constexpr runtime::ActorId kClientIdsActor{(1ULL << 62) + 0x150};
constexpr std::uint64_t kEvictionTimeoutMs = 5000;
constexpr std::uint64_t kEvictionCheckMs = 100;

}  // namespace

ClientIds::ClientIds(runtime::Shard& shard, const Peers& peers)
    : shard_(shard),
      peers_(peers),
      address_(shard.add(kClientIdsActor, *this)),
      last_request_(shard.env().clock().wall_ms() << 16),  // a reply may be for an earlier process
      timer_(shard.env().timers().make([this] { check_deadlines(); })) {}

ClientIds::~ClientIds() { shard_.remove(kClientIdsActor); }

runtime::Address ClientIds::address_for(const runtime::Address& client) {
  return {client.node, runtime::ShardId{0}, kClientIdsActor};
}

void ClientIds::post(const runtime::Address& to, BrokerLetterKind kind, const std::string& key,
                     std::uint64_t request) {
  shard_.post(address_, to, std::make_unique<ClientIdLetter>(kind, key, request));
}

void ClientIds::receive(runtime::LetterPtr letter) noexcept {
  const auto& own = runtime::letter_cast<ClientIdLetter>(*letter);
  own.kind == kClaimClientId || own.kind == kEvictClientId ? evict(own) : note_reply(own);
}

void ClientIds::evict(const ClientIdLetter& letter) {
  Eviction eviction{letter.from, letter.request, ++last_request_,
                    shard_.env().clock().monotonic_ms() + kEvictionTimeoutMs};
  for (auto [at, end] = holders_.equal_range(letter.key); at != end; ++at)
    eviction.awaited.push_back(at->second);
  if (letter.kind == kClaimClientId) {
    holders_.emplace(letter.key, letter.from);
    for (const runtime::NodeId node : peers_.up()) {
      if (node != address_.node && peers_.is_up(node))
        eviction.awaited.push_back({node, address_.shard, kClientIdsActor});
    }
  }
  if (eviction.awaited.empty()) return post(letter.from, kClientIdFree, letter.key, letter.request);
  for (const runtime::Address& to : eviction.awaited)
    post(to, kEvictClientId, letter.key, eviction.request);
  if (evictions_.empty()) timer_->start(kEvictionCheckMs);
  evictions_.emplace(letter.key, std::move(eviction));
}

void ClientIds::note_reply(const ClientIdLetter& letter) {
  const bool released = letter.kind == kReleaseClientId;
  if (released) {
    const auto [first, end] = holders_.equal_range(letter.key);
    const auto found =
        std::find_if(first, end, [&](const auto& one) { return one.second == letter.from; });
    if (found != end) holders_.erase(found);
  }
  for (auto [at, end] = evictions_.equal_range(letter.key); at != end; at = finish_if_done(at)) {
    if (released || at->second.request == letter.request)
      std::erase(at->second.awaited, letter.from);
  }
}

// Returns the next one.
ClientIds::Evictions::iterator ClientIds::finish_if_done(Evictions::iterator eviction) {
  if (!eviction->second.awaited.empty()) return ++eviction;
  post(eviction->second.asker, kClientIdFree, eviction->first, eviction->second.askers_request);
  return evictions_.erase(eviction);
}

void ClientIds::check_deadlines() {
  const std::uint64_t now_ms = shard_.env().clock().monotonic_ms();
  for (auto at = evictions_.begin(); at != evictions_.end(); at = finish_if_done(at)) {
    const bool late = now_ms >= at->second.deadline_ms;
    std::erase_if(at->second.awaited,
                  [&](const runtime::Address& one) { return late || !peers_.is_up(one.node); });
  }
  if (!evictions_.empty()) timer_->start(kEvictionCheckMs);
}

}  // namespace ringtail::broker
