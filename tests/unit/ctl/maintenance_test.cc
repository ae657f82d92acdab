// The options of drain, and how it follows the node's progress.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/unit/ctl/fake_api.h"

namespace ringtail::ctl {

TEST_CASE("drain passes its grace period and its timeout to the node") {
  FakeApi api;
  api.answer("POST app/drain", R"({"drained":true,"queues_led":0,"finished":true})");
  CHECK(run(api, {"-q", "drain"}).code == kExitOk);
  CHECK(run(api, {"-q", "drain", "--grace-period", "0", "-t", "20"}).code == kExitOk);
  CHECK(run(api, {"-q", "drain", "--grace-period", "soon"}).code == kExitUsage);
  CHECK(api.changes ==
        std::vector<std::string>{"POST app/drain {}",
                                 R"(POST app/drain {"grace_period":0,"timeout":20})"});
}

TEST_CASE("drain succeeds only when the node has finished") {
  const auto code_after = [](const std::string& progress) {
    FakeApi api;
    api.pauses_left = 3;
    api.answer("POST app/drain", R"({"drained":true,"queues_led":0,"finished":false})");
    api.answer("GET app/drain", progress);
    return run(api, {"-q", "drain"}).code;
  };
  CHECK(code_after(R"({"drained":true,"queues_led":0,"finished":true})") == kExitOk);
  CHECK(code_after(R"({"drained":true,"connections":2,"finished":false})") == kExitTimeout);
  CHECK(code_after(R"({"drained":false,"finished":false})") == kExitUnavailable);
}

}  // namespace ringtail::ctl
