// The packets of the link between two sites, as a stream of bytes. Pure.
//
//   packet = size:u32 compressed-size:u32 bytes
//
// The bytes are a Packet of link.proto, as an LZ4 block unless `compressed-size` is 0.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>

#include "broker/runtime/status.h"
#include "broker/standby/link.pb.h"

namespace ringtail::broker::standby {

// One message of the largest size, beside a full window of others.
inline constexpr std::size_t kPacketBytesMax = std::size_t{600} * 1024 * 1024;

std::string encode_packet(const wire::Packet& packet);

class PacketReader {
 public:
  // Passes on each packet that `bytes` complete. After an error the link must be closed.
  runtime::Status read(std::span<const std::uint8_t> bytes,
                       const std::function<void(wire::Packet&)>& take);

 private:
  std::string unfinished_;  // grows only with bytes that have arrived
};

}  // namespace ringtail::broker::standby
