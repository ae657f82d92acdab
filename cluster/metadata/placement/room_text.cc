#include "cluster/metadata/placement/room_text.h"

#include <fmt/format.h>

#include <cstdint>

namespace ringtail::cluster::metadata {

std::string describe_room(const PlacementLedger& ledger, const QueueRecord& queue,
                          std::span<const PlacementNode> nodes) {
  const auto megabytes = [](std::uint64_t bytes) { return static_cast<double>(bytes) / 1e6; };
  std::string text =
      fmt::format("a new replica needs {:.1f} MB", megabytes(ledger.needed(queue.qid)));
  for (const PlacementNode& node : nodes) {
    if (!node.up || ledger.has_room(node.id, queue)) continue;
    if (ledger.node(node.id).reported_in == 0) {
      text += fmt::format("; {} has not reported its disk space yet", node.name);
    } else {
      text += fmt::format("; {} has room for {:.1f} MB above its disk_free_limit and margin",
                          node.name, megabytes(ledger.available(node.id)));
    }
  }
  return text;
}

}  // namespace ringtail::cluster::metadata
