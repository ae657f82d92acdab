// Metadata of a later release is refused, not read as something else.
#include <doctest/doctest.h>

#include "cluster/metadata/commands.pb.h"
#include "cluster/metadata/commands_codec.h"

namespace ringtail::cluster::metadata::later_versions_test {

TEST_CASE("an unknown value, field or feature level is unsupported") {
  wire::Proposal proposal;
  wire::State state;
  wire::Queue& queue = *state.add_queues();
  runtime::FeatureLevel level = runtime::kSupportedLevel;
  runtime::Code expected = runtime::Code::kUnsupported;
  SUBCASE("nothing unknown") { expected = runtime::Code::kOk; }
  SUBCASE("a queue type") { queue.set_type(static_cast<wire::QueueType>(3)); }
  SUBCASE("an optional value") { queue.set_overflow(static_cast<wire::Overflow>(3)); }
  SUBCASE("field 100") { REQUIRE(queue.ParseFromString("\xa0\x06\x01")); }
  SUBCASE("a level") { ++level; }
  state.set_feature_level(level);
  proposal.add_commands()->set_enable_feature_level(level);
  *proposal.add_commands()->mutable_declare_queue()->mutable_record() = queue;
  CHECK(decode_proposal(proposal.SerializeAsString()).status().code() == expected);
  CHECK(decode_state(state.SerializeAsString()).status().code() == expected);
}

}  // namespace ringtail::cluster::metadata::later_versions_test
