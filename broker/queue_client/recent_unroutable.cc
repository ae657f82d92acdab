#include "broker/queue_client/recent_unroutable.h"

#include <algorithm>

namespace ringtail::broker {

void RecentUnroutable::add(std::string_view vhost, std::string_view exchange,
                           std::string_view routing_key, bool returned, std::uint64_t now_ms) {
  Exchange& entry = find_or_add(vhost, exchange);
  // Each connection has its own cached time, which may be behind that of another.
  now_ms = std::max(now_ms, entry.publishes.last_ms());
  if (entry.publishes.is_over(now_ms)) entry.returned = 0;
  entry.publishes.add(now_ms);
  if (returned) ++entry.returned;
  entry.routing_key = routing_key;
}

RecentUnroutable::Exchange& RecentUnroutable::find_or_add(std::string_view vhost,
                                                          std::string_view exchange) {
  for (Exchange& entry : exchanges_) {
    if (entry.name == exchange && entry.vhost == vhost) return entry;
  }
  const auto by_last_use = [](const Exchange& a, const Exchange& b) {
    return a.publishes.last_ms() < b.publishes.last_ms();
  };
  Exchange& entry = exchanges_.size() < kExchangesMax
                        ? exchanges_.emplace_back()
                        : *std::min_element(exchanges_.begin(), exchanges_.end(), by_last_use);
  entry.vhost = vhost;
  entry.name = exchange;
  entry.publishes = {};
  return entry;
}

}  // namespace ringtail::broker
