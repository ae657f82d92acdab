#include <doctest/doctest.h>

#include <string>

#include "tests/unit/ctl/fake_api.h"
#include "tools/ctl/command.h"

namespace ringtail::ctl::mirror_test {

namespace {

constexpr const char* kMirrored =
    R"({"name":"q","vhost":"/","node":"a@h","slave_nodes":["b@h","c@h"],)"
    R"("synchronised_slave_nodes":["b@h"],"recoverable_slaves":["b@h"],"epoch":3,)"
    R"("state":"running"})";
constexpr const char* kPlain =
    R"({"name":"p","vhost":"/","node":"a@h","slave_nodes":[],"synchronised_slave_nodes":[],)"
    R"("recoverable_slaves":null,"state":"running"})";

}  // namespace

TEST_CASE("the columns of mirrored queues") {
  FakeApi api;
  api.answer("GET vhost-limits/%2F", "[]");
  api.answer("GET queues/%2F", "[" + std::string(kMirrored) + "," + kPlain + "]");
  CHECK(run(api, {"-s", "list_queues", "name", "master", "slave_nodes", "synchronised_slave_nodes",
                  "epoch"})
            .out == "q\ta@h\t[b@h, c@h]\t[b@h]\t3\np\ta@h\t[]\t[]\t\n");
  const std::string pids =
      run(api, {"-s", "list_queues", "slave_pids", "synchronised_mirror_pids"}).out;
  CHECK(pids.starts_with("[<b@h."));
  CHECK(pids.find(", <c@h.") != std::string::npos);
  CHECK(pids.ends_with(">]\n\t\n"));
}

TEST_CASE("a queue is handed over") {
  FakeApi api;
  api.answer("GET queues/v/q", kMirrored);
  api.answer("GET queues/v/p", kPlain);
  api.answer("POST queues/v/q/actions", "", 204);
  const Ran done = run(api, {"transfer_queue", "-p", "v", "q", "b@h"});
  CHECK(done.code == kExitOk);
  CHECK(done.out == "Handing queue 'q' in vhost 'v' over to node b@h ...\n");
  CHECK(api.changes ==
        std::vector<std::string>{R"(POST queues/v/q/actions {"action":"transfer","node":"b@h"})"});
  api.answer(
      "POST queues/v/q/actions",
      R"({"error":"bad_request","reason":"node c@h has no synchronised replica of the queue"})",
      400);
  const Ran refused = run(api, {"transfer_queue", "-p", "v", "q", "c@h"});
  CHECK(refused.code == kExitUnavailable);
  CHECK(refused.err == "Error:\nnode c@h has no synchronised replica of the queue\n");
  const Ran plain = run(api, {"-q", "transfer_queue", "-p", "v", "p", "b@h"});
  CHECK(plain.code == kExitUnavailable);
  CHECK(plain.err == "Error:\nnot_mirrored: queue 'p' in vhost 'v' is not mirrored\n");
  CHECK(run(api, {"transfer_queue", "q"}).code == kExitUsage);
}

TEST_CASE("synchronising is asked for, of a mirrored queue") {
  FakeApi api;
  api.answer("GET queues/%2F/q", kMirrored);
  api.answer("GET queues/%2F/p", kPlain);
  api.answer("POST queues/%2F/q/actions", "", 204);
  CHECK(run(api, {"sync_queue", "q"}).out == "Synchronising queue 'q' in vhost '/' ...\n");
  CHECK(run(api, {"cancel_sync_queue", "q"}).code == kExitOk);
  CHECK(api.changes ==
        std::vector<std::string>{R"(POST queues/%2F/q/actions {"action":"sync"})",
                                 R"(POST queues/%2F/q/actions {"action":"cancel_sync"})"});
  CHECK(run(api, {"sync_queue", "p"}).code == kExitUnavailable);
  api.answer("GET vhost-limits/%2F", "[]");
  CHECK(run(api, {"sync_queue", "none"}).code == kExitUnavailable);
  api.answer("GET queues/%2F/q", R"({"epoch":1,"state":"syncing"})");
  CHECK(run(api, {"sync_queue", "q"}).code == kExitTimeout);
}

TEST_CASE("masters are spread, and counted") {
  FakeApi api;
  api.answer("POST rebalance/queues", R"([{"node":"a@h","quorum_queues":0,"classic_queues":2},)"
                                      R"({"node":"b@h","quorum_queues":1,"classic_queues":1}])");
  const Ran all = run(api, {"rebalance", "all", "--formatter", "table"});
  CHECK(all.code == kExitOk);
  CHECK(all.out ==
        "Re-balancing leaders of all queues...\n"
        "Node name\tNumber of quorum queues\tNumber of replicated classic queues\n"
        "a@h\t0\t2\nb@h\t1\t1\n");
  CHECK(run(api, {"-q", "rebalance", "classic", "--vhost-pattern", "a.*", "--queue-pattern", "b"})
            .code == kExitOk);
  CHECK(api.changes ==
        std::vector<std::string>{
            R"(POST rebalance/queues {"type":"all","vhost_pattern":".*","queue_pattern":".*"})",
            R"(POST rebalance/queues {"type":"classic","vhost_pattern":"a.*",)"
            R"("queue_pattern":"b"})"});
  CHECK(run(api, {"rebalance", "some"}).code == kExitUsage);
  CHECK(run(api, {"rebalance"}).code == kExitUsage);
}

TEST_CASE("whether mirrored queues need a node") {
  FakeApi api;
  api.answer("GET overview", R"({"node":"a@h"})");
  const std::string check = "GET health/checks/node-is-mirror-sync-critical";
  api.answer(check, R"({"status":"ok"})");
  const Ran good = run(api, {"check_if_node_is_mirror_sync_critical"});
  CHECK(good.code == kExitOk);
  CHECK(good.out ==
        "Checking if node a@h is critical for data safety of any classic mirrored queues ...\n"
        "Node a@h reported no classic mirrored queues without online synchronised mirrors\n");
  api.answer(check, R"({"reason":"single node cluster","status":"ok"})");
  CHECK(run(api, {"-q", "check_if_node_is_mirror_sync_critical"}).out ==
        "Target node seems to be the only one in a single node cluster, the check does not "
        "apply\n");
  api.answer(check,
             R"({"status":"failed","reason":"There are ...","queues":[)"
             R"({"readable_name":"queue 'q' in vhost '/'","name":"q","virtual_host":"/",)"
             R"("type":"classic"},{"readable_name":"queue 'r' in vhost '/'"}]})",
             503);
  const Ran bad = run(api, {"check_if_node_is_mirror_sync_critical"});
  CHECK(bad.code == kExitUnavailable);
  CHECK(bad.err ==
        "Error:\nqueue 'q' in vhost '/' would lose its only synchronised replica (master) if node "
        "a@h is stopped\nqueue 'r' in vhost '/' would lose its only synchronised replica (master) "
        "if node a@h is stopped\n");
  // Not there at all: that says nothing of queues.
  CHECK(run(api, {"check_if_node_is_quorum_critical"}).err.starts_with("Error:\nnot_found: "));

  api.pauses_left = 2;
  api.requests.clear();
  const Ran late = run(api, {"-q", "await_online_synchronized_mirror", "-t", "3"});
  CHECK(late.code == kExitTimeout);
  CHECK(late.err.find("time is up, no synchronised mirror came online") != std::string::npos);
  CHECK(api.requests.size() == 3);
  api.answer(check, R"({"status":"ok"})");
  CHECK(run(api, {"-q", "await_online_synchronized_mirror"}).code == kExitOk);
  api.answer("GET health/checks/node-is-quorum-critical", R"({"status":"ok"})");
  CHECK(run(api, {"-q", "await_online_quorum_plus_one"}).code == kExitOk);
  api.answer("GET health/checks/node-is-quorum-critical",
             R"({"status":"failed","reason":"The cluster would ...","queues":[]})", 503);
  CHECK(run(api, {"check_if_node_is_quorum_critical"}).err == "Error:\nThe cluster would ...\n");
  api.down = {runtime::Code::kUnavailable, "nobody"};
  CHECK(run(api, {"-q", "await_online_synchronized_mirror"}).code == kExitUnavailable);
}

TEST_CASE("a node is taken out of service, and back") {
  FakeApi api;
  api.answer("GET overview", R"({"node":"a@h"})");
  api.answer("POST app/drain", R"({"node":"a@h","drained":true,"queues_led":0})");
  api.answer("POST app/revive", R"({"node":"a@h","drained":false,"queues_led":0})");
  const Ran drained = run(api, {"drain"});
  CHECK(drained.code == kExitOk);
  CHECK(drained.out ==
        "Will put node a@h into maintenance mode. The node will no longer serve any client "
        "traffic!\n"
        "Node a@h is drained. It stays in maintenance mode until revive or a restart.\n");
  CHECK(run(api, {"revive"}).out ==
        "Will put node a@h back into regular operating mode. The node will again serve client "
        "traffic "
        "and host primary queue replicas.\n");
  api.answer("POST app/drain", R"({"node":"a@h","drained":true,"queues_led":2})");
  const Ran left = run(api, {"-q", "drain"});
  CHECK(left.code == kExitOk);
  CHECK(left.out ==
        "The node still leads 2 mirrored queues: no other node in service has a synchronised "
        "mirror\n");
  api.answer("POST app/drain", R"({"error":"service_unavailable","reason":"no majority"})", 503);
  CHECK(run(api, {"drain"}).code == kExitUnavailable);
}

}  // namespace ringtail::ctl::mirror_test
