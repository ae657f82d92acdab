// MQTT and STOMP clients on a cluster whose nodes are killed, frozen and cut off. Nothing that was
// acknowledged is lost, QoS 2 arrives exactly once, and sessions and retained messages survive.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "broker/codec/mqtt/packets.h"
#include "broker/runtime/sim/sim_client.h"
#include "tests/sim/broker_cluster.h"
#include "tests/sim/seeds.h"

namespace ringtail::sim::protocol_failover_test {

namespace {

using mqtt::PacketType;
using runtime::kMillisecondNs;
using runtime::kSecondNs;

constexpr std::uint16_t kMqttPort = 1883;
constexpr std::uint16_t kStompPort = 61613;

// Connects to another node when its connection ends or is silent.
class Client {
 public:
  Client(BrokerCluster& cluster, std::uint16_t port) : cluster_(cluster), port_(port) {}
  virtual ~Client() = default;

  void poll() {
    const std::uint64_t now_ns = cluster_.world.now_ns();
    if (socket_ == nullptr || socket_->closed() || now_ns > heard_ns_ + 8 * kSecondNs) {
      socket_ = std::make_unique<runtime::SimClient>(cluster_.client_host(1));
      socket_->connect(
          BrokerCluster::address_of(static_cast<std::uint32_t>(cluster_.world.rng().between(1, 3))),
          port_);
      heard_ns_ = now_ns;
      input_.clear();
      ready = false;
      return greet();
    }
    if (!socket_->received().empty()) heard_ns_ = now_ns;
    input_ += runtime::as_text(socket_->take_received());
    while (const std::size_t size = input_.empty() ? 0 : handle(input_)) input_.erase(0, size);
    if (ready) act();
  }

  bool ready = false;
  bool publishing = false;
  int acknowledged = 0;  // all below this number

 protected:
  virtual void greet() = 0;
  virtual std::size_t handle(std::string_view input) = 0;
  virtual void act() = 0;
  void send(std::string_view bytes) { socket_->send(bytes); }

 private:
  BrokerCluster& cluster_;
  const std::uint16_t port_;
  std::unique_ptr<runtime::SimClient> socket_;
  std::uint64_t heard_ns_ = 0;
  std::string input_;
};

class StompPublisher final : public Client {
 public:
  explicit StompPublisher(BrokerCluster& cluster) : Client(cluster, kStompPort) {}

 private:
  void greet() override {
    waits_ = false;
    send(std::string("CONNECT\n\n") + '\0');
  }
  std::size_t handle(std::string_view input) override {
    const std::size_t end = input.find(std::string_view("\0\n", 2));
    if (end == std::string_view::npos) return 0;
    if (input.starts_with("RECEIPT")) ++acknowledged;
    ready = !input.starts_with("ERROR");
    waits_ = false;
    return end + 2;
  }
  void act() override {
    if (!publishing || std::exchange(waits_, true)) return;
    send(fmt::format("SEND\ndestination:/topic/t.stomp\npersistent:true\nreceipt:r\n\n{}{}",
                     acknowledged, '\0'));
  }

  bool waits_ = false;
};

// It has a stored session. It publishes to `topic`, or subscribes to it if that is a filter.
class MqttDevice final : public Client {
 public:
  MqttDevice(BrokerCluster& cluster, std::string topic, int qos, bool retains = false)
      : Client(cluster, kMqttPort), topic_(std::move(topic)), qos_(qos), retains_(retains) {}

  bool subscribed = false;
  std::map<std::string, std::multiset<int>> received;  // by topic
  bool idle() const { return stage_ == Stage::kIdle; }

 private:
  enum class Stage : std::uint8_t { kIdle, kPublished, kReleased };

  void send_packet(int first, const std::string& body) {
    std::string packet(1, static_cast<char>(first));
    mqtt::append_varint(packet, body.size());
    send(packet + body);
  }
  static std::string text(std::string_view value) {
    std::string out;
    mqtt::append_binary(out, value);
    return out;
  }
  void greet() override {
    send_packet(0x10, text("MQTT") + std::string("\4\0\0\0", 4) + text(topic_));
  }

  // Every message has the same packet id, so state that outlives its message loses the next one.
  void send_current() {
    if (stage_ == Stage::kReleased) return send_packet(0x62, "id");
    const std::string topic = retains_ ? fmt::format("{}/{}", topic_, acknowledged) : topic_;
    send_packet(0x30 | qos_ << 1 | (retains_ ? 1 : 0),
                text(topic) + "id" + std::to_string(acknowledged));
  }
  void act() override {
    if (!publishing || !idle()) return;
    stage_ = Stage::kPublished;
    send_current();
  }
  void on_connack(std::string_view body) {
    ready = body[1] == 0;
    if (!ready) return;
    if (std::exchange(has_session_, true)) CHECK(body[0] == 1);
    if (!idle()) send_current();
    if (topic_.ends_with('#') && !subscribed)
      send_packet(0x82, "id" + text(topic_) + static_cast<char>(qos_));
  }
  void on_publish(std::uint8_t flags, std::string_view body) {
    mqtt::Publish packet;
    REQUIRE_FALSE(mqtt::read_publish(flags, body, mqtt::Version::kV311, packet));
    const std::string id(body.substr(2 + packet.topic.size(), 2));
    if (packet.qos < 2 || held_.insert(id).second)
      received[std::string(packet.topic)].insert(std::stoi(std::string(packet.payload)));
    send_packet(packet.qos == 2 ? 0x50 : 0x40, id);
  }
  std::size_t handle(std::string_view input) override {
    const std::size_t size = input.size() < 2 ? SIZE_MAX : 2 + static_cast<std::size_t>(input[1]);
    if (input.size() < size) return 0;
    const std::string body(input.substr(2, size - 2));
    const auto first = static_cast<std::uint8_t>(input[0]);
    const auto type = static_cast<PacketType>(first >> 4);
    subscribed |= type == PacketType::kSuback;
    if (type == PacketType::kConnack) {
      on_connack(body);
    } else if (type == PacketType::kPublish) {
      on_publish(first & 15, body);
    } else if (type == PacketType::kPubrel) {
      held_.erase(body);
      send_packet(0x70, body);
    } else if (type == PacketType::kPubrec) {
      stage_ = Stage::kReleased;
      send_current();
    } else if (type != PacketType::kSuback) {
      stage_ = Stage::kIdle;
      ++acknowledged;
    }
    return size;
  }

  const std::string topic_;
  const int qos_;
  const bool retains_;
  Stage stage_ = Stage::kIdle;
  bool has_session_ = false;
  std::set<std::string> held_;
};

bool has_all(const std::multiset<int>& numbers, int count) {
  return static_cast<int>(std::set<int>(numbers.begin(), numbers.lower_bound(count)).size()) ==
         count;
}

class Scenario {
 public:
  explicit Scenario(std::uint64_t seed) : cluster_(seed, 3, 1, false) {
    cluster_.configure = [](std::uint32_t, runtime::Config& config) {
      config.services[0].listeners = {{"", kMqttPort}};
      config.services[1].listeners = {{"", kStompPort}};
      config.loopback_users.clear();
    };
    cluster_.start_all();
    REQUIRE(cluster_.world.run_until([this] { return cluster_.is_one(); }));
  }

  void run() {
    clients_ = {&reader_};
    REQUIRE(await([this] { return reader_.subscribed; }));
    clients_ = {&reader_, &once_, &twice_, &retainer_, &stomp_};
    set_publishing(true);
    for (int step = 0; step < 8; ++step) {
      const int before = once_.acknowledged;
      REQUIRE(await([&] { return once_.acknowledged > before + 3; }));
      cluster_.harm();
      poll_for(cluster_.world.rng().between(1, 400));
      cluster_.heal();
    }
    set_publishing(false);
    REQUIRE(await(
        [this] { return once_.idle() && twice_.idle() && retainer_.idle() && cluster_.is_one(); }));
    CHECK(await([this] {
      return has_all(reader_.received["t/2"], once_.acknowledged) &&
             has_all(reader_.received["t/1"], twice_.acknowledged) &&
             has_all(reader_.received["t/stomp"], stomp_.acknowledged);
    }));
    MqttDevice late(cluster_, "r/#", 1);
    clients_.push_back(&late);
    CHECK(await([&] { return static_cast<int>(late.received.size()) == retainer_.acknowledged; }));
    CHECK(static_cast<int>(reader_.received["t/2"].size()) == once_.acknowledged);
    CHECK(std::min({twice_.acknowledged, stomp_.acknowledged, retainer_.acknowledged}) > 0);
  }

 private:
  void set_publishing(bool on) {
    for (Client* client : clients_) client->publishing = on && client != &reader_;
  }
  // It publishes less as the pause grows.
  void poll_for(std::uint64_t turns) {
    for (std::uint64_t turn = 0; turn < turns; ++turn) {
      for (Client* client : clients_) client->poll();
      cluster_.world.run_for((1 + turn / 8) * kMillisecondNs);
    }
  }
  template <typename Condition>
  bool await(const Condition& condition) {
    for (int round = 0; round < 3000 && !condition(); ++round) {
      cluster_.come_back();
      poll_for(8);
      cluster_.world.run_for(static_cast<std::uint64_t>(std::min(round, 50)) * kMillisecondNs);
    }
    cluster_.check_alive();
    return condition();
  }

  BrokerCluster cluster_;
  MqttDevice reader_{cluster_, "t/#", 2};
  MqttDevice once_{cluster_, "t/2", 2};
  MqttDevice twice_{cluster_, "t/1", 1};
  MqttDevice retainer_{cluster_, "r", 1, true};
  StompPublisher stomp_{cluster_};
  std::vector<Client*> clients_;
};

}  // namespace

TEST_CASE("MQTT and STOMP keep their guarantees through failures") {
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds(8); ++seed) {
    CAPTURE(seed);
    Scenario(seed).run();
  }
}

}  // namespace ringtail::sim::protocol_failover_test
