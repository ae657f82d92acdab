#include "broker/queue_client/unsent_publishes.h"

#include <vector>

namespace ringtail::broker {

std::unique_ptr<queue::Publish> UnsentPublishes::take(std::uint64_t cost_max) {
  std::vector<queue::MessageRef>& messages = batch_->messages;
  const auto compact = [&] {
    messages.erase(messages.begin(),
                   messages.begin() + static_cast<std::ptrdiff_t>(std::exchange(taken_, 0)));
  };
  if (cost() <= cost_max) {
    if (taken_ > 0) compact();
    last_batch_ = messages.size();
    bytes_ = 0;
    return std::move(batch_);
  }
  auto part = std::make_unique<queue::Publish>(batch_->qid);
  part->first_number = batch_->first_number;
  std::uint64_t part_bytes = 0;
  do {
    part_bytes += messages[taken_]->footprint();
    part->messages.push_back(std::move(messages[taken_++]));
  } while (taken_ < messages.size() && batch_cost(part->messages.size(), part_bytes) < cost_max);
  batch_->first_number += part->messages.size();
  bytes_ -= part_bytes;
  if (2 * taken_ > messages.size()) compact();
  if (messages.empty()) batch_.reset();
  return part;
}

}  // namespace ringtail::broker
