#include "broker/queue_client/numbered_publish.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace ringtail::broker {

NumberedPublish::NumberedPublish(runtime::Shard& shard, const cluster::metadata::QueueRecord& queue,
                                 const QueueQuestion& question, QueueCalls::Done done)
    : shard_(shard),
      address_(shard.add(*this)),
      queue_(queue.address()),
      qid_(queue.qid),
      epoch_(queue.epoch()),
      settled_(question.first_number - 1),
      awaited_(settled_ + question.messages.size()),
      done_(std::move(done)) {
  auto letter = std::make_unique<queue::Publish>(qid_);
  letter->epoch = epoch_;
  letter->first_number = question.first_number;
  letter->messages = question.messages;
  letter->source = question.source;
  letter->waits = true;
  letter->after = settled_;
  shard_.post(address_, queue_, std::move(letter));
}

NumberedPublish::~NumberedPublish() { shard_.remove(address_.actor); }

void NumberedPublish::receive(runtime::LetterPtr letter) noexcept {
  if (letter->kind != queue::kSettled) return;
  const auto& settled = runtime::letter_cast<queue::Settled>(*letter);
  if (settled.missing) return finish(queue::Answer::kNotFound);
  if (!settled.rejected.empty()) return finish(queue::Answer::kDamaged);
  if (settled.held_from != 0) awaited_ = settled.held_from - 1;
  settled_ = std::max(settled_, settled.up_to);
  if (settled_ >= awaited_) finish(queue::Answer::kOk);
}

void NumberedPublish::finish(queue::Answer answer) {
  auto gone = std::make_unique<queue::ChannelGone>(qid_);
  gone->epoch = epoch_;
  shard_.post(address_, queue_, std::move(gone));
  std::exchange(done_, nullptr)({.answer = answer, .source_mark = settled_});
}

}  // namespace ringtail::broker
