// Raft messages: whatever is decoded survives another encoding. An input is the size of the header
// (one byte), the header and the body.
#include <algorithm>
#include <cstdint>
#include <string_view>

#include "broker/runtime/check.h"
#include "cluster/raft/raft_codec.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace raft = ringtail::cluster::raft;
  if (size == 0) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data) + 1, size - 1);
  const std::string_view header = input.substr(0, std::min<std::size_t>(data[0], input.size()));
  const std::string_view body = input.substr(header.size());
  const auto decoded = raft::decode_message({2}, header, body);
  if (!decoded.ok()) return 0;
  const raft::Encoded encoded = raft::encode_message(decoded.value());
  const bool has_raw_body = std::holds_alternative<raft::SnapshotPart>(decoded.value());
  RT_CHECK(has_raw_body || ringtail::runtime::as_text(encoded.body.span()) == body,
           "the payloads changed");
  const auto again = raft::decode_message({2}, encoded.header, body);
  RT_CHECK(again.ok() && raft::encode_message(again.value()).header == encoded.header,
           "the header changed");
  return 0;
}
