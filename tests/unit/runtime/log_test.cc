// The log's levels and the form of its lines.
#include "broker/runtime/log/log.h"

#include <doctest/doctest.h>

#include <ctime>
#include <regex>
#include <string>

#include "broker/runtime/log/log_output.h"
#include "tests/unit/runtime/captured_stderr.h"

namespace log_test {

using namespace ringtail::runtime;

using ringtail::test::Captured;

TEST_CASE("log: levels by name") {
  CHECK(parse_log_level("debug").value() == LogLevel::kDebug);
  CHECK(parse_log_level("info").value() == LogLevel::kInfo);
  CHECK(parse_log_level("warning").value() == LogLevel::kWarning);
  CHECK(parse_log_level("error").value() == LogLevel::kError);
  CHECK(parse_log_level("critical").value() == LogLevel::kError);
  CHECK(parse_log_level("none").value() == LogLevel::kNone);
  CHECK(parse_log_level("loud").status().code() == Code::kInvalid);
  CHECK(parse_log_level("loud").status().text().find("'loud'") != std::string::npos);
}

TEST_CASE("log: a line has time, level, component and text") {
  set_log_level(LogLevel::kInfo);
  Captured captured;
  log(LogLevel::kInfo, "listener", "AMQP on {}:{}", "127.0.0.1", 5672);
  log(LogLevel::kDebug, "listener", "not seen");
  log(LogLevel::kWarning, "net", "100 % {{}}");
  const std::regex lines(
      R"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3} \[info\] \[listener\] AMQP on 127\.0\.0\.1:5672\n)"
      R"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3} \[warning\] \[net\] 100 % \{\}\n)");
  const std::string text = captured.text();
  CHECK_MESSAGE(std::regex_match(text, lines), text);
}

TEST_CASE("log: nothing is said at level none") {
  set_log_level(LogLevel::kNone);
  Captured captured;
  log(LogLevel::kError, "node", "lost");
  CHECK(captured.text().empty());
  CHECK_FALSE(log_enabled(LogLevel::kError));
  CHECK_FALSE(log_enabled(LogLevel::kNone));
  set_log_level(LogLevel::kInfo);
  CHECK(log_enabled(LogLevel::kError));
  CHECK_FALSE(log_enabled(LogLevel::kDebug));
}

TEST_CASE("log: the last lines are kept, each of a bounded size and in UTF-8") {
  set_log_level(LogLevel::kInfo);
  const Captured captured;
  for (std::size_t i = 0; i <= kLogLinesKept; ++i) log(LogLevel::kInfo, "node", "{}", i);
  const LogTail all = log_tail(0, 2 * kLogLinesKept);
  REQUIRE(all.lines.size() == kLogLinesKept);
  CHECK(all.lines.front().ends_with("] 1"));
  CHECK(log_tail(all.next + 1, 5).lines.empty());
  log_line(LogLevel::kInfo, "node", std::string(3 * kLogTextMax, 'x'));
  log_line(LogLevel::kInfo, "node", "\xc0\x8a \xed\xa0\x80 \xe2\x82");
  const LogTail last = log_tail(all.next, 5);
  REQUIRE(last.lines.size() == 2);
  CHECK(last.lines[0].size() < kLogTextMax + 50);
  CHECK(last.lines[1].ends_with(R"(] \xc0\x8a \xed\xa0\x80 \xe2\x82)"));
}

TEST_CASE("log: when a file is rotated next") {
  const auto in_february = [](int day, int hour, int minute) {
    std::tm parts{};
    strptime(fmt::format("2024-02 {}:{}", hour, minute).c_str(), "%Y-%m %H:%M", &parts);
    parts.tm_mday = day;
    parts.tm_isdst = -1;
    return std::mktime(&parts);
  };
  const auto next = [&](const char* text) {
    return LogSchedule::parse(text).value().next_after(in_february(7, 12, 30));  // a Wednesday
  };
  CHECK(next("$H45") == in_february(7, 12, 45));
  CHECK(next("$D0") == in_february(8, 0, 0));
  CHECK(next("$D12H30") == in_february(8, 12, 30));
  CHECK(next("$W0D23") == in_february(11, 23, 0));
  CHECK(next("$M9") == in_february(9, 0, 0));
  CHECK(next("$MLD6") == in_february(29, 6, 0));
  CHECK(next("$M31") == in_february(29, 0, 0));
  for (const char* wrong : {"$", "D0", "$D", "$D24", "$W7", "$M0", "$H60", "$M1W1", "$D0 "}) {
    CHECK_MESSAGE(!LogSchedule::parse(wrong), wrong);
  }
}

}  // namespace log_test
