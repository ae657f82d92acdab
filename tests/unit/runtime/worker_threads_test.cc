#include "broker/runtime/os/worker_threads.h"

#include <doctest/doctest.h>

#include <atomic>
#include <future>
#include <latch>
#include <numeric>
#include <string>
#include <vector>

#include "broker/runtime/log/log_writer.h"

namespace ringtail::runtime::worker_threads_test {

TEST_CASE("worker threads: a lane keeps its order, and a blocked one holds up no other") {
  static auto* const threads = new WorkerThreads(3);
  std::promise<void> release;
  std::promise<void> other;
  std::promise<void> last;
  std::vector<int> order;
  threads->submit("a", false, [blocked = release.get_future().share()] { blocked.wait(); });
  for (int job = 0; job < 500; ++job)
    threads->submit("a", false, [&, job] { order.push_back(job); });
  threads->submit("a", false, [&] { last.set_value(); });
  threads->submit("b", false, [&] { other.set_value(); });
  other.get_future().wait();
  CHECK(order.empty());
  release.set_value();
  last.get_future().wait();
  std::vector<int> expected(500);
  std::iota(expected.begin(), expected.end(), 0);
  CHECK(order == expected);
}

TEST_CASE("worker threads: an urgent lane goes first") {
  static auto* const threads = new WorkerThreads(1);
  std::promise<void> release;
  std::promise<void> last;
  std::string order;
  threads->submit("first", true, [blocked = release.get_future().share()] { blocked.wait(); });
  threads->submit("a", false, [&] { order += 'a'; });
  threads->submit("b", true, [&] { order += 'b'; });
  threads->submit("c", false, [&] { last.set_value(); });
  release.set_value();
  last.get_future().wait();
  CHECK(order == "ba");
}

TEST_CASE("worker threads: jobs without a lane run side by side, on threads started for them") {
  constexpr int kThreads = 8;
  static auto* const threads = new WorkerThreads(kThreads);
  static std::latch all_run(kThreads);
  static std::atomic<int> running = 0;
  std::promise<int> seen;
  for (int job = 0; job < kThreads; ++job) {
    threads->submit([&seen, job] {
      ++running;
      all_run.arrive_and_wait();
      if (job == 0) seen.set_value(running);
    });
  }
  std::future<int> result = seen.get_future();
  REQUIRE(result.wait_for(std::chrono::seconds(30)) == std::future_status::ready);
  CHECK(result.get() == kThreads);
}

TEST_CASE("log writer: a stalled output blocks nobody, and lines beyond the buffer are counted") {
  static std::promise<void> release;
  static std::promise<void> caught_up;
  static std::promise<std::uint64_t> reported;
  static auto* const writer = new LogWriter([](const std::string& line, std::uint64_t dropped) {
    if (line == "first") release.get_future().wait();
    if (line.starts_with("fits")) caught_up.set_value();
    if (line == "last") reported.set_value(dropped);
  });
  writer->submit("first");
  writer->flush();
  writer->submit("fits" + std::string(LogWriter::kBufferBytes / 2, ' '));
  for (int line = 0; line < 3; ++line) {
    writer->submit(std::string(LogWriter::kBufferBytes / 2, ' '));
    writer->flush();
  }
  release.set_value();
  caught_up.get_future().wait();
  writer->submit("last");
  CHECK(reported.get_future().get() == 3);
}

}  // namespace ringtail::runtime::worker_threads_test
