// An ordered set for millions of small items: sorted arrays of a few dozen each, in a map. It takes
// a third of the memory of std::set. Its memory counts towards the memory alarm.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <utility>
#include <vector>

#include "broker/runtime/check.h"
#include "queue/common/gauged_size.h"

namespace ringtail::queue {

// `Item::key()` orders the items, and is unique. Any change invalidates pointers to items.
template <typename Item>
class SortedList {
 public:
  using Key = decltype(std::declval<Item>().key());

  bool empty() const { return size_ == 0; }
  std::size_t size() const { return size_; }
  // Only when not empty.
  const Item& front() const { return leaves_.begin()->second.front(); }

  void insert(Item item) {
    const Key key = item.key();
    Leaf& leaf = leaf_with_room(key);
    const std::size_t capacity = leaf.capacity();
    leaf.insert(first_from(leaf, key), std::move(item));
    memory_.add((leaf.capacity() - capacity) * sizeof(Item));
    ++size_;
  }

  // The item must be there.
  Item take(const Key& key) {
    const auto at = leaf_of(leaves_, key);
    Leaf& leaf = at->second;
    const auto found = first_from(leaf, key);
    RT_CHECK(found != leaf.end() && found->key() == key, "an item that is not in its list");
    Item item = std::move(*found);
    leaf.erase(found);
    --size_;
    if (leaf.empty()) {
      memory_.subtract(kLeafOverhead + leaf.capacity() * sizeof(Item));
      leaves_.erase(at);
    } else if (leaf.size() * 8 <= leaf.capacity()) {
      memory_.subtract(leaf.capacity() * sizeof(Item));
      leaf.shrink_to_fit();
      memory_.add(leaf.capacity() * sizeof(Item));
    }
    return item;
  }

  // The item must be there, and its key must not be changed.
  Item& at(const Key& key) { return *first_from(leaf_of(leaves_, key)->second, key); }

  // Those with this key or a higher one, in order, until `visit` returns false.
  template <typename Visit>
  void visit_from(const Key& key, const Visit& visit) const {
    if (empty()) return;
    auto leaf = leaf_of(leaves_, key);
    for (auto at = first_from(leaf->second, key);; at = leaf->second.begin()) {
      for (; at != leaf->second.end(); ++at) {
        if (!visit(*at)) return;
      }
      if (++leaf == leaves_.end()) return;
    }
  }
  // The first of those; null if there is none.
  const Item* lower_bound(const Key& key) const {
    const Item* found = nullptr;
    visit_from(key, [&found](const Item& item) {
      found = &item;
      return false;
    });
    return found;
  }

 private:
  static constexpr std::size_t kLeafItems = 64;
  static constexpr std::size_t kLeafOverhead = 80;
  using Leaf = std::vector<Item>;
  // By a key that is above all items of earlier leaves, and not above any of its own.
  using Leaves = std::map<Key, Leaf>;

  template <typename Map>
  static auto leaf_of(Map& leaves, const Key& key) {
    const auto behind = leaves.upper_bound(key);
    return behind == leaves.begin() ? behind : std::prev(behind);
  }
  template <typename Vector>
  static auto first_from(Vector& leaf, const Key& key) {
    return std::partition_point(leaf.begin(), leaf.end(),
                                [&key](const Item& item) { return item.key() < key; });
  }

  Leaf& add_leaf(const Key& key, Leaf items) {
    memory_.add(kLeafOverhead + items.capacity() * sizeof(Item));
    return leaves_.emplace(key, std::move(items)).first->second;
  }

  Leaf& leaf_with_room(const Key& key) {
    if (leaves_.empty()) return add_leaf(key, {});
    auto at = leaf_of(leaves_, key);
    if (key < at->first) {
      auto node = leaves_.extract(at);
      node.key() = key;
      at = leaves_.insert(leaves_.begin(), std::move(node));
    }
    Leaf& leaf = at->second;
    if (leaf.size() < kLeafItems) return leaf;
    // Items mostly come in order, and then leave full leaves behind.
    if (std::next(at) == leaves_.end() && leaf.back().key() < key) return add_leaf(key, {});
    const auto middle = leaf.begin() + kLeafItems / 2;
    const Key split = middle->key();
    Leaf& upper =
        add_leaf(split, Leaf(std::make_move_iterator(middle), std::make_move_iterator(leaf.end())));
    leaf.erase(middle, leaf.end());
    return key < split ? leaf : upper;
  }

  Leaves leaves_;
  std::size_t size_ = 0;
  GaugedSize memory_;
};

}  // namespace ringtail::queue
