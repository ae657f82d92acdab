// Moves the masters of a node that is shutting down to its in-sync mirrors. Used on shard 0.
#pragma once

#include <functional>
#include <memory>

#include "broker/runtime/shard.h"
#include "broker/runtime/timer.h"
#include "cluster/metadata/commands.h"
#include "cluster/metadata/view.h"

namespace ringtail::broker {

class HandOver {
 public:
  using Propose = std::function<void(cluster::metadata::Command, std::function<void()> done)>;

  // `done` runs once: when the new masters are in force everywhere, after kHandOverTimeoutMs, or
  // inside this call if there is nothing to move.
  void start(runtime::Shard& shard, const cluster::metadata::View& view, const Propose& propose,
             std::function<void()> done);

 private:
  void finish();

  std::unique_ptr<runtime::Timer> timer_;
  std::function<void()> done_;
};

}  // namespace ringtail::broker
