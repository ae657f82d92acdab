// What a copy of a queue had when it began anew. Nobody knows what of that is the queue's still:
// the copy names it by numbers, a portion at a time, and the master says which of these it has,
// with a digest of them, so that what agrees need not be sent (MR8).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "queue/mirror/changes.h"
#include "queue/mirror/contents.h"
#include "queue/store/backlog_reader.h"

namespace ringtail::queue {

// Of messages in their order, with where they stand: equal here and there, they are the same ones.
// When a message expires is no part of it. Not meant to withstand malice.
class Digest {
 public:
  void add(Position position, const Message& message);
  void add(const SideRow& row);
  std::uint64_t value() const { return sum_; }

 private:
  std::uint64_t sum_ = 0;
};
std::uint64_t digest_of(const Message& message);

// Ascending, none touching the next.
class NumberRanges {
 public:
  // Above all that were added before.
  void add(std::uint64_t number);
  bool contains(std::uint64_t number) const;
  std::uint64_t count() const { return count_; }
  const std::vector<NumberRange>& ranges() const { return ranges_; }
  // False: it is not above what is there.
  bool add(NumberRange range);

 private:
  std::vector<NumberRange> ranges_;
  std::uint64_t count_ = 0;
};

// Called on the shard's thread.
class FormerOwner {
 public:
  // More of it is here: Former::go_on() is to be called.
  virtual void former_moved() noexcept = 0;

 protected:
  ~FormerOwner() = default;
};

// Owned by its mirrored queue, on its shard. What is on the disk comes to memory a part at a time,
// in the order of the numbers, and goes when it has been asked about.
class Former {
 public:
  // `stores`: null where nothing is kept on a disk.
  Former(FormerOwner& owner, const store::StoreShard* stores) : owner_(owner), stores_(stores) {}
  Former(const Former&) = delete;
  Former& operator=(const Former&) = delete;
  ~Former();

  // It had all that is alive up to contents->stored_up_to(). What was here already, of an earlier
  // beginning, lies behind that.
  void add(std::unique_ptr<Contents> contents);
  // The only source: contents that stay unchanged and outlive this object.
  void read(Contents& contents);
  // False: it is reading, and former_moved() will tell.
  bool go_on();
  // All of it goes, on the disk too.
  void erase();

  // --- once go_on() has said true ---
  bool empty() const { return messages_.empty() && sources_.empty(); }
  struct Claim {
    NumberRanges numbers;     // it has these,
    std::uint64_t up_to = 0;  // and no others up to there
  };
  Claim claim();
  // Whether it has all of `numbers`, and they are what the digest says.
  bool agrees(const NumberRanges& numbers, std::uint64_t digest);
  // All up to `up_to` leaves; `take` is told of those among `numbers`, `leave` of the others.
  void take_up_to(std::uint64_t up_to, const NumberRanges& numbers,
                  const std::function<void(KeptMessage&)>& leave,
                  const std::function<void(KeptMessage&)>& take);
  // What it has up to there differs from the master's: it is not claimed any more.
  void doubt_up_to(std::uint64_t up_to);
  // Messages up to `up_to` that were doubted, and that `is_known` does not know as they are here.
  std::vector<KeptMessage> take_strangers(std::uint64_t up_to,
                                          const std::function<bool(const KeptMessage&)>& is_known);
  // The part that is here, when the master has said that it never gave any of these numbers.
  std::vector<KeptMessage> take_rest();

 private:
  // Messages in their order: on the disk, then in memory.
  struct Source {
    std::unique_ptr<Contents> contents;  // null: all is in memory
    std::unique_ptr<store::BacklogReader> reader;
    std::uint64_t on_disk_up_to = 0;
    std::deque<KeptMessage> messages;
  };

  void put(KeptMessage message);
  KeptMessage pop();
  void end_reading(Source& source);

  FormerOwner& owner_;
  const store::StoreShard* const stores_;
  std::deque<Source> sources_;  // still to be read
  std::deque<KeptMessage> messages_;
  std::size_t octets_ = 0;  // of those
  std::uint64_t last_ = 0;  // the number of the last one that was put there
  std::deque<KeptMessage> doubted_;
};

}  // namespace ringtail::queue
