// Which node a command goes to: --url, --node and RINGTAILCTL_URL.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/unit/ctl/fake_api.h"
#include "tools/ctl/named_node.h"
#include "tools/ctl/url.h"

namespace ringtail::ctl::node_test {

namespace {

std::string refusal(const std::string& text) {
  const auto url = parse_url(text);
  return url.ok() ? "accepted" : url.status().text();
}

// "user:password@host:port" of a command line with these options, on the machine called "own".
std::string asked(const std::string& preset, std::vector<const char*> options) {
  options.insert(options.begin(), "ringtailctl");
  const auto line = parse_command_line(static_cast<int>(options.size()), options.data());
  REQUIRE(line.ok());
  const auto url = url_of(line.value(), preset, "own");
  if (!url.ok()) return url.status().text();
  const Url& to = url.value();
  return to.user + ":" + to.password + "@" + to.host + ":" + std::to_string(to.port);
}

}  // namespace

TEST_CASE("URLs") {
  const Url full = parse_url("http://a%40b:p:w%2F@node.example:81/prefix/").value();
  CHECK(full.user == "a@b");
  CHECK(full.password == "p:w/");
  CHECK(full.host == "node.example");
  CHECK(full.port == 81);
  CHECK(full.prefix == "/prefix");
  CHECK(parse_url("http://[::1]:9").value().host == "::1");
  CHECK(parse_url("[::1]").value().port == 15672);
  const Url tls = parse_url("https://a:b@h").value();
  CHECK((tls.tls && tls.host == "h" && tls.port == 15671));
  CHECK(parse_url("https://h:5").value().port == 5);
  CHECK(refusal("ftp://h") == "the URL 'ftp://h': only http:// and https:// are supported");
  CHECK(refusal("http://h:0") ==
        "the URL 'http://h:0': the port has to be a number from 1 to 65535");
  CHECK(refusal("h:x") != "accepted");
  CHECK(refusal("h:70000") != "accepted");
  CHECK(refusal("::1") == "the URL '::1': an IPv6 address must be in brackets, [::1]");
  CHECK(refusal("http://") == "the URL 'http://': the host is missing");
}

TEST_CASE("the node that is asked") {
  CHECK(asked("", {}) == "guest:guest@127.0.0.1:15672");
  CHECK(asked("", {"-u", "h"}) == "guest:guest@h:15672");
  CHECK(asked("", {"-u", "h:1"}) == "guest:guest@h:1");
  CHECK(asked("", {"-u", "a:b@h"}) == "a:b@h:15672");
  CHECK(asked("", {"-n", "n@127.0.1.3"}) == "guest:guest@127.0.1.3:15672");
  CHECK(asked("", {"-n", "n@::1"}) == "guest:guest@::1:15672");
  for (const char* here : {"n", "n@own", "n@own.example"}) {
    CHECK(asked("", {"-n", here}) == "guest:guest@127.0.0.1:15672");
  }
  CHECK(asked("a:b@h:1", {}) == "a:b@h:1");
  CHECK(asked("a:b@h:1", {"-n", "n@other"}) == "a:b@other:1");
  CHECK(asked("a:b@h:1", {"-n", "n@own"}) == "a:b@h:1");
  CHECK(asked("a:b@h:1", {"-n", "n@other", "-u", "third"}) == "guest:guest@third:15672");
  CHECK(asked("h:x", {}).starts_with("the URL 'h:x': "));
}

TEST_CASE("another node than the one that is named does nothing") {
  FakeApi api;
  api.answer("GET app", R"({"node":"a@h","state":"running"})");
  api.answer("DELETE vhosts/v", "", 204);
  NamedNode other(api, "b@h");
  const Ran refused = run(other, {"-q", "delete_vhost", "v"});
  CHECK(refused.code == kExitUsage);
  CHECK(refused.err ==
        "Error:\nthe node at http://there:15672 is a@h, not b@h: name that one, or use --url\n");
  CHECK(run(other, {"await_startup"}).code == kExitUsage);
  CHECK(run(other, {"await_online_nodes", "1"}).code == kExitUsage);
  CHECK(api.changes.empty());
  for (const char* name : {"a@h", "a"}) {
    NamedNode named(api, name);
    CHECK(run(named, {"delete_vhost", "v"}).code == kExitOk);
  }
  CHECK(api.changes.size() == 2);
}

TEST_CASE("a node is asked for its name once, and one of RabbitMQ's too") {
  FakeApi api;
  api.answer("GET overview", R"({"node":"a@h"})");
  api.answer("DELETE vhosts/v", "", 204);
  NamedNode named(api, "a@h");
  CHECK(run(named, {"delete_vhost", "v"}).code == kExitOk);
  CHECK(run(named, {"delete_vhost", "v"}).code == kExitOk);
  CHECK(api.requests.size() == 6);  // two for the name; each command counts messages, then deletes
  NamedNode nameless(api, "a@h");
  api.answer("GET overview", "a web page");
  CHECK(run(nameless, {"delete_vhost", "v"}).code == kExitUsage);
  api.replies.erase("GET overview");
  CHECK(run(nameless, {"delete_vhost", "v"}).code == kExitUsage);
  api.answer("GET overview", R"({"reason":"Login failed"})", 401);
  CHECK(run(nameless, {"delete_vhost", "v"}).code == kExitUnavailable);
  CHECK(api.changes.size() == 2);
}

}  // namespace ringtail::ctl::node_test
