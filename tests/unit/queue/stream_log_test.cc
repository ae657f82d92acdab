// The records of a stream's log, the state that they make, and the cache of its blocks.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "broker/runtime/sim/sim_env.h"
#include "broker/runtime/sim/sim_shard.h"
#include "queue/common/stream_batch.h"
#include "queue/stream/log/block_cache.h"
#include "queue/stream/log/directory.h"
#include "queue/stream/sealer.h"

namespace ringtail::queue::stream {
namespace {

// A segment's checkpoint and three records of changes.
std::vector<std::uint8_t> four_records() {
  Sealer sealer({}, 1, 1);
  sealer.set_sizes({.segment_bytes = 1U << 20, .checkpoint_bytes = 1U << 20});
  for (std::uint64_t offset = 0; offset < 3; ++offset) {
    sealer.set_name(Names::kOffsets, "name", offset);
    sealer.seal();
  }
  const runtime::Bytes records = sealer.take();
  return {records.span().begin(), records.span().end()};
}

TEST_CASE("stream log: every changed bit and every cut is noticed") {
  std::vector<std::uint8_t> log = four_records();
  REQUIRE(check_records(log, 0).size == log.size());
  CHECK(check_records(log, 1).fault != nullptr);
  for (std::size_t at = 0; at < log.size(); ++at) {
    log[at] ^= static_cast<std::uint8_t>(1U << (at % 8));
    const CheckedRecords changed = check_records(log, 0);
    CHECK(changed.size <= at);
    CHECK(changed.fault != nullptr);
    log[at] ^= static_cast<std::uint8_t>(1U << (at % 8));
    const CheckedRecords cut = check_records(Octets(log).first(at), 0);
    CHECK(cut.fault == nullptr);
    CHECK((cut.size == at || cut.size + cut.needed > at));
  }
}

TEST_CASE("stream log: a valid record behind an invalid one counts only if it was written later") {
  std::vector<std::uint8_t> log = four_records();
  const std::size_t second = record_at(log).size();
  const std::size_t third = second + record_at(Octets(log).subspan(second)).size();
  const auto second_was_synced = [&log, second] {
    std::vector<std::uint8_t> damaged = log;
    damaged[second + 3] ^= 1;
    return has_later_write(Octets(damaged).subspan(second), second);
  };
  stamp_leads(log);
  CHECK_FALSE(second_was_synced());
  stamp_leads(std::span(log).subspan(second));
  CHECK_FALSE(second_was_synced());
  stamp_leads(std::span(log).subspan(third));
  CHECK(second_was_synced());
}

TEST_CASE("stream log: the changes are encoded as in FORMATS.md") {
  store::ByteBuffer out;
  put_name(out, Names::kOffsets, "ab", 300);
  put_name(out, Names::kPublishers, "p", std::nullopt);
  CHECK(runtime::as_text(out.span()) ==
        std::string("\x07\x02\x61\x62\xac\x02\x00\x06\x01\x70", 10));
}

TEST_CASE("stream log: two logs are equal up to the end of their last common run") {
  const std::vector<Run> master = {{1, 0}, {2, 100}, {4, 180}};
  CHECK(common_end({{1, 0}}, 50, master, 300) == 50);
  CHECK(common_end({{1, 0}}, 150, master, 300) == 100);
  CHECK(common_end({{1, 0}, {2, 100}, {3, 160}}, 500, master, 300) == 160);
  CHECK(common_end(master, 400, master, 300) == 300);
  CHECK(common_end({{9, 0}}, 50, master, 300) == 0);
  CHECK(common_end({}, 0, master, 300) == 0);
}

TEST_CASE("stream log: only a segment's own name is taken for one") {
  const Landmark segment{12, 3, 1'700'000'000'000};
  const std::string name = segment_name(segment);
  CHECK(segments_among({"mark", name + ".new", name, "12-3-4.chunks", "--.chunks"}) ==
        std::vector{segment});
}

TEST_CASE("stream log: a Bloom filter has all its values, and few others") {
  std::vector<std::uint8_t> filter(kFilterBytesMin);
  for (int value = 0; value < 10; ++value)
    BloomHash("region-" + std::to_string(value)).add_to(filter);
  CHECK((filter[0] & 1) == 0);
  int matches = 0;
  for (int value = 0; value < 1010; ++value) {
    const bool admitted = ChunkFilter({"region-" + std::to_string(value)}, true).admits(filter);
    CHECK((admitted || value >= 10));
    matches += admitted ? 1 : 0;
  }
  CHECK(matches < 10 + 50);  // 2 % are expected
}

TEST_CASE("stream log: sub-entry batches that would confuse readers are refused") {
  const auto fault = [](const std::string& encoded) {
    Octets in = runtime::as_bytes(encoded);
    StreamEntry entry;
    REQUIRE(take_stream_entry(in, entry));
    return fault_of(entry) != nullptr;
  };
  using namespace std::string_literals;
  const std::string one_message = "\0\0\0\5\0\0\0\5\0\0\0\1x"s;
  CHECK_FALSE(fault("\x80\0\1"s + one_message));
  CHECK(fault("\x80\0\2"s + one_message));
  CHECK(fault("\x90\0\0"s + one_message));
  CHECK(fault("\xd0\0\1"s + one_message));
  CHECK_FALSE(fault("\x90\0\1\1\0\0\0\0\0\0\1x"s));
  CHECK(fault("\x90\0\1\1\0\0\1\0\0\0\1x"s));
}

TEST_CASE(
    "stream log: the cache keeps what was used last, within its limit, and empties when idle") {
  runtime::SimWorld world(1);
  runtime::SimHost host(world);
  runtime::SimNode node(host, runtime::NodeId{0}, 1);
  store::MemoryBudget budget(node.shard(0), 4 * BlockCache::kBytesMax, nullptr);
  BlockCache cache(node.shard(0).env(), budget);
  constexpr std::uint64_t kSize = 1U << 20;
  const runtime::Bytes block = runtime::Bytes::copy(std::vector<std::uint8_t>(kSize));
  const auto key = [](std::uint64_t position) {
    return BlockCache::Key{1, BlockCache::Kind::kRecords, position};
  };
  for (std::uint64_t each = 0; each < 20; ++each) cache.add(key(each * kSize), block);
  CHECK(cache.find(key(10)).size() == kSize - 10);
  CHECK(cache.find({2, BlockCache::Kind::kRecords, 0}).empty());
  world.run_for(5 * runtime::kMillisecondNs);
  CHECK(cache.bytes() <= BlockCache::kBytesMax);
  CHECK_FALSE(cache.find(key(0)).empty());
  CHECK(cache.find(key(kSize)).empty());
  world.run_for(2 * BlockCache::kIdleMs * runtime::kMillisecondNs);
  CHECK(cache.bytes() == 0);
}

}  // namespace
}  // namespace ringtail::queue::stream
