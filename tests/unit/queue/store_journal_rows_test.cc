// What side rows cost a journal that has to repeat them.
#include <doctest/doctest.h>

#include <string>

#include "tests/unit/queue/store_journal_fixture.h"

namespace store_journal_rows_test {

using namespace ringtail;
using namespace ringtail::queue;
using namespace ringtail::queue::store;

TEST_CASE("journal: a file with many repeated rows takes more messages in proportion") {
  const auto messages_in_file = [](std::size_t row_bytes) {
    runtime::SimWorld world(1);
    runtime::SimHost host(world);
    store::test::Life life(host, {.file_size = 8192, .file_size_max = 8192, .file_messages = 1});
    life.open();
    life.settle();
    store::test::User user(life, 1);
    const JournalFileNumber file = life.journal->current_file();
    const SideRow row{.position = 1, .persistent = true, .value = std::string(row_bytes, 'r')};
    life.run([&] { life.journal->side_row(user, user.qid, row, true); });
    while (life.journal->current_file() == file) {
      life.run([&] { user.publish(std::string(1000, 'm')); });
      REQUIRE(life.wait_kept());
    }
    return user.published;
  };
  CHECK(messages_in_file(10) == 8);
  const std::uint64_t beside_rows = messages_in_file(50'000);
  CHECK(beside_rows > 180);
  CHECK(beside_rows < 200);
}

}  // namespace store_journal_rows_test
