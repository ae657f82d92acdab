// compression:u8 raw-size:u16 data. A batch fills all of its output, and fits only one size.
#include <cstdint>
#include <span>
#include <vector>

#include "broker/codec/amqp091/wire.h"
#include "broker/message/stream_entry.h"
#include "broker/runtime/check.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using ringtail::broker::decompress_stream_batch;
  if (size < 3) return 0;
  const std::span<const std::uint8_t> in(data + 3, size - 3);
  std::vector<std::uint8_t> out(ringtail::amqp::load_u16(data + 1));
  if (!decompress_stream_batch(data[0], in, out)) return 0;
  std::vector<std::uint8_t> again(out.size(), 0xAA);
  RT_CHECK(decompress_stream_batch(data[0], in, again), "the result differs");
  RT_CHECK(again == out, "a part of the output is not written");
  again.push_back(0);
  RT_CHECK(!decompress_stream_batch(data[0], in, again), "a wrong size is accepted");
  return 0;
}
