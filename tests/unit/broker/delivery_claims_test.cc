// RC2. Which changes of master leave the positions of delivered messages valid.
#include "broker/queue_client/delivery_claims.h"

#include <doctest/doctest.h>

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker::delivery_claims_test {

using cluster::metadata::QueueRecord;
using cluster::metadata::QueueView;

TEST_CASE("positions stay valid only through a takeover by a member that kept running") {
  QueueView from;
  for (const std::uint32_t id : {1U, 2U})
    from.members.push_back({runtime::NodeId{id}, 1, {}, 1, true});
  QueueView to = from;
  std::swap(to.members[0], to.members[1]);
  to.epoch = to.revision = 2;
  const auto keeps = [&] {
    QueueRecord before;
    QueueRecord now;
    before.view = std::make_shared<QueueView>(from);
    now.view = std::make_shared<QueueView>(to);
    return keeps_positions(before, now);
  };
  REQUIRE(keeps());

  SUBCASE("an election") { to.elected_epoch = 2; }
  SUBCASE("a lossy promotion") { to.loss.record(2, runtime::kDeliverySafetyLevel); }
  SUBCASE("the new master has restarted") { to.members[0].life = 2; }
  SUBCASE("the new master has other files") { to.members[0].joined = 2; }
  SUBCASE("the new master is an empty replacement") { to.members[0].node = runtime::NodeId{3}; }
  SUBCASE("the queue had no master") { from.members[0].ended = true; }
  SUBCASE("a snapshot hides another master") { to.epoch = to.revision = 3; }
  CHECK(!keeps());
}

}  // namespace ringtail::broker::delivery_claims_test
