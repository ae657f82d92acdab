#include "broker/mqtt_cluster/retained_index.h"

#include <utility>

#include "broker/codec/mqtt/topics.h"
#include "broker/message/mqtt_message.h"

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kConsumeRetryMs = 100;
constexpr std::uint64_t kSweepMs = 60'000;
// A page ends at any of these, so that it keeps neither the shard nor a link busy for long.
constexpr std::size_t kPageMessages = 256;
constexpr std::size_t kPageBytes = 1024 * 1024;
constexpr std::size_t kPageTopicsExamined = 10'000;

}  // namespace

RetainedIndex::RetainedIndex(runtime::Shard& shard, const cluster::metadata::QueueRecord& queue)
    : shard_(shard),
      address_(shard.add(*this)),
      queue_(queue.address()),
      epoch_(queue.epoch()),
      timer_(shard.env().timers().make([this] { on_timer(); })) {
  timer_->start(0);
}

RetainedIndex::~RetainedIndex() { shard_.remove(address_.actor); }

void RetainedIndex::leave() { post(letter<queue::ChannelGone>()); }

void RetainedIndex::on_timer() {
  if (consuming_) return drop_expired();
  auto request = letter<queue::Consume>();
  request->consumer = 1;
  request->tag = "retained messages";
  post(std::move(request));
}

void RetainedIndex::receive(runtime::LetterPtr letter) noexcept {
  if (letter->kind == queue::kDeliver) {
    take(runtime::letter_cast<queue::Deliver>(*letter));
  } else if (letter->kind == queue::kConsumeOk) {
    consuming_ = runtime::letter_cast<queue::ConsumeOk>(*letter).answer == queue::Answer::kOk;
    timer_->start(consuming_ ? kSweepMs : kConsumeRetryMs);
  } else if (letter->kind == queue::kInspected) {
    awaited_ = received_ + runtime::letter_cast<queue::Inspected>(*letter).messages_ready;
  }
  answer_if_current();
  inspect_if_due();
}

void RetainedIndex::take(const queue::Deliver& deliveries) {
  auto replaced = letter<queue::Ack>();
  for (const queue::Delivery& one : deliveries.deliveries) {
    ++received_;
    received_bytes_ += one.message->footprint();
    const std::string_view topic = read_mqtt(*one.message).topic;
    if (const auto old = by_topic_.find(topic); old != by_topic_.end()) {
      replaced->tokens.push_back(old->second.token);
      by_topic_.erase(old);
    }
    if (one.message->body_size() == 0) {
      replaced->tokens.push_back(one.token);
    } else {
      by_topic_.emplace(topic,
                        Entry{one.message, one.token, Annotations::of(*one.message).expires_at_ms});
    }
  }
  if (!replaced->tokens.empty()) post(std::move(replaced));
  auto credit = letter<queue::Credit>();
  credit->consumer = 1;
  credit->written_messages = received_;
  credit->written_bytes = received_bytes_;
  post(std::move(credit));
}

void RetainedIndex::drop_expired() {
  timer_->start(kSweepMs);
  const std::uint64_t now_ms = shard_.env().clock().wall_ms();
  auto expired = letter<queue::Ack>();
  std::erase_if(by_topic_, [&](const auto& one) {
    const bool due = one.second.expires_at_ms != 0 && one.second.expires_at_ms <= now_ms;
    if (due) expired->tokens.push_back(one.second.token);
    return due;
  });
  if (!expired->tokens.empty()) post(std::move(expired));
}

// Who gets no answer asks again.
void RetainedIndex::fetch(runtime::LetterPtr request) {
  std::erase_if(waiting_,
                [&](const runtime::LetterPtr& one) { return one->from == request->from; });
  waiting_.push_back(std::move(request));
  inspect_if_due();
}

void RetainedIndex::inspect_if_due() {
  if (!consuming_ || waiting_.empty() || !inspected_.empty()) return;
  inspected_.swap(waiting_);
  awaited_ = UINT64_MAX;
  post(letter<queue::Inspect>());
}

void RetainedIndex::answer_if_current() {
  if (received_ < awaited_) return;
  for (const runtime::LetterPtr& request : std::exchange(inspected_, {})) {
    answer(runtime::letter_cast<FetchRetained>(*request));
  }
}

void RetainedIndex::answer(const FetchRetained& request) {
  auto page = std::make_unique<RetainedPage>();
  page->request = request.request;
  const std::uint64_t now_ms = shard_.env().clock().wall_ms();
  const std::string_view prefix = mqtt::literal_prefix(request.filter);
  const bool exact = !mqtt::has_wildcard(request.filter);
  std::size_t bytes = 0;
  std::size_t examined = 0;
  auto at =
      request.after.empty() ? by_topic_.lower_bound(prefix) : by_topic_.upper_bound(request.after);
  for (; at != by_topic_.end() && at->first.starts_with(prefix); ++at) {
    const auto& [topic, entry] = *at;
    if ((entry.expires_at_ms == 0 || entry.expires_at_ms > now_ms) &&
        mqtt::matches(request.filter, topic)) {
      page->messages.push_back(entry.message);
      bytes += entry.message->footprint();
    }
    if (exact) break;
    if (page->messages.size() == kPageMessages || bytes >= kPageBytes ||
        ++examined == kPageTopicsExamined) {
      page->next_after = topic;
      break;
    }
  }
  shard_.post(address_, request.from, std::move(page));
}

}  // namespace ringtail::broker
