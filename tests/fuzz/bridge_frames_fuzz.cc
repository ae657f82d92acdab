// What a shovel or federation link reads from a remote broker, in a simulated node.
// Input: 1 octet that names the bridge, 1 that seeds the cutting, then what the broker sends.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "broker/federation/federated_exchange.h"
#include "broker/federation/federated_queue.h"
#include "broker/runtime/log/log.h"
#include "broker/shovel/shovel.h"
#include "tests/sim/sim_broker.h"

namespace bridge_frames_fuzz {

using namespace ringtail;

using broker::Bridge;
using broker::Json;
using Input = std::span<const std::uint8_t>;

constexpr std::uint16_t kRemotePort = 7000;
constexpr const char* kRemoteUri = "amqp://127.0.0.1:7000";
constexpr std::uint64_t kWaitingMessages = 3;

enum class Kind : std::uint8_t {
  kShovelFromQueue,
  kShovelFromExchange,
  kShovelToRemote,
  kFederatedQueue,
  kFederatedExchange,
  kCount,
};

// Sends what it is given, and discards what it reads.
class RemoteBroker final : private runtime::StreamEvents {
 public:
  explicit RemoteBroker(runtime::SimHost& host) : env_(host) {
    listener_ = env_.net()
                    .listen("127.0.0.1", kRemotePort,
                            [this](std::unique_ptr<runtime::AcceptedSocket> socket) {
                              stream_ = env_.net().adopt(std::move(socket)).value();
                              stream_->start(*this);
                            })
                    .value();
  }

  bool has_accepted() const { return stream_ != nullptr; }
  bool has_ended() const { return ended_; }
  bool is_writing() const { return !ended_ && stream_->pending_write(); }
  void send(Input bytes) {
    runtime::OutChain out;
    out.append_copy(bytes.data(), bytes.size());
    env_.enter([&] { static_cast<void>(stream_->write(out)); });
  }
  void close() {
    env_.enter([this] { stream_->close(); });
  }

 private:
  void on_read(std::span<std::uint8_t> /*data*/) noexcept override {}
  void on_written() noexcept override {}
  void on_closed(const runtime::Status& /*status*/) noexcept override { ended_ = true; }

  runtime::SimEnv env_;
  std::unique_ptr<runtime::Listener> listener_;
  std::unique_ptr<runtime::Stream> stream_;
  bool ended_ = false;
};

// Starting a node takes far longer than an input, so all inputs share one. Each finds the queue
// "in" empty and kWaitingMessages in the queue "out".
class Downstream {
 public:
  Downstream() {
    client_.connect();
    RT_CHECK(client_.await_open() && client_.open_channel(1) && client_.declare(1, "in") &&
                 client_.declare(1, "out"),
             "the node does not serve");
    client_.send(1,
                 amqp::QueueBind{
                     .queue = "in", .exchange = "amq.fanout", .routing_key = "", .arguments = {}});
    RT_CHECK(client_.await<amqp::QueueBindOk>(1), "the node does not bind");
  }

  void run(Kind kind, std::uint32_t seed, Input input) {
    reset_queues();
    RemoteBroker remote(host_);
    std::unique_ptr<Bridge> bridge;
    node_.run_on_shard(0, [&] {
      bridge = make_bridge(kind);
      bridge->start(0, false);
    });
    RT_CHECK(world_.run_until([&] { return remote.has_accepted(); }), "the bridge does not dial");
    while (!input.empty() && !remote.has_ended()) {
      const std::size_t size = next_piece(input, seed);
      remote.send(input.first(size));
      input = input.subspan(size);
      world_.run_until([&] { return !remote.is_writing(); });
      world_.run_until_idle();
      world_.run_for(runtime::kMillisecondNs);
    }
    remote.close();
    const auto has_ended = [&] {
      return bridge->status().state == broker::BridgeStatus::State::kTerminated;
    };
    RT_CHECK(world_.run_until(has_ended), "the bridge has not noticed the end of its connection");
    RT_CHECK(kind != Kind::kShovelToRemote || bridge->status().counts.forwarded <= kWaitingMessages,
             "the bridge has forwarded messages that its source never had");
    bool stopped = false;
    node_.run_on_shard(0, [&] { bridge->stop(true, [&stopped] { stopped = true; }); });
    RT_CHECK(world_.run_until([&] { return stopped; }), "the bridge does not stop");
    node_.run_on_shard(0, [&] { bridge.reset(); });
  }

 private:
  // Seed 0 pauses only after heartbeats. The others pause wherever a frame may end, and those above
  // 1 also cut frames.
  static std::size_t next_piece(Input input, std::uint32_t& seed) {
    if (seed == 0) {
      constexpr std::string_view kHeartbeat("\x08\0\0\0\0\0\0\xce", amqp::kFrameEnvelope);
      const std::size_t at = runtime::as_text(input).find(kHeartbeat);
      return at == std::string_view::npos ? input.size() : at + kHeartbeat.size();
    }
    const auto end = std::find(input.begin(), input.end() - 1, amqp::kFrameEnd);
    const auto size = static_cast<std::size_t>(end - input.begin()) + 1;
    if (seed == 1) return size;
    seed = seed * 1664525U + 1013904223U;
    return seed >> 31 == 0 ? size : 1 + (seed >> 8) % size;
  }

  void reset_queues() {
    for (const char* queue : {"in", "out"}) {
      client_.send(1, amqp::QueuePurge{.queue = queue});
      RT_CHECK(client_.await<amqp::QueuePurgeOk>(1), "the node does not purge");
    }
    for (std::uint64_t i = 0; i < kWaitingMessages; ++i) client_.publish(1, "", "out", "body");
    world_.run_until_idle();
  }

  std::unique_ptr<Bridge> make_bridge(Kind kind) {
    const cluster::metadata::View& view = node_.shard(0).view();
    switch (kind) {
      case Kind::kShovelFromQueue:
        return make_shovel({{"src-uri", kRemoteUri},
                            {"src-queue", "q"},
                            {"dest-uri", "amqp://"},
                            {"dest-queue", "in"},
                            {"dest-add-forward-headers", true}});
      case Kind::kShovelFromExchange:
        return make_shovel({{"src-uri", kRemoteUri},
                            {"src-exchange", "x"},
                            {"src-exchange-key", "k"},
                            {"dest-uri", "amqp://"},
                            {"ack-mode", "no-ack"}});
      case Kind::kShovelToRemote:
        return make_shovel({{"src-uri", "amqp://"},
                            {"src-queue", "out"},
                            {"dest-uri", kRemoteUri},
                            {"dest-exchange", "x"}});
      case Kind::kFederatedQueue: {
        broker::FederationLink link = make_link("in");
        link.queue = view.queue("/", "in");
        return std::make_unique<broker::FederatedQueue>(services_, link, [] { return true; });
      }
      case Kind::kFederatedExchange:
      case Kind::kCount:
        break;
    }
    broker::FederationLink link = make_link("amq.fanout");
    link.exchange = view.exchange("/", "amq.fanout");
    return std::make_unique<broker::FederatedExchange>(services_, link);
  }

  std::unique_ptr<Bridge> make_shovel(const Json& settings) {
    broker::ShovelDefinition definition = broker::parse_shovel(settings).value();
    definition.reconnect_delay_ms = 0;
    return std::make_unique<broker::Shovel>(services_, "/", "fuzz", std::move(definition), [] {});
  }

  static broker::FederationLink make_link(const std::string& name) {
    cluster::metadata::ParameterRecord parameter;
    parameter.vhost = "/";
    broker::FederationLink link;
    link.parameter = std::make_shared<cluster::metadata::ParameterRecord>(std::move(parameter));
    link.upstream = broker::parse_upstream({{"uri", kRemoteUri}}).value();
    link.upstream.reconnect_delay_ms = 0;
    link.name = link.upstream_name = name;
    return link;
  }

  runtime::SimWorld world_{1};
  runtime::SimHost host_{world_};
  sim::BrokerNode node_{host_, 1};
  sim::AmqpClient client_{host_};
  runtime::TlsHandshakes handshakes_{node_.shard(0).shard().env(), 1000, 1};
  const broker::BridgeServices services_{node_.shard(0).services(), handshakes_,
                                         [] { return true; }};
};

}  // namespace bridge_frames_fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace bridge_frames_fuzz;
  if (size < 2) return 0;
  ringtail::runtime::set_log_level(ringtail::runtime::LogLevel::kError);
  static auto* const downstream = new Downstream();  // never destroyed: it runs until the exit
  downstream->run(static_cast<Kind>(data[0] % static_cast<int>(Kind::kCount)), data[1],
                  {data + 2, size - 2});
  return 0;
}
