#include "broker/mqtt_cluster/pending_subscriptions.h"

#include <algorithm>
#include <utility>

#include "broker/codec/mqtt/topics.h"

namespace ringtail::broker {

namespace {

constexpr runtime::ActorId kPendingSubscriptionsActor{(1ULL << 62) + 0x152};
// Further ones are not tracked, so that a reconnect storm does not slow publishers.
constexpr std::size_t kPendingSubscriptionsMax = 8;
constexpr std::uint64_t kSubscriptionWaitMs = 100;

}  // namespace

struct PendingSubscriptions::Change : runtime::Letter {
  explicit Change(Subscription changed)
      : Letter(kSubscriptionChanged), subscription(std::move(changed)) {}
  Subscription subscription;
};

PendingSubscriptions::PendingSubscriptions(runtime::Shard& shard, std::uint16_t shards)
    : shard_(shard),
      shards_(shards),
      address_(shard.add(kPendingSubscriptionsActor, *this)),
      timer_(shard.env().timers().make([this] { settle(0); })) {}

PendingSubscriptions::~PendingSubscriptions() { shard_.remove(kPendingSubscriptionsActor); }

void PendingSubscriptions::begin(std::uint64_t connection, const std::string& vhost,
                                 std::string_view filter) {
  if (pending_.size() < kPendingSubscriptionsMax)
    announce({connection, vhost, std::string(filter)});
}

void PendingSubscriptions::end(std::uint64_t connection) {
  if (std::ranges::find(pending_, connection, &Subscription::connection) != pending_.end())
    announce({connection});
}

void PendingSubscriptions::announce(const Subscription& change) {
  for (std::uint16_t shard = 0; shard < shards_; ++shard) {
    if (shard == address_.shard.value) continue;
    shard_.post(address_, {address_.node, runtime::ShardId{shard}, address_.actor},
                std::make_unique<Change>(change));
  }
  apply(change);
}

void PendingSubscriptions::receive(runtime::LetterPtr letter) noexcept {
  apply(std::move(runtime::letter_cast<Change>(*letter).subscription));
}

void PendingSubscriptions::apply(Subscription change) {
  if (change.filter.empty()) return settle(change.connection);
  change.deadline_ms = shard_.env().clock().monotonic_ms() + kSubscriptionWaitMs;
  if (pending_.empty()) timer_->start(kSubscriptionWaitMs);
  pending_.push_back(std::move(change));
}

void PendingSubscriptions::settle(std::uint64_t connection) {
  const std::uint64_t now_ms = shard_.env().clock().monotonic_ms();
  std::erase_if(pending_, [&](const Subscription& one) {
    if (one.connection != connection && one.deadline_ms > now_ms) return false;
    for (const runtime::Address& publisher : one.publishers) {
      shard_.post(address_, publisher, std::make_unique<runtime::Letter>(kSubscriptionSettled));
    }
    return true;
  });
  pending_.empty() ? timer_->stop() : timer_->start(pending_.front().deadline_ms - now_ms);
}

bool PendingSubscriptions::await(const runtime::Address& publisher, std::string_view vhost,
                                 std::string_view topic) {
  const auto latest =
      std::find_if(pending_.rbegin(), pending_.rend(), [&](const Subscription& one) {
        return one.vhost == vhost && mqtt::matches(one.filter, topic);
      });
  if (latest != pending_.rend()) latest->publishers.push_back(publisher);
  return latest != pending_.rend();
}

}  // namespace ringtail::broker
