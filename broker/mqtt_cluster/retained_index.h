// The retained messages of one vhost by topic, on the shard of their queue's master.
//
// It consumes the queue and acknowledges a message only when a newer one replaces it. So the queue
// holds exactly the retained messages, replicates and stores them like any others, and delivers
// them again to the index beside the next master.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/mqtt_cluster/letters.h"
#include "broker/runtime/shard.h"
#include "cluster/metadata/records.h"
#include "queue/letters.h"

namespace ringtail::broker {

class RetainedIndex final : public runtime::Actor {
 public:
  RetainedIndex(runtime::Shard& shard, const cluster::metadata::QueueRecord& queue);
  ~RetainedIndex() override;

  bool follows(const cluster::metadata::QueueRecord& queue) const {
    return queue.address() == queue_ && queue.epoch() == epoch_;
  }
  // Tells the queue that its consumer is gone.
  void leave();
  // The page includes all that the queue had when the request came.
  void fetch(runtime::LetterPtr request);
  void receive(runtime::LetterPtr letter) noexcept override;

 private:
  struct Entry {
    queue::MessageRef message;
    queue::DeliveryToken token = 0;
    std::uint64_t expires_at_ms = 0;  // 0: never
  };

  template <typename Letter>
  std::unique_ptr<Letter> letter() const {
    auto made = std::make_unique<Letter>(runtime::Qid{queue_.actor.value});
    made->epoch = epoch_;
    return made;
  }
  void post(runtime::LetterPtr letter) { shard_.post(address_, queue_, std::move(letter)); }
  void on_timer();
  void take(const queue::Deliver& deliveries);
  void inspect_if_due();
  void answer_if_current();
  void answer(const FetchRetained& request);
  void drop_expired();

  runtime::Shard& shard_;
  const runtime::Address address_;
  const runtime::Address queue_;
  const std::uint64_t epoch_;
  std::unique_ptr<runtime::Timer> timer_;
  bool consuming_ = false;
  std::map<std::string, Entry, std::less<>> by_topic_;
  std::uint64_t received_ = 0;
  std::uint64_t received_bytes_ = 0;
  std::vector<runtime::LetterPtr> waiting_;    // for the next inspection
  std::vector<runtime::LetterPtr> inspected_;  // until `received_` reaches `awaited_`
  std::uint64_t awaited_ = 0;
};

}  // namespace ringtail::broker
