// One consumer of a stream, on the stream's master: its place, its credit and what it has not
// settled.
#pragma once

#include <boost/intrusive/list_hook.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "broker/runtime/credit.h"
#include "broker/runtime/memory_account.h"
#include "queue/common/flow_facts.h"
#include "queue/delivery/channel_links.h"
#include "queue/stream/cursor.h"
#include "queue/stream/pinned_blocks.h"

namespace ringtail::queue::stream {

// On the list of readers that may have something to read.
using ReaderHook =
    boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;

class Reader final : public ReaderHook {
 public:
  // The consumer's id is in the upper half of its tokens.
  static ConsumerId consumer_of(DeliveryToken token) {
    return static_cast<ConsumerId>(token >> 32);
  }

  // `filter` may be null. Its unsettled deliveries are charged to `stream`, which outlives it.
  Reader(const Consume& letter, std::unique_ptr<MessageFilter> filter,
         runtime::MemoryAccount& stream);

  const runtime::Address& channel() const { return channel_; }
  ConsumerId id() const { return id_; }
  const StreamReading& reading() const { return reading_; }
  bool no_ack() const { return no_ack_; }

  // --- whether and where it reads ---
  // Returns a ticket for start(), which is void after the next place() or stop().
  std::uint64_t place(const Cursor& cursor);
  bool start(std::uint64_t ticket) {
    if (ticket == ticket_) running_ = true;
    return ticket == ticket_;
  }
  void stop();
  bool is_placed() const { return is_placed_; }
  void cancel();
  bool is_cancelled() const { return cancelled_; }

  // --- deliveries ---
  bool can_take() const;
  void credit(const Credit& letter);
  Cursor::Stop read(Source& source, ChannelLinks& links, std::uint64_t now_ms);
  // The stored offset never passes a delivery that is `requeued`.
  void settle(DeliveryToken token, bool requeued);
  // To be called after a run of settle().
  void charge_unsettled() { account_.set(unacked_ * unsettled_size()); }
  std::uint32_t unacked() const { return unacked_; }
  // Its last read() was ended by the budget for unsettled deliveries.
  bool is_over_budget() const { return is_over_budget_; }
  // With StreamReading::offset_name: the offset to store, if it has moved since the last call. It
  // is kOffsetBeforeZero while the message at offset 0 is unsettled.
  std::optional<std::uint64_t> take_settled_offset();
  // True the first time after take_settled_offset().
  bool note_offset_moved() { return !std::exchange(has_offset_moved_, true); }

  // --- listings ---
  std::uint64_t consumed() const { return consumed_; }
  // `first` and `next` are the stream's offsets.
  StreamProgress progress(std::uint64_t first, std::uint64_t next) const;
  ConsumerStats stats() const;

 private:
  class Deliveries;

  std::uint64_t unsettled_size() const;

  const runtime::Address channel_;
  const ConsumerId id_;
  const std::string tag_;
  const bool no_ack_;
  const ChunkFilter chunk_filter_;
  const std::unique_ptr<MessageFilter> filter_;
  StreamReading reading_;  // without its filters

  Cursor cursor_;
  std::uint64_t ticket_ = 0;
  bool is_placed_ = false;
  bool running_ = false;
  bool cancelled_ = false;

  std::uint32_t prefetch_;
  std::uint64_t delivery_limit_;
  runtime::Window messages_{runtime::kDeliverWindowMessages};
  std::uint64_t window_bytes_;
  runtime::Window bytes_{window_bytes_};
  PinnedBlocks pinned_;
  // The number of the delivery that has announced its next chunk; 0: none.
  std::uint64_t announcement_ = 0;
  // The offset of the message that its filter has begun with.
  std::optional<std::uint64_t> filtering_;
  runtime::MemoryAccount account_;
  bool is_over_budget_ = false;
  std::uint32_t unacked_ = 0;
  std::uint64_t consumed_ = 0;

  // --- with a name for its offset ---
  std::set<std::uint64_t> unsettled_;
  bool has_offset_moved_ = false;
  std::uint64_t delivered_below_ = 0;
  std::uint64_t first_requeued_ = UINT64_MAX;
  // None: its start has yet to be stored, without which it might begin later the next time.
  std::optional<std::uint64_t> stored_below_;
};

}  // namespace ringtail::queue::stream
