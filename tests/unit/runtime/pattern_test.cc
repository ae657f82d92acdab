#include "broker/runtime/text/pattern.h"

#include <doctest/doctest.h>

#include <string>

namespace pattern_test {

using ringtail::runtime::Code;
using ringtail::runtime::Pattern;

namespace {

bool matches(std::string_view pattern, std::string_view subject) {
  return Pattern::compile(pattern).value().matches(subject);
}

}  // namespace

TEST_CASE("a pattern is found anywhere unless it is anchored") {
  CHECK(matches("q", "a queue"));
  CHECK_FALSE(matches("^q", "a queue"));
  CHECK(matches(".*", ""));
  CHECK(matches("", "anything"));
  CHECK_FALSE(matches("^$", "anything"));
  CHECK(matches("^(amq\\.|log)", "amq.topic"));
  CHECK_FALSE(matches("^q$", "q\n"));
}

TEST_CASE("what is no pattern is refused by name and place") {
  const auto refused = Pattern::compile("a(b");
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.status().code() == Code::kInvalid);
  CHECK(refused.status().text().find("'a(b' is not a regular expression") == 0);
}

TEST_CASE("a pattern that would take for ever matches nothing, soon") {
  CHECK_FALSE(matches("^(a+)+$", std::string(64, 'a') + "b"));
}

TEST_CASE("a pattern has the syntax of RabbitMQ's PCRE") {
  CHECK(matches(R"(^[\w-.]+$)", "a-b.c"));
  CHECK(matches(R"(^[\d-_a-z]+$)", "a-b"));
  CHECK(matches(R"(^[a-c.-\d]+$)", "b-1"));
  CHECK_FALSE(matches(R"(^[\w-.]+$)", "a,b"));
  CHECK(matches(R"(^\my\\\y$)", "my\\y"));
  CHECK(matches(R"(^\w+$)", "n\xC2\xBA"));
  CHECK_FALSE(Pattern::compile("[z-a]").ok());
  CHECK_FALSE(Pattern::compile(R"([\w-.])", Pattern::Dialect::kStrict).ok());
}

TEST_CASE("a match is found behind a branch that backtracks") {
  const char* const costly = R"(^(\w+\.?)+\.tmp$|^orders)";
  const std::string name = "orders.europe.created.version1";
  CHECK(matches(costly, name));
  CHECK(matches(R"(^(?!([a-z]+[._-]?)*\.tmp$))", "billing.invoices.paid"));
  CHECK(matches("^(?!.*.*.*tmp).*", std::string(120, 'q')));
  CHECK_FALSE(Pattern::compile(costly, Pattern::Dialect::kStrict).value().matches(name));
}

}  // namespace pattern_test
