// A journal gives back disk space when the disk's headroom shrinks.
#include "tests/unit/queue/store_journal_fixture.h"

namespace ringtail::queue::store::test::headroom {

namespace {

constexpr std::uint64_t kMiB = 1024 * 1024;

struct BusyJournal {
  BusyJournal() {
    life.journal->use_checkpoints();
    life.open();
    user.leaves = true;
  }
  void pass(int mebibytes) {
    const std::string body(kMiB / 2, 'x');
    for (int i = 0; i < 2 * mebibytes; ++i) {
      life.run([&] { user.publish(body); });
      REQUIRE(life.wait_kept());
    }
  }
  void set_headroom(std::uint64_t bytes) {
    life.run([&] { life.journal->set_headroom(bytes); });
    world.run_for(5 * runtime::kSecondNs);
  }
  std::uint64_t used() { return host.drive().used_bytes(); }

  runtime::SimWorld world{1};
  runtime::SimHost host{world};
  Life life{host, {.file_size = 5 * kMiB, .file_size_max = 8 * kMiB}};
  User user{life, 1};
};

}  // namespace

TEST_CASE("an idle journal replaces its large files when the headroom is gone") {
  BusyJournal busy;
  busy.pass(40);
  REQUIRE(busy.used() >= 24 * kMiB);
  busy.set_headroom(0);
  CHECK(busy.used() <= 8 * kMiB);
  const std::uint64_t batches = busy.life.journal->statistics().batches;
  busy.world.run_for(60 * runtime::kSecondNs);
  CHECK(busy.life.journal->statistics().batches == batches);
  busy.pass(20);
  CHECK(busy.used() <= 8 * kMiB);
  busy.set_headroom(1024 * kMiB);
  busy.pass(40);
  CHECK(busy.used() >= 24 * kMiB);
}

TEST_CASE("a journal that shrinks keeps the files that a queue still needs") {
  BusyJournal busy;
  busy.user.leaves = false;
  busy.pass(10);
  busy.set_headroom(0);
  CHECK_FALSE(busy.user.told.empty());
  busy.life.close();
  const JournalsRead read = busy.life.read();
  CHECK(read.report.empty());
  CHECK(read.queues.at(busy.user.qid).published.size() == 20);
}

}  // namespace ringtail::queue::store::test::headroom
