// Messages leave from anywhere in a queue, and the others keep their order and their expiry times.
#include <doctest/doctest.h>

#include <map>
#include <random>

#include "queue/classic/queue_state.h"
#include "tests/unit/queue/queue_fixture.h"

namespace ringtail::queue::test {
namespace {

TEST_CASE("removing by number leaves exactly the other messages, with their terms") {
  for (std::uint32_t seed = 1; seed <= 200; ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random(seed);
    const auto levels = static_cast<std::uint8_t>(seed % 3);
    QueueState state(levels);
    std::map<Position, Terms> expected;
    for (int step = 0; step < 120; ++step) {
      state.restore_next(state.next_number() + (random() % 4 == 0 ? random() % 5 : 0));
      const Terms terms = random() % 5 == 0 ? Terms() : Terms::expiring_at(1 + random() % 2);
      const auto priority = static_cast<std::uint8_t>(random() % 3);
      expected[state.push(make_message("abc"), terms, priority)] = terms;
      if (step == 60) state.begin_tail(0, {5, UINT64_MAX});
      if (random() % 16 == 0) {
        Terms taken;
        Entry entry = state.take(taken);
        state.put_back(std::move(entry), taken, true);
      }
      if (random() % 8 != 0) continue;
      store::RangeSet numbers;
      const std::uint64_t first = 1 + random() % state.next_number();
      const std::uint64_t last = first + random() % 6;
      numbers.add(first, last);
      const std::size_t removed = state.remove_resident(numbers, last).size();
      REQUIRE(removed == std::erase_if(expected, [&numbers](const auto& one) {
                return numbers.contains(store::number_of(one.first));
              }));
    }
    REQUIRE(state.ready() == expected.size());
    CHECK(state.ready_bytes() == 3 * expected.size());
    for (const auto& [position, terms] : expected) {
      Terms taken;
      REQUIRE(state.take(taken).position() == position);
      REQUIRE(taken == terms);
    }
    CHECK(state.ready_expiring() == 0);
  }
}

TEST_CASE("a run of expiries that is split between two positions does not affect later messages") {
  Expiries head;
  head.pushed(1, 0, Terms::expiring_at(10));
  head.pushed(5, 1, Terms::expiring_at(10));
  head.split_from(5);
  head.pushed(5, 1, Terms::expiring_at(10));
  head.pushed(7, 5, Terms::expiring_at(99));
  head.popped(1);
  head.popped(5);
  CHECK(head.of_front(7) == Terms::expiring_at(99));
}

}  // namespace
}  // namespace ringtail::queue::test
