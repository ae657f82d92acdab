#include "broker/move/destination.h"

#include <algorithm>

namespace ringtail::broker {

namespace {

// How long consumers may take to make room in a full queue, and mirrors to replace a master.
constexpr std::uint64_t kRoomPatienceMs = 2000;
constexpr std::uint64_t kFailoverPatienceMs = 20'000;

bool has_length_limit(const cluster::metadata::QueueOptions& options) {
  return options.max_length || options.max_length_bytes;
}

}  // namespace

MoveDestination::RecordPtr MoveDestination::record() const {
  RecordPtr queue = services_.view.queue(first_record_->vhost, first_record_->name);
  return queue != nullptr && queue->qid == first_record_->qid ? queue : nullptr;
}

cluster::metadata::QueueOptions MoveDestination::options() const {
  const RecordPtr queue = record();
  if (queue == nullptr) return {};
  return cluster::metadata::merged(queue->options, queue->policy.get());
}

bool MoveDestination::dead_letters() const { return options().dead_letter_exchange.has_value(); }

bool MoveDestination::is_held(const HoldTable& holds) const {
  if (holds.empty() || awaits_reply_ || pending_.empty()) return false;
  const RecordPtr queue = record();
  return queue != nullptr && holds.find(*queue) != nullptr;
}

void MoveDestination::send() {
  if (awaits_reply_ || pending_.empty()) return;
  if (refusal_) return refuse(*refusal_);
  if (!has_length_limit(options())) return publish(pending_.size());
  ask({.what = QueueQuestion::What::kInspect}, &MoveDestination::publish_what_fits);
}

void MoveDestination::stop() { pending_.resize(sent_); }

void MoveDestination::ask(const QueueQuestion& question, Handler handler) {
  const RecordPtr queue = record();
  if (queue == nullptr) return refuse(KeepReason::kQueueMissing);
  awaits_reply_ = true;
  calls_.ask(*queue, question, [this, handler](const QueueAnswer& answer) {
    awaits_reply_ = false;
    (this->*handler)(answer);
  });
}

void MoveDestination::publish_what_fits(const QueueAnswer& inspected) {
  if (pending_.empty()) return;
  if (inspected.answer != queue::Answer::kOk) return not_answered(inspected);
  const cluster::metadata::QueueOptions limits = options();
  std::uint64_t bytes = inspected.stats.message_bytes_ready;
  std::size_t count = 0;
  for (const queue::Delivery& one : pending_) {
    bytes += one.message->body_size();
    if (inspected.stats.messages_ready + count >= limits.max_length.value_or(kMoveAll) ||
        bytes > limits.max_length_bytes.value_or(kMoveAll)) {
      break;
    }
    ++count;
  }
  if (count > 0) return publish(count);
  retry_for(inspected.stats.consumers > 0 ? kRoomPatienceMs : 0, KeepReason::kQueueFull);
}

void MoveDestination::publish(std::size_t count) {
  QueueQuestion question{.what = QueueQuestion::What::kPublish};
  question.messages.reserve(count);
  for (std::size_t at = 0; at < count; ++at) question.messages.push_back(pending_[at].message);
  sent_ = count;
  ask(question, &MoveDestination::published);
}

// A queue that is being deleted confirms publishes too, so it is asked whether it still exists.
void MoveDestination::published(const QueueAnswer& answer) {
  if (answer.answer != queue::Answer::kOk) return not_answered(answer);
  rejected_ = answer.rejected;
  ask({.what = QueueQuestion::What::kInspect}, &MoveDestination::report_confirmed);
}

void MoveDestination::report_confirmed(const QueueAnswer& inspected) {
  if (inspected.answer == queue::Answer::kNotFound && !inspected.node_down) {
    return refuse(KeepReason::kQueueMissing);
  }
  retrying_since_ms_.reset();
  std::vector<queue::DeliveryToken> tokens;
  std::vector<queue::Delivery> rejected;
  for (std::size_t at = 0; at < sent_; ++at) {
    if (std::binary_search(rejected_.begin(), rejected_.end(), at)) {
      rejected.push_back(std::move(pending_.front()));
    } else {
      tokens.push_back(pending_.front().token);
    }
    pending_.pop_front();
  }
  sent_ = 0;
  pending_.insert(pending_.begin(), rejected.begin(), rejected.end());
  owner_.on_moved(std::move(tokens));
  if (rejected.empty()) return publish_what_fits(inspected);
  refuse(has_length_limit(options()) ? KeepReason::kQueueFull : KeepReason::kRejected);
}

void MoveDestination::not_answered(const QueueAnswer& answer) {
  sent_ = 0;
  const RecordPtr queue = record();
  if (queue == nullptr || (answer.answer == queue::Answer::kNotFound && !answer.node_down)) {
    return refuse(KeepReason::kQueueMissing);
  }
  const bool may_fail_over = answer.node_down && queue->view != nullptr;
  retry_for(may_fail_over ? kFailoverPatienceMs : 0, KeepReason::kQueueUnavailable);
}

void MoveDestination::retry_for(std::uint64_t patience_ms, KeepReason reason) {
  const std::uint64_t now = services_.shard.env().clock().monotonic_ms();
  if (!retrying_since_ms_) retrying_since_ms_ = now;
  if (now - *retrying_since_ms_ >= patience_ms) refuse(reason);
}

void MoveDestination::refuse(KeepReason reason) {
  refusal_ = reason;
  sent_ = 0;
  owner_.on_kept(reason, first_record_->name, std::exchange(pending_, {}).size());
}

}  // namespace ringtail::broker
