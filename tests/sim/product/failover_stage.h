// A replicated queue on five nodes, for directed tests of changes of master. Three nodes have
// replicas, and the other two have only clients.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/product/scenario.h"

namespace ringtail::sim::product {

// A client that holds its deliveries until the test settles them. Bodies are single characters.
class Holder {
 public:
  explicit Holder(std::unique_ptr<Client> client) : client_(std::move(client)) {}

  // The bodies that arrive until there is a pause of this length.
  std::string take(Ms pause = 200);
  std::string get();
  void settle(const std::string& bodies, Settlement settlement = Settlement::kAcknowledge);
  Amqp091Client& amqp091() { return dynamic_cast<Amqp091Client&>(*client_); }
  void disconnect() { client_.reset(); }

  std::string flagged;  // the bodies that came with the redelivered flag

 private:
  char keep(const std::string& payload);

  std::unique_ptr<Client> client_;
  std::map<char, Settler> held_;
};

class FailoverStage {
 public:
  enum class Change : std::uint8_t { kKill, kHandover };
  using Play = std::function<void(FailoverStage&)>;
  static constexpr const char* kQueue = "q";

  // Plays on a quorum queue and on a mirrored one, with each of these changes.
  static void run(const Play& play,
                  const std::vector<Change>& changes = {Change::kKill, Change::kHandover});

  // Declares the queue and waits for its replicas. Its dead letters go to the queue "dead".
  void declare(amqp::FieldTable arguments = {});
  // Makes another queue, which the broker has declared, the one whose master changes.
  void follow(const std::string& queue);
  // One confirmed message for each character.
  void publish(const std::string& bodies, const amqp::BasicProperties& properties = {});
  Endpoint at(std::uint32_t node) { return {s.fibers, s.cluster.client_host(1), node}; }
  Holder connect(std::uint32_t node) { return Holder(std::make_unique<Amqp091Client>(at(node))); }
  Holder consume(std::uint32_t node, std::uint16_t prefetch,
                 const amqp::FieldTable& arguments = {});
  // Consumes and returns what is ready.
  std::string drain(const std::string& queue = kQueue);

  std::uint32_t master();
  // An in-sync replica that is not the master.
  std::uint32_t successor();
  // Both return when there is a new master. `meanwhile` runs as the old one goes.
  void change_master(const std::function<void()>& meanwhile = [] {});
  void kill_master();
  // Stops the data shards of `far`, so that a new master waits for its claims. The node stays up.
  void silence_far();
  void resume_far() { s.cluster.node(far)->resume(); }

  Scenario& s;
  const bool quorum;
  const Change change;
  // The nodes without a replica.
  std::uint32_t near = 1;
  std::uint32_t far = 1;

 private:
  FailoverStage(Scenario& scenario, bool is_quorum, Change how)
      : s(scenario), quorum(is_quorum), change(how) {}

  QueueRecordPtr record();
  void await(const char* what, const std::function<bool()>& condition);
  void await_master_after(std::uint32_t former);

  std::string followed_ = kQueue;
};

}  // namespace ringtail::sim::product
