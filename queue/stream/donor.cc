#include "queue/stream/donor.h"

#include <algorithm>
#include <utility>

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::queue::stream {

namespace {

std::unique_ptr<Portion> portion_for(const Fetch& question) {
  auto portion = std::make_unique<Portion>(question.ring);
  portion->epoch = question.epoch;
  portion->question = question.question;
  return portion;
}

}  // namespace

void Donor::ask(std::unique_ptr<Fetch> question) {
  const gm::MemberId sender = question->sender;
  Guest& guest = guests_.try_emplace(sender.node, own_, sender).first->second;
  if (std::exchange(guest.id, sender) != sender) guest.reply.abandon();
  const SyncReply::Request request = guest.reply.receive(question->question, question->repeated);
  if (request == SyncReply::Request::kNew) {
    guest.question = std::move(question);
  } else if (request == SyncReply::Request::kAlreadySent) {
    auto notice = portion_for(*question);
    notice->already_sent = true;
    own_.post(sender, std::move(notice));
  }
}

void Donor::answer_all() {
  for (auto& [node, guest] : guests_) {
    guest.reply.release_if_arrived();
    if (!is_joining(guest)) {
      guest.reply.abandon();
    } else if (guest.question != nullptr) {
      answer(guest);
    }
  }
}

void Donor::suspend() {
  for (auto& [node, guest] : guests_) guest.reply.abandon();
}

// An answer may make the guest cut its log, on which no confirm may then depend.
bool Donor::is_joining(const Guest& guest) const {
  if (guest.question != nullptr && guest.question->epoch != own_.view().epoch) return false;
  const gm::RingMember* const member = own_.member->view().find(guest.id);
  return member != nullptr && member->standing == gm::Standing::kJoining;
}

// The question stays open while the window is full or the log is being read.
void Donor::answer(Guest& guest) {
  const Fetch& question = *guest.question;
  auto portion = portion_for(question);
  portion->first = log_.first().position;
  portion->end = log_.state().end;
  portion->entry = own_.applied.last();
  if (!question.position) portion->runs = log_.state().runs;
  portion->position = std::max(question.position.value_or(portion->end), portion->first);
  const std::size_t most = 4 * own_.services.stores->options().portion_bytes;
  if (portion->position < portion->end) {
    const auto [messages, bytes] = log_.persistent();
    const std::uint64_t expected = std::max(most, bytes / std::max<std::uint64_t>(messages, 1));
    if (!guest.reply.reserve(std::min(expected, portion->end - portion->position))) return;
  }
  for (std::uint64_t at = portion->position; at < portion->end && portion->records.size() < most;) {
    runtime::Bytes block = log_.find(at);
    if (block.empty() && portion->records.empty()) {
      if (log_.load(at)) return;
      guest.question.reset();
      return guest.reply.abandon();
    }
    if (block.empty()) break;
    if (at != portion->position && record_at(block.span()).kind == RecordKind::kSegment) break;
    at += block.size();
    portion->records.append(std::move(block));
  }
  const std::size_t size = portion->records.size();
  own_.post(guest.id, std::move(portion));
  guest.reply.sent(size);
  guest.question.reset();
}

}  // namespace ringtail::queue::stream
