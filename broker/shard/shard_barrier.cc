#include "broker/shard/shard_barrier.h"

#include <memory>
#include <utility>

#include "broker/shard/shard_letters.h"

namespace ringtail::broker {

namespace {

struct BarrierLetter : runtime::Letter {
  BarrierLetter(BrokerLetterKind what, std::uint64_t id) : Letter(what), wait_id(id) {}
  std::uint64_t wait_id;
};

}  // namespace

void ShardBarrier::wait(std::function<void()> done) {
  waits_[++last_id_] = {shards_, std::move(done)};
  post_to_shards<BarrierLetter>(shard_, shards_, kBarrier, last_id_);
}

void ShardBarrier::handle(runtime::Letter& letter) {
  const std::uint64_t id = runtime::letter_cast<BarrierLetter>(letter).wait_id;
  if (letter.kind == kBarrier) {
    post_to_shard(shard_, letter.from.shard, std::make_unique<BarrierLetter>(kBarrierPassed, id));
  } else if (--waits_.at(id).missing_replies == 0) {
    waits_.extract(id).mapped().done();
  }
}

}  // namespace ringtail::broker
