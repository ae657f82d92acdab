// Promise 4. Tokens circulate between two work queues, a retry queue with a TTL and a delayed
// exchange. A consumer acknowledges a token only after its next hop is confirmed.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <deque>

#include "tests/sim/product/standby/application.h"

namespace ringtail::sim::product::paired {

namespace {

constexpr std::array kWorkQueues{"work-a", "work-b"};
constexpr const char* kRetryQueue = "retry";

class TokenApplication final : public Application {
 public:
  explicit TokenApplication(Sites& sites) : Application(sites), count_(s_.between(5, 25)) {
    const auto dead_letters_to = [this](const char* target) {
      amqp::FieldTable arguments = draw_queue_type();
      arguments.set("x-dead-letter-exchange", kDirectExchange);
      arguments.set("x-dead-letter-routing-key", target);
      return arguments;
    };
    for (const char* const name : kWorkQueues) arguments_[name] = dead_letters_to(kRetryQueue);
    arguments_[kRetryQueue] = dead_letters_to(kWorkQueues[0]);
    arguments_[kRetryQueue].set("x-message-ttl", static_cast<std::int64_t>(s_.between(100, 900)));
  }

  void declare(Session& session) override {
    for (const auto& [name, arguments] : arguments_) declare_bound_queue(session, name, arguments);
    for (std::set<std::size_t>& tokens = branches_.front(); tokens.size() < count_;) {
      if (session.client->publish(kDirectExchange, kWorkQueues[0],
                                  fmt::format("token {}", tokens.size()), {})) {
        tokens.insert(tokens.size());
      }
    }
  }

  void start() override {
    for (std::size_t at = 0; at < kWorkQueues.size(); ++at) {
      repeat(10, 300, kWorkQueues.at(at), [this, at](Session& session) { pass_on(session, at); });
    }
  }

  void fork(const Promotion& promotion) override {
    const auto is_covered = [&](const auto& queue) { return promotion.covers(queue.first); };
    const bool holds = promotion.covers(kDelayQueue) && std::ranges::all_of(arguments_, is_covered);
    branches_.push_back(holds ? branches_.at(promotion.branch) : std::set<std::size_t>());
    if (holds) s_.note("tokens cut by a forced promotion");
  }

  // Every token ends in a work queue, where these consumers hold it.
  void verify(Site& site) override {
    constexpr Ms kCensusLimit = 20'000;
    std::set<std::size_t> missing = branches_.at(site.branch);
    std::deque<Session> sessions;
    for (const char* const name : kWorkQueues) {
      sessions.emplace_back(s_, site, s_.pick(site.nodes)).client->subscribe(name, 0);
    }
    for (const Ms deadline = s_.now() + kCensusLimit; !missing.empty() && s_.now() < deadline;) {
      for (const Session& session : sessions) {
        while (const auto body = session.client->receive(20)) {
          if (missing.erase(number_after("token ", *body).value_or(count_)) != 0)
            s_.note("token found");
        }
      }
    }
    if (!missing.empty()) {
      s_.fail(fmt::format("promise 4: tokens {} have vanished at {}", missing, site.name));
    }
  }

 private:
  void pass_on(Session& session, std::size_t from) {
    Amqp091Client& client = *session.client;
    client.subscribe(kWorkQueues.at(from), static_cast<std::uint16_t>(s_.between(1, 5)));
    for (auto left = s_.between(5, 60); left > 0 && s_.has_traffic; --left) {
      const std::optional<std::string> body = client.receive(100);
      if (!body) continue;
      const std::uint64_t way = s_.between(0, 4);
      s_.note("token moved", fmt::format("{} from {} by way {}", *body, kWorkQueues.at(from), way));
      if (way == 0) {
        client.settle(Settlement::kReject);
        continue;
      }
      amqp::BasicProperties properties;
      properties.headers =
          amqp::FieldTable().set("x-delay", static_cast<std::int64_t>(s_.between(1, 800)));
      const char* const target = way == 1 ? kRetryQueue : kWorkQueues.at(1 - from);
      const bool is_confirmed = way == 2
                                    ? client.publish(kDelayedExchange, target, *body, properties)
                                    : client.publish(kDirectExchange, target, *body, {});
      client.settle(is_confirmed ? Settlement::kAcknowledge : Settlement::kRequeue);
      s_.pause(0, 60);
    }
  }

  const std::size_t count_;
  std::map<std::string, amqp::FieldTable> arguments_;
  std::deque<std::set<std::size_t>> branches_{1};  // the tokens that must exist
};

}  // namespace

std::unique_ptr<Application> make_token_application(Sites& s) {
  return std::make_unique<TokenApplication>(s);
}

}  // namespace ringtail::sim::product::paired
