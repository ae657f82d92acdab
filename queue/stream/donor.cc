#include "queue/stream/donor.h"

#include <algorithm>
#include <utility>

namespace ringtail::queue::stream {

void Donor::ask(std::unique_ptr<Fetch> question) {
  const runtime::NodeId node = question->sender.node;
  std::erase_if(questions_, [node](const auto& one) { return one->sender.node == node; });
  questions_.push_back(std::move(question));
}

void Donor::answer_all() {
  std::erase_if(questions_, [this](const auto& one) { return answer(*one); });
}

// False: not yet.
bool Donor::answer(const Fetch& question) {
  if (question.epoch != own_.view().epoch) return question.epoch < own_.view().epoch;
  // The answer may make it cut its log, on which no confirm may then depend.
  const gm::RingMember* const member = own_.member->view().find(question.sender);
  if (member == nullptr || member->standing != gm::Standing::kJoining) return false;
  auto portion = std::make_unique<Portion>(question.ring);
  portion->epoch = question.epoch;
  portion->question = question.question;
  portion->first = log_.first().position;
  portion->end = log_.state().end;
  portion->entry = own_.applied.last();
  if (!question.position) portion->runs = log_.state().runs;
  portion->position = std::max(question.position.value_or(portion->end), portion->first);
  const std::size_t most = 4 * own_.services.stores->options().portion_bytes;
  for (std::uint64_t at = portion->position; at < portion->end && portion->records.size() < most;) {
    runtime::Bytes block = log_.find(at);
    if (block.empty() && portion->records.empty()) return !log_.load(at);
    if (block.empty()) break;
    if (at != portion->position && record_at(block.span()).kind == RecordKind::kSegment) break;
    at += block.size();
    portion->records.append(std::move(block));
  }
  own_.post(question.sender, std::move(portion));
  return true;
}

}  // namespace ringtail::queue::stream
