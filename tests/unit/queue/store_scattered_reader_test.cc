// A queue's segments read in any order, against a list of what the queue has: whatever leaves,
// moves to another segment or is damaged meanwhile.
#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/runtime/log/log.h"
#include "broker/runtime/sim/sim_shard.h"
#include "queue/store/backlog_reader.h"
#include "queue/store/scattered_reader.h"
#include "queue/store/segment_format.h"
#include "tests/unit/queue/store_fixture.h"

namespace store_scattered_reader_test {

using namespace ringtail;
using namespace ringtail::queue;
using namespace ringtail::queue::store;
using namespace ringtail::queue::store::test;
using Numbers = std::vector<std::uint64_t>;

namespace {

// Small enough that a few hundred messages fill many segments and need many reads.
StoreOptions small_options() {
  StoreOptions options;
  options.segment_bytes = 64 * 1024;
  options.write_bytes = 16 * 1024;
  options.load_bytes = 8 * 1024;
  options.compact_bytes = 0;
  options.light_messages = 0;
  return options;
}

// What the queue has, and goes on having while its node starts anew.
struct Known {
  struct One {
    MessageRef message;
    std::uint64_t expires_at_ms = kNoExpiration;
  };
  std::map<std::uint64_t, One> messages;
  std::uint64_t last = 0;
};

// One life of a node with one queue, whose messages are all in memory, too.
class Life final : public StoreOwner {
 public:
  Life(runtime::SimHost& host, Known& known, const StoreOptions& options = small_options())
      : known_(known), host_(host), node_(host, runtime::NodeId{0}, 1) {
    runtime::set_log_level(runtime::LogLevel::kNone);
    run([&] {
      stores_ = std::make_unique<StoreShard>(node_.shard(0), "/data", options);
      runtime::Disk& disk = node_.driver(0).env().disk();
      REQUIRE(disk.make_directory(stores_->journals()).ok());
      cluster::metadata::QueueRecord record;
      record.qid = {7};
      record.vhost = "/";
      record.name = "amq.delayed.x";
      record.durable = record.delays = true;
      store_ = std::make_unique<QueueStore>(*stores_, record, *this);
    });
    start();
  }
  ~Life() {
    host_.kill_processes();
    reader.reset();
    store_.reset();
    stores_.reset();
  }

  void run(const std::function<void()>& code) { node_.driver(0).run(code); }
  void await(const std::function<bool()>& what) { REQUIRE(host_.world().run_until(what)); }

  void publish(Random& random, std::size_t count, std::size_t largest = 400) {
    run([&] {
      for (std::size_t i = 0; i < count; ++i) {
        Parts parts;
        parts.body = random.text(random.chance(50) ? largest * 50 : random.below(largest));
        parts.traits.persistent = true;
        Known::One& one = known_.messages[++known_.last];
        one.message = make(parts);
        const Terms terms = random.chance(8) ? Terms() : Terms::expiring_at(random.below(100'000));
        if (terms.expires()) one.expires_at_ms = stores_->wall_of(terms.expires_at_ms());
        terms_[known_.last] = terms;
        store_->publish(known_.last, *one.message, terms, false);
      }
      store_->end_publish();
    });
  }
  // All of it is in segments then, and the index says so.
  void settle() {
    bool left = false;
    run([&] { store_->leave_former_journals([&] { left = true; }); });
    await([&] { return left && store_->written() == known_.last; });
  }
  void remove(std::uint64_t number) {
    const auto at = known_.messages.find(number);
    const MessageFacts facts{at->second.message->body_size(), true,
                             at->second.expires_at_ms != kNoExpiration};
    store_->removed(number, facts);
    known_.messages.erase(at);
  }
  void end_turn() { store_->end_turn(); }

  std::vector<ScatteredReader::Found> survey(std::uint64_t up_to) {
    std::vector<ScatteredReader::Found> all;
    bool done = false;
    run([&] {
      reader->survey(
          up_to,
          [&](std::span<const ScatteredReader::Found> found) {
            CHECK_FALSE(found.empty());
            all.insert(all.end(), found.begin(), found.end());
            ++portions;
          },
          [&] { done = true; });
      CHECK(all.empty());
      CHECK_FALSE(done);
      CHECK(reader->is_busy());
    });
    await([&] { return done; });
    CHECK_FALSE(reader->is_busy());
    return all;
  }
  std::vector<StoredMessage> read(Numbers numbers) {
    std::optional<std::vector<StoredMessage>> result;
    run([&] {
      reader->read(std::move(numbers),
                   [&](std::vector<StoredMessage>& messages) { result = std::move(messages); });
      CHECK_FALSE(result);
    });
    await([&] { return result.has_value(); });
    return std::move(*result);
  }
  Numbers surveyed(std::uint64_t up_to) {
    Numbers numbers;
    for (const ScatteredReader::Found& one : survey(up_to)) numbers.push_back(one.number);
    return numbers;
  }

  // --- StoreOwner ---
  void visit_above(std::uint64_t above, const Visit& visit) const override {
    for (auto at = known_.messages.upper_bound(above); at != known_.messages.end(); ++at) {
      const auto terms = terms_.find(at->first);
      if (!visit(Entry(at->second.message, at->first),
                 terms == terms_.end() ? Terms() : terms->second, Whereabouts::kWaiting)) {
        return;
      }
    }
  }
  std::uint64_t last_number() const override { return known_.last; }
  void store_kept() noexcept override {}
  void store_moved() noexcept override {}
  void store_loaded(std::uint8_t, std::vector<StoredMessage>&) noexcept override {}
  void store_failed(const runtime::Status& why) noexcept override { failure = why; }

  QueueStore& store() { return *store_; }
  runtime::Disk& disk() { return node_.driver(0).env().disk(); }
  std::string directory() { return stores_->directory_of("/", "amq.delayed.x", true); }
  std::vector<std::string> segments() {
    std::vector<std::string> paths;
    const auto names = disk().list(directory());
    for (const std::string& name : names.value()) {
      if (name.ends_with(".seg")) paths.push_back(directory() + "/" + name);
    }
    return paths;
  }
  // In a file that may be open.
  void overwrite(const std::string& path, std::uint64_t offset,
                 const std::vector<std::uint8_t>& bytes) {
    const auto file = std::move(disk().open(path, runtime::OpenMode::kReadWrite)).value();
    bool done = false;
    runtime::DiskRequest request;
    request.content = bytes;
    request.offset = offset;
    request.done = [&](const runtime::Status&) { done = true; };
    run([&] { file->write_at(request); });
    await([&] { return done; });
  }

  std::unique_ptr<ScatteredReader> reader;
  RestoredQueue restored;
  int portions = 0;
  runtime::Status failure;

 private:
  void start() {
    std::optional<JournalsRead> journals;
    JournalReader journal_reader(node_.driver(0).env(), stores_->journals(), {0});
    run([&] {
      journal_reader.start(
          [&](runtime::Result<JournalsRead> read) { journals = std::move(read).value(); });
    });
    await([&] { return journals.has_value(); });
    bool ready = false;
    run([&] {
      store_->restore(std::move(journals->queues[{7}]), false, [&](RestoredQueue& found) {
        restored = std::move(found);
        ready = true;
      });
    });
    await([&] { return ready; });
    ready = false;
    run([&] {
      stores_->journal().open(journals->last_file, [&](const runtime::Status& status) {
        REQUIRE(status.ok());
        ready = true;
      });
      reader = std::make_unique<ScatteredReader>(*store_);
    });
    await([&] { return ready; });
  }

  Known& known_;
  runtime::SimHost& host_;
  runtime::SimNode node_;
  std::unique_ptr<StoreShard> stores_;
  std::unique_ptr<QueueStore> store_;
  std::map<std::uint64_t, Terms> terms_;
};

Numbers numbers_of(const Known& known, std::uint64_t up_to = ~std::uint64_t{0}) {
  Numbers numbers;
  for (const auto& [number, one] : known.messages) {
    if (number <= up_to) numbers.push_back(number);
  }
  return numbers;
}

void check_survey(const std::vector<ScatteredReader::Found>& found, const Known& known) {
  REQUIRE(found.size() == known.messages.size());
  auto at = known.messages.begin();
  for (const ScatteredReader::Found& one : found) {
    CHECK(one.number == at->first);
    CHECK(one.expires_at_ms == at->second.expires_at_ms);
    CHECK(one.body_size == at->second.message->body_size());
    ++at;
  }
}

void check_read(const std::vector<StoredMessage>& messages, const Numbers& expected,
                const Known& known) {
  REQUIRE(messages.size() == expected.size());
  for (std::size_t i = 0; i < expected.size(); ++i) {
    CHECK(messages[i].position == expected[i]);
    const Known::One& one = known.messages.at(expected[i]);
    CHECK(same(*messages[i].message, *one.message));
    CHECK(messages[i].expires_at_ms == one.expires_at_ms);
  }
}

// Of the numbers up to the last one; also some that have left.
Numbers some(Random& random, const Known& known, std::uint64_t one_in) {
  Numbers numbers;
  for (std::uint64_t number = 1; number <= known.last; ++number) {
    if (random.chance(one_in)) numbers.push_back(number);
  }
  return numbers;
}

Numbers alive(const Numbers& numbers, const Known& known) {
  Numbers out;
  for (const std::uint64_t number : numbers) {
    if (known.messages.contains(number)) out.push_back(number);
  }
  return out;
}

// What a segment's file says.
struct Record {
  std::uint64_t number;
  std::uint64_t begin;
  std::uint64_t end;
};
std::vector<Record> records_of(const std::vector<std::uint8_t>& content) {
  const SegmentHeader header = read_segment_header(content, "").value();
  SegmentWalk walk(header, std::span(content).subspan(kSegmentHeaderSize), kSegmentHeaderSize, "");
  std::vector<Record> records;
  while (walk.next() == SegmentWalk::Next::kRecord) {
    records.push_back(
        {number_of(walk.position()), walk.offset(), walk.offset() + walk.record_size()});
  }
  return records;
}

enum class Damage { kBody, kSizeMore, kSizeLess, kZeros, kEnd, kCut, kMissing };
constexpr Damage kInPlace[] = {Damage::kBody, Damage::kSizeMore, Damage::kSizeLess, Damage::kZeros,
                               Damage::kEnd};
constexpr Damage kAll[] = {Damage::kBody, Damage::kSizeMore, Damage::kSizeLess, Damage::kZeros,
                           Damage::kEnd,  Damage::kCut,      Damage::kMissing};

// Damages one of the files; `known` forgets what was hit.
void damage(Life& life, runtime::SimHost& host, Random& random, Damage how, Known& known) {
  const std::vector<std::string> paths = life.segments();
  const std::string path = paths[random.below(paths.size())];
  const std::vector<std::uint8_t> whole = host.drive().content(path).value();
  const std::vector<Record> records = records_of(whole);
  const Record& hit = how == Damage::kEnd ? records.back() : records[random.below(records.size())];
  std::vector<std::uint8_t> content = whole;
  switch (how) {
    case Damage::kBody:
    case Damage::kEnd:
      content[hit.end - 1] ^= 1;
      break;
    case Damage::kSizeMore:
      content[hit.begin + 1] ^= 1;
      break;
    case Damage::kSizeLess:
      content[hit.begin + 3] ^= 1;
      break;
    case Damage::kZeros:
      for (std::uint64_t at = hit.begin; at < content.size() && at < hit.begin + 512; ++at) {
        content[at] = 0;
      }
      break;
    case Damage::kCut:
      content.resize(hit.begin + random.below(hit.end - hit.begin));
      break;
    case Damage::kMissing:
      content.clear();
      break;
  }
  if (how == Damage::kMissing) {
    REQUIRE(life.disk().remove(path).ok());
  } else if (how == Damage::kCut) {
    REQUIRE(life.disk().replace(path, runtime::as_text(content)).ok());
  } else {
    life.overwrite(path, 0, content);
  }
  for (const Record& one : records) {
    const auto begin = static_cast<std::ptrdiff_t>(one.begin);
    const auto end = static_cast<std::ptrdiff_t>(one.end);
    const bool is_whole =
        one.end <= content.size() &&
        std::equal(whole.begin() + begin, whole.begin() + end, content.begin() + begin);
    if (!is_whole) known.messages.erase(one.number);
  }
}

// Whatever the damage was, this life and the next one have the same, and all can be read.
void check_healed(std::unique_ptr<Life>& life, runtime::SimHost& host, Random& random,
                  Known& known) {
  check_survey(life->survey(known.last), known);
  check_read(life->read(numbers_of(known)), numbers_of(known), known);
  life->publish(random, 10);
  life->settle();
  REQUIRE(life->failure.ok());
  life = nullptr;
  life = std::make_unique<Life>(host, known);
  REQUIRE(life->restored.damage.ok());
  CHECK(life->restored.lanes[0].count == known.messages.size());
  check_survey(life->survey(known.last), known);
}

// A queue with some segments, in a new life.
std::unique_ptr<Life> begin_anew(runtime::SimHost& host, Random& random, Known& known) {
  auto life = std::make_unique<Life>(host, known);
  life->publish(random, 1000);
  life->settle();
  life = nullptr;
  return std::make_unique<Life>(host, known);
}

template <typename Look>
void for_each_damage(std::span<const Damage> kinds, const Look& look) {
  for (const Damage how : kinds) {
    for (unsigned seed = 1; seed <= 8; ++seed) {
      CAPTURE(static_cast<int>(how));
      CAPTURE(seed);
      runtime::SimWorld world(seed);
      runtime::SimHost host(world);
      Random random(seed);
      look(how, host, random);
    }
  }
}

}  // namespace

TEST_CASE("scattered reader: a survey finds all, in portions, before and after a restart") {
  runtime::SimWorld world(1);
  runtime::SimHost host(world);
  Known known;
  Random random(1);
  {
    Life life(host, known);
    CHECK(life.survey(0).empty());
    CHECK(life.read({}).empty());
    life.publish(random, 2000);
    life.settle();
    check_survey(life.survey(known.last), known);
    CHECK(life.portions > 10);
    CHECK(life.surveyed(700) == numbers_of(known, 700));
    CHECK(life.surveyed(1) == Numbers{1});
  }
  Life life(host, known);
  CHECK(life.restored.lanes[0].count == 2000);
  check_survey(life.survey(known.last), known);
}

TEST_CASE("scattered reader: what is due together is read in ranges, not one by one") {
  runtime::SimWorld world(1);
  runtime::SimHost host(world);
  Known known;
  Random random(1);
  Life life(host, known, StoreOptions());
  life.publish(random, 4000);
  life.settle();
  for (const std::uint64_t one_in : {1, 4}) {
    CAPTURE(one_in);
    const Numbers wanted = some(random, known, one_in);
    const std::uint64_t before = host.drive().calls(runtime::SimDiskCall::kRead);
    check_read(life.read(wanted), wanted, known);
    CHECK(host.drive().calls(runtime::SimDiskCall::kRead) - before < wanted.size() / 25);
  }
}

TEST_CASE("scattered reader: any messages, whatever leaves and moves") {
  for (unsigned seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    runtime::SimWorld world(seed);
    runtime::SimHost host(world);
    Known known;
    Random random(seed);
    auto life = std::make_unique<Life>(host, known);
    for (int step = 0; step < 30; ++step) {
      if (known.messages.size() < 500) life->publish(random, 1 + random.below(1500));
      life->settle();
      const Numbers wanted = some(random, known, 1 + random.below(200));
      check_read(life->read(wanted), alive(wanted, known), known);
      const std::uint64_t one_in = 1 + random.below(6);
      life->run([&] {
        for (const std::uint64_t number : numbers_of(known)) {
          if (!random.chance(one_in)) life->remove(number);
        }
        life->end_turn();
      });
      if (random.chance(4)) {
        life->await([&] { return life->store().kept() == life->store().appended(); });
        life.reset();
        life = std::make_unique<Life>(host, known);
        if (random.chance(2)) check_survey(life->survey(known.last), known);
      }
    }
    REQUIRE(life->failure.ok());
  }
}

TEST_CASE("scattered reader: messages that leave and segments that move while they are read") {
  for (unsigned seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    runtime::SimWorld world(seed);
    runtime::SimHost host(world);
    Known known;
    Random random(seed);
    Life life(host, known);
    life.publish(random, 3000);
    life.settle();
    const Numbers wanted = some(random, known, 1 + random.below(10));
    Numbers found;
    bool done = false;
    life.run([&] {
      if (seed % 2 == 0) {
        life.reader->read(wanted, [&](std::vector<StoredMessage>& messages) {
          for (const StoredMessage& one : messages) found.push_back(one.position);
          done = true;
        });
      } else {
        life.reader->survey(
            known.last,
            [&](std::span<const ScatteredReader::Found> portion) {
              for (const ScatteredReader::Found& one : portion) found.push_back(one.number);
            },
            [&] { done = true; });
      }
    });
    while (!done) {
      world.run_for(runtime::kMillisecondNs / 5);
      life.run([&] {
        for (const std::uint64_t number : numbers_of(known)) {
          if (random.chance(20)) life.remove(number);
        }
        life.end_turn();
      });
    }
    // What is still there was there all the time.
    const std::set<std::uint64_t> came(found.begin(), found.end());
    CHECK(std::is_sorted(found.begin(), found.end()));
    for (const std::uint64_t number : alive(wanted, known)) CHECK(came.contains(number));
  }
}

TEST_CASE("scattered reader: may end at any time") {
  for (unsigned seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    runtime::SimWorld world(seed);
    runtime::SimHost host(world);
    Known known;
    Random random(seed);
    Life life(host, known);
    life.publish(random, 1000);
    life.settle();
    bool done = false;
    life.run([&] {
      if (seed % 2 == 0) {
        life.reader->survey(
            known.last, [](std::span<const ScatteredReader::Found>) {}, [&] { done = true; });
      } else {
        life.reader->read(numbers_of(known), [&](std::vector<StoredMessage>&) { done = true; });
      }
    });
    world.run_for(random.below(2 * runtime::kMillisecondNs));
    const bool was_done = done;
    life.run([&] { life.reader = std::make_unique<ScatteredReader>(life.store()); });
    check_survey(life.survey(known.last), known);
    CHECK(done == was_done);
  }
}

TEST_CASE("scattered reader: damage that a survey meets costs what it has hit") {
  for_each_damage(kAll, [](Damage how, runtime::SimHost& host, Random& random) {
    Known known;
    auto life = begin_anew(host, random, known);
    damage(*life, host, random, how, known);
    damage(*life, host, random, kInPlace[random.below(std::size(kInPlace))], known);
    check_healed(life, host, random, known);
  });
}

TEST_CASE("scattered reader: damage that a read meets costs what it has hit") {
  for_each_damage(kAll, [](Damage how, runtime::SimHost& host, Random& random) {
    Known known;
    auto life = begin_anew(host, random, known);
    const bool surveyed = random.chance(2) && how != Damage::kCut && how != Damage::kMissing;
    if (surveyed) life->survey(known.last);
    const Numbers wanted = some(random, known, 1 + random.below(20));
    damage(*life, host, random, how, known);
    check_read(life->read(wanted), alive(wanted, known), known);
    check_healed(life, host, random, known);
  });
}

TEST_CASE("scattered reader: a message that is lost may leave like others") {
  for_each_damage(kInPlace, [](Damage how, runtime::SimHost& host, Random& random) {
    Known known;
    auto life = begin_anew(host, random, known);
    const std::map<std::uint64_t, Known::One> all = known.messages;
    damage(*life, host, random, how, known);
    life->survey(known.last);
    const std::map<std::uint64_t, Known::One> left = std::exchange(known.messages, all);
    life->run([&] {
      for (const std::uint64_t number : numbers_of(known)) {
        if (!left.contains(number) || random.chance(2)) life->remove(number);
      }
      life->end_turn();
    });
    check_healed(life, host, random, known);
  });
}

TEST_CASE("damage of a queue that delays: met by a restart, by a compaction, by who joins") {
  for_each_damage(kInPlace, [](Damage how, runtime::SimHost& host, Random& random) {
    Known known;
    auto life = begin_anew(host, random, known);
    damage(*life, host, random, how, known);
    const std::uint64_t kind = random.below(3);
    CAPTURE(kind);
    if (kind == 2) {
      bool moved = true;
      BacklogReader backlog(life->store(), 1, 0, [&] { moved = true; });
      Numbers found;
      auto next = BacklogReader::Next::kLater;
      while (next != BacklogReader::Next::kNothing) {
        life->await([&] { return std::exchange(moved, false); });
        do {
          life->run([&] { next = backlog.look(known.last); });
          if (next == BacklogReader::Next::kMessage) found.push_back(backlog.take().position);
        } while (next == BacklogReader::Next::kMessage);
        REQUIRE(next != BacklogReader::Next::kNever);
      }
      CHECK(found == numbers_of(known));
    } else {
      // Of each segment something leaves, or nearly all.
      life->run([&] {
        for (const std::uint64_t number : numbers_of(known)) {
          if (random.chance(8) == (kind == 0)) life->remove(number);
        }
        life->end_turn();
      });
      life->await([&] { return life->store().kept() == life->store().appended(); });
      if (kind == 0) life = nullptr;
      if (kind == 0) life = std::make_unique<Life>(host, known);
      REQUIRE(life->restored.damage.ok());
    }
    check_healed(life, host, random, known);
  });
}

}  // namespace store_scattered_reader_test
