#include "broker/shard/inner_stream.h"

#include <utility>
#include <vector>

#include "broker/runtime/limits.h"

namespace ringtail::broker {

using runtime::OutChain;

void InnerStream::send(OutChain& out) {
  sent_.splice(out);
  shard_.flush_batches_at_turn_end(*this);
}

void InnerStream::start(runtime::StreamEvents& events) {
  events_ = &events;
  shard_.flush_batches_at_turn_end(*this);
}

void InnerStream::resume_reading() {
  paused_ = false;
  shard_.flush_batches_at_turn_end(*this);
}

void InnerStream::close() {
  closing_ = true;
  shard_.flush_batches_at_turn_end(*this);
}

bool InnerStream::write(OutChain& chain) {
  std::vector<std::uint8_t> written;
  written.reserve(chain.size());
  while (!chain.empty()) {
    OutChain::Piece piece{};
    chain.peek({&piece, 1});
    written.insert(written.end(), piece.data, piece.data + piece.size);
    chain.consume(piece.size);
  }
  client_.read(written);
  return true;
}

void InnerStream::turn_end() noexcept {
  if (events_ == nullptr) return;
  if (closing_) {
    client_.ended();
    return std::exchange(events_, nullptr)->on_closed({});
  }
  if (paused_ || sent_.empty()) return;
  std::vector<std::uint8_t> input(runtime::kReadHeadroom);
  input.reserve(input.size() + sent_.size());
  while (!sent_.empty()) {
    OutChain::Piece piece{};
    sent_.peek({&piece, 1});
    input.insert(input.end(), piece.data, piece.data + piece.size);
    sent_.consume(piece.size);
  }
  events_->on_read(std::span(input).subspan(runtime::kReadHeadroom));
}

}  // namespace ringtail::broker
