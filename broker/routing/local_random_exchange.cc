// x-local-random: a message goes to one of the bound queues whose master is on this node, each as
// likely as any other. Routing keys do not count.
#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <unordered_map>
#include <vector>

#include "broker/routing/exchange.h"
#include "broker/routing/stable_hash.h"

namespace ringtail::broker {

namespace {

class LocalRandomIndex : public BindingIndex {
 public:
  explicit LocalRandomIndex(std::uint64_t salt) : salt_(salt) {}

  void add(std::string_view key, std::string_view, const Target& target) override {
    if (!is_usable(key, target)) return;
    const auto [at, added] = bound_.try_emplace(&target, Bound{queues_.size(), 0});
    if (added) queues_.push_back(&static_cast<const QueueTarget&>(target));
    ++at->second.bindings;
  }

  void remove(std::string_view key, std::string_view, const Target& target) override {
    if (!is_usable(key, target)) return;
    Bound& bound = bound_.at(&target);
    if (--bound.bindings > 0) return;
    bound_.at(queues_.back()).place = bound.place;
    queues_[bound.place] = queues_.back();
    queues_.pop_back();
    bound_.erase(&target);
  }

  // Masters move without a change of the bindings, so the index holds the queues of all nodes.
  // Drawing until a local one comes up takes about as many draws as there are nodes.
  void match(const Routable& message, Matches& matches) const override {
    std::uint64_t hash = mix_hash(message.chance + salt_);
    for (std::size_t draws = std::min(queues_.size(), kDrawsMax); draws > 0; --draws) {
      const QueueTarget& queue = *queues_[reduce_hash(hash, queues_.size())];
      if (queue.local) return matches.reach(queue);
      hash = mix_hash(hash + 1);
    }
    const auto local = std::count_if(queues_.begin(), queues_.end(),
                                     [](const QueueTarget* queue) { return queue->local; });
    if (local == 0) return;
    std::size_t skip = reduce_hash(hash, static_cast<std::size_t>(local));
    for (const QueueTarget* queue : queues_) {
      if (queue->local && skip-- == 0) return matches.reach(*queue);
    }
  }

 private:
  static constexpr std::size_t kDrawsMax = 32;

  struct Bound {
    std::size_t place;  // in `queues_`
    std::size_t bindings;
  };

  // Others are refused, except in a race with the declaration of the exchange.
  static bool is_usable(std::string_view key, const Target& target) {
    return key.empty() && target.kind == Target::Kind::kQueue;
  }

  std::vector<const QueueTarget*> queues_;
  std::unordered_map<const Target*, Bound> bound_;
  const std::uint64_t salt_;
};

}  // namespace

std::unique_ptr<BindingIndex> make_local_random_index(const ExchangeRecord& record) {
  return std::make_unique<LocalRandomIndex>(stable_hash(record.name));
}

Fault fault_of_local_random_binding(std::string_view key, std::string_view) {
  if (key.empty()) return std::nullopt;
  return fmt::format("Non empty binding '{}' key not permitted", key);
}

}  // namespace ringtail::broker
