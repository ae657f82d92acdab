#include "queue/replica/sync_reply.h"

#include <utility>

namespace ringtail::queue {

SyncReply::SyncReply(Membership& own, runtime::NodeId to) : own_(own), to_(to) {}

SyncReply::Request SyncReply::receive(std::uint64_t number, bool repeated) {
  if (repeated && number == number_ && state_ != State::kIdle) {
    return state_ == State::kSent ? Request::kAlreadySent : Request::kInProgress;
  }
  number_ = number;
  // A replica that is waiting keeps its place in the line.
  if (state_ != State::kWaiting) share_.reset();
  state_ = State::kWaiting;
  return Request::kNew;
}

bool SyncReply::reserve(std::size_t bytes) {
  if (state_ == State::kPreparing || own_.services.stores == nullptr) return true;
  if (!share_) share_.emplace(own_.services.stores->sync_window(to_));
  const bool admitted = share_->admit([this, bytes] {
    reserve(bytes);
    own_.ask_turn();
  });
  if (!admitted) return false;
  share_->hold(bytes);
  state_ = State::kPreparing;
  return true;
}

void SyncReply::sent(std::size_t bytes) {
  // A small answer may have been sent without a reservation.
  if (std::exchange(state_, State::kSent) != State::kPreparing) return share_.reset();
  share_->release();
  share_->hold(bytes);
  link_position_ = own_.link_progress(to_).posted_bytes;
  release_if_arrived();
}

void SyncReply::abandon() {
  state_ = State::kIdle;
  share_.reset();
}

void SyncReply::release_if_arrived() {
  if (state_ != State::kSent || !share_) return;
  if (own_.link_progress(to_).acknowledged_bytes >= link_position_) share_.reset();
}

}  // namespace ringtail::queue
