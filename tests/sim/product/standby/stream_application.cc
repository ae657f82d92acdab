// A stream with a named publisher and a reader that stores its offset. Both sites must have each
// message at the same offset, and neither name may be ahead of the messages.
#include <fmt/format.h>

#include <algorithm>
#include <deque>

#include "tests/sim/product/standby/application.h"
#include "tests/sim/product/stream_client.h"

namespace ringtail::sim::product::paired {

namespace {

constexpr const char* kLogName = "log";
constexpr const char* kWriterName = "writer";
constexpr const char* kReaderName = "reader";

class StreamApplication final : public Application {
 public:
  explicit StreamApplication(Sites& sites) : Application(sites), has_retention_(s_.chance(0.3)) {
    if (has_retention_) arguments_.set("x-max-length-bytes", 10'000);
    arguments_.set("x-queue-type", "stream");
    arguments_.set("x-stream-max-segment-size-bytes",
                   static_cast<std::int64_t>(s_.between(1000, 20'000)));
    if (s_.chance(0.3)) arguments_.set("x-initial-cluster-size", 1);
  }

  void declare(Session& session) override { declare_bound_queue(session, kLogName, arguments_); }

  void start() override {
    repeat(10, 600, kLogName, [this](Session& session) { publish_by_name(session); });
    repeat(10, 1200, kLogName, [this](Session& session) { read_and_store(session); });
  }

  void fork(const Promotion& promotion) override {
    Branch branch = branches_.at(promotion.branch);
    const Ms complete = promotion.covers(kLogName) ? promotion.complete : 0;
    const auto is_late = [complete](const auto& one) { return one.second >= complete; };
    std::erase_if(branch.confirmed, is_late);
    std::erase_if(branch.stored, is_late);
    branches_.push_back(std::move(branch));
  }

  void verify(Site& site) override {
    Session session(s_, site, s_.pick(site.nodes));
    Branch& branch = branches_.at(site.branch);
    const std::vector<std::size_t> log = read_all(session);
    const std::set<std::size_t> present(log.begin(), log.end());
    if (present.size() != log.size()) s_.fail("the stream has a message twice");
    const Sent& first = sent_[log.front()];
    if (first.offset != 0) s_.note("stream trimmed by retention");
    for (const auto& [id, time] : branch.confirmed) {
      if (present.contains(id) || (first.offset != 0 && sent_[id].sent <= first.confirmed))
        continue;
      s_.fail(fmt::format("the stream at {} lacks #{}, confirmed at {} ms", site.name, id, time));
    }
    std::uint64_t sequence = 0;
    for (const std::size_t id : log) sequence = sent_[id].is_named ? id + 1 : sequence;
    StreamClient client(s_.endpoint(session.node));
    const std::uint64_t known = client.query_sequence(kLogName, kWriterName);
    if (known != sequence && (sequence != 0 || first.offset == 0)) {
      s_.fail(fmt::format("the publishing id at {} is {}, not {}", site.name, known, sequence));
    }
    const std::uint64_t most = sent_[log.back()].offset.value_or(0);
    const std::uint64_t next = client.query_next_offset(kLogName, kReaderName);
    const std::uint64_t least = branch.stored.empty() ? 0 : branch.stored.rbegin()->first + 1;
    if (least != 0) s_.note("stored offset checked");
    if (next < least || next > most) {
      s_.fail(fmt::format("the reader at {} resumes at {}, not in {} to {}", site.name, next, least,
                          most));
    }
  }

 private:
  struct Sent {
    bool is_named = false;  // its publishing id is then its index plus one
    Ms sent = 0;
    Ms confirmed = kNever;
    std::optional<std::uint64_t> offset = {};
    const Site* first_read_at = nullptr;
  };
  // Both have the time when it was known to be safe.
  struct Branch {
    std::map<std::size_t, Ms> confirmed;  // by message
    std::map<std::uint64_t, Ms> stored;   // by offset
  };

  std::string add_message(bool is_named) {
    sent_.push_back({is_named, s_.now()});
    return fmt::format("log #{}.{}", sent_.size() - 1, std::string(s_.between(0, 300), '.'));
  }

  void note_confirm(const Session& session, std::size_t id) {
    sent_[id].confirmed = s_.now();
    branches_[session.branch].confirmed.emplace(id, s_.now());
    s_.note("confirmed", fmt::format("log #{} at node {}", id, session.node));
  }

  bool publish(Session& session) {
    const std::size_t id = sent_.size();
    if (!session.client->publish(kDirectExchange, kLogName, add_message(false), {})) return false;
    note_confirm(session, id);
    return true;
  }

  void publish_by_name(Session& session) {
    StreamClient client(s_.endpoint(session.node));
    if (!session.site.has_clients || session.site.branch != session.branch) return;
    client.declare_publisher(kLogName, kWriterName);
    for (auto left = s_.between(1, 10); left > 0 && s_.has_traffic; --left) {
      const std::size_t first = sent_.size();
      std::vector<std::string> bodies(s_.between(1, 5));
      for (std::string& body : bodies) body = add_message(true);
      client.publish(first + 1, bodies);
      for (std::size_t answered = 0; answered < bodies.size();) {
        for (const std::uint64_t publishing_id : client.await_confirm()) {
          note_confirm(session, publishing_id - 1);
          ++answered;
        }
      }
      s_.pause(0, 300);
    }
  }

  void read_and_store(Session& session) {
    const std::optional<MasterId> master = s_.master(session.site, kLogName);
    StreamClient client(s_.endpoint(session.node));
    const auto next = static_cast<std::int64_t>(client.query_next_offset(kLogName, kReaderName));
    session.client->subscribe(kLogName, static_cast<std::uint16_t>(s_.between(5, 80)),
                              amqp::FieldTable().set("x-stream-offset", next));
    std::optional<std::uint64_t> offset;
    while (const std::optional<std::string> payload = session.client->receive(30)) {
      offset = sent_[take(session, *payload)].offset;
    }
    if (!offset) return;
    client.store_offset(kLogName, kReaderName, *offset);
    if (client.query_offset(kLogName, kReaderName) == *offset && publish(session) &&
        session.has_steady_master(kLogName, master)) {
      branches_[session.branch].stored.emplace(*offset, s_.now());
      s_.note("offset stored", std::to_string(*offset));
    }
  }

  // Publishes one more message, and returns all up to that one.
  std::vector<std::size_t> read_all(Session& session) {
    const std::size_t last = sent_.size();
    if (!publish(session)) throw Stuck{"the stream refuses a message"};
    session.client->subscribe(kLogName, 1000, amqp::FieldTable().set("x-stream-offset", "first"));
    std::vector<std::size_t> log;
    for (std::uint64_t next = 0; log.empty() || log.back() != last;) {
      const std::optional<std::string> payload = session.client->receive(kCalmLimit);
      if (!payload) throw Stuck{"the stream does not deliver its last message"};
      const std::size_t id = take(session, *payload);
      if (sent_[id].offset != next) {
        if (!has_retention_) throw Stuck{fmt::format("the stream lacks offset {}", next)};
        log.clear();
      }
      next = sent_[id].offset.value_or(0) + 1;
      log.push_back(id);
      session.client->settle(Settlement::kAcknowledge);
    }
    return log;
  }

  std::size_t take(const Session& session, const std::string& payload) {
    const std::size_t id = number_after("log #", payload).value_or(sent_.size());
    const std::optional<std::uint64_t> offset = session.client->stream_offset();
    if (id >= sent_.size() || !offset || sent_[id].offset.value_or(*offset) != *offset) {
      s_.fail(fmt::format("the stream at {} has '{:.12}' at another offset, {}", session.site.name,
                          payload, offset.value_or(0)));
      throw ClientError();
    }
    Sent& message = sent_[id];
    message.offset = offset;
    if (message.first_read_at == nullptr) message.first_read_at = &session.site;
    if (message.first_read_at != &session.site) s_.note("offset checked at the other site");
    return id;
  }

  const bool has_retention_;
  amqp::FieldTable arguments_;
  std::deque<Sent> sent_;
  std::deque<Branch> branches_{1};
};

}  // namespace

std::unique_ptr<Application> make_stream_application(Sites& s) {
  return std::make_unique<StreamApplication>(s);
}

}  // namespace ringtail::sim::product::paired
