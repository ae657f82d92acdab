// A former in-sync replica, kept intact while the one that replaces it on the same node joins
// (MR15). It survives restarts, and can lead again if the master's files turn out to be damaged.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "queue/mirror/contents.h"
#include "queue/mirror/outbox_table.h"
#include "queue/replica/producers.h"

namespace ringtail::queue {

// Owned by its Copy, on its shard.
struct RetainedReplica final : ContentsOwner {
  // Moves the files out of the way of the new replica. `parent` outlives it.
  RetainedReplica(ContentsOwner& parent, std::uint64_t replica, std::unique_ptr<Contents> messages)
      : copy(parent), joined(replica), contents(std::move(messages)) {
    contents->retain(*this);
  }

  const cluster::metadata::QueueRecord& queue() const override { return copy.queue(); }
  void contents_kept() noexcept override { copy.contents_kept(); }
  void visit_outbox(const std::function<void(const OutboxRun&)>& visit) const override {
    for (const OutboxRun& run : outbox.runs()) visit(run);
  }

  ContentsOwner& copy;
  const std::uint64_t joined;
  Producers producers;
  OutboxTable outbox;
  std::unique_ptr<Contents> contents;
};

}  // namespace ringtail::queue
