#include <doctest/doctest.h>

#include <deque>
#include <set>
#include <utility>
#include <vector>

#include "broker/runtime/sim/sim_world.h"
#include "queue/classic/queue_state.h"
#include "queue/store/message_codec.h"
#include "tests/unit/queue/queue_fixture.h"

namespace ringtail::queue::weighted_order_test {
namespace {

struct TwoPriorities {
  Position take() {
    if (!returned.empty()) return returned.extract(returned.begin()).value();
    const bool normal_is_due = streak >= 2 && !normal.empty() && !high.empty() &&
                               store::number_of(normal.front()) < store::number_of(high.front());
    std::deque<Position>& line = high.empty() || normal_is_due ? normal : high;
    streak = &line == &high ? streak + 1 : 0;
    const Position position = line.front();
    line.pop_front();
    return position;
  }

  std::deque<Position> high;
  std::deque<Position> normal;
  std::set<Position> returned;
  unsigned streak = 0;
};

TEST_CASE("a weighted queue delivers two high priorities for each older normal one") {
  for (unsigned seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    runtime::SimRng random(seed);
    QueueState state(1, Ordering::kWeighted);
    TwoPriorities model;
    std::vector<Entry> held;
    for (int step = 0; step < 500; ++step) {
      const std::uint64_t choice = random.below(20);
      if (choice < 9) {
        const bool high = random.below(8) < seed % 8;
        (high ? model.high : model.normal)
            .push_back(state.push(test::make_message("m"), Terms(), high ? 1 : 0));
      } else if (choice == 9 && !held.empty()) {
        model.returned.insert(held.back().position());
        state.put_back(std::move(held.back()), Terms(), true);
        held.pop_back();
      } else if (state.ready() > 0) {
        Terms terms;
        const Position front = state.front().position();
        REQUIRE(held.emplace_back(state.take(terms)).position() == front);
        REQUIRE(front == model.take());
      }
    }
  }
}

TEST_CASE("a weighted queue waits for a normal message that is paged out") {
  QueueState state(1, Ordering::kWeighted);
  state.restore_next(2);
  state.restore_paged(1, 1, 1, 0);
  for (int count = 0; count < 3; ++count) state.push(test::make_message("h"), Terms(), 1);
  Terms terms;
  state.take(terms);
  state.take(terms);
  CHECK(!state.can_take());
  state.page_in(test::make_message("n"), store::position_at(1, 1), Terms(), false);
  CHECK(state.take(terms).position() == store::position_at(1, 1));
  CHECK(state.take(terms).position() == store::position_at(0, 4));
}

}  // namespace
}  // namespace ringtail::queue::weighted_order_test
