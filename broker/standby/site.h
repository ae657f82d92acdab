// One virtual host of one cluster, as the Replicator sees it: here or across the link.
#pragma once

#include <cstdint>
#include <functional>

#include "broker/standby/link.pb.h"

namespace ringtail::broker::standby {

// As seen from the site that connects.
enum class Side : std::uint8_t { kLocal, kRemote };
inline Side other(Side side) { return side == Side::kLocal ? Side::kRemote : Side::kLocal; }

class Site {
 public:
  using Done = std::function<void(wire::Reply&)>;

  virtual ~Site() = default;
  // `done` never runs inside the call, nor after the site is destroyed. It must not destroy it.
  virtual void ask(wire::Request request, Done done) = 0;
};

}  // namespace ringtail::broker::standby
