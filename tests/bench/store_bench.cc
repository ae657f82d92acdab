// What it costs to read a long queue's segments in any order: all that is known of its messages (a
// survey), messages here and there, and many that follow each other.
//
// usage: store_bench [millions of messages] [directory]
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"
#include "broker/runtime/mailbox.h"
#include "broker/runtime/uv/uv_shard.h"
#include "queue/store/queue_store.h"
#include "queue/store/scattered_reader.h"

namespace ringtail::queue::store {
namespace {

constexpr std::size_t kBody = 100;
constexpr std::uint64_t kInOneRead = 100'000;
constexpr std::uint64_t kScattered = 10'000;

// A queue with one message, so many times.
class Backlog final : public StoreOwner {
 public:
  Backlog(runtime::Shard& shard, const std::string& directory, std::uint64_t count)
      : count_(count), stores_(shard, directory) {
    cluster::metadata::QueueRecord record;
    record.qid = {1};
    record.vhost = "/";
    record.name = "queue";
    record.delays = true;
    store_ = std::make_unique<QueueStore>(stores_, record, *this);
    const std::string body(kBody, 'x');
    Message::Traits traits;
    traits.persistent = true;
    message_ = MessageRef(Message::create({}, {}, body.size(), traits));
    message_->append_body(runtime::as_bytes(body));
  }

  void write(std::function<void()> done) {
    written_ = std::move(done);
    store_->write_some();
  }
  void survey(std::function<void()> done) {
    reader_ = std::make_unique<ScatteredReader>(*store_);
    reader_->survey(
        count_, [this](std::span<const ScatteredReader::Found> found) { seen_ += found.size(); },
        [this, done = std::move(done)] {
          RT_CHECK(seen_ == count_, "a survey that does not see all");
          done();
        });
  }
  // Every `step`th message, from the first on.
  void read(std::uint64_t step, std::uint64_t messages, std::function<void()> done) {
    std::vector<std::uint64_t> numbers;
    for (std::uint64_t i = 0; i < messages; ++i) numbers.push_back(1 + i * step);
    reader_->read(std::move(numbers),
                  [messages, done = std::move(done)](std::vector<StoredMessage>& found) {
                    RT_CHECK(found.size() == messages, "a read that does not find all");
                    done();
                  });
  }

  void visit_above(std::uint64_t above, const Visit& visit) const override {
    const Terms terms = Terms::expiring_at(1'000'000'000);
    for (std::uint64_t number = above + 1; number <= count_; ++number) {
      if (!visit(Entry(message_, number), terms, Whereabouts::kWaiting)) return;
    }
  }
  std::uint64_t last_number() const override { return count_; }
  void store_kept() noexcept override {}
  void store_moved() noexcept override {
    if (store_->written() < count_) {
      store_->write_some();
    } else if (written_) {
      std::exchange(written_, nullptr)();
    }
  }
  void store_loaded(std::uint8_t, std::vector<StoredMessage>&) noexcept override {}
  void store_failed(const runtime::Status& why) noexcept override {
    RT_CHECK(false, why.text().c_str());
  }

 private:
  const std::uint64_t count_;
  StoreShard stores_;
  std::unique_ptr<QueueStore> store_;
  std::unique_ptr<ScatteredReader> reader_;
  MessageRef message_;
  std::function<void()> written_;
  std::uint64_t seen_ = 0;
};

using Step = std::function<void(Backlog&, std::function<void()>)>;

void measure(runtime::UvShard& shard, Backlog& backlog, const char* name, std::uint64_t messages,
             const Step& step) {
  const auto start = std::chrono::steady_clock::now();
  const std::clock_t cpu_start = std::clock();
  shard.call_and_await(
      [&](runtime::Shard&, std::function<void()> done) { step(backlog, std::move(done)); });
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
  const auto cpu = static_cast<double>(std::clock() - cpu_start) / CLOCKS_PER_SEC;
  std::printf("%-12s %9llu messages %7.0f ms (cpu) %7.0f ms %7.0f ns/message\n", name,
              static_cast<unsigned long long>(messages), cpu * 1e3, took.count() * 1e3,
              took.count() * 1e9 / static_cast<double>(messages));
}

int run_main(int argc, char** argv) {
  const std::uint64_t count = 1'000'000 * (argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 2);
  RT_CHECK(count > 0, "no messages");
  std::string directory = argc > 2 ? argv[2] : "/tmp/ringtail_store_bench.XXXXXX";
  if (argc <= 2) RT_CHECK(mkdtemp(directory.data()) != nullptr, "no directory");
  runtime::Mailboxes mailboxes(1);
  std::unique_ptr<Backlog> backlog;
  runtime::UvShard shard(
      runtime::NodeId{0}, runtime::ShardId{0}, mailboxes,
      [&](runtime::Shard& on) { backlog = std::make_unique<Backlog>(on, directory, count); },
      [&](runtime::Shard& on) {
        backlog.reset();
        (void)on.env().disk().remove_tree(directory);
      });
  RT_CHECK(shard.start().ok(), "no shard");
  measure(shard, *backlog, "write", count,
          [](Backlog& queue, auto done) { queue.write(std::move(done)); });
  measure(shard, *backlog, "survey", count,
          [](Backlog& queue, auto done) { queue.survey(std::move(done)); });
  measure(shard, *backlog, "scattered", kScattered, [&](Backlog& queue, auto done) {
    queue.read(count / kScattered, kScattered, std::move(done));
  });
  measure(shard, *backlog, "consecutive", kInOneRead,
          [](Backlog& queue, auto done) { queue.read(1, kInOneRead, std::move(done)); });
  shard.stop();
  shard.join();
  return 0;
}

}  // namespace
}  // namespace ringtail::queue::store

int main(int argc, char** argv) { return ringtail::queue::store::run_main(argc, argv); }
