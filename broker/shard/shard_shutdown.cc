#include "broker/shard/shard_shutdown.h"

#include <utility>

#include "broker/runtime/limits.h"
#include "broker/runtime/log/log.h"
#include "broker/session/connection/connection_set.h"
#include "broker/shard/shard_letters.h"

namespace ringtail::broker {

void ShardShutdown::start(std::function<void()> done) {
  done_ = std::move(done);
  post_to_shards<runtime::Letter>(shard_, shards_, kShutDown);
}

void ShardShutdown::shard_reported() {
  if (++reports_ == shards_ && done_) done_();
}

void ShardShutdown::wait_for(const ConnectionSet& connections) {
  connections_ = &connections;
  timer_ = shard_.env().timers().make([this] {
    runtime::log(runtime::LogLevel::kWarning, "node", "{} connections did not close in time",
                 connections_->size());
    report();
  });
  timer_->start(runtime::kShutDownTimeoutMs);
  report_if_done();
}

void ShardShutdown::report_if_done() {
  if (timer_ == nullptr || connections_->size() > 0) return;
  timer_.reset();
  report();
}

void ShardShutdown::report() {
  post_to_shard(shard_, runtime::ShardId{0}, std::make_unique<runtime::Letter>(kShutDownDone));
}

}  // namespace ringtail::broker
