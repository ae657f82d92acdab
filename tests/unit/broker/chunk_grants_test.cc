#include "broker/protocol/stream/chunk_grants.h"

#include <doctest/doctest.h>

namespace chunk_grants_test {

constexpr auto kWindow = static_cast<std::uint32_t>(ringtail::runtime::kConnectionWindowBytes);

TEST_CASE("large chunks are granted in order, as far as they fit the connection's window") {
  ringtail::broker::ChunkGrants grants;
  grants.announce(1, kWindow / 2);
  grants.announce(2, kWindow / 2);
  grants.announce(3, 2 * kWindow);
  grants.announce(4, 1);
  grants.announce(5, 1);
  CHECK(grants.grant_next() == 1);
  CHECK(grants.grant_next() == 2);
  grants.release(1);
  CHECK_FALSE(grants.grant_next());
  grants.release(2);
  CHECK(grants.grant_next() == 3);
  CHECK_FALSE(grants.grant_next());
  grants.release(4);
  grants.release(3);
  CHECK(grants.grant_next() == 5);
  CHECK_FALSE(grants.grant_next());
}

}  // namespace chunk_grants_test
