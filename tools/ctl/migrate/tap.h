// The queue in each virtual host of one broker that copies messages for the other broker's
// subscribers. Its shovel declares it; this class maintains its bindings.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "broker/runtime/status.h"
#include "tools/ctl/migrate/subscribers.h"

namespace ringtail::ctl::migrate {

class Tap {
 public:
  // A binding outlasts its subscriber for this long, which covers the subscriber's move.
  static constexpr std::uint64_t kLingerMs = 600'000;

  Tap(Api& broker, std::string_view queue) : broker_(broker), queue_(queue) {}

  // Binds and unbinds in the virtual hosts that have the queue. `wanted` may name exchanges that
  // do not exist. After a failure it still makes the other changes.
  runtime::Status update(const Topology& topology, const std::set<Subscription>& wanted,
                         std::uint64_t now_ms);
  bool exists_in(const Topology& topology, const std::string& vhost) const;

 private:
  std::string path_of_binding(const Subscription& subscription) const;

  Api& broker_;
  const std::string queue_;
  std::map<Subscription, std::uint64_t> wanted_ms_;  // when each binding was last needed
};

}  // namespace ringtail::ctl::migrate
