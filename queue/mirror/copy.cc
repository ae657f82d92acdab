#include "queue/mirror/copy.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "broker/runtime/check.h"
#include "queue/letters.h"

namespace ringtail::queue {

using cluster::metadata::QueueMember;

namespace {

// The messages that were published in some entries, with the numbers that they were to get.
class PublishesReader final : public ChangesReader {
 public:
  explicit PublishesReader(const cluster::metadata::QueueRecord& record) : record_(record) {}

  void begins(std::uint64_t next, std::uint64_t, std::uint64_t) override { next_ = next; }
  void published(Published& published) override {
    for (PublishedMessage& one : published.messages) {
      const std::uint8_t lane = lane_in(record_, *one.message);
      found.push_back({.position = store::position_at(lane, next_++),
                       .expires_at_ms = one.expires_at_ms,
                       .message = std::move(one.message)});
    }
  }
  void removed(const MessageRun&) override {}
  void purged(std::uint64_t, const std::vector<MessageRun>&) override {}
  void producer_gone(const Producer&) override {}
  void consumed() override {}
  void came_back(std::uint64_t, ReturnCount) override {}
  void annotated(Annotated&) override {}
  void outbox(const OutboxRun&) override {}

  std::vector<store::StoredMessage> found;

 private:
  const cluster::metadata::QueueRecord& record_;
  std::uint64_t next_ = 0;
};

bool may_follow(Copy::State from, Copy::State to) {
  using State = Copy::State;
  switch (from) {
    case State::kDormant:
    case State::kEnded:
      return to == State::kMember;
    case State::kMember:
      return to != State::kDormant;
    case State::kStale:
      return to == State::kMember || to == State::kBroken || to == State::kEnded;
    case State::kBroken:
      return to == State::kMember || to == State::kEnded;
  }
  return false;
}

}  // namespace

Copy::Copy(const MirrorServices& shared, RecordPtr of, const gm::MemberId& id, State begins_as,
           runtime::TurnTask& task)
    : services(shared),
      record(std::move(of)),
      self(id),
      address{shared.shard.node(), shared.shard.id(), runtime::ActorId{record->qid.value}},
      turn(task),
      state(begins_as) {}

void Copy::transition(State to) {
  if (state == to) return;
  RT_CHECK(may_follow(state, to), "illegal move of a queue's copy");
  state = to;
}

bool Copy::joins() const {
  const auto& members = view().members;
  return std::none_of(members.begin(), members.end(), [this](const QueueMember& one) {
    return one.in_sync && !one.ended && gm::MemberId{one.node, one.life, one.joined} == self;
  });
}

void Copy::post(const gm::MemberId& to, std::unique_ptr<gm::RingLetter> letter) const {
  for (const QueueMember& one : view().members) {
    if (gm::MemberId{one.node, one.life, one.joined} != to) continue;
    letter->sender = self;
    letter->receiver = to;
    return services.shard.post(address, {one.node, one.shard, address.actor}, std::move(letter));
  }
}

void Copy::propose(gm::ViewChange::Kind kind, const gm::MemberId& whom, std::uint64_t length) {
  services.propose(*record, {record->qid.value, view().epoch, view().revision, kind, whom, length});
}

void Copy::join_anew(State why) {
  if (state != State::kBroken) transition(why);
  if (state == State::kBroken && tracks_formers() && !joins()) return ask_turn();  // it is reported
  propose(gm::ViewChange::Kind::kEvict, self);
}

// Its sender hears of the new epoch and asks again; but one that ended when the queue had no
// mirrors does not.
void Copy::pass_over(const runtime::Letter& letter) {
  if (letter.kind != kChannelGone) return;
  const auto& gone = static_cast<const ChannelGone&>(letter);
  if (gone.epoch != 0 || !gone.wants_notice) return;
  services.shard.post(address, gone.notify, std::make_unique<ChannelForgotten>(gone));
}

// --- what it had when it began anew -------------------------------------------------------------

void Copy::keep_former(std::unique_ptr<Contents> contents) {
  if (former == nullptr || retained != nullptr) {
    FormerOwner& owner = *this;
    former = std::make_unique<Former>(owner, services.stores);
  }
  if (retained == nullptr) return former->add(std::move(contents));
  if (contents != nullptr) contents->erase();  // an unfinished replacement
  former->read(*retained->contents);
}

void Copy::retain(std::uint64_t joined, std::unique_ptr<Contents> contents) {
  if (former != nullptr) former->erase();
  retained = std::make_unique<RetainedReplica>(*this, joined, std::move(contents));
  retained->producers = producers;
  retained->outbox = outbox;
  keep_former(nullptr);
}

bool Copy::is_superseded(std::uint64_t joined) const {
  return tracks_formers() &&
         (former_fault == cluster::metadata::ReplicaFault::kSuperseded || view().has_lost(joined));
}

void Copy::release_retained() {
  if (retained == nullptr) return;
  former.reset();
  if (is_superseded(retained->joined)) {
    retained->contents->quarantine();
  } else {
    retained->contents->erase();
  }
  retained.reset();
}

void Copy::set_rest_aside() {
  set_aside(former->take_rest());
  if (former->empty()) former.reset();
  ask_turn();
}

void Copy::set_former_aside() {
  if (former == nullptr || !former->go_on()) return;
  set_aside(former->take_strangers(std::numeric_limits<std::uint64_t>::max(),
                                   [](const KeptMessage&) { return false; }));
  set_rest_aside();
}

void Copy::set_aside(std::vector<KeptMessage> strangers) {
  if (services.cut_tails == nullptr) return;
  std::vector<store::StoredMessage> all;
  for (KeptMessage& one : strangers) {
    const std::uint64_t expires_at_ms =
        one.terms.expires() ? services.stores->wall_of(one.terms.expires_at_ms()) : kNoExpiration;
    all.push_back({.position = one.position,
                   .expires_at_ms = expires_at_ms,
                   .message = std::move(one.message)});
  }
  services.cut_tails->keep(*record, all);
}

void Copy::set_aside(const std::vector<const gm::Entry*>& entries) {
  if (services.cut_tails == nullptr) return;
  PublishesReader reader(*record);
  for (const gm::Entry* entry : entries) {
    if (!entry->begins_epoch && !read_changes(*entry, reader)) break;
  }
  services.cut_tails->keep(*record, reader.found);
}

}  // namespace ringtail::queue
