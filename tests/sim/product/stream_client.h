// A client of the stream protocol, with one publisher or one subscription.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "queue/store/byte_buffer.h"
#include "tests/sim/product/client.h"

namespace ringtail::sim::product {

struct StreamDelivery {
  std::uint64_t offset = 0;
  std::string payload;  // ends with the message's body
};

class StreamClient {
 public:
  explicit StreamClient(const Endpoint& endpoint);

  void declare_publisher(const std::string& stream, const std::string& name);
  // The highest publishing id that the stream has stored under the name; 0: none.
  std::uint64_t query_sequence(const std::string& stream, const std::string& name);
  // Sends one frame, with consecutive publishing ids. Does not wait.
  void publish(std::uint64_t first_id, std::span<const std::string> bodies);
  // The publishing ids of the next confirm. A refusal is a ClientError.
  std::vector<std::uint64_t> await_confirm();

  // A ClientError if none is stored.
  std::uint64_t query_offset(const std::string& stream, const std::string& name);
  // The first delivery is the start of the chunk that has `offset`.
  void subscribe(const std::string& stream, std::uint64_t offset);
  std::optional<StreamDelivery> receive(Ms limit);

 private:
  using Frame = queue::store::ByteBuffer;

  void send(std::uint16_t key, const Frame& content);
  // Sends a request, and returns what follows the code of its successful response.
  std::string call(std::uint16_t key, const Frame& content);
  // The content of the next frame with this key.
  std::optional<std::string> read(std::uint16_t key, Ms limit);
  std::string await(std::uint16_t key);

  FrameSocket socket_;
  std::deque<StreamDelivery> deliveries_;
};

}  // namespace ringtail::sim::product
