#include "broker/session/holds/hold_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace ringtail::broker {

namespace {

// Cuts a name between two UTF-8 characters, so that three names and a cause fit a short string.
std::string name_in_reason(std::string_view name, std::size_t bytes_max) {
  if (name.size() <= bytes_max) return std::string(name);
  std::size_t end = bytes_max - 3;
  while (end > 0 && (static_cast<unsigned char>(name[end]) & 0xC0U) == 0x80U) --end;
  return fmt::format("{}...", name.substr(0, end));
}

std::string_view cause_in_reason(HoldCause cause) {
  switch (cause) {
    case HoldCause::kVhostLimit:
      return "its vhost is at 90% of max-disk-bytes or more";
    case HoldCause::kDiskReserve:
      return "its node is low on disk";
    case HoldCause::kMemory:
      return "its node is low on memory";
  }
  return {};
}

}  // namespace

std::string_view name_of(HoldCause cause) {
  switch (cause) {
    case HoldCause::kVhostLimit:
      return "vhost_disk_limit";
    case HoldCause::kDiskReserve:
      return "disk_reserve";
    case HoldCause::kMemory:
      return "memory";
  }
  return {};
}

std::string hold_reason(const Hold& hold, const cluster::metadata::QueueRecord& queue) {
  const std::string vhost = name_in_reason(queue.vhost, 36);
  if (hold.feeds.empty()) {
    return fmt::format("queue '{}' in vhost '{}' is held: {}", name_in_reason(queue.name, 136),
                       vhost, cause_in_reason(hold.cause));
  }
  return fmt::format("queue '{}' in vhost '{}' is held: it feeds queue '{}', and {}",
                     name_in_reason(queue.name, 64), vhost, name_in_reason(hold.feeds, 48),
                     cause_in_reason(hold.cause));
}

bool hold_same_queues(const std::vector<Hold>& a, const std::vector<Hold>& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](const Hold& one, const Hold& other) {
    return one.cause == other.cause && one.qid == other.qid && one.vhost == other.vhost;
  });
}

const Hold* HoldTable::find(const cluster::metadata::QueueRecord& queue) const {
  if (const auto own = by_queue_.find(queue.qid); own != by_queue_.end()) return own->second;
  const auto [first, last] = by_vhost_.equal_range(queue.vhost);
  for (auto at = first; at != last; ++at) {
    const Hold* const hold = at->second;
    if (queue.home == hold->node || queue.has_member_on(hold->node)) return hold;
  }
  return nullptr;
}

void HoldTable::for_each(const std::function<void(const Hold&)>& visit) const {
  for (const auto& [node, holds] : by_node_) {
    for (const Hold& hold : holds) visit(hold);
  }
}

const std::vector<Hold>& HoldTable::of_node(runtime::NodeId node) const {
  static const std::vector<Hold> none;
  const auto found = by_node_.find(node);
  return found == by_node_.end() ? none : found->second;
}

bool HoldTable::replace(runtime::NodeId node, std::vector<Hold> holds) {
  const bool same = hold_same_queues(of_node(node), holds);
  by_queue_.clear();
  by_vhost_.clear();
  if (holds.empty()) {
    by_node_.erase(node);
  } else {
    by_node_[node] = std::move(holds);
  }
  for_each([this](const Hold& hold) {
    if (hold.covers_vhost()) {
      by_vhost_.emplace(hold.vhost, &hold);
    } else {
      by_queue_.emplace(hold.qid, &hold);
    }
  });
  return !same;
}

}  // namespace ringtail::broker
