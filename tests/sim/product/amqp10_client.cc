#include <utility>

#include "broker/codec/amqp10/composite.h"
#include "broker/codec/amqp10/definitions.h"
#include "tests/sim/product/client.h"
#include "tests/sim/sim_broker.h"

namespace ringtail::sim::product {

namespace {

constexpr std::size_t kAmqp10HeaderSize = 8;
constexpr std::uint32_t kAmqp10Window = 1'000'000;

std::size_t amqp10_frame_size(std::string_view input) {
  if (input.size() < kAmqp10HeaderSize) return 0;
  if (input.starts_with("AMQP")) return kAmqp10HeaderSize;
  return amqp::load_u32(runtime::as_bytes(input).data());
}

bool ends_link(std::uint64_t descriptor) {
  return descriptor == amqp10::Detach::kDescriptor || descriptor == amqp10::End::kDescriptor ||
         descriptor == amqp10::Close::kDescriptor;
}

// One session with one link, which is attached on first use.
class Amqp10Client final : public Client {
 public:
  explicit Amqp10Client(const Endpoint& endpoint) : socket_(endpoint, kPort, amqp10_frame_size) {
    socket_.send(std::string_view("AMQP\3\1\0\0", kAmqp10HeaderSize));
    const amqp10::Binary login{std::string_view("\0guest\0guest", 12)};
    send(amqp10::SaslInit{amqp10::Symbol{"PLAIN"}, login}, {}, 1);
    await<amqp10::SaslOutcome>();
    socket_.send(std::string_view("AMQP\0\1\0\0", kAmqp10HeaderSize));
    send(amqp10::Open{.container_id = "simulation"});
    send(amqp10::Begin{
        .next_outgoing_id = 0, .incoming_window = kAmqp10Window, .outgoing_window = kAmqp10Window});
    await<amqp10::Begin>();
  }

  bool publish(const std::string& key, const std::string& body) override {
    if (count_ == 0) {
      attach(false, "/exchanges/amq.topic/" + key);
      await<amqp10::Flow>();
    }
    std::string message = amqp10::encoded(amqp10::Header{.durable = persistent});
    amqp10::Encoder(message).descriptor(amqp10::kData).put(amqp10::Binary{body});
    send(amqp10::Transfer{.handle = 0,
                          .delivery_id = count_++,
                          .delivery_tag = amqp10::Binary{"t"},
                          .message_format = 0},
         message);
    return await<amqp10::Disposition>().state.descriptor == amqp10::Accepted::kDescriptor;
  }

  void subscribe(const std::string& queue, std::uint16_t prefetch) override {
    prefetch_ = prefetch;
    attach(true, "/queues/" + queue);
    grant_credit();
  }

  std::optional<std::string> receive(Ms limit) override {
    std::optional<amqp10::Transfer> transfer = read<amqp10::Transfer>(limit);
    if (!transfer) return std::nullopt;
    delivery_id_ = transfer->delivery_id.value_or(0);
    std::string payload(rest_);
    for (bool more = transfer->more.value_or(false); more; payload += rest_) {
      more = await<amqp10::Transfer>().more.value_or(false);
    }
    ++count_;
    return payload;
  }

  Settler settler() override {
    return [this, id = delivery_id_](Settlement settlement) { dispose(id, settlement); };
  }

 private:
  void dispose(std::uint32_t id, Settlement settlement) {
    std::string state = amqp10::encoded(amqp10::Accepted{});
    if (settlement == Settlement::kRequeue) state = amqp10::encoded(amqp10::Released{});
    if (settlement == Settlement::kReject) state = amqp10::encoded(amqp10::Rejected{});
    send(amqp10::Disposition{
        .role = true, .first = id, .settled = true, .state = amqp10::value_of(state)});
    ++settled_;
    grant_credit();
  }

  template <typename Performative>
  void send(const Performative& performative, std::string_view payload = {}, char type = 0) {
    std::string frame{0, 0, 0, 0, 2, type, 0, 0};
    amqp10::encode(performative, frame);
    frame += payload;
    for (std::size_t at = 0; at < 4; ++at)
      frame[at] = static_cast<char>(frame.size() >> (24 - 8 * at));
    socket_.send(frame);
  }

  // Skips other frames, unless they end the link. The result refers to `frame_`.
  template <typename Performative>
  std::optional<Performative> read(Ms limit) {
    while (std::optional<std::string> frame = socket_.read(limit)) {
      frame_ = std::move(*frame);
      rest_ = std::string_view(frame_).substr(kAmqp10HeaderSize);
      amqp10::Value value;
      if (!amqp10::read_value(rest_, value)) continue;
      if (ends_link(value.descriptor.value_or(0))) throw ClientError();
      if (value.descriptor != Performative::kDescriptor) continue;
      Performative performative;
      RT_CHECK(amqp10::decode(value, performative) == nullptr, "the node sent a bad performative");
      return performative;
    }
    return std::nullopt;
  }

  template <typename Performative>
  Performative await() {
    const ReplyWait wait = socket_.begin_wait();
    const std::optional<Performative> performative = read<Performative>(wait.limit());
    if (!performative) throw ClientError();
    return *performative;
  }

  void attach(bool receives, const std::string& address) {
    std::string text;
    amqp10::Encoder(text).put(std::string_view(address));
    const amqp10::Value node = amqp10::value_of(text);
    const std::string source = amqp10::encoded(amqp10::Source{receives ? node : amqp10::Value()});
    const std::string target = amqp10::encoded(amqp10::Target{receives ? amqp10::Value() : node});
    send(amqp10::Attach{.name = "link",
                        .handle = 0,
                        .role = receives,
                        .snd_settle_mode = 0,
                        .source = amqp10::value_of(source),
                        .target = amqp10::value_of(target),
                        .initial_delivery_count = 0});
    await<amqp10::Attach>();
  }

  void grant_credit() {
    send(amqp10::Flow{.incoming_window = kAmqp10Window,
                      .next_outgoing_id = 0,
                      .outgoing_window = kAmqp10Window,
                      .handle = 0,
                      .delivery_count = count_,
                      .link_credit = prefetch_ + settled_ - count_});
  }

  FrameSocket socket_;
  std::string frame_;
  std::string_view rest_;    // of `frame_`, behind the performative
  std::uint32_t count_ = 0;  // of the link's deliveries
  std::uint32_t settled_ = 0;
  std::uint32_t prefetch_ = 0;
  std::uint32_t delivery_id_ = 0;
};

}  // namespace

std::unique_ptr<Client> connect_amqp10(const Endpoint& endpoint) {
  return std::make_unique<Amqp10Client>(endpoint);
}

}  // namespace ringtail::sim::product
