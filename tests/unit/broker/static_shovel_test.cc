#include "broker/shovel/static_shovel.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>

#include "broker/config_check.h"

namespace ringtail::broker::static_shovel_test {

namespace {

// The source, on line 1, is the local queue "a". `settings` begin on line 2.
runtime::ErlangTerm shovel_with(const std::string& settings) {
  auto term = runtime::parse_erlang_file(R"([{source, [{uris, ["amqp://"]}, {queue, <<"a">>}]},)"
                                         "\n" +
                                         settings + "].");
  REQUIRE_MESSAGE(term.ok(), term.status().text());
  return std::move(term).value();
}

std::string fault_of(const std::string& settings) {
  return parse_static_shovel(shovel_with(settings)).status().text();
}

std::string destination(const std::string& uri, const std::string& fields) {
  return "{destination, [{uris, [\"" + uri + "\"]}, {publish_fields, [" + fields + "]}]}";
}

}  // namespace

TEST_CASE("an error of a static shovel names the line and the setting as written") {
  const std::string remote = destination("amqp://far", "");
  CHECK(fault_of(remote) == "");
  CHECK(fault_of("{ack_mode, no_ack}").starts_with("line 1: destination.uris is required"));
  CHECK(fault_of("{destination, []}").starts_with("line 2: destination.uris is required"));
  CHECK(fault_of(remote + ",\n{ack_mode, on_foo}") ==
        "line 3: ack_mode is \"on_foo\"; it must be one of on_confirm, on_publish, no_ack");
  CHECK(fault_of(remote + ",\n{prefetch_count, many}").starts_with("line 3: prefetch_count is"));
  const std::string uri = fault_of(destination("http://u:secret@far", ""));
  CHECK(uri.starts_with("line 2: destination.uris: "));
  CHECK(uri.find("secret") == std::string::npos);
}

TEST_CASE("a static shovel from a queue to itself is refused") {
  const std::string to_a = R"({exchange, <<>>}, {routing_key, <<"a">>})";
  for (const std::string& fields : {to_a, std::string()}) {
    CHECK(fault_of(destination("amqp://", fields))
              .starts_with("line 2: queue 'a' is both source and destination"));
    CHECK(fault_of(destination("amqp:///other", fields)) == "");
    CHECK(fault_of(destination("amqp://far", fields)) == "");
  }
  CHECK(fault_of(destination("amqp://", R"({exchange, <<>>}, {routing_key, <<"b">>})")) == "");
  CHECK(fault_of(destination("amqp://", R"({exchange, <<"x">>}, {routing_key, <<"a">>})")) == "");
}

TEST_CASE("only an invalid static shovel in a named file stops the start") {
  runtime::Config config;
  config.advanced_config_file = "f";
  config.static_shovels.push_back({"s", shovel_with("{destination, []}")});
  runtime::Config named = config;
  named.advanced_config_is_named = true;
  CHECK(check_settings(named).text().starts_with("the static shovel 's' is refused: f line 2"));
  SUBCASE("invalid, in a found file") { config.advanced_config_is_named = false; }
  SUBCASE("unsupported, in a named file") {
    config.advanced_config_is_named = true;
    config.static_shovels[0].terms = shovel_with("{destination, [{protocol, amqp10}]}");
  }
  CHECK(check_settings(config).ok());
  CHECK(config.static_shovels.empty());
  REQUIRE(config.warnings.size() == 1);
  CHECK(config.warnings[0].starts_with("the static shovel 's' does not run: f line 2"));
}

}  // namespace ringtail::broker::static_shovel_test
