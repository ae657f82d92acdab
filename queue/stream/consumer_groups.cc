#include "queue/stream/consumer_groups.h"

#include <algorithm>
#include <memory>

namespace ringtail::queue::stream {

void ConsumerGroups::join(Reader& reader) {
  const auto found = groups_.try_emplace(reader.reading().group).first;
  Group& group = found->second;
  const auto younger = std::partition_point(
      group.members.begin(), group.members.end(),
      [&reader](Reader* one) { return one->reading().joined_ms <= reader.reading().joined_ms; });
  group.members.insert(younger, &reader);
  schedule(found);
  if (!reader.reading().active) return;
  if (group.active != nullptr) return notify(reader, StreamNotice::What::kDeactivated);
  group.active = &reader;
}

void ConsumerGroups::leave(Reader& reader) {
  const auto found = groups_.find(reader.reading().group);
  if (found == groups_.end()) return;
  Group& group = found->second;
  std::erase(group.members, &reader);
  if (group.active == &reader) {
    group.active = nullptr;
    group.stops_by_ms = 0;
    group.is_urgent = true;
  }
  if (!group.members.empty()) return schedule(found);
  due_.erase({group.due_ms, found->first});
  groups_.erase(found);
}

void ConsumerGroups::stopped(const Reader& reader) {
  const auto found = groups_.find(reader.reading().group);
  if (found == groups_.end() || found->second.active != &reader) return;
  if (found->second.stops_by_ms != 0) found->second.stops_by_ms = 1;
  schedule(found);
}

bool ConsumerGroups::stop_waiting(std::string_view name) {
  const auto found = groups_.find(name);
  if (found == groups_.end()) return false;
  found->second.is_urgent = true;
  if (found->second.stops_by_ms != 0) found->second.stops_by_ms = 1;
  schedule(found);
  return true;
}

bool ConsumerGroups::is_active(const Reader& reader) const {
  const auto found = groups_.find(reader.reading().group);
  return found != groups_.end() && found->second.active == &reader &&
         found->second.stops_by_ms == 0;
}

void ConsumerGroups::schedule(Groups::iterator group, std::uint64_t due_ms) {
  due_.erase({std::exchange(group->second.due_ms, due_ms), group->first});
  due_.emplace(due_ms, group->first);
}

void ConsumerGroups::balance(std::uint64_t now_ms) {
  while (!due_.empty() && due_.begin()->first <= now_ms) {
    const auto found = groups_.find(due_.begin()->second);
    due_.erase(due_.begin());
    Group& group = found->second;
    if (balance(group, now_ms)) continue;
    const bool is_quiet = now_ms < quiet_until_ms_ && !group.is_urgent;
    schedule(found, is_quiet ? quiet_until_ms_ : group.stops_by_ms);
  }
}

// False: it waits.
bool ConsumerGroups::balance(Group& group, std::uint64_t now_ms) {
  if (now_ms < quiet_until_ms_ && !group.is_urgent) return false;
  if (group.stops_by_ms != 0) {
    if (now_ms < group.stops_by_ms) return false;
    group.active = nullptr;
    group.stops_by_ms = 0;
  }
  const auto& partition = group.members.front()->reading().partition;
  if (group.active != nullptr && !partition) return true;
  Reader* const wanted = group.members[partition.value_or(0) % group.members.size()];
  if (group.active == wanted) return true;
  if (group.active != nullptr) {
    group.stops_by_ms = now_ms + kStopMs;
    notify(*group.active, StreamNotice::What::kDeactivated);
    return false;
  }
  group.active = wanted;
  notify(*wanted, StreamNotice::What::kActivated);
  return true;
}

void ConsumerGroups::notify(Reader& reader, StreamNotice::What what) {
  reader.stop();
  auto notice = std::make_unique<StreamNotice>(qid_);
  notice->consumer = reader.id();
  notice->what = what;
  links_.reply(reader.channel(), std::move(notice));
}

}  // namespace ringtail::queue::stream
