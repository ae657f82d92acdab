#include <fmt/format.h>

#include "tests/sim/product/client.h"

namespace ringtail::sim::product {

namespace {

std::size_t stomp_frame_size(std::string_view input) {
  const std::size_t end = input.find(std::string_view("\0\n", 2));
  return end == std::string_view::npos ? 0 : end + 2;
}

class StompClient final : public Client {
 public:
  explicit StompClient(const Endpoint& endpoint) : socket_(endpoint, kStompPort, stomp_frame_size) {
    send("CONNECT\naccept-version:1.2\nhost:/");
    expect("CONNECTED", socket_.read_reply());
  }

  bool publish(const std::string& key, const std::string& body) override {
    send(fmt::format("SEND\ndestination:/topic/{}\npersistent:{}\nreceipt:r", key, persistent),
         body);
    expect("RECEIPT", socket_.read_reply());
    return true;
  }

  void subscribe(const std::string& queue, std::uint16_t prefetch) override {
    send(
        fmt::format("SUBSCRIBE\nid:s\ndestination:/amq/queue/{}\nack:client-individual\n"
                    "prefetch-count:{}",
                    queue, prefetch));
  }

  std::optional<std::string> receive(Ms limit) override {
    const std::optional<std::string> frame = socket_.read(limit);
    if (!frame) return std::nullopt;
    expect("MESSAGE", *frame);
    redelivered = frame->find("\nredelivered:true") != std::string::npos;
    const std::size_t id = frame->find("\nack:") + 5;
    ack_id_ = frame->substr(id, frame->find('\n', id) - id);
    return frame->substr(0, frame->size() - 2);
  }

  Settler settler() override {
    return [this, id = ack_id_](Settlement settlement) {
      if (settlement == Settlement::kAcknowledge) return send("ACK\nid:" + id);
      send(fmt::format("NACK\nid:{}\nrequeue:{}", id, settlement == Settlement::kRequeue));
    };
  }

 private:
  void send(const std::string& head, const std::string& body = {}) {
    socket_.send(head + "\n\n" + body + '\0');
  }
  static void expect(std::string_view command, const std::string& frame) {
    if (!frame.starts_with(command)) throw ClientError();
  }

  FrameSocket socket_;
  std::string ack_id_;
};

}  // namespace

std::unique_ptr<Client> connect_stomp(const Endpoint& endpoint) {
  return std::make_unique<StompClient>(endpoint);
}

}  // namespace ringtail::sim::product
