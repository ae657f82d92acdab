#include "queue/stream/pinned_blocks.h"

#include <doctest/doctest.h>

#include <string>

namespace pinned_blocks_test {

using ringtail::runtime::Bytes;

constexpr std::size_t kBlock = 500'000;

TEST_CASE("a consumer's chunks share blocks up to a limit, and are copied beyond it") {
  ringtail::queue::stream::PinnedBlocks pinned;
  const auto block = [](char fill) {
    return Bytes::copy(ringtail::runtime::as_bytes(std::string(kBlock, fill)));
  };
  const Bytes first = block('a');
  const Bytes second = block('b');
  const Bytes third = block('c');
  std::uint64_t deliveries = 0;
  const auto shares = [&](const Bytes& from, std::size_t size = 10'000) {
    const Bytes kept = pinned.keep(from.slice(0, size), ++deliveries, 2 * kBlock);
    CHECK(ringtail::runtime::as_text(kept.span()) ==
          std::string(size, static_cast<char>(*from.data())));
    return kept.block() == from.block();
  };
  CHECK(shares(first));
  CHECK(shares(first));
  CHECK(shares(second));
  CHECK_FALSE(shares(third));
  CHECK(shares(third, kBlock - 100));
  pinned.written(1);
  CHECK_FALSE(shares(third));
  pinned.written(2);
  CHECK(shares(third));
}

}  // namespace pinned_blocks_test
