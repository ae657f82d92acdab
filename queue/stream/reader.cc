#include "queue/stream/reader.h"

#include <algorithm>
#include <utility>

namespace ringtail::queue::stream {

class Reader::Deliveries final : public Sink {
 public:
  Deliveries(Reader& reader, const StreamCodec& codec, ChannelLinks& links, std::uint64_t now_ms)
      : reader_(reader),
        codec_(codec),
        links_(links),
        link_(links.find_or_add(reader.channel_)),
        now_ms_(now_ms) {}

  bool wants_more() const override { return reader_.can_take(); }

  void take(MessageRef message, std::uint64_t next) override {
    const std::uint64_t offset = next - 1;
    const bool is_chunk = reader_.reading_.chunks;
    if (!is_chunk) {
      if (reader_.filter_ != nullptr && !reader_.filter_->matches(*message, now_ms_)) return;
      message = codec_.with_offset(*message, offset);
    }
    reader_.consumed_ += is_chunk ? chunk_records(*message) : 1;
    reader_.messages_.sent(1);
    reader_.bytes_.sent(message->footprint());
    reader_.delivered_below_ = next;
    if (!reader_.stored_below_ && reader_.reading_.start.kind == StreamStart::Kind::kFirst) {
      reader_.stored_below_ = offset;
    }
    Delivery& delivery = links_.add_delivery(link_);
    delivery.consumer = reader_.id_;
    delivery.message = std::move(message);
    delivery.number = next;
    if (reader_.no_ack_) return;
    delivery.token = DeliveryToken{reader_.id_} << 32 | static_cast<std::uint32_t>(offset);
    ++reader_.unacked_;
    if (!reader_.reading_.offset_name.empty()) {
      reader_.unsettled_.insert(reader_.unsettled_.end(), offset);
    }
  }

 private:
  Reader& reader_;
  const StreamCodec& codec_;
  ChannelLinks& links_;
  ChannelLink& link_;
  const std::uint64_t now_ms_;
};

Reader::Reader(const Consume& letter, std::unique_ptr<MessageFilter> filter)
    : channel_(letter.from),
      id_(letter.consumer),
      tag_(letter.tag),
      no_ack_(letter.no_ack),
      chunk_filter_(letter.stream->filter_values, letter.stream->match_unfiltered),
      filter_(std::move(filter)),
      reading_(*letter.stream),
      prefetch_(letter.prefetch),
      delivery_limit_(letter.delivery_limit),
      bytes_(letter.window_bytes) {
  reading_.filter_values = std::vector<std::string>();
  reading_.filter = std::string();
}

std::uint64_t Reader::place(const Cursor& cursor) {
  stop();
  cursor_ = cursor;
  is_placed_ = true;
  return ticket_;
}

void Reader::stop() {
  ++ticket_;
  is_placed_ = running_ = false;
  unlink();
}

void Reader::cancel() {
  stop();
  cancelled_ = true;
}

bool Reader::can_take() const {
  return running_ && (no_ack_ || prefetch_ == 0 || unacked_ < prefetch_) &&
         messages_.position() < delivery_limit_ && messages_.open() && bytes_.open();
}

void Reader::credit(const Credit& letter) {
  messages_.settled(std::min(letter.written_messages, messages_.position()));
  bytes_.settled(std::min(letter.written_bytes, bytes_.position()));
  bytes_.set_limit(letter.window_bytes);
  delivery_limit_ = letter.delivery_limit;
  if (letter.prefetch) prefetch_ = *letter.prefetch;
}

Cursor::Stop Reader::read(Source& source, ChannelLinks& links, std::uint64_t now_ms) {
  Deliveries sink(*this, source.codec, links, now_ms);
  const Cursor::Unit unit = reading_.chunks ? Cursor::Unit::kChunks : Cursor::Unit::kMessages;
  return cursor_.read(source, unit, chunk_filter_, sink);
}

// A token has only the lower half of its offset, which lies shortly before the last one.
void Reader::settle(DeliveryToken token, bool requeued) {
  if (unacked_ > 0) --unacked_;
  const std::uint64_t last = delivered_below_ - 1;
  const std::uint64_t offset = last - static_cast<std::uint32_t>(last - token);
  unsettled_.erase(offset);
  if (requeued) first_requeued_ = std::min(first_requeued_, offset);
}

std::optional<std::uint64_t> Reader::take_settled_offset() {
  const std::uint64_t below =
      std::min(first_requeued_, unsettled_.empty() ? delivered_below_ : *unsettled_.begin());
  if (reading_.offset_name.empty() || delivered_below_ == 0) return {};
  if (stored_below_ && below <= *stored_below_) return {};
  stored_below_ = below;
  return below - 1;
}

StreamProgress Reader::progress(std::uint64_t first, std::uint64_t next) const {
  const std::uint64_t offset = std::max(cursor_.offset(), first);
  return {offset, is_placed_ ? next - std::min(next, offset) : 0, consumed_};
}

ConsumerStats Reader::stats() const {
  const bool at_prefetch = !no_ack_ && prefetch_ != 0 && unacked_ >= prefetch_;
  ConsumerStats stats;
  stats.channel = channel_;
  stats.id = id_;
  stats.tag = tag_;
  stats.ack_required = !no_ack_;
  stats.active = is_placed_;
  stats.prefetch = prefetch_;
  stats.unacked = unacked_;
  stats.state = cancelled_                                ? HolderState::kCancelled
                : !is_placed_                             ? HolderState::kStandby
                : at_prefetch                             ? HolderState::kAtPrefetch
                : messages_.position() >= delivery_limit_ ? HolderState::kNoCredit
                : !messages_.open() || !bytes_.open()     ? HolderState::kNotReading
                                                          : HolderState::kReady;
  return stats;
}

}  // namespace ringtail::queue::stream
