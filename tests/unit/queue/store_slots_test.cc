#include <doctest/doctest.h>

#include <memory>
#include <string>

#include "queue/store/slots.h"
#include "tests/unit/queue/manual_time.h"

namespace store_slots_test {

using ringtail::queue::store::Slots;

namespace {

struct TwoSlots {
  std::unique_ptr<Slots::Request> request(char name) {
    return std::make_unique<Slots::Request>(slots, [this, name] { granted += name; });
  }
  void pass(std::uint64_t ms) {
    time.pass(ms, [] {});
  }

  ringtail::queue::test::ManualTime time;
  Slots slots{time, 2};
  std::string granted;
};

}  // namespace

TEST_CASE_FIXTURE(TwoSlots, "slots: are limited, and granted in the order of the requests") {
  auto a = request('a');
  auto b = request('b');
  auto c = request('c');
  auto d = request('d');
  auto e = request('e');
  CHECK(a->acquire());
  CHECK(b->acquire());
  CHECK_FALSE(c->acquire());
  CHECK_FALSE(d->acquire());
  CHECK_FALSE(e->acquire());
  CHECK_FALSE(c->acquire());
  d.reset();
  CHECK(granted.empty());
  a.reset();
  CHECK(granted == "c");
  CHECK(c->acquire());
  CHECK_FALSE(e->acquire());
  b.reset();
  CHECK(granted == "ce");
  CHECK(time.running() == 0);
}

TEST_CASE_FIXTURE(TwoSlots, "slots: an idle holder loses its slot only while others wait") {
  auto a = request('a');
  auto b = request('b');
  auto c = request('c');
  REQUIRE(a->acquire());
  REQUIRE(b->acquire());
  pass(10 * Slots::kIdleMs);
  CHECK(a->acquire());
  b->renew();
  CHECK_FALSE(c->acquire());
  pass(Slots::kIdleMs / 2);
  CHECK(granted == "c");
  CHECK(b->acquire());
  CHECK_FALSE(a->acquire());
  for (int i = 0; i < 5; ++i) {
    b->renew();
    c->renew();
    pass(Slots::kIdleMs / 2);
  }
  CHECK(granted == "c");
  pass(Slots::kIdleMs);
  CHECK(granted == "ca");
}

}  // namespace store_slots_test
