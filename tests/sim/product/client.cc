#include "tests/sim/product/client.h"

#include <utility>

#include "tests/sim/broker_cluster.h"

namespace ringtail::sim::product {

ReplyWait::ReplyWait(const Endpoint& endpoint, std::string what) : list_(endpoint.open_requests) {
  if (list_ == nullptr) return;
  entry_ = list_->insert(list_->end(), {std::move(what), endpoint.node, endpoint.fibers.now()});
}

ReplyWait::~ReplyWait() {
  if (list_ != nullptr) list_->erase(entry_);
}

FrameSocket::FrameSocket(const Endpoint& endpoint, std::uint16_t port, FrameSize frame_size)
    : endpoint_(endpoint), port_(port), socket_(endpoint.host), frame_size_(frame_size) {
  socket_.connect(BrokerCluster::address_of(endpoint.node), port);
}

std::optional<std::string> FrameSocket::read(Ms limit) {
  const Ms deadline = endpoint_.fibers.now() + limit;
  for (;;) {
    input_ += runtime::as_text(socket_.take_received());
    if (const std::size_t size = frame_size_(input_); size != 0 && size <= input_.size()) {
      std::string frame = input_.substr(0, size);
      input_.erase(0, size);
      return frame;
    }
    if (socket_.closed()) throw ClientError();
    if (endpoint_.fibers.now() >= deadline) return std::nullopt;
    endpoint_.fibers.wait([this] { return socket_.closed() || !socket_.received().empty(); },
                          deadline - endpoint_.fibers.now());
  }
}

std::string FrameSocket::read_reply() {
  const ReplyWait wait = begin_wait();
  std::optional<std::string> frame = read(wait.limit());
  if (!frame) throw ClientError();
  return std::move(*frame);
}

}  // namespace ringtail::sim::product
