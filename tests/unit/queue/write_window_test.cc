// The limit on what a shard's queues write to segments at a time.
#include "queue/store/write_window.h"

#include <doctest/doctest.h>

#include <optional>
#include <string>

#include "tests/unit/queue/manual_time.h"

namespace ringtail::queue::write_window_test {

using Share = store::WriteWindow::Share;

struct Window {
  // Writes `bytes` now or when it is admitted, and records its name.
  void write(Share& share, char name, std::size_t bytes) {
    if (!share.admit([=, this, &share] { write(share, name, bytes); })) return;
    share.hold(bytes);
    begun += name;
  }
  void pass() {
    time.pass(1, [] {});
  }

  test::ManualTime time;
  store::WriteWindow window{time.timers(), 100};
  Share a{window};
  Share b{window};
  Share c{window};
  Share d{window};
  std::string begun;
};

TEST_CASE_FIXTURE(Window, "write window: writes beyond the limit wait, and begin in their order") {
  write(a, 'a', 1000);
  write(b, 'b', 60);
  write(c, 'c', 60);
  write(d, 'd', 60);
  pass();
  CHECK(begun == "a");

  a.release();
  write(a, 'a', 1);  // there is room, but others came first
  CHECK(begun == "a");
  pass();
  CHECK(begun == "abc");

  b.release();
  c.release();
  pass();
  CHECK(begun == "abcda");
}

TEST_CASE_FIXTURE(Window, "write window: a queue that ends frees its bytes and its place") {
  std::optional<Share> writing(window);
  std::optional<Share> waiting(window);
  write(*writing, 'x', 100);
  write(*waiting, 'y', 100);
  write(a, 'a', 100);
  waiting.reset();
  writing.reset();
  pass();
  CHECK(begun == "xa");
}

}  // namespace ringtail::queue::write_window_test
