// How a mirror that joins gets what is older than its first entry of the ring: it asks its donor,
// the master, for a portion at a time, in the order of the messages' numbers, while the queue
// serves. It says what it has, so that it is sent what it lacks alone.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "broker/runtime/envelope.h"
#include "gm/letters.h"
#include "queue/common/message.h"
#include "queue/mirror/changes.h"
#include "queue/mirror/former.h"

namespace ringtail::queue {

enum MirrorLetterKind : runtime::LetterKind {
  kMissing = runtime::kRingLetters + 0x10,
  kOlder,
};

struct MirrorLetter : gm::RingLetter {
  using RingLetter::RingLetter;
  gm::Epoch epoch = 0;
};

// Joining mirror -> donor: it has all messages up to `above`, and of those behind it had `claimed`
// and no others up to `claimed_up_to`.
struct MissingFields {
  std::uint64_t above = 0;
  NumberRanges claimed;
  std::uint64_t claimed_up_to = 0;
  std::uint64_t from = 0;  // it gets those from this number on round the ring; 0: it does not know
  // It is to be sent nothing: it asks whether there is anything before `from`.
  bool only_whether = false;
  // MR20. With the latter two, the mirror has all messages below `from`.
  enum class Purpose : std::uint8_t {
    kFetch,
    kMayResume,  // whether those are of the master's history
    kListAlive,  // which of them are alive, from behind `above` on: the answer's `kept`
    kRows,       // the side rows from number `above` on that differ from `row_digests` (row_sync.h)
  };
  Purpose purpose = Purpose::kFetch;
  // Of the mirror's rows in consecutive ranges of message numbers.
  struct RowDigest {
    std::uint64_t end = 0;  // the first number after the range
    std::uint64_t digest = 0;
  };
  std::vector<RowDigest> row_digests;
  bool has_rows = false;  // the last answer to kFetch need not carry the side tables
};
struct Missing : MirrorLetter, MissingFields {
  explicit Missing(std::uint64_t of_ring, MissingFields fields = {})
      : MirrorLetter(kMissing, of_ring), MissingFields(std::move(fields)) {}
  using MissingFields::from;   // not the sender's address
  std::uint64_t question = 0;  // which of its questions this is
  bool repeated = false;       // it was sent before
};

// The answer: every message above the question's `above`, before its `from` and up to `up_to` that
// is alive. `kept`:
// of those that were claimed, which are not among `messages`; `digest` is what they are.
struct Older : MirrorLetter {
  explicit Older(std::uint64_t of_ring) : MirrorLetter(kOlder, of_ring) {}
  struct Message {
    std::uint64_t position = 0;
    std::uint64_t expires_at_ms = kNoExpiration;  // since 1970
    MessageRef message;
  };
  struct Known {
    Producer producer;
    std::uint64_t applied = 0;
    std::vector<std::uint64_t> refused = {};  // as in Producers::State, up to `applied`
  };
  struct Expiry {
    std::uint64_t number = 0;
    std::uint64_t expires_at_ms = 0;  // since 1970
  };
  std::uint64_t question = 0;
  Missing::Purpose purpose = Missing::Purpose::kFetch;
  bool refused = false;        // to kMayResume
  bool already_sent = false;   // to a repeated question; the answer has no content
  bool is_some_older = false;  // to a question whether there is
  std::uint64_t clock_ms = 0;  // the donor's wall clock, which the expiries refer to; 0: unknown
  std::uint64_t up_to = 0;
  std::vector<Message> messages;
  NumberRanges kept;
  std::uint64_t digest = 0;
  std::vector<Expiry> expiries;  // of those kept that have one, ascending
  // There was no more. `next`: the number that the next message got behind `entry` of the ring.
  bool last = false;
  std::uint64_t next = 0;
  std::uint64_t entry = 0;
  std::uint64_t mark = 0;
  bool had_consumers = false;  // of an auto-delete queue
  std::vector<Known> producers;
  std::vector<OutboxRun> outbox;
  std::vector<SideRow> side_rows;  // in the order of the messages' numbers
  bool tags_rows = false;          // the cluster has reached kTaggedRowsLevel
};

// A codec for each kind. Stateless; called on any shard.
void add_mirror_codecs(runtime::LetterCodecs& codecs);

}  // namespace ringtail::queue
