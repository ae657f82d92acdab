#include "broker/standby/link_codec.h"

#include <fmt/format.h>
#include <lz4.h>

#include <string_view>

#include "broker/codec/amqp091/wire.h"
#include "broker/runtime/bytes.h"

namespace ringtail::broker::standby {

namespace {

constexpr std::size_t kPacketHeaderSize = 8;
// Compressing or expanding more would hold up the shard.
constexpr std::size_t kCompressedPacketMax = std::size_t{32} * 1024 * 1024;
constexpr std::size_t kLz4RatioMax = 255;

runtime::Status corrupt_packet(const std::string& why) {
  return {runtime::Code::kCorrupt, "a packet of the standby link " + why};
}

runtime::Status check_packet_sizes(std::size_t size, std::size_t compressed) {
  const std::size_t limit =
      compressed == 0 ? kPacketBytesMax : std::min(kCompressedPacketMax, compressed * kLz4RatioMax);
  if (size <= limit && compressed <= size) return {};
  return corrupt_packet(
      fmt::format("has {} bytes, compressed to {}; the limit is {}", size, compressed, limit));
}

bool parse_packet(std::string_view bytes, std::size_t size, bool compressed, wire::Packet& packet) {
  std::string expanded;
  if (compressed) {
    expanded.resize(size);
    if (LZ4_decompress_safe(bytes.data(), expanded.data(), static_cast<int>(bytes.size()),
                            static_cast<int>(size)) != static_cast<int>(size)) {
      return false;
    }
    bytes = expanded;
  }
  return packet.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

}  // namespace

std::string encode_packet(const wire::Packet& packet) {
  std::string out(kPacketHeaderSize, '\0');
  packet.AppendToString(&out);
  const std::size_t size = out.size() - kPacketHeaderSize;
  int compressed = 0;
  if (size <= kCompressedPacketMax) {
    std::string smaller(out.size(), '\0');
    compressed =
        LZ4_compress_default(out.data() + kPacketHeaderSize, smaller.data() + kPacketHeaderSize,
                             static_cast<int>(size), static_cast<int>(size));
    smaller.resize(kPacketHeaderSize + static_cast<std::size_t>(compressed));
    if (compressed > 0) out = std::move(smaller);
  }
  auto* const header = reinterpret_cast<std::uint8_t*>(out.data());
  amqp::store_u32(amqp::store_u32(header, static_cast<std::uint32_t>(size)),
                  static_cast<std::uint32_t>(compressed));
  return out;
}

runtime::Status PacketReader::read(std::span<const std::uint8_t> bytes,
                                   const std::function<void(wire::Packet&)>& take) {
  unfinished_ += runtime::as_text(bytes);
  std::string_view left = unfinished_;
  while (left.size() >= kPacketHeaderSize) {
    const std::size_t size = amqp::load_u32(runtime::as_bytes(left).data());
    const std::size_t compressed = amqp::load_u32(runtime::as_bytes(left).data() + 4);
    RT_TRY(check_packet_sizes(size, compressed));
    const std::size_t sent = compressed == 0 ? size : compressed;
    if (left.size() - kPacketHeaderSize < sent) break;
    wire::Packet packet;
    if (!parse_packet(left.substr(kPacketHeaderSize, sent), size, compressed != 0, packet)) {
      return corrupt_packet("is malformed");
    }
    left.remove_prefix(kPacketHeaderSize + sent);
    take(packet);
  }
  if (left.size() != unfinished_.size()) std::string(left).swap(unfinished_);
  return {};
}

}  // namespace ringtail::broker::standby
