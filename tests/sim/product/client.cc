#include "tests/sim/product/client.h"

#include <utility>

#include "tests/sim/broker_cluster.h"

namespace ringtail::sim::product {

FrameSocket::FrameSocket(const Endpoint& endpoint, std::uint16_t port, FrameSize frame_size)
    : fibers_(endpoint.fibers), socket_(endpoint.host), frame_size_(frame_size) {
  socket_.connect(BrokerCluster::address_of(endpoint.node), port);
}

std::optional<std::string> FrameSocket::read(Ms limit) {
  const Ms deadline = fibers_.now() + limit;
  for (;;) {
    input_ += runtime::as_text(socket_.take_received());
    if (const std::size_t size = frame_size_(input_); size != 0 && size <= input_.size()) {
      std::string frame = input_.substr(0, size);
      input_.erase(0, size);
      return frame;
    }
    if (socket_.closed()) throw ClientError();
    if (fibers_.now() >= deadline) return std::nullopt;
    fibers_.wait([this] { return socket_.closed() || !socket_.received().empty(); },
                 deadline - fibers_.now());
  }
}

std::string FrameSocket::read_reply() {
  std::optional<std::string> frame = read(kReplyTimeout);
  if (!frame) throw ClientError();
  return std::move(*frame);
}

}  // namespace ringtail::sim::product
