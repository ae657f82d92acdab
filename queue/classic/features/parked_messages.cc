#include "queue/classic/features/parked_messages.h"

#include "queue/store/message_codec.h"

namespace ringtail::queue {

void ParkedMessages::add_retry(Entry entry, Terms terms, std::uint64_t due_ms) {
  by_time_.insert({due_ms, entry.position()});
  add({std::move(entry), terms, due_ms | kRetryBit});
}

void ParkedMessages::add_blocked(Entry entry, Terms terms, GroupKey group) {
  if (first_of(group) == nullptr) ++blocked_groups_;
  by_group_.insert({group, entry.position()});
  add({std::move(entry), terms, group});
}

void ParkedMessages::add_deferred(Entry entry, Terms terms, std::uint64_t behind) {
  by_turn_.insert({++last_turn_, entry.position(), behind});
  add({std::move(entry), terms, last_turn_ | kDeferredBits});
}

void ParkedMessages::add(Parked parked) {
  const Message& message = *parked.entry.message();
  body_bytes_ += message.body_size();
  if (parked.terms.expires()) by_expiry_.insert({parked.terms.expires_at_ms(), parked.key()});
  if (!message.body_released()) {
    resident_bytes_ += message.budgeted_size();
    resident_.insert({store::number_of(parked.key()), parked.key()});
  }
  messages_.insert(std::move(parked));
}

ParkedMessages::Parked ParkedMessages::take(Position position) {
  Parked parked = messages_.take(position);
  const Message& message = *parked.entry.message();
  body_bytes_ -= message.body_size();
  if (parked.terms.expires()) by_expiry_.take({parked.terms.expires_at_ms(), position});
  if (!message.body_released()) {
    resident_bytes_ -= message.budgeted_size();
    resident_.take({store::number_of(position), position});
  }
  if (parked.is_retry()) {
    by_time_.take({parked.waits_for & ~kRetryBit, position});
  } else if (parked.is_deferred()) {
    by_turn_.take(parked.waits_for & ~kDeferredBits);
  } else {
    by_group_.take({parked.waits_for, position});
    if (first_of(parked.waits_for) == nullptr) --blocked_groups_;
  }
  if (empty()) stand_ins_.clear();
  return parked;
}

const ParkedMessages::Reference* ParkedMessages::first_by_time() const {
  const Reference* const due = by_time_.empty() ? nullptr : &by_time_.front();
  if (by_expiry_.empty()) return due;
  return due != nullptr && due->order < by_expiry_.front().order ? due : &by_expiry_.front();
}

std::optional<std::uint64_t> ParkedMessages::first_time_ms() const {
  const Reference* const first = first_by_time();
  return first == nullptr ? std::nullopt : std::optional(first->order);
}

const ParkedMessages::Reference* ParkedMessages::first_of(GroupKey group) const {
  const Reference* const first = by_group_.lower_bound({group, 0});
  return first != nullptr && first->order == group ? first : nullptr;
}

std::optional<ParkedMessages::Parked> ParkedMessages::take_first_of(GroupKey group) {
  const Reference* const first = first_of(group);
  if (first == nullptr) return std::nullopt;
  return take(first->position);
}

void ParkedMessages::visit_behind(Position after,
                                  const std::function<bool(const Entry&, Terms)>& visit) const {
  messages_.visit_from(after + 1, [&](const Parked& one) {
    return store::lane_of(one.key()) == store::lane_of(after) && visit(one.entry, one.terms);
  });
}

bool ParkedMessages::release_bodies(std::uint64_t up_to, std::uint64_t keep_bytes) {
  const std::size_t before = resident_.size();
  while (resident_bytes_ > keep_bytes && resident_.front().order <= up_to) {
    Entry& entry = messages_.at(resident_.take(resident_.front().key()).position).entry;
    resident_bytes_ -= entry.message()->budgeted_size();
    entry = Entry(stand_in_for(*entry.message()), entry.position(), entry.redelivered());
  }
  return resident_.size() < before;
}

MessageRef ParkedMessages::stand_in_for(const Message& message) {
  constexpr std::size_t kStandInsMax = 16 * 1024;
  if (stand_ins_.size() >= kStandInsMax) stand_ins_.clear();
  const bool persistent = message.traits().persistent;
  MessageRef& known = stand_ins_[{message.body_size(), persistent}];
  if (!known) known = MessageRef(Message::without_content(message.body_size(), persistent));
  return known;
}

}  // namespace ringtail::queue
