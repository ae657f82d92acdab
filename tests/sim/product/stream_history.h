// What the readers of one stream have seen, and the rules of a log: an offset keeps its message, a
// message has one offset, and only retention removes the oldest ones. The Ledger judges loss.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/product/ledger.h"

namespace ringtail::sim::product {

// At most one is set.
struct Retention {
  std::uint64_t bytes = 0;
  Ms age = 0;
};

class StreamHistory {
 public:
  StreamHistory(Ledger& ledger, const Fibers& clock, QueueHistory& queue, Retention retention);
  StreamHistory(const StreamHistory&) = delete;
  StreamHistory& operator=(const StreamHistory&) = delete;

  // Changes when the stream is deleted or the operator accepts a loss. Offsets are then reused, so
  // a reader must not report what it has asked for in an earlier generation.
  std::size_t generation();
  // One more than the highest offset that a reader has seen.
  std::uint64_t end() const { return seen_.empty() ? 0 : seen_.rbegin()->first + 1; }
  // The final read has skipped the message, or it has reached the stream's maximum age.
  bool may_be_gone(const Message& message) const;

  // --- observations ---
  // Null: the payload is not a known message.
  Message* delivered(std::uint64_t offset, std::string_view payload);
  // A reader got `offset` where it was entitled to `wanted`, which is lower.
  void skipped(std::uint64_t wanted, std::uint64_t offset);
  // A reader of new messages, whose subscription was confirmed at `subscribed`, got this first.
  void started_at(std::uint64_t offset, Ms subscribed);
  // The consumer that stores its offset has got this one, and acknowledges it or not.
  void handled(std::uint64_t offset, bool acknowledges);
  // The stored offset makes that consumer start at `offset`.
  void resumes_at(std::uint64_t offset);
  // The final read has found nothing below `offset`.
  void retained_from(std::uint64_t offset);

  // --- the verdict, after the final read ---
  void close();

  const Retention retention;

 private:
  struct Seen {
    const Message* message = nullptr;
    Ms time = 0;
  };
  struct Start {
    std::uint64_t offset = 0;
    Ms subscribed = 0;
  };

  bool may_have_expired(const Message& message, Ms time) const;
  bool was_removed(const Message& message) const;
  void fail(const std::string& violation);

  Ledger& ledger_;
  const Fibers& clock_;
  QueueHistory& queue_;
  std::size_t generation_ = 0;
  std::map<std::uint64_t, Seen> seen_;
  std::map<std::size_t, std::uint64_t> offsets_;  // by the message's id
  std::uint64_t handled_below_ = 0;
  std::set<std::uint64_t> unacknowledged_;  // of those
  std::vector<Start> starts_;
  std::uint64_t skipped_below_ = 0;
  std::uint64_t retained_from_ = 0;
  Ms retained_time_ = 0;
};

}  // namespace ringtail::sim::product
