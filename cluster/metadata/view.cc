#include "cluster/metadata/view.h"

#include <algorithm>
#include <cstddef>

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::cluster::metadata {

bool has_possible_successor(const View& view, const QueueRecord& queue) {
  if (queue.has_in_sync_mirror()) return true;
  if (queue.view == nullptr ||
      std::ranges::count(queue.view->members, false, &QueueMember::ended) < 2)
    return false;
  std::size_t nodes = 0;
  view.for_each_node([&nodes](const auto&) { ++nodes; });
  return nodes > 2;
}

}  // namespace ringtail::cluster::metadata
