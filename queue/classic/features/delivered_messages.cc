#include "queue/classic/features/delivered_messages.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace ringtail::queue {

UnackedSlot* DeliveredMessages::find_slot(DeliveryToken token) const {
  const ChannelLink* const link = queue_.core.links.find(channel_);
  return link == nullptr ? nullptr : queue_.dispatcher.unacked().find(token, *link);
}

MessageRef DeliveredMessages::find(DeliveryToken token) const {
  const UnackedSlot* const slot = find_slot(token);
  return slot == nullptr || slot->entry.message()->body_released() ? MessageRef()
                                                                   : slot->entry.message();
}

void DeliveredMessages::read(std::vector<DeliveryToken> tokens) const {
  std::vector<Position> positions;
  for (const DeliveryToken token : tokens) {
    const UnackedSlot* const slot = find_slot(token);
    if (slot != nullptr && slot->entry.message()->body_released())
      positions.push_back(slot->entry.position());
  }
  std::sort(positions.begin(), positions.end());
  auto answer = [*this, tokens = std::move(tokens)](std::vector<store::StoredMessage>& stored) {
    auto reply = std::make_unique<Taken>(queue_.core.qid);
    for (const DeliveryToken token : tokens) {
      UnackedSlot* const slot = find_slot(token);
      if (slot == nullptr) continue;
      const Position position = slot->entry.position();
      const auto found =
          std::partition_point(stored.begin(), stored.end(),
                               [position](const auto& one) { return one.position < position; });
      if (found != stored.end() && found->position == position)
        queue_.dispatcher.unacked().restore_body(*slot, found->message);
      if (slot->entry.message()->body_released()) {
        return queue_.core.events.files_unreadable(
            {runtime::Code::kCorrupt, "the segments lack a message that was delivered"});
      }
      reply->deliveries.push_back({.token = token, .message = slot->entry.message()});
    }
    queue_.core.ask_turn();  // the budget must know of them
    queue_.core.links.reply(channel_, std::move(reply));
  };
  if (!positions.empty())
    return queue_.backing.released()->read_unacknowledged(std::move(positions), std::move(answer));
  std::vector<store::StoredMessage> none;
  answer(none);
}

}  // namespace ringtail::queue
