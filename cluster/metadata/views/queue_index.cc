#include "cluster/metadata/views/queue_index.h"

#include <algorithm>

#include "cluster/metadata/views/view_rules.h"

namespace ringtail::cluster::metadata {

// New qids and marks are the highest so far, which makes the end a good hint.
void QueueIndex::update(Item& item, const QueueRecord& record) {
  if (!item.by_qid_.is_linked()) {
    item.qid_ = record.qid;
    by_qid_.insert(by_qid_.end(), item);
  }
  item.by_mark_.unlink();
  if (record.view == nullptr || !ViewRules::awaits_lead(*record.view, UINT64_MAX)) return;
  item.mark_ = {record.home, record.view->marked};
  by_mark_.insert(by_mark_.end(), item);
}

QueueIndex::Item* QueueIndex::find(Qid qid) {
  const auto found = by_qid_.find(qid);
  return found == by_qid_.end() ? nullptr : &*found;
}

std::optional<std::uint64_t> QueueIndex::mark_of_first(NodeId master, std::size_t count) const {
  std::optional<std::uint64_t> mark;
  for (auto at = by_mark_.lower_bound({master, 0});
       count > 0 && at != by_mark_.end() && at->mark_.first == master; ++at, --count) {
    mark = at->mark_.second;
  }
  return mark;
}

bool QueueIndex::has_mark_above(NodeId master, std::uint64_t mark) const {
  const auto next = by_mark_.upper_bound({master, mark});
  return next != by_mark_.end() && next->mark_.first == master;
}

std::vector<QueueIndex::Item*> QueueIndex::awaiting_lead(NodeId master, std::uint64_t up_to) {
  std::vector<Item*> found;
  const auto end = by_mark_.upper_bound({master, up_to});
  for (auto at = by_mark_.lower_bound({master, 0}); at != end; ++at) found.push_back(&*at);
  std::ranges::sort(found, {}, &Item::qid_);
  return found;
}

}  // namespace ringtail::cluster::metadata
