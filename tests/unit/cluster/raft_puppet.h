// One real node of Raft among peers whose words are the test's.
#pragma once

#include <doctest/doctest.h>

#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/raft/raft_node.h"
#include "tests/unit/cluster/raft_store_fixture.h"

namespace ringtail::cluster::raft {

inline Configuration voters(std::uint32_t count) {
  Configuration configuration;
  for (std::uint32_t id = 1; id <= count; ++id) {
    configuration.push_back({{id}, "node" + std::to_string(id), Role::kVoter});
  }
  return configuration;
}

struct PuppetMachine final : RaftMachine {
  void apply(Index index, Term, std::string_view payload) override {
    applied.emplace_back(index, payload);
  }
  void snapshot(std::function<void(runtime::BytesChain)> done) override {
    runtime::BytesChain chain;
    chain.append(runtime::Bytes::copy(runtime::as_bytes("state")));
    ++snapshots;
    done(std::move(chain));
  }
  runtime::Status restore(std::string_view bytes) override {
    restored = std::string(bytes);
    return {};
  }
  std::vector<std::string> texts() const {
    std::vector<std::string> out;
    for (const auto& [index, text] : applied) out.push_back(text);
    return out;
  }
  std::vector<std::pair<Index, std::string>> applied;
  std::string restored;
  int snapshots = 0;
};

// Writes what a former life left; node 1's.
inline void leave(runtime::SimHost& host, Term term, const std::vector<StoredEntry>& entries) {
  StoreLife life(host, {});
  REQUIRE(life.status.ok());
  std::vector<EntryView> views;
  for (const StoredEntry& entry : entries) {
    views.push_back({entry.term, entry.kind, entry.payload});
  }
  REQUIRE(life.store.set_term_and_vote(term, {}).ok());
  life.env.enter([&] { life.store.append(1, views, [] {}); });
  REQUIRE(life.settle());
  life.close();
}
inline StoredEntry conf(Term term, std::uint32_t count) {
  return {term, EntryKind::kChange, encode_configuration(voters(count))};
}
inline StoredEntry text(Term term, std::string payload) {
  return {term, EntryKind::kCommand, std::move(payload)};
}

class Puppet final : public Transport {
 public:
  struct Sent {
    runtime::NodeId to;
    Message message;
    std::size_t bytes;
  };

  explicit Puppet(runtime::SimHost& host, RaftNodeOptions options = {}) : host_(host), env(host) {
    env.set_after_callback([this] {
      while (std::exchange(turn_end_, false)) node->turn_end();
    });
    options.id = {1};
    options.address = "node1";
    options.directory = "/data/raft";
    RaftNode::Callbacks callbacks;
    callbacks.lost = [this](const runtime::Status& why) { lost = why; };
    callbacks.turn_end_wanted = [this] { turn_end_ = true; };
    callbacks.leader = [this](runtime::NodeId leader, Term) { told_leader = leader; };
    node = std::make_unique<RaftNode>(env, machine, *this, options, callbacks);
    bool up = false;
    env.enter([&] {
      node->open([&](runtime::Result<bool> pristine) {
        REQUIRE_MESSAGE(pristine.ok(), pristine.status().text());
        REQUIRE(node->start().ok());
        up = true;
      });
    });
    REQUIRE(host.world().run_until([&] { return up; }));
  }
  ~Puppet() override { host_.drive().kill_processes(); }

  void send(runtime::NodeId to, std::string header, runtime::Bytes body) override {
    auto decoded = decode_message({1}, header, runtime::as_text(body.span()));
    REQUIRE_MESSAGE(decoded.ok(), decoded.status().text());
    sent.push_back({to, std::move(decoded).value(), body.size()});
  }

  void say(std::uint32_t from, const Message& message, std::string_view part = {}) {
    const Encoded encoded = encode_message(message);
    const std::string_view body = part.empty() ? runtime::as_text(encoded.body.span()) : part;
    env.enter([&] { node->received({from}, encoded.header, body); });
  }
  void say_append(std::uint32_t from, Term term, Index before, Term before_term, Index commit,
                  std::vector<StoredEntry> entries = {}) {
    say(from, AppendEntries{term, before, before_term, commit, std::move(entries)});
  }
  void say_result(std::uint32_t from, Term term, Index rejected, Index last) {
    say(from, AppendResult{term, rejected, last});
  }
  void say_vote(std::uint32_t from, Term term, bool pre_vote) {
    say(from, VoteResult{term, true, pre_vote});
  }
  void ask_vote(std::uint32_t from, Term term, Index last, Term last_term, bool disrupt = false) {
    say(from, VoteRequest{term, {from}, {last_term, last}, disrupt, false});
  }

  // The next message of this type that was sent; what was sent before it is forgotten.
  template <typename Kind>
  const Kind* next() {
    while (!sent.empty()) {
      last_ = std::make_unique<Sent>(std::move(sent.front()));
      sent.pop_front();
      if (const auto* const found = std::get_if<Kind>(&last_->message)) return found;
    }
    return nullptr;
  }
  template <typename Kind>
  const Kind* await() {
    const Kind* found = nullptr;
    host_.world().run_until([&] { return (found = next<Kind>()) != nullptr; });
    return found;
  }
  RaftState state() const { return node->engine().state(); }
  Index stored() const { return node->engine().stored_index(); }
  const MemoryLog& log() const { return node->engine().log(); }
  runtime::NodeId last_to() const { return last_->to; }
  bool wants_turn_end() const { return turn_end_; }
  // The write of a ballot begins on a timer, which does not count as work.
  bool settle() {
    if (!host_.world().run_until_idle()) return false;
    host_.world().run_for(runtime::kMillisecondNs);
    return host_.world().run_until_idle();
  }

  // This node becomes the leader of `term` by the votes of these, before its barrier is stored.
  void win(Term term, std::vector<std::uint32_t> voters) {
    REQUIRE(await<VoteRequest>() != nullptr);
    for (const std::uint32_t voter : voters) say_vote(voter, term, true);
    for (const std::uint32_t voter : voters) say_vote(voter, term, false);
    REQUIRE(state() == RaftState::kLeader);
    REQUIRE(node->term() == term);
  }
  // This node, of three, leads term 2, and node 2 has acknowledged its barrier.
  void lead() {
    win(2, {2});
    REQUIRE(settle());
    say_result(2, 2, 0, log().last_index());
    REQUIRE(node->leads());
  }

 private:
  runtime::SimHost& host_;
  bool turn_end_ = false;
  std::unique_ptr<Sent> last_;

 public:
  runtime::SimEnv env;
  PuppetMachine machine;
  std::deque<Sent> sent;
  runtime::Status lost;
  runtime::NodeId told_leader;
  std::unique_ptr<RaftNode> node;
};

}  // namespace ringtail::cluster::raft
