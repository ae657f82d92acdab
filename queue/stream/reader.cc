#include "queue/stream/reader.h"

#include <algorithm>
#include <utility>

namespace ringtail::queue::stream {

namespace {

// The session's entry for an unsettled delivery, in a ring that may be half empty.
constexpr std::uint64_t kUnsettledBytes = 96;
// A node of Reader::unsettled_.
constexpr std::uint64_t kUnsettledOffsetBytes = 48;

}  // namespace

class Reader::Deliveries final : public Sink {
 public:
  // It makes at most `allowance` deliveries that must be settled.
  Deliveries(Reader& reader, const Source& source, ChannelLinks& links, std::uint64_t now_ms,
             std::uint64_t allowance)
      : reader_(reader),
        source_(source),
        links_(links),
        link_(links.find_or_add(reader.channel_)),
        now_ms_(now_ms),
        allowance_(allowance) {}

  bool has_allowance() const { return allowance_ > 0; }
  bool wants_more() const override { return has_allowance() && reader_.can_take(); }

  std::optional<bool> selects(const Message& message, std::uint64_t offset,
                              std::int64_t& budget) override {
    if (reader_.filter_ == nullptr) return true;
    if (reader_.filtering_ && reader_.filtering_ != offset) reader_.filter_->restart();
    const std::optional<bool> found = reader_.filter_->matches(message, now_ms_, budget);
    reader_.filtering_ = found ? std::nullopt : std::optional(offset);
    return found;
  }

  std::optional<runtime::Bytes> accept_chunk(runtime::Bytes entries,
                                             std::uint64_t offset) override {
    const std::uint64_t window = reader_.window_bytes_;
    if (entries.size() > window && reader_.announcement_ == 0 && source_.announces_chunks) {
      announce(static_cast<std::uint32_t>(entries.size()), offset);
      return std::nullopt;
    }
    reader_.announcement_ = 0;
    return reader_.pinned_.keep(std::move(entries), reader_.messages_.position() + 1, 2 * window);
  }

  void announce(std::uint32_t size, std::uint64_t offset) {
    deliver(make_chunk_announcement(size), offset);
    reader_.announcement_ = size == 0 ? 0 : reader_.messages_.position();
  }

  void take(MessageRef message, std::uint64_t next) override {
    const std::uint64_t offset = next - 1;
    const bool is_chunk = reader_.reading_.chunks;
    if (!is_chunk) message = source_.codec.with_offset(*message, offset);
    reader_.consumed_ += is_chunk ? chunk_records(*message) : 1;
    reader_.delivered_below_ = next;
    if (!reader_.stored_below_ && reader_.reading_.start.kind == StreamStart::Kind::kFirst) {
      reader_.stored_below_ = offset;
    }
    Delivery& delivery = deliver(std::move(message), next);
    if (reader_.no_ack_) return;
    delivery.token = DeliveryToken{reader_.id_} << 32 | static_cast<std::uint32_t>(offset);
    ++reader_.unacked_;
    --allowance_;
    if (!reader_.reading_.offset_name.empty()) {
      reader_.unsettled_.insert(reader_.unsettled_.end(), offset);
    }
  }

 private:
  Delivery& deliver(MessageRef message, std::uint64_t next) {
    reader_.messages_.sent(1);
    reader_.bytes_.sent(message->footprint());
    Delivery& delivery = links_.add_delivery(link_);
    delivery.consumer = reader_.id_;
    delivery.message = std::move(message);
    delivery.number = next;
    return delivery;
  }

  Reader& reader_;
  const Source& source_;
  ChannelLinks& links_;
  ChannelLink& link_;
  const std::uint64_t now_ms_;
  std::uint64_t allowance_;
};

Reader::Reader(const Consume& letter, std::unique_ptr<MessageFilter> filter,
               runtime::MemoryAccount& stream)
    : channel_(letter.from),
      id_(letter.consumer),
      tag_(letter.tag),
      no_ack_(letter.no_ack),
      chunk_filter_(letter.stream->filter_values, letter.stream->match_unfiltered),
      filter_(std::move(filter)),
      reading_(*letter.stream),
      prefetch_(letter.prefetch),
      delivery_limit_(letter.delivery_limit),
      window_bytes_(letter.window_bytes),
      account_(&stream) {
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
  is_placed_ = running_ = is_over_budget_ = false;
  announcement_ = 0;
  unlink();
}

void Reader::cancel() {
  stop();
  cancelled_ = true;
}

bool Reader::can_take() const {
  return running_ && (no_ack_ || prefetch_ == 0 || unacked_ < prefetch_) &&
         messages_.position() < delivery_limit_ && messages_.open() && bytes_.open() &&
         messages_.position() - messages_.outstanding() >= announcement_;
}

void Reader::credit(const Credit& letter) {
  messages_.settled(std::min(letter.written_messages, messages_.position()));
  bytes_.settled(std::min(letter.written_bytes, bytes_.position()));
  pinned_.written(letter.written_messages);
  window_bytes_ = letter.window_bytes;
  bytes_.set_limit(window_bytes_);
  delivery_limit_ = letter.delivery_limit;
  if (letter.prefetch) prefetch_ = *letter.prefetch;
}

std::uint64_t Reader::unsettled_size() const {
  return kUnsettledBytes + (reading_.offset_name.empty() ? 0 : kUnsettledOffsetBytes);
}

// A consumer that has settled everything always gets one more delivery.
Cursor::Stop Reader::read(Source& source, ChannelLinks& links, std::uint64_t now_ms) {
  const std::uint64_t least = unacked_ == 0 ? 1 : 0;
  Deliveries sink(*this, source, links, now_ms,
                  no_ack_ ? 1 : std::max(account_.room() / unsettled_size(), least));
  const Cursor::Unit unit = reading_.chunks ? Cursor::Unit::kChunks : Cursor::Unit::kMessages;
  const Cursor::Stop reason = cursor_.read(source, unit, chunk_filter_, sink);
  // Retention has removed the announced chunk.
  if (reason == Cursor::Stop::kEnd && announcement_ != 0) sink.announce(0, cursor_.offset());
  is_over_budget_ = reason == Cursor::Stop::kPaused && !sink.has_allowance();
  charge_unsettled();
  return reason;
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
  has_offset_moved_ = false;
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
  const bool at_prefetch = is_over_budget_ || (!no_ack_ && prefetch_ != 0 && unacked_ >= prefetch_);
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
