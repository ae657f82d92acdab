// What ringtailctl does with lagging replicas and with queues that confirm on a majority.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/unit/ctl/fake_api.h"
#include "tools/ctl/command.h"
#include "tools/ctl/migrate/portable.h"

namespace ringtail::ctl::replica_lag_test {

TEST_CASE("list_queues asks for the lag of replicas only if it shows it") {
  FakeApi api;
  api.answer("GET vhost-limits/%2F", "[]");
  api.answer("GET queues/%2F", R"([{"name":"q","confirm_mode":"majority"}])");
  api.answer("GET queues/%2F?replica_lag=true",
             R"([{"name":"q","replica_lag":[{"node":"b@h","cause":"disk"}]}])");
  CHECK(run(api, {"-s", "list_queues", "name", "confirm_mode"}).out == "q\tmajority\n");
  const std::string lag = run(api, {"-s", "list_queues", "replica_lag"}).out;
  CHECK(lag.find("b@h") != std::string::npos);
  CHECK(lag.find("disk") != std::string::npos);
}

TEST_CASE("a node is critical for a classic queue that would lose its majority") {
  FakeApi api;
  api.answer("GET health/checks/node-is-mirror-sync-critical",
             R"({"queues":[{"readable_name":"queue 'q'","loses_majority":true}]})", 503);
  const Ran ran = run(api, {"check_if_node_is_mirror_sync_critical"});
  CHECK(ran.code == kExitUnavailable);
  CHECK(ran.err.find("queue 'q' would lose its majority if node") != std::string::npos);
}

TEST_CASE("migrate: --to leaves out ha-confirm") {
  migrate::BrokerSnapshot rabbitmq;
  rabbitmq.rabbitmq = migrate::Version{3, 10, 8};
  Json definition = {{"ha-mode", "all"}, {"ha-confirm", "majority"}};
  CHECK(migrate::remove_unsupported_keys(definition, false, rabbitmq) ==
        std::vector<std::string>{"ha-confirm"});
  CHECK(definition.dump() == R"({"ha-mode":"all"})");
}

}  // namespace ringtail::ctl::replica_lag_test
