#include "queue/classic/standby/standby_port.h"

#include <algorithm>
#include <utility>

#include "queue/classic/standby/standby_row.h"

namespace ringtail::queue {

namespace {

// A feed that is not read for this long frees its memory.
constexpr std::uint64_t kFeedIdleMs = 120'000;

}  // namespace

StandbyPort::StandbyPort(QueueParts& queue, PurgeReplies& safe_replies)
    : queue_(queue),
      safe_replies_(safe_replies),
      idle_timer_(queue.core.shard.env().timers().make([this] { close("it has timed out"); })) {}

void StandbyPort::handle(const FeedRequest& request) {
  QueueCore& core = queue_.core;
  wire::FeedCall call;
  const char* refused = read_feed_call(request, call) ? refusal(call) : "the call is malformed";
  if (refused == nullptr && (pending_ || !safe_replies_.empty())) {
    refused = "it is waiting for its disk or its replicas";
  }
  if (refused != nullptr) {
    return core.links.reply(request.from,
                            make_feed_reply(core.qid, request.request, feed_failure(refused)));
  }
  pending_ = {request.from, request.request, std::move(call), {}};
  pending_->result.set_outcome(wire::FeedResult::OK);
  if (pending_->call.what() == wire::FeedCall::OPEN) return open();
  pending_->call.what() == wire::FeedCall::READ ? begin_read() : begin_apply();
  resume();
}

const char* StandbyPort::refusal(const wire::FeedCall& call) const {
  const QueueCore& core = queue_.core;
  if (!core.keeps) return "it is not durable";
  if (core.going) return "it is being deleted";
  if (queue_.backing.is_unreadable() || queue_.backing.refuses_writes())
    return "its disk has failed";
  if (!core.services.outboxes.knows_all_bindings()) return "its node has lost the majority";
  if (core.awaits_claims || queue_.dispatcher.is_requeueing()) return "it is requeueing deliveries";
  if (call.what() != wire::FeedCall::READ && queue_.dispatcher.unacked().count() > 0) {
    return "a client still holds some of its messages";
  }
  return refuse_feed_call(core.services.outboxes.view(), *core.record, call);
}

bool StandbyPort::has_lost() const {
  const std::uint64_t known = StandbyRow::of(queue_.core.tables).loss_epoch;
  return known == StandbyRow::kSalvaged || has_new_loss(*queue_.core.record, known);
}

void StandbyPort::begin_session(const wire::FeedCall& call) {
  feed_.reset();
  session_ = call.session();
  next_sequence_ = 0;
}

void StandbyPort::open() {
  const QueueCore& core = queue_.core;
  if (core.ring != nullptr && core.ring->messages_under_way() > 0) {
    return close("it is waiting for its replicas");
  }
  if (has_lost()) {
    return reply(feed_failure("it has lost messages", wire::FeedResult::DIVERGED));
  }
  begin_session(pending_->call);
  StandbyRow row = StandbyRow::of(core.tables);
  row.fed = std::max(row.fed, core.last_number());
  row.delivered = core.last_number();
  queue_.backing.write_row(row.encode());
  pending_->result.set_last(core.last_number());
  reply_when_safe();
}

void StandbyPort::begin_read() {
  const QueueCore& core = queue_.core;
  const wire::FeedCall& call = pending_->call;
  idle_timer_->start(kFeedIdleMs);
  if (call.sequence() != 0) {
    if (feed_ == nullptr || session_ != call.session() || call.sequence() != next_sequence_++) {
      return reply(feed_failure("its feed has ended"));
    }
    if (has_lost()) close("it has reported a loss");
    return;
  }
  StandbyRow row = StandbyRow::of(core.tables);
  if (call.after() != 0 && has_lost()) {
    return reply(feed_failure("it reports that it may have lost confirmed messages",
                              wire::FeedResult::DIVERGED));
  }
  if (call.after() > std::min(row.fed, core.last_number())) {
    return reply(feed_failure("it has gone back to an earlier state", wire::FeedResult::DIVERGED));
  }
  begin_session(call);
  ++next_sequence_;
  row.loss_epoch = loss_epoch_of(*core.record);
  queue_.backing.write_row(row.encode());
  feed_ = std::make_unique<Feed>(queue_, call.after());
}

void StandbyPort::begin_apply() {
  if (feed_ != nullptr || session_ != pending_->call.session()) {
    return reply(feed_failure("its session has ended"));
  }
  if (has_lost()) return close("it has reported a loss");
  follower_ = std::make_unique<Follower>(queue_);
  const runtime::Status status = follower_->begin(pending_->call);
  pending_->call.clear_page();
  if (!status.ok()) close(status.text().c_str());
}

void StandbyPort::resume() {
  if (!pending_) return;
  if (const char* const refused = refusal(pending_->call)) return close(refused);
  const BacklogWalk::Step step =
      follower_ != nullptr ? follower_->advance() : feed_->read(pending_->call, pending_->result);
  if (step == BacklogWalk::Step::kLater) return;
  if (step == BacklogWalk::Step::kFailed) {
    return close(feed_ != nullptr && feed_->is_broken() ? "its feed has exceeded the memory budget"
                                                        : "its files cannot be read");
  }
  if (follower_ == nullptr) return finish_read();
  follower_.reset();
  pending_->result.set_last(queue_.core.last_number());
  reply_when_safe();
}

void StandbyPort::finish_read() {
  const wire::FeedResult& result = pending_->result;
  if (result.page().empty() && !result.has_removals()) return reply(result);
  StandbyRow row = StandbyRow::of(queue_.core.tables);
  row.fed = std::max(row.fed, feed_->sent());
  queue_.backing.write_row(row.encode());
  reply_when_safe();
}

void StandbyPort::close(const char* reason) {
  feed_.reset();
  follower_.reset();
  session_.reset();
  if (pending_) reply(feed_failure(reason));
}

void StandbyPort::reply(const wire::FeedResult& result) {
  QueueCore& core = queue_.core;
  core.links.reply(pending_->from, make_feed_reply(core.qid, pending_->request, result));
  pending_.reset();
}

void StandbyPort::reply_when_safe() {
  QueueCore& core = queue_.core;
  runtime::LetterPtr letter = make_feed_reply(core.qid, pending_->request, pending_->result);
  const runtime::Address to = pending_->from;
  pending_.reset();
  core.ask_turn();
  if (core.ring == nullptr) return queue_.backing.reply_when_kept(to, std::move(letter));
  safe_replies_.add(to, std::move(letter));
  core.ring->disk_kept();
}

}  // namespace ringtail::queue
