// Decides whether a classic queue accepts a publish, refuses it, or already has it. An unmirrored
// queue asks when the publish arrives, and a master before it replicates the publish.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "queue/classic/dead_letter_source.h"
#include "queue/classic/features/deduplicator.h"
#include "queue/classic/queue_backing.h"
#include "queue/classic/queue_core.h"
#include "queue/delivery/consumers.h"

namespace ringtail::queue {

// Messages that were accepted and are not in the queue yet.
struct InFlight {
  std::uint64_t messages = 0;
  std::uint64_t bytes = 0;
};

class Admission {
 public:
  using Filter = std::function<bool(const Message&)>;

  Admission(QueueCore& core, QueueBacking& backing, DeadLetterSource& dead_letters,
            const Consumers& consumers)
      : core_(core), backing_(backing), dead_letters_(dead_letters), consumers_(consumers) {}

  // `admits` is asked once for each message that the queue would otherwise accept. An empty
  // function ends this.
  void set_filter(Filter admits) { filter_ = std::move(admits); }
  bool has_filter() const { return static_cast<bool>(filter_); }

  // Whether any rule or fault can make it reject a publish.
  bool may_refuse() const {
    return first_reason([](Reason) { return true; }) != Reason::kNone;
  }

  // --- a whole request ---
  // The queue is frozen, or it has a single writer and this is not its channel.
  bool is_fenced(const Publish& letter) const;
  // Cuts off the at-least-once dead letters that the queue cannot take now, and tells their source.
  // `mark`: up to which number the queue has that source's. True: nothing is left of the request.
  bool hold_back(Publish& letter, std::uint64_t mark, InFlight in_flight);
  // For a request that is not replicated: rejects it if it is fenced or cannot be stored, and takes
  // out the duplicates. False: nothing is left to enqueue.
  bool screen(Publish& letter, ChannelLink& link);

  // --- one message ---
  // A request, and what holds for all its messages. The defaults suit one that passed screen().
  struct Request {
    const Publish& letter;
    bool replicated = false;     // a failed disk then refuses transient messages too
    bool fenced = false;         // the result of is_fenced()
    bool below_minimum = false;  // the master has too few replicas in sync
  };
  enum class Verdict : std::uint8_t {
    kAccepted,   // the caller passes the message to Deduplicator::accept() and enqueues it
    kDuplicate,  // the caller drops the message, and confirms it once the original is safe
    kRefused  // the message has been rejected on `link`, and dead-lettered if the queue wants that
  };
  // Decides on the message at index `at`. Call it once for each message, in order.
  Verdict judge(const Request& request, std::size_t at, ChannelLink& link, InFlight in_flight) {
    const Message& message = *request.letter.messages[at];
    Reason reason = Reason::kBelowMinimum;
    if (!request.below_minimum) {
      const Key key = deduplicator_ == nullptr || request.fenced
                          ? Key::kNew
                          : deduplicator_->check(request.letter, message);
      if (key == Key::kInWindow) return Verdict::kDuplicate;
      reason = reason_against(request, message, key, in_flight);
      if (reason == Reason::kNone) return Verdict::kAccepted;
    }
    refuse(link, request.letter.first_number + at, message, reason);
    return Verdict::kRefused;
  }
  // A length limit would refuse the next publish.
  bool is_full() const;

  // --- deduplication ---
  void set_deduplication(const std::optional<DeduplicationSettings>& settings);
  void tables_replaced();
  // Null: the queue has never deduplicated.
  Deduplicator* deduplicator() const { return deduplicator_.get(); }

  // --- other queues that send their dead letters here ---
  // For each, up to which number this queue has them.
  const std::map<Qid, std::uint64_t>& sources() const { return sources_; }
  std::uint64_t mark_of(Qid source) const;
  void know_source(Qid source, std::uint64_t up_to);
  void restore_sources(std::map<Qid, std::uint64_t> sources) { sources_ = std::move(sources); }
  // The messages that are enqueued next come from that source, up to this number.
  void begin_source(Qid source, std::uint64_t up_to);
  void forget_source(Qid source);

 private:
  using Key = Deduplicator::Verdict;
  enum class Reason : std::uint8_t {
    kNone,
    kBelowMinimum,
    kFenced,
    kKeyInQueue,
    kTooManyKeys,
    kDiskFailed,
    kOverLimit,
    kFiltered
  };

  // The only list of the queue's reasons to refuse a message, in order of precedence. Returns the
  // first one that is in force and that `applies`. Each line has its cheaper test first.
  template <typename Applies>
  [[gnu::always_inline]] Reason first_reason(const Applies& applies) const {
    using enum Reason;
    if (applies(kFenced) && (core_.is_frozen() || core_.record->single_writer())) return kFenced;
    if (applies(kKeyInQueue) && core_.queued_keys != nullptr) return kKeyInQueue;
    if (applies(kTooManyKeys) && core_.queued_keys != nullptr) return kTooManyKeys;
    if (applies(kDiskFailed) && backing_.refuses_writes()) return kDiskFailed;
    if (core_.rules != nullptr && core_.rules->refuses && applies(kOverLimit)) return kOverLimit;
    if (has_filter() && applies(kFiltered)) return kFiltered;
    return kNone;
  }
  [[gnu::always_inline]] Reason reason_against(const Request& request, const Message& message,
                                               Key key, InFlight in_flight) const {
    return first_reason([&](Reason reason) {
      switch (reason) {
        case Reason::kFenced:
          return request.fenced;
        case Reason::kKeyInQueue:
          return key == Key::kInQueue;
        case Reason::kTooManyKeys:
          return key == Key::kOverLimit;
        case Reason::kDiskFailed:
          return request.replicated;
        case Reason::kOverLimit:
          return is_over_limit(request.letter, message, in_flight);
        case Reason::kFiltered:
          return !filter_(message);
        case Reason::kNone:
        case Reason::kBelowMinimum:
          break;
      }
      return false;
    });
  }
  void refuse(ChannelLink& link, std::uint64_t number, const Message& message, Reason reason);
  bool is_over_limit(const Publish& letter, const Message& message, InFlight in_flight) const;
  bool exceeds_limit(Qid source, InFlight added) const;
  // True: nothing is left.
  bool drop_duplicates(Publish& letter);
  void forget_deleted_sources();

  QueueCore& core_;
  QueueBacking& backing_;
  DeadLetterSource& dead_letters_;
  const Consumers& consumers_;
  Filter filter_;
  std::unique_ptr<Deduplicator> deduplicator_;
  std::map<Qid, std::uint64_t> sources_;
  std::size_t sources_max_ = 1024;  // with more, it looks for those that were deleted
};

}  // namespace ringtail::queue
