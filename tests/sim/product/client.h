// A blocking client of any protocol, for use in a fiber. Destroying it drops its connection.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "broker/runtime/sim/sim_client.h"
#include "tests/sim/product/fibers.h"

namespace ringtail::sim::product {

inline constexpr std::uint16_t kMqttPort = 1883;
inline constexpr std::uint16_t kStompPort = 61613;
inline constexpr std::uint16_t kStreamPort = 5552;
// A client gives up its connection if a reply takes longer.
inline constexpr Ms kReplyTimeout = 5000;

// Thrown when the connection or channel is closed, or a reply does not come.
struct ClientError {
  std::uint16_t code = 0;  // of a channel.close
};

// What a client needs to reach one node.
struct Endpoint {
  Fibers& fibers;
  runtime::SimHost& host;
  std::uint32_t node = 0;
};

enum class Settlement : std::uint8_t { kAcknowledge, kRequeue, kReject };

class Client {
 public:
  virtual ~Client() = default;
  // Publishes a persistent message to amq.topic, and returns whether it was confirmed.
  virtual bool publish(const std::string& key, const std::string& body) = 0;
  // A message that it publishes waits in its session, and may reach the queue after the confirm.
  virtual bool stages_publishes() const { return false; }
  virtual void subscribe(const std::string& queue, std::uint16_t prefetch) = 0;
  // Returns a payload that ends with the message's body, or nothing if none comes in time.
  virtual std::optional<std::string> receive(Ms limit) = 0;
  // Settles the message that was received last.
  virtual void settle(Settlement settlement) = 0;
};

std::unique_ptr<Client> connect_stomp(const Endpoint& endpoint);
std::unique_ptr<Client> connect_amqp10(const Endpoint& endpoint);
// With a persistent session. A subscriber's topic is its client id, and it can only acknowledge.
std::unique_ptr<Client> connect_mqtt(const Endpoint& endpoint, const std::string& client_id,
                                     int qos, bool& session_present);
// With a clean session, and a will of QoS 1.
std::unique_ptr<Client> connect_mqtt_with_will(const Endpoint& endpoint,
                                               const std::string& client_id,
                                               const std::string& topic, const std::string& will);

// A byte stream that is read one frame at a time.
class FrameSocket {
 public:
  // Returns the size of the frame that the input begins with, or 0 if that is not known yet.
  using FrameSize = std::size_t (*)(std::string_view input);

  FrameSocket(const Endpoint& endpoint, std::uint16_t port, FrameSize frame_size);

  void send(std::string_view bytes) { socket_.send(bytes); }
  std::optional<std::string> read(Ms limit);
  std::string read_reply();

 private:
  Fibers& fibers_;
  runtime::SimClient socket_;
  const FrameSize frame_size_;
  std::string input_;
};

}  // namespace ringtail::sim::product
