#include "broker/bridge/bridge.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/runtime/log.h"

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kBridgeCloseMs = 1000;
constexpr std::uint64_t kBridgeDrainMs = Bridge::kStopMs - kBridgeCloseMs;
constexpr std::uint64_t kRefusalLogIntervalMs = 60000;

// The default of a local URI must not hide a shorter limit of a remote one.
std::uint64_t connection_timeout_ms(const AmqpUri& source, const AmqpUri& destination) {
  if (source.is_local()) return destination.connection_timeout_ms;
  if (destination.is_local()) return source.connection_timeout_ms;
  return std::max(source.connection_timeout_ms, destination.connection_timeout_ms);
}

}  // namespace

Bridge::Bridge(const BridgeServices& services, BridgeOptions options)
    : services_(services),
      options_(std::move(options)),
      instance_(services.sessions.shard.env().rng().next()),
      timer_(services.sessions.shard.env().timers().make([this] { on_timer(); })),
      source_index_(instance_ % options_.sources.size()),
      destination_index_(instance_ % options_.destinations.size()),
      since_ms_(services.sessions.shard.env().clock().wall_ms()) {}

Bridge::~Bridge() = default;

void Bridge::start(std::uint64_t delay_ms) { timer_->start(delay_ms); }

// The endpoints are opened, closed and destroyed only here, never inside their own callbacks.
void Bridge::on_timer() {
  switch (state_) {
    case State::kWaiting:
      return on_stopped_ == nullptr ? connect() : std::exchange(on_stopped_, nullptr)();
    case State::kConnecting:
      source_index_ = (source_index_ + 1) % options_.sources.size();
      destination_index_ = (destination_index_ + 1) % options_.destinations.size();
      return fail("timed out while connecting and declaring");
    case State::kRunning:
      return;
    case State::kDraining:
    case State::kCleaning:
      return close();
    case State::kClosing:
      return closes_awaited_ < 0 ? close_endpoints() : closed();
    case State::kClosed:
      return closed();
  }
}

// --- connecting ---------------------------------------------------------------------------------

// The destination comes first: failing there must not redeliver the source's messages.
void Bridge::connect() {
  state_ = State::kConnecting;
  consumer_wanted_ = consuming_ = consumer_changing_ = false;
  timer_->start(connection_timeout_ms(source_uri(), destination_uri()));
  RelayOwner& owner = *this;
  relay_.emplace(services_, owner, options_.relay, counts_);
  destination_ = make_endpoint(destination_uri(), false);
  source_ = make_endpoint(source_uri(), true);
  destination_->open([this] {
    source_->open([this] {
      if (state_ == State::kConnecting) on_connected();
    });
  });
}

std::unique_ptr<Endpoint> Bridge::make_endpoint(const AmqpUri& uri, bool is_source) {
  const auto failed = [this, is_source, shown = uri.shown](const std::string& reason) {
    if (is_source) {
      source_index_ = (source_index_ + 1) % options_.sources.size();
    } else {
      destination_index_ = (destination_index_ + 1) % options_.destinations.size();
    }
    fail(fmt::format("{} {}: {}", is_source ? "source" : "destination", shown, reason));
  };
  Endpoint::Owner owner{*relay_, options_.name, failed};
  return uri.is_local() ? make_local_endpoint(services_, uri, std::move(owner))
                        : make_remote_endpoint(services_, uri, std::move(owner));
}

void Bridge::run(ConsumeRequest request, const Done& done) {
  request_ = std::move(request);
  request_.no_ack = options_.relay.ack_mode == AckMode::kNoAck;
  const Done begin = [this, done] {
    if (state_ != State::kConnecting) return;
    state_ = State::kRunning;
    timer_->stop();
    relay_->start(*source_, *destination_);
    report(BridgeStatus::State::kRunning, "");
    done();
  };
  options_.relay.ack_mode == AckMode::kOnConfirm ? destination_->enable_confirms(begin) : begin();
}

// --- running ------------------------------------------------------------------------------------

void Bridge::set_consuming(bool wanted) {
  if (state_ != State::kRunning) return;
  consumer_wanted_ = wanted;
  update_consumer();
}

void Bridge::update_consumer() {
  if (consumer_changing_ || consuming_ == consumer_wanted_) return;
  consumer_changing_ = true;
  consuming_ = consumer_wanted_;
  const Done changed = [this] {
    consumer_changing_ = false;
    if (relay_) relay_->on_writable();
  };
  consuming_ ? source_->consume(request_, changed) : source_->cancel(changed);
}

void Bridge::on_relay_progress() {
  if (state_ == State::kRunning) on_progress();
  if (state_ != State::kRunning && state_ != State::kDraining) return;
  update_consumer();
  if (state_ != State::kDraining || consuming_ || consumer_changing_ || !relay_->is_settled())
    return;
  if (!removed_) return close();
  state_ = State::kCleaning;
  relay_->halt();
  source_->hold_deliveries(false);
  clean_up([this] { close(); });
}

void Bridge::on_refused(const std::string& reason, bool unroutable) {
  if (unroutable && needs_destination_queue()) return fail("the destination queue does not exist");
  refusal_ = reason;
  const std::uint64_t now_ms = services().shard.env().clock().wall_ms();
  if (now_ms < refusal_logged_ms_ + kRefusalLogIntervalMs) return;
  refusal_logged_ms_ = now_ms;
  runtime::log(runtime::LogLevel::kWarning, "bridge",
               "{}: {}; it stays in the source and is retried", options_.name, reason);
}

// --- ending -------------------------------------------------------------------------------------

void Bridge::stop(bool removed, Done done) {
  if (on_stopped_ != nullptr) return;
  on_stopped_ = std::move(done);
  removed_ = removed;
  if (state_ == State::kWaiting) return timer_->start(0);
  if (state_ == State::kConnecting) return close();
  if (state_ != State::kRunning) return;
  state_ = State::kDraining;
  consumer_wanted_ = false;
  timer_->start(kBridgeDrainMs);
  relay_->on_writable();
}

void Bridge::fail(const std::string& reason) {
  if (state_ == State::kWaiting || state_ >= State::kClosing) return;
  if (on_stopped_ == nullptr) report(BridgeStatus::State::kTerminated, reason);
  close();
}

void Bridge::close() {
  if (state_ >= State::kClosing) return;
  state_ = State::kClosing;
  relay_->halt();
  closes_awaited_ = -1;
  timer_->start(0);
}

void Bridge::close_endpoints() {
  closes_awaited_ = 2;
  timer_->start(kBridgeCloseMs);
  const Done one_closed = [this] {
    if (--closes_awaited_ > 0) return;
    state_ = State::kClosed;
    timer_->start(0);
  };
  source_->close(one_closed);
  destination_->close(one_closed);
}

void Bridge::closed() {
  source_.reset();
  destination_.reset();
  relay_.reset();
  state_ = State::kWaiting;
  if (on_stopped_ != nullptr) return std::exchange(on_stopped_, nullptr)();
  if (options_.reconnect_delay_ms != 0) timer_->start(options_.reconnect_delay_ms);
}

// --- status -------------------------------------------------------------------------------------

// A failure that repeats is logged once, until a message has been forwarded again.
void Bridge::report(BridgeStatus::State state, const std::string& reason) {
  using runtime::LogLevel;
  if (state != shown_state_) since_ms_ = services().shard.env().clock().wall_ms();
  shown_state_ = state;
  reason_ = reason;
  if (state == BridgeStatus::State::kRunning) {
    return runtime::log(LogLevel::kInfo, "bridge", "{}: running from {} to {}", options_.name,
                        source_uri().shown, destination_uri().shown);
  }
  const std::string failure = fmt::format("{} {}", counts_.forwarded, reason);
  if (std::exchange(logged_failure_, failure) == failure) return;
  runtime::log(LogLevel::kWarning, "bridge", "{}: {}; {}", options_.name, reason,
               options_.reconnect_delay_ms == 0
                   ? "it stays down because reconnect-delay is 0"
                   : fmt::format("reconnecting every {} ms", options_.reconnect_delay_ms));
}

BridgeStatus Bridge::status() const {
  BridgeStatus status{.state = shown_state_,
                      .reason = reason_,
                      .since_ms = since_ms_,
                      .instance = instance_,
                      .counts = counts_,
                      .pending = relay_ ? relay_->pending() : 0,
                      .source_uri = source_uri().shown,
                      .destination_uri = destination_uri().shown};
  if (state_ != State::kRunning) return status;
  if (destination_->is_blocked()) {
    status.reason = "the destination has a memory or disk alarm";
  } else if (relay_->is_retrying()) {
    status.reason = refusal_;
  }
  status.blocked = !status.reason.empty();
  return status;
}

}  // namespace ringtail::broker
