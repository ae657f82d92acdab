// One Publish with a source: the queue takes each number once, in order, while it has room.
#pragma once

#include <cstdint>
#include <functional>

#include "broker/queue_client/queue_calls.h"

namespace ringtail::broker {

// Owned by QueueCalls, on its shard, until the queue has answered or has another master. It has an
// address of its own, because Settled does not say whose numbers it means.
class NumberedPublish final : public runtime::Actor {
 public:
  // `done` gets the highest number that is settled as QueueAnswer::source_mark. It may destroy
  // this.
  NumberedPublish(runtime::Shard& shard, const cluster::metadata::QueueRecord& queue,
                  const QueueQuestion& question, QueueCalls::Done done);
  ~NumberedPublish() override;
  NumberedPublish(const NumberedPublish&) = delete;
  NumberedPublish& operator=(const NumberedPublish&) = delete;

  void receive(runtime::LetterPtr letter) noexcept override;

 private:
  void finish(queue::Answer answer);

  runtime::Shard& shard_;
  const runtime::Address address_;
  const runtime::Address queue_;
  const runtime::Qid qid_;
  const std::uint64_t epoch_;
  std::uint64_t settled_;
  std::uint64_t awaited_;  // the last number that the queue has not held back
  QueueCalls::Done done_;
};

}  // namespace ringtail::broker
