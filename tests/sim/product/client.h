// A blocking client of any protocol, for use in a fiber. Destroying it drops its connection.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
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

struct OpenRequest {
  std::string what;
  std::uint32_t node = 0;
  Ms since = 0;
};

// What a client needs to reach one node.
struct Endpoint {
  Fibers& fibers;
  runtime::SimHost& host;
  std::uint32_t node = 0;
  // Unless it is null, the client never gives up on a reply, and is listed here while it waits.
  std::list<OpenRequest>* open_requests = nullptr;
};

// Exists while a client waits for a reply.
class ReplyWait {
 public:
  ReplyWait(const Endpoint& endpoint, std::string what);
  ~ReplyWait();
  ReplyWait(const ReplyWait&) = delete;
  ReplyWait& operator=(const ReplyWait&) = delete;

  Ms limit() const { return list_ == nullptr ? kReplyTimeout : kNever / 2; }

 private:
  std::list<OpenRequest>* const list_;
  std::list<OpenRequest>::iterator entry_;
};

enum class Settlement : std::uint8_t { kAcknowledge, kRequeue, kReject };
using Settler = std::function<void(Settlement)>;

class Client {
 public:
  virtual ~Client() = default;
  // Publishes a message to amq.topic, and returns whether it was confirmed.
  virtual bool publish(const std::string& key, const std::string& body) = 0;
  // A message that it publishes waits in its session, and may reach the queue after the confirm.
  virtual bool stages_publishes() const { return false; }
  virtual bool has_transient_messages() const { return true; }
  virtual void subscribe(const std::string& queue, std::uint16_t prefetch) = 0;
  // Returns a payload that ends with the message's body, or nothing if none comes in time.
  virtual std::optional<std::string> receive(Ms limit) = 0;
  // Returns a function that settles the message that was received last, at any later time.
  virtual Settler settler() = 0;
  void settle(Settlement settlement) { settler()(settlement); }
  virtual bool has_prefetch() const { return true; }

  // Whether later publishes are persistent.
  bool persistent = true;
  // The flag of the message that was received last, if the client reads it.
  std::optional<bool> redelivered;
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
  ReplyWait begin_wait() const { return {endpoint_, "a frame from port " + std::to_string(port_)}; }

 private:
  const Endpoint endpoint_;
  const std::uint16_t port_;
  runtime::SimClient socket_;
  const FrameSize frame_size_;
  std::string input_;
};

}  // namespace ringtail::sim::product
