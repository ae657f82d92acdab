#include "broker/http/peer_desk.h"

#include "broker/http/transport/limits.h"
#include "broker/http/transport/pace.h"
#include "broker/shard/broker_shard.h"

namespace ringtail::broker::http {

using runtime::ShardId;

runtime::Status PeerDesk::open() {
  return gateway_.on_shard(ShardId{0}, [this](BrokerShard& shard) {
    PeerCalls& calls = shard.peer_calls();
    calls.set_answerer([this, &calls](const PeerCalls::Asker& asker, PeerRequest request) {
      if (!take(asker, std::move(request))) calls.answer(asker, {});
    });
  });
}

bool PeerDesk::take(const PeerCalls::Asker& asker, PeerRequest request) {
  const std::lock_guard lock(mutex_);
  if (closed_ || waiting_.size() >= kPeerQuestionsMax) return false;
  waiting_.emplace_back(asker, std::move(request));
  changed_.notify_one();
  return true;
}

bool PeerDesk::next(Question& question) {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return closed_ || !waiting_.empty(); });
  if (closed_) return false;
  question = std::move(waiting_.front());
  waiting_.pop_front();
  return true;
}

void PeerDesk::work() {
  give_way_to_shards();
  Question question;
  while (next(question)) {
    const PeerReply reply = router_.answer_peer(question.second);
    // After a failed trip the asker hears nothing, which it is ready for.
    (void)gateway_.on_shard(
        ShardId{0}, [&](BrokerShard& shard) { shard.peer_calls().answer(question.first, reply); });
  }
}

void PeerDesk::close() {
  (void)gateway_.on_shard(ShardId{0},
                          [](BrokerShard& shard) { shard.peer_calls().set_answerer(nullptr); });
  const std::lock_guard lock(mutex_);
  closed_ = true;
  changed_.notify_all();
}

}  // namespace ringtail::broker::http
