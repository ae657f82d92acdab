// Orders a store's queues by qid, and finds those that await their master's LeadQueues. Without it,
// each such command would visit and sort all queues.
#pragma once

#include <boost/intrusive/set.hpp>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/metadata/records.h"

namespace ringtail::cluster::metadata {

// Owned by a store. An item leaves the index when it is destroyed.
class QueueIndex {
 public:
  class Item {
   private:
    friend class QueueIndex;
    using Hook = boost::intrusive::set_member_hook<
        boost::intrusive::link_mode<boost::intrusive::auto_unlink>,
        boost::intrusive::optimize_size<true>>;

    Hook by_qid_;
    Hook by_mark_;  // linked while the queue awaits LeadQueues
    Qid qid_;
    std::pair<NodeId, std::uint64_t> mark_;  // its master's node, and QueueView::marked
  };

  // Adds the item of a new queue, or notes the new view of a known one.
  void update(Item& item, const QueueRecord& record);
  // Null: there is no such queue.
  Item* find(Qid qid);
  // By qid, which is the order of creation.
  template <typename Visit>
  void for_each(const Visit& visit) {
    for (Item& item : by_qid_) visit(item);
  }

  // The `up_to` with which a LeadQueues of that node applies to about `count` queues, or to all
  // that await it if they are fewer. None: no queue awaits it.
  std::optional<std::uint64_t> mark_of_first(NodeId master, std::size_t count) const;
  bool has_mark_above(NodeId master, std::uint64_t mark) const;
  // The queues to which such a LeadQueues applies, by qid.
  std::vector<Item*> awaiting_lead(NodeId master, std::uint64_t up_to);

 private:
  template <auto Field>
  struct Key {
    using type = std::remove_reference_t<decltype(std::declval<Item>().*Field)>;
    const type& operator()(const Item& item) const { return item.*Field; }
  };
  template <Item::Hook Item::*Link, auto Field>
  using Set =
      boost::intrusive::multiset<Item, boost::intrusive::member_hook<Item, Item::Hook, Link>,
                                 boost::intrusive::key_of_value<Key<Field>>,
                                 boost::intrusive::constant_time_size<false>>;

  Set<&Item::by_qid_, &Item::qid_> by_qid_;
  Set<&Item::by_mark_, &Item::mark_> by_mark_;
};

}  // namespace ringtail::cluster::metadata
