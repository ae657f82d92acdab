// What the master of a mirrored queue does to it, as its slaves are told: a batch of changes is an
// entry of the ring (gm/entry.h; docs/FORMATS.md, "Changes of a mirrored queue"). Pure functions.
//
//   changes   = version:octet next:varint mark:varint sure:varint change*
//   change    = 1:octet producer first:varint up-to:varint refused:varint (number:varint)*
//               count:varint (head [expiry:varint])*              ; published
//             | 2:octet count:varint run*                          ; left the queue
//             | 3:octet up-to:varint count:varint run*             ; purged, but for these
//             | 4:octet producer                                   ; will publish no more
//             | 5:octet                                            ; somebody consumes, or did
//             | 6:octet number:varint times:varint        ; came back: ReturnCount::encoded()
//             | 7:octet outbox                                     ; dead letters on their way
//             | 8:octet annotated                                  ; as in the journal
//             | 9:octet row                                        ; the same; replaces 6 and 8
//             | 10:octet producer request:varint messages:varint  ; the count of a purge
//             | 11:octet count:varint (number:varint)* messages    ; as 1, but of a standby
//   producer  = node:varint process:varint shard:varint actor:varint
//   outbox    = reason:octet first:varint targets:varint (qid:varint name:short-string)*
//               count:varint (position:varint)*
//   run       = gap:varint more:varint what:octet [lane:octet] size:varint
//   what      = 1 persistent | 2 expires | 4 lane follows, which is 0 otherwise
//
// `next` is the number of the first message that is published in the batch, `mark` up to which
// number messages may have been delivered; every purge to come takes what is below `sure`. The
// messages' octets are the entry's bodies. A head is that of queue/common/message_wire.h behind an
// octet that says whether an expiry follows it: milliseconds since 1970. Numbers that ascend are
// written as what lies between them. A run is messages side by side that are alike in lane, size of
// the body, and the rest: a slave has them on its disk alone, perhaps, and counts what it has
// there.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "broker/runtime/ids.h"
#include "gm/entry.h"
#include "queue/common/message.h"
#include "queue/common/outbox_marks.h"
#include "queue/common/side_tables.h"
#include "queue/mirror/purge_counts.h"
#include "queue/replica/producers.h"
#include "queue/store/byte_buffer.h"
#include "queue/store/segment_table.h"

namespace ringtail::queue {

struct PublishedMessage {
  MessageRef message;
  std::uint64_t expires_at_ms = kNoExpiration;  // since 1970
};

// Publishes of one producer, `first` to `up_to`. Those that were refused are among them and have no
// message.
struct Published {
  Producer producer;
  std::uint64_t first = 0;
  std::uint64_t up_to = 0;
  std::vector<std::uint64_t> refused;  // ascending
  std::vector<PublishedMessage> messages;
  // Of a standby, which has no producer: the messages' numbers, ascending. Otherwise empty.
  std::vector<std::uint64_t> numbers;
};

struct NumberRange {
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  friend bool operator==(const NumberRange&, const NumberRange&) = default;
};

// Messages side by side that are alike in what counts.
struct MessageRun {
  NumberRange numbers;
  std::uint8_t lane = 0;
  store::MessageFacts facts;
};

// `producer` and `outbox` alone: a mirror that joins is told of them in the same form
// (letters.proto). False: it is cut off or breaks a rule.
void put_producer(store::ByteBuffer& out, const Producer& producer);
bool take_producer(store::ByteReader& in, Producer& producer);
void put_outbox(store::ByteBuffer& out, const OutboxRun& run);
bool take_outbox(store::ByteReader& in, OutboxRun& run);

// Gathers a turn's changes. Lives with its queue's master.
class ChangesWriter {
 public:
  void publish(const Published& published);
  void remove(const store::CountedMessage& message);
  // All up to `up_to` but these.
  void purge(std::uint64_t up_to, std::vector<store::CountedMessage> kept);
  void purge_counted(const PurgeCount& count);
  void producer_gone(const Producer& producer);
  void consumed();
  // In the form that all nodes read at this level.
  void side_row(const SideRow& row, runtime::FeatureLevel level);
  // Messages are on their way to other queues (queue/classic/outbox.h).
  void outbox(const OutboxRun& run);

  bool empty() const { return changes_.empty() && removed_.empty(); }
  std::size_t size() const { return changes_.size() + octets_.size() + detached_bytes_; }
  // What was gathered; the writer is empty afterwards.
  gm::Entry finish(std::uint64_t next, std::uint64_t mark, std::uint64_t sure);

 private:
  void put_octets(const std::vector<PublishedMessage>& messages);
  void put_removed();
  void put_runs(std::vector<store::CountedMessage>& messages);

  store::ByteBuffer changes_;
  runtime::OutChain octets_;  // without large bodies
  std::vector<runtime::DetachedBody> detached_;
  std::size_t detached_bytes_ = 0;
  std::vector<store::CountedMessage> removed_;  // since the last other change
};

// Told of the changes of an entry, in their order.
class ChangesReader {
 public:
  virtual void begins(std::uint64_t next, std::uint64_t mark, std::uint64_t sure) = 0;
  virtual void published(Published& published) = 0;
  virtual void removed(const MessageRun& run) = 0;
  virtual void purged(std::uint64_t up_to, const std::vector<MessageRun>& kept) = 0;
  virtual void purge_counted(const PurgeCount& count) = 0;
  virtual void producer_gone(const Producer& producer) = 0;
  // Somebody consumes, or did: told once, of an auto-delete queue.
  virtual void consumed() = 0;
  virtual void side_row(SideRow& row) = 0;
  virtual void outbox(const OutboxRun& run) = 0;

 protected:
  ~ChangesReader() = default;
};

// False: these are no changes, and what was told before is all that can be read.
bool read_changes(const gm::Entry& entry, ChangesReader& reader);

}  // namespace ringtail::queue
