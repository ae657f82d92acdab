// Writes journals, segments, indexes and identities with varied content into a directory, and a
// stream into its subdirectory "stream", the same for the same seed: make_queue_files DIRECTORY
// [SEED]. What reads them stands beside it.
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "queue/classic/features/key_window.h"
#include "queue/classic/standby/standby_row.h"
#include "queue/common/return_counts.h"
#include "queue/store/index_format.h"
#include "queue/store/journal/journal_format.h"
#include "queue/store/segment_format.h"
#include "queue/stream/log/directory.h"
#include "queue/stream/sealer.h"
#include "tests/unit/queue/store_fixture.h"

namespace {

using namespace ringtail::queue;
using namespace ringtail::queue::store;
using ringtail::queue::store::test::Random;

// Some bodies are kept in blocks, and yet a slow reader is done soon.
constexpr std::size_t kLargest = 12'000;

class Maker {
 public:
  Maker(std::string directory, std::uint64_t seed)
      : directory_(std::move(directory)), random_(seed) {}

  void run() {
    for (int i = 0; i < 6; ++i) {
      save("journal-" + std::to_string(i), journal(static_cast<std::uint64_t>(i)));
      save("segment-" + std::to_string(i), segment());
      save("index-" + std::to_string(i), index());
    }
    save("queue-0", identity("/", "orders"));
    save("queue-1", identity("vh\xc3\xb6st", random_.text(255)));
    save("queue-2", identity(random_.text(20), ""));
    save_stream();
    save_shared_bodies();
  }
  bool ok() const { return ok_; }

 private:
  void save(const std::string& name, const ByteBuffer& bytes) { save(name, bytes.span()); }
  void save(const std::string& name, std::span<const std::uint8_t> bytes) {
    std::ofstream file(directory_ + "/" + name, std::ios::binary);
    file.write(reinterpret_cast<const char*>(bytes.data()),
               static_cast<std::streamsize>(bytes.size()));
    file.close();
    if (!file) ok_ = false;
  }
  Qid qid() { return {1 + random_.below(random_.chance(5) ? std::uint64_t{1} << 62 : 5)}; }
  std::uint8_t lane() {
    return static_cast<std::uint8_t>(random_.chance(2) ? 0 : random_.number());
  }
  std::uint64_t expires() { return random_.chance(3) ? random_.any_size() : kNoExpiration; }

  // Publishing ids are random, so some entries are dropped as duplicates.
  void add_entries(stream::Sealer& sealer) {
    const bool has_filter = random_.chance(2);
    ByteBuffer published;
    for (std::uint64_t left = 1 + random_.below(3); left > 0; --left) {
      published.put(random_.any_size());
      if (has_filter) published.append(std::string("\0\3", 2) + random_.text(3));
      if (random_.chance(3)) {
        published.put(static_cast<std::uint8_t>(0x80 | random_.below(5) << 4));
        published.put(static_cast<std::uint16_t>(1 + random_.below(500)));
        published.put(static_cast<std::uint32_t>(random_.number()));
      }
      const std::string data = random_.text(random_.below(200));
      published.put(static_cast<std::uint32_t>(data.size()));
      published.append(data);
    }
    sealer.add_entries(random_.text(random_.below(3)), has_filter, published.span());
  }

  void add_to_stream(stream::Sealer& sealer) {
    const auto value = random_.chance(4) ? std::nullopt : std::optional(random_.any_size());
    switch (random_.below(7)) {
      case 0:
        return sealer.set_name(static_cast<stream::Names>(random_.below(2)),
                               "name " + std::to_string(random_.below(4)), value);
      case 1:
        return sealer.set_producer(Producer::of_queue(qid()), value);
      case 2:
        return sealer.trim({0, random_.below(3)});
      case 3:
      case 4:
        return add_entries(sealer);
      default:
        return sealer.add_message(*random_.message(kLargest / 10),
                                  value ? std::nullopt : std::optional(random_.text(4)));
    }
  }

  // Three masters write it in turn. Its mark lags behind the last one.
  void save_stream() {
    std::error_code ignored;
    std::filesystem::create_directory(directory_ + "/stream", ignored);
    std::vector<std::uint8_t> log;
    stream::LogState state;
    stream::Mark mark;
    for (std::uint64_t epoch = 1; epoch <= 3; ++epoch) {
      stream::Sealer sealer(state, random_.number(), epoch);
      sealer.set_sizes({.segment_bytes = 8000, .checkpoint_bytes = 2000});
      if (epoch > 1) sealer.count_message_bytes();
      if (epoch == 1) sealer.skip_to(random_.below(1000));
      for (std::uint64_t write = 0; write < 15; ++write) {
        mark = {state.end, state.checkpoint_position};
        sealer.set_time(1'700'000'000'000 + epoch * 1000 + write);
        for (std::uint64_t left = 1 + random_.below(5); left > 0; --left) add_to_stream(sealer);
        const ringtail::runtime::Bytes records = sealer.take();
        log.insert(log.end(), records.span().begin(), records.span().end());
        stream::stamp_leads(std::span(log).last(records.size()));
        state = sealer.sealed();
      }
    }
    for (stream::Octets rest = log; !rest.empty();) {
      const stream::Record first = stream::record_at(rest);
      std::size_t size = first.size();
      while (size < rest.size() && rest[size] != rest[0]) {
        size += stream::record_at(rest.subspan(size)).size();
      }
      save("stream/" + stream::segment_name(stream::landmark_of(first)), rest.first(size));
      rest = rest.subspan(size);
    }
    using ringtail::runtime::as_bytes;
    save("stream/mark", as_bytes(stream::encode_mark(mark)));
    save("stream/stream", as_bytes(stream::encode_owner({qid(), ringtail::runtime::ShardId{2}})));
    save("stream/queue", identity("/", "events"));
  }

  SideRow side_row(SideTable table) {
    SideRow row{table, position_at(lane(), random_.any_size() & kNumberMask), random_.any_size(),
                true};
    const auto time = [this] {
      return random_.chance(3) ? 0 : 1'700'000'000'000 + random_.below(1'000'000);
    };
    switch (table) {
      case SideTable::kAnnotations:
        row.value = random_.text(random_.below(300));
        break;
      case SideTable::kDeliveryCounts:
        row.value = count_row(row.position, ReturnCount::decode(random_.below(200) + 3 +
                                                                (random_.below(3) << 16)))
                        .value;
        if (const std::uint64_t at_ms = time()) set_retry_time(row, {at_ms, random_.chance(2)});
        break;
      case SideTable::kQueuedKeys:
        row.value = KeyDigest::of(random_.text(20)).text();
        break;
      case SideTable::kStandby:
        row.position = 0;
        row.value =
            StandbyRow{random_.below(1000), random_.below(1000), random_.below(3)}.encode().value;
        break;
      case SideTable::kWindowKeys:
        if (random_.chance(4)) row.position = 0;
        for (std::uint64_t left = row.position == 0 ? 0 : 1 + random_.below(4); left > 0; --left) {
          const KeyDigest digest = KeyDigest::of(random_.text(20));
          append_to_window_row(row.value, digest, time());
        }
        break;
    }
    return row;
  }

  void add_record(BatchWriter& batch, const std::vector<MessageRef>& shared) {
    switch (random_.below(8)) {
      case 0: {
        std::vector<PositionRange> ranges;
        for (std::uint64_t count = 1 + random_.below(4); count > 0; --count) {
          const std::uint8_t in = lane();
          const std::uint64_t first = random_.any_size() & (kNumberMask >> 1);
          ranges.push_back({position_at(in, first), position_at(in, first + random_.below(1000))});
        }
        batch.remove(qid(), ranges);
        break;
      }
      case 1:
        batch.delivered(qid(), position_at(lane(), random_.any_size() & kNumberMask));
        break;
      case 2:
        batch.deleted(qid());
        break;
      case 3:
        batch.source(qid(), qid(), random_.any_size());
        break;
      case 4: {
        OutboxRun run{random_.any_size(), static_cast<DeathReason>(random_.below(4)), {}, {}};
        for (std::uint64_t count = random_.below(3); count > 0; --count) {
          run.targets.push_back({qid(), random_.text(random_.below(256))});
        }
        for (std::uint64_t count = random_.below(5); count > 0; --count) {
          run.positions.push_back(position_at(lane(), random_.any_size() & kNumberMask));
        }
        batch.outbox(qid(), run);
        break;
      }
      case 5:
        for (int table = 1; table <= static_cast<int>(kLastSideTable); ++table) {
          batch.side_row(qid(), side_row(static_cast<SideTable>(table)),
                         table > 2 || random_.chance(2));
        }
        break;
      default: {
        batch.begin_publish(qid());
        std::uint64_t number = random_.any_size() & (kNumberMask >> 1);
        for (std::uint64_t count = 1 + random_.below(5); count > 0; --count) {
          number += 1 + random_.below(random_.chance(4) ? 100'000 : 2);
          const MessageRef message =
              random_.chance(2) ? shared[random_.below(shared.size())] : random_.message(kLargest);
          batch.add(position_at(lane(), number), *message, expires(), random_.chance(2));
        }
        batch.end_publish();
      }
    }
  }

  ByteBuffer journal(std::uint64_t number) {
    const std::uint64_t salt = random_.number();
    ByteBuffer out;
    put_journal_header(out, {static_cast<std::uint16_t>(random_.below(9)), number + 1, salt});
    std::vector<MessageRef> shared;
    for (int i = 0; i < 3; ++i) shared.push_back(random_.message(kLargest));
    const std::vector<MessageRef> others = shared;  // so that they are
    BatchWriter batch;
    for (std::uint64_t index = 1; index <= number * 2; ++index) {
      batch.begin(salt, index, out.size());
      for (std::uint64_t count = 1 + random_.below(8); count > 0; --count) {
        add_record(batch, shared);
      }
      out.append(batch.finish());
    }
    if (random_.chance(2)) out.append(random_.text(random_.below(500)));  // what it held before
    return out;
  }

  // A journal that has each large body once, a segment that refers to them, and its index.
  void save_shared_bodies() {
    const std::uint64_t salt = random_.number();
    FileBodies bodies(salt);
    // The fuzz target for segments has a body file of zeros.
    const std::vector<MessageRef> large = {test::make(std::string(4097, '\0')),
                                           test::make(random_.text(4097 + random_.below(400)))};
    const auto around = [&](const MessageRef& body) {
      const MessageRef parts = random_.message(100);
      return MessageRef(Message::create_around(*body, parts->route(), parts->properties(),
                                               parts->traits(), parts->blind_keys()));
    };
    ByteBuffer file;
    put_journal_header(file, {0, 1, salt});
    BatchWriter batch;
    for (std::uint64_t index = 1; index <= 3; ++index) {
      batch.begin(salt, index, file.size(), &bodies);
      for (const MessageRef& body : large) {
        batch.begin_publish(qid());
        batch.add(position_at(lane(), index), *around(body), expires(), random_.chance(2));
        batch.add(position_at(lane(), index + 1), *around(body), expires(), random_.chance(2));
        batch.end_publish();
      }
      file.append(batch.finish());
      for (const auto piece : batch.more_pieces()) file.append(piece);
    }
    save("journal-shared", file);
    save("segment-shared.bodies", file);

    const SegmentHeader header{qid(), lane(), 1, random_.number()};
    ByteBuffer out;
    put_segment_header(out, header);
    for (std::uint64_t number = 1; number <= 9; ++number) {
      const bool is_shared = number % 3 != 0;
      const MessageRef message = is_shared ? around(large[number % 2]) : random_.message(100);
      put_segment_record(
          out, header.salt, position_at(header.lane, number), *message, expires(),
          random_.chance(2),
          is_shared ? std::optional(bodies.find(*message)->place(*message)) : std::nullopt);
    }
    save("segment-shared", out);
    save("index-shared", index(bodies.id()));
  }

  ByteBuffer segment() {
    const SegmentHeader header{qid(), lane(), 1 + random_.below(1000), random_.number()};
    ByteBuffer out;
    put_segment_header(out, header);
    std::uint64_t number = random_.any_size() & (kNumberMask >> 1);
    for (std::uint64_t count = random_.below(12); count > 0; --count) {
      number += 1 + random_.below(50);
      put_segment_record(out, header.salt, position_at(header.lane, number),
                         *random_.message(kLargest), expires(), random_.chance(2));
    }
    return out;
  }

  // With `body_file`, most segments have that one.
  ByteBuffer index(std::uint64_t body_file = 0) {
    const IndexHeader header{qid(), random_.number()};
    ByteBuffer out;
    put_index_header(out, header);
    for (std::uint64_t commits = body_file != 0 ? 8 : random_.below(8); commits > 0; --commits) {
      std::vector<SegmentState> segments(body_file != 0 ? 3 : random_.below(3));
      std::vector<const SegmentState*> changed;
      for (SegmentState& state : segments) {
        fill(state);
        if (state.number % 3 != 0) state.body_file = body_file;
        if (state.body_file != 0) state.shared_bytes = random_.any_size();
        changed.push_back(&state);
      }
      std::vector<std::uint64_t> gone;
      for (std::uint64_t count = random_.below(3); count > 0; --count) {
        gone.push_back(1 + random_.below(6));
      }
      IndexState state;
      state.covered = random_.any_size();
      state.next = random_.any_size();
      state.next_segment = random_.any_size();
      for (std::uint64_t count = random_.below(4); count > 0; --count) {
        state.delivered[lane()] = random_.any_size();
      }
      put_index_commit(out, header.salt, changed, gone, state);
    }
    return out;
  }

  void fill(SegmentState& state) {
    state.number = 1 + random_.below(6);
    state.lane = lane();
    state.first = 1 + (random_.any_size() & (kNumberMask >> 2));
    state.last = state.first + random_.below(500);
    state.bytes = random_.any_size();
    state.live = random_.any_size();
    state.live_bytes = random_.any_size();
    state.expiring = random_.any_size();
    for (std::uint64_t count = random_.below(8); count > 0; --count) {
      const std::uint64_t first = state.first + random_.below(state.last - state.first + 1);
      state.removed.add(first, first + random_.below(state.last - first + 1));
    }
  }

  ByteBuffer identity(const std::string& vhost, const std::string& name) {
    ByteBuffer out;
    put_identity(out, {qid(), vhost, name});
    return out;
  }

  const std::string directory_;
  Random random_;
  bool ok_ = true;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2 || argc > 3) {
    std::fprintf(stderr, "usage: make_queue_files DIRECTORY [SEED]\n");
    return 2;
  }
  Maker maker(argv[1], argc == 3 ? std::strtoull(argv[2], nullptr, 10) : 1);
  maker.run();
  if (!maker.ok()) std::fprintf(stderr, "cannot write into %s\n", argv[1]);
  return maker.ok() ? 0 : 1;
}
