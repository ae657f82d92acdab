#include "broker/mqtt_cluster/will_table.h"

namespace ringtail::broker {

namespace {

// The table has the client id twice, and the log once.
std::uint64_t weight_of_will(const WillTable::Will& will) {
  return kWillOverheadBytes + will.message->footprint() + 3 * will.record.client_id.size() +
         will.record.user.size();
}

}  // namespace

const WillTable::Will* WillTable::find(std::string_view client_id) const {
  const auto found = by_client_.find(client_id);
  return found == by_client_.end() ? nullptr : &found->second;
}

void WillTable::apply(Will will) {
  std::string client_id = will.record.client_id;
  if (const auto old = by_client_.find(client_id); old != by_client_.end()) {
    bytes_ -= weight_of_will(old->second);
    schedule_.erase({old->second.act_at_ms, old->first});
    by_client_.erase(old);
  }
  const WillRecord::State state = will.record.state;
  if (state == WillRecord::State::kDue || state == WillRecord::State::kRemoved) return;
  bytes_ += weight_of_will(will);
  const auto added = by_client_.emplace(std::move(client_id), std::move(will)).first;
  if (added->second.act_at_ms != kNever) schedule_.emplace(added->second.act_at_ms, added->first);
}

void WillTable::schedule_lost(const std::function<bool(const WillRecord&)>& is_lost,
                              std::uint64_t at_ms) {
  for (auto& [client_id, will] : by_client_) {
    if (will.act_at_ms != kNever || !is_lost(will.record)) continue;
    will.act_at_ms = at_ms;
    schedule_.emplace(at_ms, client_id);
  }
}

}  // namespace ringtail::broker
