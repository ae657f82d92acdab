// What the tool answers under the names of RabbitMQ's other tools.
#include <doctest/doctest.h>

#include <cstdlib>
#include <filesystem>
#include <string>

#include "tests/unit/ctl/fake_api.h"
#include "tools/ctl/completion.h"
#include "tools/ctl/files.h"

namespace ringtail::ctl::tools_test {

namespace {

constexpr const char* kPlugins = "/usr/sbin/rabbitmq-plugins";

// A file of enabled plug-ins that goes with the case.
class PluginsFile {
 public:
  PluginsFile() {
    std::string name = (std::filesystem::temp_directory_path() / "ctl-XXXXXX").string();
    REQUIRE(::mkdtemp(name.data()) != nullptr);
    directory_ = name;
  }
  ~PluginsFile() { std::filesystem::remove_all(directory_); }

  std::string path() const { return directory_ + "/enabled_plugins"; }
  std::string text() const { return read_file(path()).value(); }

 private:
  std::string directory_;
};

}  // namespace

TEST_CASE("plug-ins stay enabled as configuration management wants them") {
  FakeApi api;
  const PluginsFile file;
  const auto plugins = [&](std::vector<const char*> words) {
    words.insert(words.begin(), "-q");
    return run_as(kPlugins, api, std::move(words), "", file.path());
  };
  CHECK(plugins({"list", "-E", "-m"}).out.find("rabbitmq_management\nrabbitmq_prometheus\n") !=
        std::string::npos);
  CHECK(plugins({"set", "rabbitmq_prometheus", "rabbitmq_management"}).code == kExitOk);
  CHECK(file.text() == "[rabbitmq_management,rabbitmq_prometheus].\n");
  CHECK(plugins({"disable", "rabbitmq_prometheus", "--offline"}).code == kExitOk);
  CHECK(plugins({"list", "-E", "-m"}).out == "rabbitmq_management\n");
  CHECK(plugins({"list", "-e", "-m"}).out ==
        "rabbitmq_management\nrabbitmq_management_agent\nrabbitmq_web_dispatch\n");
  CHECK(plugins({"is_enabled", "rabbitmq_prometheus"}).code == kExitUnavailable);
  CHECK(plugins({"enable", "rabbitmq_prometheus"}).code == kExitOk);
  CHECK(plugins({"is_enabled", "rabbitmq_prometheus"}).code == kExitOk);
  CHECK(plugins({"enable", "rabbitmq_delayed_message_exchange"}).code == kExitOk);
  CHECK(plugins({"disable", "rabbitmq_delayed_message_exchange"}).code == kExitOk);
  const Ran missing = plugins({"enable", "rabbitmq_spade"});
  CHECK(missing.code == kExitSoftware);
  CHECK(missing.err.find("rabbitmq_spade not in this version") != std::string::npos);
  CHECK(file.text() == "[rabbitmq_management,rabbitmq_prometheus].\n");
  const Ran absent = plugins({"set", "rabbitmq_sharding"});
  CHECK(absent.code == kExitOk);
  CHECK(absent.err.starts_with("Warning: rabbitmq_sharding is not in this version"));
  api.answer("GET overview", R"({"rabbitmq_version":"3"})");
  CHECK(plugins({"list", "-E"}).out.ends_with("[E ] rabbitmq_sharding 3\n"));
  CHECK(plugins({"is_enabled", "rabbitmq_sharding"}).code == kExitUnavailable);
}

TEST_CASE("each program has its commands") {
  FakeApi api;
  CHECK(run(api, {"enable", "rabbitmq_management"}).code == kExitUsage);
  CHECK(run_as(kPlugins, api, {"list_users"}).code == kExitUsage);
  CHECK(run(api, {"--script-name", "rabbitmq-plugins", "list", "-m"}).code == kExitOk);
  CHECK(run_as("rabbitmq-diagnostics", api, {"help", "ping"})
            .out.starts_with("Usage\n\nrabbitmq-diagnostics "));
}

TEST_CASE("the few expressions that scripts evaluate") {
  FakeApi api;
  api.answer("GET overview", R"({"node":"n@h"})");
  api.answer("GET nodes", R"([{"name":"n@h","running":true},{"name":"m@10.1","running":true},)"
                          R"({"name":"o@h","running":false}])");
  CHECK(run(api, {"eval", "node()."}).out == "n@h\n");
  CHECK(run(api, {"eval", "rabbit_mnesia:cluster_nodes( running )"}).out == "[n@h,'m@10.1']\n");
  CHECK(run(api, {"eval", "rabbit_nodes:reached_target_cluster_size()."}).out == "true\n");
  const char* const login =
      "rabbit_access_control:check_user_pass_login("
      "list_to_binary(\"a b\"), list_to_binary(\"\\\"\")).";
  api.answer("GET whoami", "{}");
  api.answer("GET users/a%20b", R"({"tags":["x","y"]})");
  CHECK(run(api, {"eval", login}).out ==
        "{ok,{user,<<\"a b\">>,[x,y],[{rabbit_auth_backend_internal,none}]}}\n");
  CHECK(api.requests[api.requests.size() - 2].login ==
        std::pair<std::string, std::string>("a b", "\""));
  api.answer("GET whoami", R"({"reason":"Login failed"})", 401);
  CHECK(run(api, {"eval", login}).out.starts_with("{refused,<<\"a b\">>,"));
  CHECK(run(api, {"eval", "init:stop()."}).code == kExitSoftware);
}

TEST_CASE("the parts of a node's memory, the largest first") {
  FakeApi api;
  api.answer("GET overview", R"({"node":"n@h"})");
  api.answer("GET nodes/n%40h/memory",
             R"({"memory":{"a":1000000,"b":3000000,"strategy":"rss","total":{"rss":4000000}}})");
  CHECK(run(api, {"-q", "memory_breakdown", "--unit", "mb"}).out ==
        "b: 3.0000 mb (75%)\na: 1.0000 mb (25%)\n");
  CHECK(run(api, {"memory_breakdown", "--unit", "kb"}).code == kExitUsage);
}

TEST_CASE("feature flags are there or not") {
  FakeApi api;
  api.answer("GET feature-flags", R"([{"name":"user_limits","state":"enabled"}])");
  CHECK(run(api, {"-q", "list_feature_flags"}).out == "name\tstate\nuser_limits\tenabled\n");
  CHECK(run(api, {"enable_feature_flag", "all"}).code == kExitOk);
  CHECK(run(api, {"enable_feature_flag", "user_limits"}).code == kExitOk);
  CHECK(run(api, {"enable_feature_flag", "nope"}).code == kExitUsage);
}

TEST_CASE("a vhost's metadata is changed in part") {
  FakeApi api;
  api.answer("GET whoami", R"({"name":"me"})");
  api.answer("GET permissions/v/me", "{}");
  api.answer("GET vhost-limits/v", "[]");
  api.answer("GET vhosts/v", R"({"description":"old","tags":["a","b"],"tracing":false})");
  api.answer("PUT vhosts/v", "", 204);
  CHECK(run(api, {"update_vhost_metadata", "v", "--description", "new"}).code == kExitOk);
  CHECK(api.changes.back() == R"(PUT vhosts/v {"description":"new","tags":"a,b"})");
  CHECK(run(api, {"set_vhost_tags", "v", "c"}).code == kExitOk);
  CHECK(api.changes.back() == R"(PUT vhosts/v {"description":"old","tags":"c"})");
}

TEST_CASE("an import prints the warnings of the node") {
  FakeApi api;
  api.replies["POST definitions"] = {204, "", "policy 'p': absent nodes"};
  const Ran ran = run(api, {"import_definitions", "-"}, "{}");
  CHECK(ran.code == kExitOk);
  CHECK(ran.err == "Warning: policy 'p': absent nodes\n");
  api.replies["POST definitions"] = {204, ""};
  CHECK(run(api, {"import_definitions", "-"}, "{}").err.empty());
}

TEST_CASE("completions name every command") {
  FakeApi api;
  const std::string bash = run(api, {"completion", "bash"}).out;
  const std::string zsh = run(api, {"completion", "zsh"}).out;
  for (const Command* command : all_commands()) {
    const std::string name(command->name);
    CHECK_MESSAGE(bash.find(name) != std::string::npos, name);
    CHECK_MESSAGE(zsh.find("'" + name + ":") != std::string::npos, name);
  }
  CHECK(run(api, {"completion", "fish"}).code == kExitUsage);
}

}  // namespace ringtail::ctl::tools_test
