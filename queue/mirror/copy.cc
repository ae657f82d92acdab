#include "queue/mirror/copy.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace ringtail::queue {

namespace {

// The messages that were published in some entries, with the numbers that they were to get.
class PublishesReader final : public ChangesReader {
 public:
  explicit PublishesReader(const cluster::metadata::QueueRecord& record) : record_(record) {}

  void begins(std::uint64_t next, std::uint64_t, std::uint64_t) override { next_ = next; }
  void published(Published& published) override {
    auto number = published.numbers.begin();
    for (PublishedMessage& one : published.messages) {
      if (number != published.numbers.end()) next_ = *number++;
      const std::uint8_t lane = lane_in(record_, *one.message);
      found.push_back({.position = store::position_at(lane, next_++),
                       .expires_at_ms = one.expires_at_ms,
                       .message = std::move(one.message)});
    }
  }
  void removed(const MessageRun&) override {}
  void purged(std::uint64_t, const std::vector<MessageRun>&) override {}
  void purge_counted(const PurgeCount&) override {}
  void producer_gone(const Producer&) override {}
  void consumed() override {}
  void side_row(SideRow&) override {}
  void outbox(const OutboxRun&) override {}

  std::vector<store::StoredMessage> found;

 private:
  const cluster::metadata::QueueRecord& record_;
  std::uint64_t next_ = 0;
};

}  // namespace

Copy::Copy(const MirrorServices& shared, QueueRecordPtr of, const gm::MemberId& id, State begins_as,
           runtime::TurnTask& task)
    : Membership(shared.replicas, std::move(of), id, begins_as, task), mirrors(shared) {}

void Copy::ask_master(SyncRequest& request, MissingFields question) const {
  const bool small = question.only_whether || question.purpose == Missing::Purpose::kMayResume;
  request.send(small ? SyncRequest::Answer::kSmall : SyncRequest::Answer::kBulk,
               [this, fields = std::move(question)](std::uint64_t number, bool repeated) {
                 auto letter = std::make_unique<Missing>(record->qid.value, fields);
                 letter->epoch = member->view().epoch;
                 letter->question = number;
                 letter->repeated = repeated;
                 return letter;
               });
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

bool Copy::continues_former(const gm::MemberId& id) const {
  const cluster::metadata::FormerReplica* const replica = view().former_on(id.node);
  return view().rule.direct && replica != nullptr && replica->joined == id.joined;
}

bool Copy::resumes() const {
  return continues_former(self) && record->durable && services.stores != nullptr && joins();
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
  if (mirrors.cut_tails == nullptr) return;
  std::vector<store::StoredMessage> all;
  for (KeptMessage& one : strangers) {
    const std::uint64_t expires_at_ms =
        one.terms.expires() ? services.stores->wall_of(one.terms.expires_at_ms()) : kNoExpiration;
    all.push_back({.position = one.position,
                   .expires_at_ms = expires_at_ms,
                   .message = std::move(one.message)});
  }
  mirrors.cut_tails->keep(*record, all);
}

void Copy::set_aside(const std::vector<const gm::Entry*>& entries) {
  if (mirrors.cut_tails == nullptr) return;
  PublishesReader reader(*record);
  for (const gm::Entry* entry : entries) {
    if (!entry->begins_epoch && !read_changes(*entry, reader)) break;
  }
  mirrors.cut_tails->keep(*record, reader.found);
}

}  // namespace ringtail::queue
