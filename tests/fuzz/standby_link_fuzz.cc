// The bytes of a standby's link, whole and one at a time, and what its packets carry. An input is
// also read as one packet's contents, so that the fuzzer need not find the sizes.
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "broker/runtime/check.h"
#include "broker/standby/definition_diff.h"
#include "broker/standby/link_codec.h"
#include "cluster/metadata/vhosts/site_role_codec.h"
#include "queue/common/feed.h"

namespace {

using namespace ringtail;
namespace standby = broker::standby;

void check_removals(const queue::wire::FeedRemovals& removals) {
  queue::store::RangeSet numbers;
  if (!queue::take_feed_ranges(removals, numbers)) return;
  queue::wire::FeedRemovals again;
  queue::put_feed_ranges(numbers, again);
  queue::store::RangeSet read_again;
  RT_CHECK(queue::take_feed_ranges(again, read_again) && read_again == numbers,
           "removals change on their way");
}

void check_contents(const standby::wire::Packet& packet) {
  for (const standby::wire::Request& request : packet.requests()) {
    const auto state = standby::decode_definitions(request.define().definitions(), "/");
    RT_CHECK(!state.ok() || state.value().vhosts.size() == 1, "definitions of several vhosts");
    const auto role = cluster::metadata::decode(request.change_role().role());
    RT_CHECK(!name_of(role.state).empty(), "a state without a name");
    queue::wire::FeedCall call;
    if (call.ParseFromString(request.queue_call().call())) check_removals(call.removals());
  }
  for (const standby::wire::Reply& reply : packet.replies()) {
    queue::wire::FeedResult result;
    if (result.ParseFromString(reply.result())) check_removals(result.removals());
  }
}

// Each packet encoded again, and then whether the input was valid.
std::vector<std::string> read_in_pieces(std::span<const std::uint8_t> input, std::size_t piece) {
  standby::PacketReader reader;
  std::vector<std::string> found;
  bool is_valid = true;
  for (; is_valid && !input.empty(); input = input.subspan(std::min(piece, input.size()))) {
    is_valid = reader
                   .read(input.first(std::min(piece, input.size())),
                         [&found](auto& packet) { found.push_back(packet.SerializeAsString()); })
                   .ok();
  }
  found.emplace_back(is_valid ? "valid" : "invalid");
  return found;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::span input(data, size);
  RT_CHECK(read_in_pieces(input, size) == read_in_pieces(input, 1),
           "the result depends on how the bytes arrive");
  standby::wire::Packet packet;
  if (!packet.ParseFromArray(data, static_cast<int>(size))) return 0;
  check_contents(packet);
  const std::string encoded = standby::encode_packet(packet);
  RT_CHECK((read_in_pieces(runtime::as_bytes(encoded), 7) ==
            std::vector<std::string>{packet.SerializeAsString(), "valid"}),
           "a packet changes on its way");
  return 0;
}
