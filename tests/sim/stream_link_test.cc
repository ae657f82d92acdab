// What a session sends to a stream's next master.
#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <vector>

#include "broker/session/local_client.h"
#include "tests/sim/puppet_masters.h"

namespace ringtail::sim::stream_link_test {

TEST_CASE("ST3: a stream is not sent the publishes that follow rejected ones in the same turn") {
  struct Client final : broker::LocalClient {
    explicit Client(const broker::SessionServices& services)
        : LocalClient(services, {"guest", "/", "127.0.0.1"}) {}
    void send(const std::string& body) { publish("", "q", std::string(2, '\0'), body, true); }
    void on_open() override { session().enable_confirms(); }
    void on_finished(const broker::Refusal& /*error*/) override {}
    void on_confirm(broker::PublishId id, bool /*multiple*/, bool accepted) override {
      if (!accepted) rejected.push_back(id);
    }
    std::vector<broker::PublishId> rejected;
  };
  PuppetMasters sim;
  sim.type = cluster::metadata::QueueType::kStream;
  sim.declare();
  Client* client = nullptr;
  sim.node.run_on_shard(0, [&] {
    client = &sim.shard().connections().add(std::make_unique<Client>(sim.shard().services()));
    client->start(0);
  });
  sim.settle();
  sim.node.run_on_shard(0, [&] { client->send("a"); });
  sim.settle();
  CHECK(sim.take_publish(kOne, 1) == "1:a");
  sim.kill(kTwo);
  sim.begin_life(kTwo);
  const auto life = sim.shard().view().node(kOne)->life;
  sim.node.run_on_shard(0, [&] {
    client->send("b");
    sim.shard().metadata().store().apply(cluster::metadata::NodeDown{.node = kOne, .life = life});
  });
  sim.settle();
  REQUIRE(sim.record()->home == kTwo);
  CHECK(client->rejected == std::vector<broker::PublishId>{1, 2});
  CHECK(sim.silent());
}

}  // namespace ringtail::sim::stream_link_test
