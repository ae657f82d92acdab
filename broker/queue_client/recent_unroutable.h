// The exchanges to which clients have lately published messages that reached no queue.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/burst.h"

namespace ringtail::broker {

// One for each shard and protocol. When it is full, the exchange that was used longest ago goes.
class RecentUnroutable {
 public:
  static constexpr std::size_t kExchangesMax = 32;

  struct Exchange {
    std::string vhost;
    std::string name;
    std::string routing_key;  // the latest
    runtime::Burst publishes;
    std::uint64_t returned = 0;  // of those; the others were dropped
  };

  void add(std::string_view vhost, std::string_view exchange, std::string_view routing_key,
           bool returned, std::uint64_t now_ms);
  // Includes those whose burst is over.
  const std::vector<Exchange>& exchanges() const { return exchanges_; }

 private:
  Exchange& find_or_add(std::string_view vhost, std::string_view exchange);

  std::vector<Exchange> exchanges_;
};

}  // namespace ringtail::broker
