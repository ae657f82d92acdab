#include "broker/session/connection/client_socket.h"

namespace ringtail::broker {

void ClientSocket::hold_input(bool hold) {
  input_held_ = hold;
  set_reading(wants_input_);
}

void ClientSocket::set_reading(bool wanted) {
  wants_input_ = wanted;
  const bool reading = wanted && !input_held_;
  if (reading == reading_ || closed_) return;
  reading_ = reading;
  reading ? stream_->resume_reading() : stream_->pause_reading();
}

bool ClientSocket::write(std::uint64_t now_ms) {
  if (closed_) out_.clear();
  if (writing() || out_.empty()) return false;
  const std::size_t size = out_.size();
  sample_rates(now_ms);
  bytes_[1] += size;
  ++writes_;
  traffic_.octets_sent += size;
  ++traffic_.writes;
  writing_ = stream_->write(out_) ? 0 : size;
  return true;
}

void ClientSocket::on_read(std::size_t size, std::uint64_t now_ms) {
  sample_rates(now_ms);
  bytes_[0] += size;
  ++reads_;
  traffic_.octets_received += size;
  ++traffic_.reads;
}

void ClientSocket::on_closed() {
  closed_ = true;
  writing_ = 0;
  out_.clear();
}

ConnectionFigures ClientSocket::figures() const {
  return {.recv_octets = bytes_[0],
          .send_octets = bytes_[1],
          .recv_count = reads_,
          .send_count = writes_,
          .send_pending = unwritten()};
}

ClientSocket::Totals ClientSocket::take_unreported() {
  const Totals before = std::exchange(reported_, bytes_);
  return {bytes_[0] - before[0], bytes_[1] - before[1]};
}

}  // namespace ringtail::broker
