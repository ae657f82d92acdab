#include <doctest/doctest.h>

#include <vector>

#include "broker/protocol/amqp10/unsettled.h"

namespace ringtail::broker::amqp10_unsettled_test {

using Tags = std::vector<std::uint64_t>;

Tags take(UnsettledDeliveries<int>& deliveries, std::uint32_t first, std::uint32_t last) {
  Tags tags;
  deliveries.take(first, last, [&tags](int, std::uint64_t tag) { tags.push_back(tag); });
  return tags;
}

TEST_CASE("AMQP 1.0 delivery ids wrap around") {
  int link = 0;
  UnsettledDeliveries<int> deliveries(UINT32_MAX - 2);
  for (std::uint64_t tag = 1; tag <= 6; ++tag) deliveries.add(tag == 5 ? nullptr : &link, tag);
  CHECK(deliveries.add(&link, 7) == 3);
  CHECK(take(deliveries, UINT32_MAX - 1, 2) == Tags{2, 3, 4, 6});
  CHECK(take(deliveries, UINT32_MAX, 0).empty());
  CHECK(take(deliveries, 4, 1000).empty());
  CHECK(take(deliveries, UINT32_MAX - 100, 100) == Tags{1, 7});
}

TEST_CASE("a detached link's deliveries are forgotten, and the others stay") {
  int gone = 0;
  int kept = 0;
  UnsettledDeliveries<int> deliveries;
  for (std::uint64_t tag = 0; tag < 1000; ++tag)
    deliveries.add(tag % 999 == 0 ? &kept : &gone, tag);
  deliveries.forget(gone);
  CHECK(deliveries.size() == 2);
  CHECK(take(deliveries, 0, 999) == Tags{0, 999});
}

}  // namespace ringtail::broker::amqp10_unsettled_test
