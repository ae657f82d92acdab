// What a master has taken and the ring has not committed yet: publishes in the order in which they
// will happen (MR1), and what waits behind them (MR3). Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "broker/runtime/fifo.h"
#include "broker/runtime/letter.h"
#include "gm/entry.h"
#include "queue/classic/standby/change_tap.h"
#include "queue/common/message.h"
#include "queue/common/terms.h"
#include "queue/mirror/changes.h"

namespace ringtail::queue {

class PublishesUnderWay {
 public:
  // Those of one letter.
  struct Batch {
    gm::Number entry = 0;  // 0: not in the log yet
    runtime::Address channel;
    Producer producer;
    std::uint64_t first = 0;
    std::uint64_t up_to = 0;  // 0: it has no publishes, and only holds back `behind`
    std::vector<MessageRef> messages;
    // A standby's messages instead, and how many numbers they take with the gaps between them.
    std::vector<CopiedMessage> copies;
    std::uint64_t span = 0;
    std::vector<Terms> terms;     // empty: none expires
    std::vector<SideRow> keys;    // of the messages, for deduplication
    bool has_duplicates = false;  // they are confirmed, but not among the messages
    std::uint64_t bytes = 0;
    std::uint64_t since_ms = 0;
    bool persistent = false;
    std::vector<runtime::LetterPtr> behind;  // of the same channel, and not to be done before it
  };

  bool empty() const { return batches_.empty(); }
  // Both counts include the numbers that a standby's messages skip.
  std::uint64_t messages() const { return messages_; }
  std::uint64_t bytes() const { return bytes_; }
  std::uint64_t messages_in_log() const { return in_log_; }
  // Only when not empty().
  std::uint64_t since_ms() const { return batches_.front().since_ms; }
  runtime::Fifo<Batch>& batches() { return batches_; }

  Batch& begin(const runtime::Address& channel, const Producer& producer, std::uint64_t up_to) {
    Batch& batch = batches_.push_back({});
    batch.channel = channel;
    batch.producer = producer;
    batch.up_to = up_to;
    return batch;
  }
  void add(Batch& batch, MessageRef message, const Terms& terms) {
    if (terms.expires() && batch.terms.empty()) batch.terms.resize(batch.messages.size());
    if (!batch.terms.empty() || terms.expires()) batch.terms.push_back(terms);
    ++messages_;
    batch.bytes += message->body_size();
    bytes_ += message->body_size();
    batch.persistent |= message->traits().persistent;
    batch.messages.push_back(std::move(message));
  }
  // `next`: the number of the first message that is not committed.
  void add(Batch& batch, CopiedMessage copy, std::uint64_t next) {
    const std::uint64_t span = copy.number + 1 - (next + messages_);
    messages_ += span;
    batch.span += span;
    batch.bytes += copy.message->body_size();
    bytes_ += copy.message->body_size();
    batch.copies.push_back(std::move(copy));
  }
  // Null: nothing of it is under way.
  Batch* last_of(const Producer& producer) {
    for (std::size_t at = batches_.size(); at-- > 0;) {
      if (batches_[at].producer == producer) return &batches_[at];
    }
    return nullptr;
  }
  // All that were not in the log are in this entry.
  void enter(gm::Number entry) {
    for (std::size_t at = batches_.size(); at-- > 0 && batches_[at].entry == 0;) {
      batches_[at].entry = entry;
    }
    in_log_ = messages_;
  }
  // Whether there is one left of what is committed up to there.
  bool has_committed(gm::Number entry) const {
    return !batches_.empty() && batches_.front().entry != 0 && batches_.front().entry <= entry;
  }
  Batch take_first() {
    Batch first = std::move(batches_.front());
    batches_.pop_front();
    messages_ -= first.messages.size() + first.span;
    in_log_ -= first.messages.size() + first.span;
    bytes_ -= first.bytes;
    return first;
  }

 private:
  runtime::Fifo<Batch> batches_;
  std::uint64_t messages_ = 0;
  std::uint64_t bytes_ = 0;   // of their bodies
  std::uint64_t in_log_ = 0;  // messages
};

}  // namespace ringtail::queue
