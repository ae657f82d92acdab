// One consumer of a stream, on the stream's master: its place, its credit and what it has not
// settled.
#pragma once

#include <boost/intrusive/list_hook.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "broker/runtime/credit.h"
#include "queue/common/flow_facts.h"
#include "queue/delivery/channel_links.h"
#include "queue/stream/cursor.h"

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

  // `filter` may be null.
  Reader(const Consume& letter, std::unique_ptr<MessageFilter> filter);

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
  std::uint32_t unacked() const { return unacked_; }
  // With StreamReading::offset_name: the offset to store, if it has moved since the last call. It
  // is kOffsetBeforeZero while the message at offset 0 is unsettled.
  std::optional<std::uint64_t> take_settled_offset();

  // --- listings ---
  std::uint64_t consumed() const { return consumed_; }
  // `first` and `next` are the stream's offsets.
  StreamProgress progress(std::uint64_t first, std::uint64_t next) const;
  ConsumerStats stats() const;

 private:
  class Deliveries;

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
  runtime::Window bytes_;
  std::uint32_t unacked_ = 0;
  std::uint64_t consumed_ = 0;

  // --- with a name for its offset ---
  std::set<std::uint64_t> unsettled_;
  std::uint64_t delivered_below_ = 0;
  std::uint64_t first_requeued_ = UINT64_MAX;
  // None: its start has yet to be stored, without which it might begin later the next time.
  std::optional<std::uint64_t> stored_below_;
};

}  // namespace ringtail::queue::stream
