#include "broker/shard/holds/feeders.h"

#include <array>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "broker/routing/exchange.h"

namespace ringtail::broker {

namespace {

using cluster::metadata::BindingRecord;
using cluster::metadata::DestinationKind;
using cluster::metadata::QueueRecord;

// The dead letter routes of some vhosts as a graph, whose edges lead from a target to its sources.
class FeederGraph {
 public:
  FeederGraph(const cluster::metadata::View& view, const RouteTable& routes)
      : view_(view), routes_(routes) {}

  void add(const QueueRecord& queue) {
    const auto options = cluster::metadata::options_in_force(queue);
    if (!options.dead_letter_exchange || queue.holds_mqtt_state()) return;
    const Exchange* const exchange = routes_.find(queue.vhost, *options.dead_letter_exchange);
    if (exchange == nullptr) return;
    std::optional<std::vector<std::string>> keys;
    if (options.dead_letter_routing_key) {
      keys.emplace(1, *options.dead_letter_routing_key);
    } else if (!queue.delays) {
      keys = keys_into(queue);
    }
    const std::string_view type = exchange->type().name;
    if (!keys || (type != "direct" && type != "topic")) {
      sources_[exchange].push_back({&queue, nullptr});
      return add_bindings(*exchange);
    }
    std::vector<const QueueRecord*> targets;
    constexpr std::array<std::uint8_t, 2> kNoProperties{};
    for (const std::string& key : *keys) routes_.route(*exchange, {key, kNoProperties}, targets);
    for (const QueueRecord* target : targets) add_edge(*target, {&queue, nullptr});
  }

  // Calls `visit(source, target)` once for each queue from which messages reach one of `held`.
  template <typename Visit>
  void visit_sources(const std::vector<const QueueRecord*>& held, const Visit& visit) const {
    std::set<runtime::Qid> seen_queues;
    std::set<const Exchange*> seen_exchanges;
    for (const QueueRecord* queue : held) seen_queues.insert(queue->qid);
    for (const QueueRecord* target : held) {
      for (std::vector<Source> open{{target, nullptr}}; !open.empty();) {
        const Source next = open.back();
        open.pop_back();
        for (const Source& source : sources_of(next)) {
          const bool is_new = source.queue != nullptr
                                  ? seen_queues.insert(source.queue->qid).second
                                  : seen_exchanges.insert(source.exchange).second;
          if (is_new && source.queue != nullptr) visit(*source.queue, *target);
          if (is_new) open.push_back(source);
        }
      }
    }
  }

 private:
  // Exactly one is not null.
  struct Source {
    const QueueRecord* queue;
    const Exchange* exchange;
  };

  // The routing keys that the queue's messages have. None: they may have any.
  std::optional<std::vector<std::string>> keys_into(const QueueRecord& queue) const {
    std::vector<std::string> keys{queue.name};
    bool known = true;
    view_.visit_bindings_to(queue.vhost, DestinationKind::kQueue, queue.name, 0, SIZE_MAX,
                            [&](const BindingRecord& binding) {
                              const Exchange* source = routes_.find(queue.vhost, binding.source);
                              known = known && source != nullptr && source->type().name == "direct";
                              keys.push_back(binding.routing_key);
                            });
    return known ? std::optional(std::move(keys)) : std::nullopt;
  }

  void add_bindings(const Exchange& first) {
    for (std::vector<const Exchange*> open{&first}; !open.empty();) {
      const Exchange* const from = open.back();
      open.pop_back();
      if (!followed_.insert(from).second) continue;
      const std::string& vhost = from->record().vhost;
      const auto follow = [&](const std::string& name) {
        const Exchange* const to = routes_.find(vhost, name);
        if (to == nullptr) return;
        sources_[to].push_back({nullptr, from});
        open.push_back(to);
      };
      if (from->alternate() != nullptr) follow(*from->alternate());
      view_.visit_bindings_from(vhost, from->record().name, 0, SIZE_MAX,
                                [&](const BindingRecord& binding) {
                                  if (binding.kind == DestinationKind::kExchange)
                                    return follow(binding.destination);
                                  const auto queue = view_.queue(vhost, binding.destination);
                                  if (queue != nullptr) add_edge(*queue, {nullptr, from});
                                });
    }
  }

  void add_edge(const QueueRecord& target, Source source) {
    queue_sources_[target.qid].push_back(source);
  }

  std::span<const Source> sources_of(const Source& target) const {
    if (target.queue != nullptr) {
      const auto found = queue_sources_.find(target.queue->qid);
      return found == queue_sources_.end() ? std::span<const Source>() : found->second;
    }
    const auto found = sources_.find(target.exchange);
    return found == sources_.end() ? std::span<const Source>() : found->second;
  }

  const cluster::metadata::View& view_;
  const RouteTable& routes_;
  std::map<runtime::Qid, std::vector<Source>> queue_sources_;
  std::map<const Exchange*, std::vector<Source>> sources_;  // only looked up, never iterated
  std::set<const Exchange*> followed_;
};

}  // namespace

std::vector<Hold> find_feeders(const cluster::metadata::View& view, const RouteTable& routes,
                               const std::vector<Hold>& holds) {
  if (holds.empty()) return {};
  HoldTable table;
  table.replace(holds.front().node, holds);
  std::set<std::string_view> vhosts;
  for (const Hold& hold : holds) vhosts.insert(hold.vhost);
  FeederGraph graph(view, routes);
  std::vector<const QueueRecord*> held;
  view.for_each_queue([&](const std::shared_ptr<const QueueRecord>& queue) {
    if (!vhosts.contains(queue->vhost)) return;
    if (table.find(*queue) != nullptr) return held.push_back(queue.get());
    graph.add(*queue);
  });
  std::vector<Hold> feeders;
  graph.visit_sources(held, [&](const QueueRecord& source, const QueueRecord& target) {
    Hold& hold = feeders.emplace_back(*table.find(target));
    hold.qid = source.qid;
    hold.queue = source.name;
    hold.feeds = target.name;
  });
  return feeders;
}

}  // namespace ringtail::broker
