#include <deque>
#include <utility>

#include "broker/codec/mqtt/packets.h"
#include "tests/sim/product/client.h"

namespace ringtail::sim::product {

namespace {

using mqtt::PacketType;

// The size of the fixed header, or 0 if it is incomplete.
std::size_t mqtt_header_size(std::string_view input) {
  for (std::size_t at = 1; at < input.size(); ++at) {
    if ((input[at] & 0x80) == 0) return at + 1;
  }
  return 0;
}

std::size_t mqtt_packet_size(std::string_view input) {
  const std::size_t header = mqtt_header_size(input);
  std::size_t length = 0;
  for (std::size_t at = header; at > 1; --at) {
    length = length << 7 | static_cast<std::size_t>(input[at - 1] & 0x7f);
  }
  return header + length;
}

std::string mqtt_text(std::string_view value) {
  std::string out;
  mqtt::append_binary(out, value);
  return out;
}

// MQTT 3.1.1.
class MqttClient final : public Client {
 public:
  MqttClient(const Endpoint& endpoint, std::string client_id, int qos)
      : socket_(endpoint, kMqttPort, mqtt_packet_size),
        fibers_(endpoint.fibers),
        client_id_(std::move(client_id)),
        qos_(qos) {}

  // Returns whether a session was present.
  bool connect(char flags, const std::string& more_payload = {}) {
    send(0x10,
         mqtt_text("MQTT") + std::string{4, flags, 0, 0} + mqtt_text(client_id_) + more_payload);
    const std::string connack = await(PacketType::kConnack);
    if (connack[1] != 0) throw ClientError();
    return connack[0] == 1;
  }

  bool stages_publishes() const override { return qos_ == 2; }
  bool has_transient_messages() const override { return false; }

  bool publish(const std::string& key, const std::string& body) override {
    // The session may still hold the id of a publish that an earlier connection gave up.
    const Ms unique = fibers_.now() / 2 % 65'535 + 1;
    const std::string id{static_cast<char>(unique >> 8), static_cast<char>(unique)};
    send(0x30 | qos_ << 1, mqtt_text(key) + id + body);
    await(qos_ == 1 ? PacketType::kPuback : PacketType::kPubrec);
    if (qos_ == 1) return true;
    send(0x62, id);
    await(PacketType::kPubcomp);
    return true;
  }

  void subscribe(const std::string& /*queue*/, std::uint16_t /*prefetch*/) override {
    send(0x82, "id" + mqtt_text(client_id_) + static_cast<char>(qos_));
    if (await(PacketType::kSuback)[2] != qos_) throw ClientError();
  }

  std::optional<std::string> receive(Ms limit) override {
    if (early_.empty()) {
      const std::optional<std::string> packet = socket_.read(limit);
      if (!packet) return std::nullopt;
      if (type_of(*packet) != PacketType::kPublish) throw ClientError();
      early_.push_back(body_of(*packet));
    }
    std::string publish = std::move(early_.front());
    early_.pop_front();
    packet_id_ = publish.substr(mqtt_text(client_id_).size(), 2);
    return publish;
  }

  Settler settler() override {
    return [this, id = packet_id_](Settlement /*settlement*/) { send(0x40, id); };
  }
  bool has_prefetch() const override { return false; }

 private:
  static PacketType type_of(const std::string& packet) {
    return static_cast<PacketType>(static_cast<std::uint8_t>(packet[0]) >> 4);
  }
  static std::string body_of(const std::string& packet) {
    return packet.substr(mqtt_header_size(packet));
  }
  void send(int first, const std::string& body) {
    std::string packet(1, static_cast<char>(first));
    mqtt::append_varint(packet, body.size());
    socket_.send(packet + body);
  }
  std::string await(PacketType type) {
    for (;;) {
      const std::string packet = socket_.read_reply();
      if (type_of(packet) == type) return body_of(packet);
      if (type_of(packet) != PacketType::kPublish) throw ClientError();
      early_.push_back(body_of(packet));
    }
  }

  FrameSocket socket_;
  Fibers& fibers_;
  const std::string client_id_;
  const int qos_;
  std::deque<std::string> early_;  // publishes that arrived before a reply
  std::string packet_id_;
};

}  // namespace

std::unique_ptr<Client> connect_mqtt(const Endpoint& endpoint, const std::string& client_id,
                                     int qos, bool& session_present) {
  auto client = std::make_unique<MqttClient>(endpoint, client_id, qos);
  session_present = client->connect(0);
  return client;
}

std::unique_ptr<Client> connect_mqtt_with_will(const Endpoint& endpoint,
                                               const std::string& client_id,
                                               const std::string& topic, const std::string& will) {
  constexpr char kCleanWithWillOfQos1 = 0x0e;
  auto client = std::make_unique<MqttClient>(endpoint, client_id, 1);
  client->connect(kCleanWithWillOfQos1, mqtt_text(topic) + mqtt_text(will));
  return client;
}

}  // namespace ringtail::sim::product
