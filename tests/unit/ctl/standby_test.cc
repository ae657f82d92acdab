// The commands for a standby, in states that real sites pass too quickly or reach too slowly.
#include <doctest/doctest.h>

#include <deque>
#include <string>
#include <vector>

#include "tests/unit/ctl/fake_api.h"

namespace ringtail::ctl::standby_test {

namespace {

// A standby that follows, with `changes` to its status.
Reply status_with(const char* changes) {
  Json status = Json::parse(R"({"vhost":"/","state":"standby","generation":1,"peer":"east",
    "uris":["amqps://east"],"complete_up_to_ms":1700000000250,"lag_ms":1500,"queues":7,
    "queues_behind":2,"exempt_count":0,"exempt":[],"not_covered":["MQTT is not copied."],
    "error":"","halt":"","replacing":false,"switch_requested":false,"switch_error":""})");
  status.update(Json::parse(changes));
  return {200, status.dump()};
}

// Accepts every change, and answers each GET with the next status. The last one stays.
class Site final : public Api {
 public:
  Site(std::initializer_list<Reply> statuses) : statuses_(statuses) {}

  runtime::Result<Reply> call(const Request& request) override {
    if (request.method != "GET") {
      changes.push_back(request.method + " " + request.path + " " + request.body.value_or(""));
      return Reply{204, ""};
    }
    Reply reply = statuses_.front();
    if (statuses_.size() > 1) statuses_.pop_front();
    return reply;
  }
  bool connects(const std::string&, std::uint16_t) override { return true; }
  bool pause() override { return ++pauses_ < 100; }
  std::string where() const override { return "http://west:15672"; }

  std::vector<std::string> changes;

 private:
  std::deque<Reply> statuses_;
  int pauses_ = 0;
};

bool has(const std::string& text, const char* part) { return text.find(part) != std::string::npos; }

}  // namespace

TEST_CASE("standby_status shows the time, its age and every gap, without control characters") {
  Site site{status_with(R"({"exempt_count":3,"exempt":["a\u001b"],"error":"slow\nNext: no"})")};
  const std::string out = run(site, {"standby_status", "-p", "/"}).out;
  CHECK(has(out, "is standby at this site (generation 1)\nOther site: east\n"));
  CHECK(has(out, "complete up to 2023-11-14T22:13:20.250Z (1.5 s ago)\nQueues: 7, of which 2 "));
  CHECK(has(out, "' and 2 more\nNot covered: MQTT is not copied.\nError: slow"));
  CHECK(!has(out, "\x1b"));
  CHECK(!has(out, "\nNext"));
}

TEST_CASE("a forced promotion says what may be missing, and needs a yes") {
  const Reply standby = status_with(R"({"lag_ms":7500000,"exempt_count":1,"exempt":["q"]})");
  for (const char* answer : {"", "\n", "y\n", "no\n"}) {
    Site site{standby};
    const Ran ran = run(site, {"promote_standby", "--force"}, answer);
    CHECK(ran.code == kExitUsage);
    CHECK(site.changes.empty());
    for (const char* risk : {"22:13:20.250Z (2 h 5 min ago)", "older messages too: 'q'", "MQTT",
                             "redelivered", "both serve clients"}) {
      CHECK_MESSAGE(has(ran.err, risk), risk);
    }
  }
  Site site{status_with(R"({"complete_up_to_ms":null,"lag_ms":null})"),
            status_with(R"({"state":"promoting"})"), status_with(R"({"state":"primary"})")};
  const Ran ran = run(site, {"promote_standby", "--force"}, "yes\n");
  CHECK(ran.code == kExitOk);
  CHECK(has(ran.err, "has not caught up yet"));
  CHECK(site.changes == std::vector<std::string>{R"(POST standby/%2F/promote {"force":true})"});
}

TEST_CASE("a planned switch is awaited through failed polls, until it succeeds or is abandoned") {
  const Reply asked = status_with(R"({"switch_requested":true,"error":"the link is down"})");
  Site switched{asked, {503, ""}, status_with(R"({"state":"primary"})")};
  CHECK(run(switched, {"promote_standby"}).code == kExitOk);
  Site abandoned{asked, status_with(R"({"switch_error":"too slow"})")};
  const Ran ran = run(abandoned, {"promote_standby"});
  CHECK(ran.code == kExitUnavailable);
  CHECK(has(ran.err, "abandoned: too slow"));
  Site stuck{asked};
  const Ran late = run(stuck, {"promote_standby"});
  CHECK(late.code == kExitTimeout);
  CHECK(has(late.err, "the link is down"));
}

TEST_CASE("start_standby outlasts a brief error, and does not succeed without an answer") {
  Site second_uri_works{status_with(R"({"error":"refused"})"), status_with("{}")};
  const Ran ran = run(second_uri_works, {"start_standby", "-"}, "amqps://a\nAMQPS://b\n");
  CHECK(ran.code == kExitOk);
  CHECK(ran.err.empty());
  CHECK(second_uri_works.changes.at(0) == R"(PUT standby/%2F {"uris":["amqps://a","AMQPS://b"]})");
  Site silent{status_with(R"({"peer":"","complete_up_to_ms":null})")};
  CHECK(run(silent, {"start_standby", "amqps://a"}).code == kExitTimeout);
  CHECK(!has(run(silent, {"start_standby", "--force", "admin:secret@east"}).err, "secret@east\n"));
}

TEST_CASE("nothing is replaced or forced at a site where that does not apply") {
  Site following{status_with("{}")};
  CHECK(run(following, {"resume_standby", "--replace", "--yes"}).code == kExitData);
  CHECK(run(following, {"promote_standby", "--yes"}).code == kExitUsage);
  CHECK(following.changes.empty());
  Site primary{status_with(R"({"state":"primary"})")};
  CHECK(run(primary, {"promote_standby", "--force", "--yes"}).code == kExitData);
  CHECK(primary.changes.empty());
}

}  // namespace ringtail::ctl::standby_test
