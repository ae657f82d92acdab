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
    return (core_.rules != nullptr && core_.rules->refuses) || has_filter() ||
           core_.queued_keys != nullptr || core_.record->single_writer() ||
           backing_.refuses_writes();
  }

  // --- a whole request ---
  // The queue has a single writer, and this is not its channel.
  bool is_fenced(const Publish& letter) const;
  // Cuts off the at-least-once dead letters that the queue cannot take now, and tells their source.
  // `mark`: up to which number the queue has that source's. True: nothing is left of the request.
  bool hold_back(Publish& letter, std::uint64_t mark, InFlight in_flight);
  // For a request that is not replicated: rejects it if it is fenced or cannot be stored, and takes
  // out the duplicates. False: nothing is left to enqueue.
  bool screen(Publish& letter, ChannelLink& link);

  // --- one message ---
  // By a length limit or by the filter.
  bool refuses(const Publish& letter, const Message& message, InFlight in_flight) const {
    return (core_.rules != nullptr && core_.rules->refuses &&
            is_over_limit(letter, message, in_flight)) ||
           (filter_ && !filter_(message));
  }
  // The same, or because the queue's disk has failed.
  bool refuses_ahead(const Publish& letter, const Message& message, InFlight in_flight) const {
    return backing_.refuses_writes() || refuses(letter, message, in_flight);
  }
  // Rejects the channel's publish of that number. With its message, it may become a dead letter.
  void refuse(ChannelLink& link, std::uint64_t number, const Message* message);
  // A length limit would refuse the next publish.
  bool is_full() const;

  // --- deduplication ---
  enum class Duplicate : std::uint8_t { kNo, kConfirmed, kRejected };
  void set_deduplication(const std::optional<DeduplicationSettings>& settings);
  void tables_replaced();
  // Null: the queue has never deduplicated.
  Deduplicator* deduplicator() const { return deduplicator_.get(); }
  // Before the other checks of a message, and only with a deduplicator(). A message that is kNo and
  // is then accepted goes to Deduplicator::accept(). One that is kRejected was refused here.
  Duplicate screen_key(const Publish& letter, const Message& message, ChannelLink& link,
                       std::uint64_t number);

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
