#include "broker/move/restore_destination.h"

#include <fmt/format.h>

#include <utility>

namespace ringtail::broker {

void RestoreDestination::operator()(std::vector<queue::MessageRef> messages, Published done) {
  batch_ = std::move(messages);
  done_ = std::move(done);
  if (alarms_.any()) return fail(0, "takes no messages during a resource alarm");
  if (alarms_.holds().find(queue_) != nullptr) return fail(0, "takes no messages while it is held");
  ask({.what = QueueQuestion::What::kInspect}, &RestoreDestination::publish_what_fits);
}

void RestoreDestination::ask(const QueueQuestion& question, Step then) {
  const auto current = view_.queue(queue_.vhost, queue_.name);
  if (current == nullptr || current->qid != queue_.qid) return fail(0, "was deleted");
  queue_ = *current;
  calls_.ask(queue_, question, [this, then](const QueueAnswer& answer) {
    if (answer.answer != queue::Answer::kOk) return fail(0, "is down, damaged or being deleted");
    (this->*then)(answer);
  });
}

void RestoreDestination::publish_what_fits(const QueueAnswer& inspected) {
  const auto limits = cluster::metadata::merged(queue_.options, queue_.policy.get());
  QueueQuestion question{.what = QueueQuestion::What::kPublish};
  std::uint64_t count = inspected.stats.messages_ready;
  std::uint64_t bytes = inspected.stats.message_bytes_ready;
  for (queue::MessageRef& message : std::exchange(batch_, {})) {
    bytes += message->body_size();
    if (++count > limits.max_length.value_or(UINT64_MAX) ||
        bytes > limits.max_length_bytes.value_or(UINT64_MAX)) {
      break;
    }
    question.messages.push_back(std::move(message));
  }
  sent_ = question.messages.size();
  if (sent_ == 0) return fail(0, "is at its length limit");
  ask(question, &RestoreDestination::check_queue);
}

// Publishes to a queue that has just been deleted are settled too.
void RestoreDestination::check_queue(const QueueAnswer& published) {
  accepted_ = published.rejected.empty() ? sent_ : published.rejected.front();
  ask({.what = QueueQuestion::What::kInspect}, &RestoreDestination::confirm);
}

void RestoreDestination::confirm(const QueueAnswer&) {
  if (accepted_ < sent_) return fail(accepted_, "rejects publishes");
  std::exchange(done_, nullptr)(accepted_, {});
}

void RestoreDestination::fail(std::size_t confirmed, const char* problem) {
  batch_.clear();
  std::exchange(done_, nullptr)(
      confirmed, {runtime::Code::kUnavailable, fmt::format("queue '{}' {}", queue_.name, problem)});
}

}  // namespace ringtail::broker
