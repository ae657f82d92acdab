// The order of a queue that delays, against a plain list: with messages that leave memory and come
// back, or are lost.
#include <doctest/doctest.h>

#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "queue/classic/due_index.h"
#include "queue/classic/queue_state.h"
#include "tests/unit/queue/queue_fixture.h"

namespace schedule_test {

using namespace ringtail::queue;
using test::body_of;
using test::make_message;

namespace {

// What is out of memory lies in a map, as segments would hold it.
class DelayedQueue {
 public:
  explicit DelayedQueue(unsigned seed) : random_(seed), state_(0, Ordering::kByTime) {}

  void step() {
    const auto dice = random_() % 100;
    if (dice < 50) {
      push();
    } else if (dice < 75) {
      take();
    } else if (dice < 85) {
      page_out();
    } else {
      page_in(true);
    }
    look();
  }
  void drain() {
    while (state_.ready() > 0) {
      if (!state_.can_take()) page_in(false);
      take();
    }
    look();
    CHECK(expected_.empty());
    CHECK(state_.ready_bytes() == 0);
  }
  // Another master, which knows how many there are.
  void restart() {
    QueueState& old = state_;
    std::map<std::uint64_t, std::string> on_disk;
    std::uint64_t bytes = 0;
    for (const auto& [due, body] : expected_) {
      on_disk[due.number] = body;
      bytes += body.size();
    }
    old.take_all();
    old.restore_paged(0, on_disk.size(), bytes, on_disk.size());
    push();
    CHECK_FALSE((!on_disk.empty() && state_.can_take()));
    for (const auto& [due, body] : expected_) {
      if (!on_disk.contains(due.number)) continue;
      paged_[due.number] = body;
      state_.found(due.time_ms, due.number, body.size());
    }
    CHECK(state_.found_all() == 0);
    look();
  }

 private:
  void look() {
    REQUIRE(state_.ready() == expected_.size());
    REQUIRE(state_.ready_expiring() == expected_.size());
    REQUIRE(state_.paged() == expected_.size() - state_.here());
  }
  void push() {
    const Due due{random_() % 500, state_.next_number()};
    const std::string body = std::to_string(due.number);
    state_.push(make_message(body), Terms::expiring_at(due.time_ms), 0);
    expected_[due] = body;
  }
  void take() {
    if (!state_.can_take()) return;
    const auto first = expected_.begin();
    REQUIRE(state_.front_terms().expires_at_ms() == first->first.time_ms);
    REQUIRE(state_.front().position() == first->first.number);
    Terms terms;
    const Entry entry = state_.take(terms);
    REQUIRE(entry.position() == first->first.number);
    REQUIRE(body_of(entry.message()) == first->second);
    paged_.erase(first->first.number);
    expected_.erase(first);
  }
  HeadLimit limit() { return {1 + random_() % 100, 1 + random_() % 20'000}; }
  void page_out() {
    const std::uint64_t written = random_() % state_.next_number();
    EntryFifo out = state_.page_out_late(limit(), written, 1 + random_() % 100);
    while (!out.empty()) {
      const Entry entry = out.pop();
      REQUIRE(entry.position() <= written);
      paged_[entry.position()] = body_of(entry.message());
    }
  }
  void page_in(bool few) {
    const std::vector<std::uint64_t> numbers =
        state_.wanted(few ? limit() : HeadLimit{100, SIZE_MAX});
    if (numbers.empty()) return;
    std::vector<Entry> entries;
    for (const std::uint64_t number : numbers) {
      REQUIRE(paged_.contains(number));
      entries.emplace_back(make_message(paged_[number]), number);
    }
    if (random_() % 2 == 0) push();  // meanwhile
    state_.page_in_head(entries);
  }

  std::minstd_rand random_;
  QueueState state_;
  std::map<Due, std::string> expected_;
  std::map<std::uint64_t, std::string> paged_;
};

}  // namespace

TEST_CASE("due index: is a sorted set") {
  std::minstd_rand random(7);
  DueIndex index;
  std::set<Due> expected;
  for (int step = 0; step < 60'000; ++step) {
    const auto dice = random() % 100;
    const bool grows = step < 30'000;
    if (step % 1000 == 0) {
      std::vector<Due> some;
      for (int at = 0; at < 700; ++at) {
        const Due due{random() % 1000 * 1'000'003, random()};
        if (expected.insert(due).second) some.push_back(due);
      }
      index.add_all(some);
      CHECK(some.empty());
    }
    if (dice < (grows ? 70U : 20U)) {
      // Large values too: they have to keep their order.
      const Due due{random() % 1000 * 1'000'003, (std::uint64_t{1} << (random() % 50)) + random()};
      if (expected.insert(due).second) index.add(due);
    } else if (dice < 90 && !expected.empty()) {
      REQUIRE(index.first() == *expected.begin());
      index.drop_first();
      expected.erase(expected.begin());
    } else if (!expected.empty()) {
      const auto any = expected.lower_bound({random() % 1000 * 1'000'003, 0});
      if (any == expected.end()) continue;
      REQUIRE(index.remove(*any));
      REQUIRE_FALSE(index.remove(*any));
      expected.erase(any);
    }
    REQUIRE(index.size() == expected.size());
    if (step % 5000 != 0 || expected.size() < 100) continue;
    const Due hundredth = *std::next(expected.begin(), 99);
    CHECK(index.behind_first({99, SIZE_MAX}) == hundredth);
    std::vector<Due> rest;
    index.visit_from(hundredth, [&](Due due) {
      rest.push_back(due);
      return true;
    });
    CHECK(rest == std::vector<Due>(std::next(expected.begin(), 99), expected.end()));
  }
  CHECK(index.behind_first({expected.size(), SIZE_MAX}) == kDueNever);
}

TEST_CASE("schedule: order, terms and counts, whatever is out of memory") {
  for (unsigned seed = 1; seed <= 100; ++seed) {
    CAPTURE(seed);
    DelayedQueue queue(seed);
    for (int step = 0; step < 1000; ++step) queue.step();
    queue.restart();
    for (int step = 0; step < 1000; ++step) queue.step();
    queue.drain();
  }
}

// Their average says nothing of those that are due next.
TEST_CASE("schedule: large messages leave memory though many small ones wait") {
  constexpr std::uint64_t kBody = 100'000;
  constexpr HeadLimit kKeep{1000, 10 * kBody};
  QueueState state(0, Ordering::kByTime);
  const std::string large(kBody, 'x');
  for (std::uint64_t number = 1; number <= 3000; ++number) {
    const bool is_large = number % 30 == 0;
    state.push(make_message(is_large ? large : ""),
               Terms::expiring_at(is_large ? number : 10'000 + number), 0);
  }
  CHECK(state.is_long(kKeep));
  CHECK(state.page_out_late(kKeep, 3000, 3000).size() > 2980);
  CHECK_FALSE(state.is_long(kKeep));
  CHECK(state.wanted(kKeep).empty());
  Terms terms;
  while (state.can_take()) state.take(terms);
  const std::size_t wanted = state.wanted(kKeep).size();
  CHECK(wanted > 5);
  CHECK(wanted < 20);
}

TEST_CASE("schedule: what does not come back is given up") {
  QueueState state(0, Ordering::kByTime);
  for (std::uint64_t number = 1; number <= 10; ++number) {
    state.push(make_message("abc"), Terms::expiring_at(100 - number), 0);
  }
  REQUIRE(state.page_out_late({}, 10, 100).size() == 10);
  REQUIRE(state.wanted({100, SIZE_MAX}).size() == 10);
  std::vector<Entry> entries;
  entries.emplace_back(make_message("abc"), 4);
  state.page_in_head(entries);
  CHECK(state.ready() == 1);
  CHECK(state.paged() == 0);
  Terms terms;
  CHECK(state.take(terms).position() == 4);
  CHECK(terms.expires_at_ms() == 96);
  CHECK(state.ready_bytes() == 0);
}

}  // namespace schedule_test
