#include "broker/standby/link_codec.h"

#include <doctest/doctest.h>

#include <string>

#include "broker/runtime/bytes.h"

namespace ringtail::broker::standby {
namespace {

runtime::Status read_link_bytes(const std::string& bytes, std::string& results) {
  return PacketReader().read(runtime::as_bytes(bytes), [&results](wire::Packet& packet) {
    for (const wire::Reply& reply : packet.replies()) results += reply.result();
  });
}

TEST_CASE("a packet of the standby link is compressed if that makes it smaller") {
  for (const std::string& result : {std::string("x"), std::string(100'000, 'x')}) {
    wire::Packet packet;
    packet.add_replies()->set_result(result);
    const std::string bytes = encode_packet(packet);
    CHECK(bytes.size() < 1000);
    std::string results;
    CHECK(read_link_bytes(bytes + bytes + bytes.substr(0, 9), results).ok());
    CHECK(results == result + result);
  }
}

TEST_CASE("a packet beyond the standby link's limits is refused by its header") {
  using namespace std::string_literals;
  std::string results;
  CHECK(read_link_bytes("\x25\x80\x00\x00\x00\x00\x00\x00"s, results).ok());
  CHECK_FALSE(read_link_bytes("\x25\x80\x00\x01\x00\x00\x00\x00"s, results).ok());
  CHECK_FALSE(read_link_bytes("\x00\x10\x00\x00\x00\x00\x00\x10"s, results).ok());
  CHECK_FALSE(read_link_bytes("\x00\x00\x00\x01\x00\x00\x00\x00\xff"s, results).ok());
}

}  // namespace
}  // namespace ringtail::broker::standby
