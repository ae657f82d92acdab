#include "queue/classic/released_bodies.h"

#include <algorithm>
#include <utility>

namespace ringtail::queue {

void ReleasedBodies::read_next(std::size_t bytes, bool redeliver) {
  if (reader_.is_busy()) return;
  std::vector<Position> wanted;
  std::size_t planned = 0;
  const auto plan = [&](Entry& entry) {
    if (entry.message()->body_released()) wanted.push_back(entry.position());
    planned += entry.message()->footprint();
    return planned < bytes;
  };
  for (Dying& one : dying_) {
    if (!plan(one.entry)) break;
  }
  if (wanted.empty() && redeliver && state_.next_lacks_body()) {
    state_.returned().change_first(plan);
    read_up_to_ = wanted.back();
  }
  if (wanted.empty()) return;
  std::sort(wanted.begin(), wanted.end());
  reader_.read(wanted, [this, wanted](auto& messages) { take(wanted, messages); });
}

void ReleasedBodies::read_unacknowledged(
    std::vector<Position> positions, std::function<void(std::vector<store::StoredMessage>&)> done) {
  unacknowledged_reader_ = std::make_unique<store::ScatteredReader>(store_);
  unacknowledged_reader_->read(std::move(positions), std::move(done));
}

// Both lists ascend. Meanwhile a purge may have removed requeued messages.
void ReleasedBodies::take(const std::vector<Position>& wanted,
                          std::vector<store::StoredMessage>& messages) {
  bool missing = false;
  const auto restore = [&](Entry& entry) {
    const Position position = entry.position();
    if (!entry.message()->body_released() ||
        !std::binary_search(wanted.begin(), wanted.end(), position)) {
      return;
    }
    const auto found = std::partition_point(
        messages.begin(), messages.end(), [&](const auto& one) { return one.position < position; });
    if (found == messages.end() || found->position != position) {
      missing = true;
    } else {
      entry = Entry(std::move(found->message), position, entry.redelivered());
    }
  };
  if (state_.next_lacks_body()) {
    state_.returned().change_first([&](Entry& entry) {
      restore(entry);
      return entry.position() < read_up_to_;
    });
  }
  while (!dying_.empty()) {
    restore(dying_.front().entry);
    if (dying_.front().entry.message()->body_released()) break;
    Dying first = std::move(dying_.front());
    dying_.pop_front();
    owner_.dead_letter(std::move(first));
  }
  owner_.read_done(missing ? runtime::Status(runtime::Code::kCorrupt,
                                             "the segments lack a message that was delivered")
                           : runtime::Status());
}

}  // namespace ringtail::queue
