#include <doctest/doctest.h>

#include <memory>
#include <string>

#include "queue/store/sync_slots.h"
#include "tests/unit/queue/manual_time.h"

namespace store_sync_slots_test {

using ringtail::queue::store::SyncSlots;

namespace {

struct Slots {
  std::unique_ptr<SyncSlots::Request> request(char name) {
    return std::make_unique<SyncSlots::Request>(slots, [this, name] { granted += name; });
  }
  void pass(std::uint64_t ms) {
    time.pass(ms, [] {});
  }

  ringtail::queue::test::ManualTime time;
  SyncSlots slots{time, 2};
  std::string granted;
};

}  // namespace

TEST_CASE_FIXTURE(Slots, "sync slots: are limited, and granted in the order of the requests") {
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

TEST_CASE_FIXTURE(Slots, "sync slots: an idle holder loses its slot only while others wait") {
  auto a = request('a');
  auto b = request('b');
  auto c = request('c');
  REQUIRE(a->acquire());
  REQUIRE(b->acquire());
  pass(10 * SyncSlots::kIdleMs);
  CHECK(a->acquire());
  b->renew();
  CHECK_FALSE(c->acquire());
  pass(SyncSlots::kIdleMs / 2);
  CHECK(granted == "c");
  CHECK(b->acquire());
  CHECK_FALSE(a->acquire());
  for (int i = 0; i < 5; ++i) {
    b->renew();
    c->renew();
    pass(SyncSlots::kIdleMs / 2);
  }
  CHECK(granted == "c");
  pass(SyncSlots::kIdleMs);
  CHECK(granted == "ca");
}

}  // namespace store_sync_slots_test
