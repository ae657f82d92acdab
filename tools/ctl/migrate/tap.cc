#include "tools/ctl/migrate/tap.h"

#include <algorithm>

namespace ringtail::ctl::migrate {

using runtime::Code;
using runtime::Status;

bool Tap::exists_in(const Topology& topology, const std::string& vhost) const {
  return std::any_of(topology.queues.begin(), topology.queues.end(), [&](const Json& row) {
    return name_of(row) == Name{vhost, queue_};
  });
}

std::string Tap::path_of_binding(const Subscription& subscription) const {
  return path_of(
      {"bindings", subscription.exchange.vhost, "e", subscription.exchange.name, "q", queue_});
}

Status Tap::update(const Topology& topology, const std::set<Subscription>& wanted,
                   std::uint64_t now_ms) {
  for (const Subscription& subscription : wanted) wanted_ms_[subscription] = now_ms;
  Status failure;
  // An exchange or a binding may have been deleted since the listing.
  const auto change = [&](const char* method, const std::string& path, const Json& body) {
    if (failure.code() == Code::kUnavailable) return;
    const Status status = request(broker_, method, path, body).status();
    if (!status.ok() && status.code() != Code::kNotFound) failure = status;
  };

  std::set<Subscription> bound;
  for (const Json& row : topology.bindings) {
    if (text_at(row, "destination") != queue_ || text_at(row, "source").empty()) continue;
    const Subscription subscription = subscription_of(row);
    bound.insert(subscription);
    if (now_ms - wanted_ms_.try_emplace(subscription, now_ms).first->second < kLingerMs) continue;
    change("DELETE", path_of_binding(subscription) + "/" + encoded(text_at(row, "properties_key")),
           {});
  }
  std::erase_if(wanted_ms_, [&](const auto& entry) { return now_ms - entry.second >= kLingerMs; });

  const auto queues = by_name(topology.queues);
  const auto exchanges = by_name(topology.exchanges);
  for (const auto& [subscription, wanted_ms] : wanted_ms_) {
    if (bound.contains(subscription) || !exchanges.contains(subscription.exchange) ||
        !queues.contains({subscription.exchange.vhost, queue_})) {
      continue;
    }
    change("POST", path_of_binding(subscription),
           {{"routing_key", subscription.routing_key},
            {"arguments", Json::parse(subscription.arguments)}});
  }
  return failure;
}

}  // namespace ringtail::ctl::migrate
