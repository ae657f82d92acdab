#include "broker/queue_client/queue_calls.h"

#include <array>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/queue_client/numbered_publish.h"

namespace ringtail::broker {

namespace {

// An HTTP request times out after 10 s. Its purge or deletion must not be repeated after that, when
// it would remove newer messages.
constexpr std::uint64_t kRepeatRemovalMs = 8000;

bool removes_messages(const QueueQuestion& question) {
  return question.what == QueueQuestion::What::kPurge ||
         question.what == QueueQuestion::What::kDelete;
}

}  // namespace

QueueCalls::QueueCalls(runtime::Shard& shard) : shard_(shard), address_(shard.add(*this)) {}

QueueCalls::~QueueCalls() { shard_.remove(address_.actor); }

void QueueCalls::ask(const cluster::metadata::QueueRecord& queue, const QueueQuestion& question,
                     Done done) {
  if (down_.contains(queue.home) || queue.vacant()) {
    done({.node_down = true});
    return;
  }
  const queue::RequestId request = next_request_++;
  Waiting& waiting = waiting_[request];
  waiting = {queue.home, std::move(done), question, nullptr, 0};
  waiting.asked_ms = shard_.env().clock().monotonic_ms();
  if (queue.view != nullptr) {
    waiting.queue = std::make_unique<cluster::metadata::QueueRecord>(queue);
    of_mirrored_.emplace(queue.qid, request);
  }
  send(queue, request, waiting);
}

template <typename Request>
void QueueCalls::post(const cluster::metadata::QueueRecord& queue,
                      std::unique_ptr<Request> letter) {
  letter->epoch = queue.epoch();
  shard_.post(address_, queue.address(), std::move(letter));
}

void QueueCalls::send(const cluster::metadata::QueueRecord& queue, queue::RequestId request,
                      Waiting& waiting) {
  const QueueQuestion& question = waiting.question;
  if (question.what == QueueQuestion::What::kTry) {
    try_queue(queue, request, waiting);
  } else if (question.what == QueueQuestion::What::kPublish && question.source != runtime::Qid{}) {
    waiting.sender = std::make_unique<NumberedPublish>(
        shard_, queue, question,
        [this, request](const QueueAnswer& answer) { answered(request, answer); });
  } else if (question.what == QueueQuestion::What::kPublish) {
    waiting.published_to = queue.qid;
    publish(queue, question.messages, waiting);
  } else if (question.what == QueueQuestion::What::kPurge) {
    auto letter = std::make_unique<queue::Purge>(queue.qid);
    letter->request = request;
    letter->first_request = waiting.number;
    if (waiting.number == 0) waiting.number = request;
    post(queue, std::move(letter));
  } else if (question.what == QueueQuestion::What::kInspect) {
    auto letter = std::make_unique<queue::Inspect>(queue.qid);
    letter->request = request;
    letter->counts_as_use = false;
    letter->source = question.source;
    post(queue, std::move(letter));
  } else if (question.what == QueueQuestion::What::kBrowse) {
    auto letter = std::make_unique<queue::Browse>(queue.qid);
    letter->request = request;
    letter->range = question.range;
    post(queue, std::move(letter));
  } else if (question.what == QueueQuestion::What::kStream) {
    auto letter = std::make_unique<queue::StreamCall>(queue.qid);
    letter->request = request;
    letter->question = question.stream;
    post(queue, std::move(letter));
  } else if (question.what == QueueQuestion::What::kWithdraw) {
    auto letter = std::make_unique<queue::Withdraw>(queue.qid);
    letter->request = request;
    letter->positions = question.positions;
    post(queue, std::move(letter));
  } else if (question.what == QueueQuestion::What::kFeed) {
    auto letter = std::make_unique<queue::FeedRequest>(queue.qid);
    letter->request = request;
    letter->payload = question.messages.at(0);
    post(queue, std::move(letter));
  } else {
    auto letter = std::make_unique<queue::Delete>(queue.qid);
    letter->request = request;
    letter->if_unused = question.if_unused;
    letter->if_empty = question.if_empty;
    letter->by_operator = true;
    post(queue, std::move(letter));
  }
}

// The get is behind the publish, so it finds the message whatever else the queue holds; the
// answer to the publish says no more and is dropped. Asked again, it is the same message.
void QueueCalls::try_queue(const cluster::metadata::QueueRecord& queue, queue::RequestId request,
                           Waiting& waiting) {
  std::vector<std::uint8_t> route{0, static_cast<std::uint8_t>(queue.name.size())};
  route.insert(route.end(), queue.name.begin(), queue.name.end());
  constexpr std::array<std::uint8_t, 2> kNoProperties = {0, 0};
  constexpr std::string_view kBody = "test_message";
  queue::MessageRef message(queue::Message::create(route, kNoProperties, kBody.size(), {}));
  message->append_body(runtime::as_bytes(kBody));
  publish(queue, {std::move(message)}, waiting);
  auto get = std::make_unique<queue::Get>(queue.qid);
  get->request = request;
  get->no_ack = true;
  post(queue, std::move(get));
}

void QueueCalls::publish(const cluster::metadata::QueueRecord& queue,
                         std::vector<queue::MessageRef> messages, Waiting& waiting) {
  if (waiting.number == 0) {
    std::uint64_t& last = published_[queue.qid];
    waiting.number = last + 1;
    last += messages.size();
  }
  auto letter = std::make_unique<queue::Publish>(queue.qid);
  letter->first_number = waiting.number;
  letter->moved = waiting.question.what == QueueQuestion::What::kPublish;
  letter->messages = std::move(messages);
  post(queue, std::move(letter));
}

void QueueCalls::settled(const queue::Settled& letter) {
  std::vector<std::pair<queue::RequestId, QueueAnswer>> finished;
  for (auto& [request, waiting] : waiting_) {
    if (waiting.published_to != letter.qid) continue;
    const std::uint64_t count = waiting.question.messages.size();
    const std::uint64_t last = waiting.number + count - 1;
    for (const std::uint64_t number : letter.rejected) {
      if (number >= waiting.number && number <= last) waiting.rejected.insert(number);
    }
    if (letter.up_to < last) continue;
    QueueAnswer answer{queue::Answer::kOk, count - waiting.rejected.size()};
    for (const std::uint64_t number : waiting.rejected) {
      answer.rejected.push_back(number - waiting.number);
    }
    finished.emplace_back(request, std::move(answer));
  }
  for (const auto& [request, answer] : finished) answered(request, answer);
}

void QueueCalls::receive(runtime::LetterPtr letter) noexcept {
  if (letter->kind == queue::kSettled)
    return settled(runtime::letter_cast<queue::Settled>(*letter));
  if (letter->kind == queue::kPurged) {
    const auto& purged = runtime::letter_cast<queue::Purged>(*letter);
    answered(purged.request, {purged.answer, purged.messages});
  } else if (letter->kind == queue::kDeleteResult) {
    const auto& result = runtime::letter_cast<queue::DeleteResult>(*letter);
    answered(result.request, {result.answer, result.messages});
  } else if (letter->kind == queue::kBrowsed) {
    auto& browsed = runtime::letter_cast<queue::Browsed>(*letter);
    answered(browsed.request, {.answer = browsed.answer, .page = std::move(browsed.page)});
  } else if (letter->kind == queue::kStreamReply) {
    auto& reply = runtime::letter_cast<queue::StreamReply>(*letter);
    answered(reply.request, {.answer = reply.answer, .stream = std::move(reply.found)});
  } else if (letter->kind == queue::kWithdrawn) {
    auto& reply = runtime::letter_cast<queue::Withdrawn>(*letter);
    answered(reply.request, {.answer = reply.answer, .positions = std::move(reply.positions)});
  } else if (letter->kind == queue::kFeedReply) {
    auto& reply = runtime::letter_cast<queue::FeedReply>(*letter);
    answered(reply.request, {.answer = reply.answer, .payload = std::move(reply.payload)});
  } else if (letter->kind == queue::kGetResult) {
    const auto& got = runtime::letter_cast<queue::GetResult>(*letter);
    if (got.answer == queue::Answer::kNotFound) published_.erase(got.qid);
    answered(got.request, {got.answer, got.message ? 1U : 0U});
  } else if (letter->kind == queue::kInspected) {
    const auto& inspected = runtime::letter_cast<queue::Inspected>(*letter);
    answered(inspected.request,
             {.answer = inspected.answer,
              .stats = {.messages_ready = inspected.messages_ready,
                        .messages_unacknowledged = inspected.messages_unacknowledged,
                        .message_bytes_ready = inspected.message_bytes_ready,
                        .message_bytes_unacknowledged = inspected.message_bytes_unacknowledged,
                        .messages_persistent = inspected.messages_persistent,
                        .message_bytes_persistent = inspected.message_bytes_persistent,
                        .counts = inspected.counts,
                        .rates = inspected.rates,
                        .consumers = inspected.consumers,
                        .idle_ms = inspected.idle_ms,
                        .messages_synced = inspected.messages_synced,
                        .messages_paged_out = inspected.messages_paged_out,
                        .head_timestamp = inspected.head_timestamp,
                        .messages_dlx = inspected.messages_dlx,
                        .message_bytes_dlx = inspected.message_bytes_dlx,
                        .features = inspected.features},
              .source_mark = inspected.source_mark});
  }
}

// --- mirrored queues ----------------------------------------------------------------------------

std::vector<queue::RequestId> QueueCalls::of_mirrored(runtime::Qid qid) const {
  std::vector<queue::RequestId> requests;
  for (auto at = of_mirrored_.lower_bound({qid, 0}); at != of_mirrored_.end() && at->first == qid;
       ++at) {
    requests.push_back(at->second);
  }
  return requests;
}

void QueueCalls::queue_changed(const cluster::metadata::QueueRecord& queue) {
  for (const queue::RequestId former : of_mirrored(queue.qid)) {
    const auto at = waiting_.find(former);
    if (at->second.queue->epoch() == queue.epoch() && !queue.vacant()) continue;
    if (queue.view == nullptr || queue.vacant() || down_.contains(queue.home)) {
      answered(former, {.node_down = true});
      continue;
    }
    ask_again(former, queue);
  }
}

// Under another number: what the former master answers is of no interest.
void QueueCalls::ask_again(queue::RequestId former, const cluster::metadata::QueueRecord& queue) {
  const Waiting& asked = waiting_.at(former);
  const bool is_old = shard_.env().clock().monotonic_ms() - asked.asked_ms >= kRepeatRemovalMs;
  if (asked.question.what == QueueQuestion::What::kWithdraw ||
      (is_old && removes_messages(asked.question))) {
    return answered(former, {.node_down = true});
  }
  auto waiting = waiting_.extract(former);
  of_mirrored_.erase({queue.qid, former});
  waiting.key() = next_request_++;
  Waiting& again = waiting_.insert(std::move(waiting)).position->second;
  of_mirrored_.emplace(queue.qid, next_request_ - 1);
  again.node = queue.home;
  *again.queue = queue;
  send(queue, next_request_ - 1, again);
}

void QueueCalls::queue_removed(runtime::Qid qid) {
  published_.erase(qid);
  for (const queue::RequestId request : of_mirrored(qid)) {
    Waiting& waiting = waiting_.at(request);
    if (down_.contains(waiting.node)) {
      answered(request, {});
    } else {
      // Its master answers, as long as it lives; there will not be another one.
      of_mirrored_.erase({qid, request});
      waiting.queue.reset();
    }
  }
}

// --- other nodes --------------------------------------------------------------------------------

void QueueCalls::peer_changed(runtime::NodeId node, bool up) {
  if (up) {
    down_.erase(node);
    // If it was this node that the others lost, the master is the same and the letters are gone.
    // A purge or deletion would now remove messages that were published long after it.
    for (const auto& [qid, request] : std::set(of_mirrored_)) {
      const auto found = waiting_.find(request);
      if (found == waiting_.end()) continue;
      const Waiting& waiting = found->second;
      if (waiting.node == node && removes_messages(waiting.question)) {
        answered(request, {.node_down = true});
        continue;
      }
      if (waiting.node == node) ask_again(request, *waiting.queue);
    }
    return;
  }
  down_.insert(node);
  // Of mirrored queues there will be news.
  refuse_waiting(node, false);
}

void QueueCalls::peer_reached(runtime::NodeId node, bool reached) {
  if (reached) {
    down_.erase(node);
  } else {
    down_.insert(node);
    refuse_waiting(node, true);
  }
}

void QueueCalls::refuse_waiting(runtime::NodeId node, bool of_mirrored_too) {
  std::vector<queue::RequestId> lost;
  for (const auto& [request, waiting] : waiting_) {
    if (waiting.node != node) continue;
    if (of_mirrored_too || waiting.queue == nullptr) lost.push_back(request);
  }
  for (const queue::RequestId request : lost) answered(request, {.node_down = true});
}

void QueueCalls::answered(queue::RequestId request, const QueueAnswer& answer) {
  const auto waiting = waiting_.extract(request);
  if (waiting.empty()) return;
  if (waiting.mapped().queue != nullptr) {
    of_mirrored_.erase({waiting.mapped().queue->qid, request});
  }
  waiting.mapped().done(answer);
}

}  // namespace ringtail::broker
