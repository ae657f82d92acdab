#include "cluster/raft/raft_node.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"

namespace ringtail::cluster::raft {

using runtime::Code;
using runtime::NodeId;
using runtime::Result;
using runtime::Status;

namespace {

// Of the proposals that become one append and one message; with a larger one alone.
constexpr std::size_t kSubmitBytes = 512 * 1024;
constexpr std::size_t kSubmitEntries = 4096;
// How often a leader whose process has ended may still be heard from.
constexpr int kLastMessages = 3;

}  // namespace

RaftNode::RaftNode(runtime::Env& env, RaftMachine& machine, Transport& transport,
                   RaftNodeOptions options, Callbacks callbacks)
    : clock_(env.clock()),
      machine_(machine),
      options_(std::move(options)),
      callbacks_(std::move(callbacks)),
      store_(env, options_.directory, options_.log, [this](const Status& why) { fail(why); }),
      engine_(env, store_, transport,
              {options_.id, options_.election_timeout_ms, options_.heartbeat_ms,
               options_.install_timeout_ms, options_.log.trailing, options_.io},
              {[this] { engine_changed(); },
               [this](Index index, std::string_view payload) { installed(index, payload); },
               [this](const Status& why) { fail(why); }}),
      changer_(env.clock(), engine_, options_.id, options_.election_timeout_ms),
      timer_(env.timers().make([this] { tick(); })),
      hurry_timer_(env.timers().make([this] { hurry_election(); })) {
  RT_CHECK(options_.id.value != 0, "a node of Raft needs an id");
}

// --- the beginning -------------------------------------------------------------------------------

void RaftNode::open(std::function<void(Result<bool>)> done) {
  store_.open([this, done = std::move(done)](Result<LoadedLog> loaded) {
    opened(std::move(loaded), done);
  });
}

void RaftNode::opened(Result<LoadedLog> loaded, std::function<void(Result<bool>)> done) {
  if (!loaded.ok()) return done(loaded.status());
  loaded_ = std::move(loaded).value();
  done(!loaded_.snapshot && loaded_.entries.empty() && loaded_.ballot.term == 0);
}

void RaftNode::bootstrap(Done done) {
  const Configuration alone = {{options_.id, options_.address, Role::kVoter}};
  store_.bootstrap(alone, options_.id, [this, alone, done = std::move(done)](const Status& status) {
    bootstrapped_ = status.ok();
    loaded_.ballot = store_.ballot();
    loaded_.entries = {{1, EntryKind::kChange, encode_configuration(alone)}};
    done(status);
  });
}

LogEnd RaftNode::loaded_end() const {
  if (!loaded_.entries.empty()) {
    return {loaded_.entries.back().term, loaded_.first + loaded_.entries.size() - 1};
  }
  return loaded_.snapshot ? LogEnd{loaded_.snapshot->term, loaded_.snapshot->index} : LogEnd{};
}

void RaftNode::force_alone(Done done) {
  const Result<Configuration> servers = servers_in_log();
  if (!servers.ok()) return done(servers.status());
  Configuration alone = {{options_.id, options_.address, Role::kVoter}};
  for (const Server& server : servers.value()) {
    if (server.id != options_.id) alone.push_back({server.id, server.address, Role::kStandby});
  }
  const Index next = loaded_.first + loaded_.entries.size();
  loaded_.entries.push_back({loaded_.ballot.term, EntryKind::kChange, encode_configuration(alone)});
  const StoredEntry& entry = loaded_.entries.back();
  const EntryView view{entry.term, entry.kind, entry.payload};
  store_.append(next, {&view, 1}, [done = std::move(done)] { done({}); });
}

Status RaftNode::skip_to_term(Term term) {
  if (term > loaded_.ballot.term) RT_TRY(store_.set_term_and_vote(term, options_.id));
  loaded_.ballot = store_.ballot();
  return {};
}

Status RaftNode::start() {
  RT_CHECK(!started_ && !closing_, "Raft is started twice");
  RT_TRY(begin_own_term());
  if (const auto& snapshot = loaded_.snapshot) {
    RT_TRY(machine_.restore(snapshot->text()).within("Raft cannot start: the snapshot"));
    applied_ = snapshot->index;
    snapshot_size_ = snapshot->payload_size;
  }
  RT_TRY(engine_.start(std::exchange(loaded_, {})).within("Raft cannot start"));
  started_ = true;
  engine_changed();
  timer_->start(options_.tick_ms, options_.tick_ms);
  return {};
}

Result<Configuration> servers_in(const LoadedLog& loaded) {
  std::string encoded = loaded.snapshot ? loaded.snapshot->configuration : "";
  for (const StoredEntry& entry : loaded.entries) {
    if (entry.kind == EntryKind::kChange) encoded = entry.payload;
  }
  if (encoded.empty()) return Configuration{};
  auto last = decode_configuration(encoded);
  if (!last.ok()) return last.status().within("the last configuration of Raft's log");
  return last;
}

// Fault 13: the only voter leads when libraft has started, in the term that it finds. Its former
// life may have led in that, if it had one.
Status RaftNode::begin_own_term() {
  if (bootstrapped_) return {};
  const Result<Configuration> servers = servers_in_log();
  if (!servers.ok()) return servers.status();
  if (servers.value().empty()) return {};
  for (const Server& server : servers.value()) {
    if ((server.role == Role::kVoter) != (server.id == options_.id)) return {};
  }
  RT_TRY(store_.set_term_and_vote(loaded_.ballot.term + 1, options_.id));
  loaded_.ballot = store_.ballot();
  return {};
}

void RaftNode::close(std::function<void()> done) {
  RT_CHECK(!closing_, "Raft is closed twice");
  leader_ = {};  // who asks hears no more of this node
  closing_ = true;
  stop();
  store_.close([this, done = std::move(done)] { store_closed(done); });
}

void RaftNode::store_closed(const std::function<void()>& done) {
  ended_ = true;
  abort_proposals();
  changer_.cancel({Code::kClosed, "the node is stopping"});
  run_finished();
  done();
}

void RaftNode::fail(const Status& why) {
  if (failed_ || closing_) return;
  failed_ = true;
  stop();
  callbacks_.lost(why);
}

void RaftNode::stop() {
  engine_.stop();
  timer_->stop();
  hurry_timer_->stop();
}

// --- the machine ---------------------------------------------------------------------------------

void RaftNode::apply_committed() {
  const std::uint64_t bytes_before = bytes_since_snapshot_;
  while (applied_ < engine_.commit_index() && running()) {
    const StoredEntry& entry = engine_.log().at(applied_ + 1);
    if (entry.kind == EntryKind::kCommand) {
      machine_.apply(applied_ + 1, entry.term, entry.payload);
      bytes_since_snapshot_ += entry.payload.size() + 32;
    }
    settle(++applied_);
  }
  if (bytes_since_snapshot_ == bytes_before || !running()) return;
  if (!snapshot_due() || !engine_.can_snapshot()) return;
  bytes_since_snapshot_ = 0;
  engine_.begin_snapshot();
  machine_.snapshot([this](runtime::BytesChain bytes) {
    snapshot_size_ = bytes.size();
    engine_.finish_snapshot(std::move(bytes));
  });
}

void RaftNode::installed(Index index, std::string_view payload) {
  if (const Status restored = machine_.restore(payload); !restored.ok()) {
    return fail(restored.within("a snapshot of another node"));
  }
  applied_ = index;
  snapshot_size_ = payload.size();
  bytes_since_snapshot_ = 0;
}

bool RaftNode::snapshot_due() const {
  return applied_ - engine_.log().snapshot_end().index >= options_.snapshot_entries ||
         bytes_since_snapshot_ >= std::max(options_.snapshot_bytes, snapshot_size_) ||
         store_.log_files() >= options_.snapshot_log_files;
}

// --- after each event ----------------------------------------------------------------------------

void RaftNode::received(NodeId from, std::string_view header, std::string_view body) {
  if (from == leader_) silent_ms_ = 0;
  if (running()) engine_.received(from, header, body);
}

void RaftNode::engine_changed() {
  if (!running()) return;
  notice_end_of_leadership();  // first: the entries to apply may be those of another leader
  apply_committed();
  if (!running()) return;
  notice_leader();
  if (applied_ != applied_told_) {
    applied_told_ = applied_;
    if (callbacks_.applied) callbacks_.applied(applied_told_);
  }
  if (!finished_.empty() || engine_.commit_unannounced() || changer_.busy() ||
      (!waiting_.empty() && leads())) {
    want_turn_end();
  }
}

void RaftNode::notice_end_of_leadership() {
  const Term leading = engine_.state() == RaftState::kLeader ? engine_.term() : 0;
  if (std::exchange(leading_, leading) != leading) abort_proposals();
}

void RaftNode::notice_leader() {
  const bool handing_over = changer_.transferring() || engine_.library().transferring();
  const NodeId now =
      engine_.established() && !handing_over ? options_.id : engine_.followed_leader();
  if (now == leader_ && (now.value == 0 || leader_term_ == term())) return;
  leader_ = now;
  silent_ms_ = 0;
  leader_term_ = term();
  if (callbacks_.leader) callbacks_.leader(leader_, leader_term_);
}

void RaftNode::want_turn_end() { callbacks_.turn_end_wanted(); }

void RaftNode::turn_end() {
  run_finished();
  if (!running()) return;
  submit_proposals();
  if (running()) changer_.step();
  if (running()) notice_leader();
  engine_.announce_commit();  // unless the new entries have carried it
  run_finished();
}

// --- membership ----------------------------------------------------------------------------------

void RaftNode::set_server(Server server, Done done) {
  change_membership([&](const Done& later) { return changer_.set_server(server, later); }, done);
}

void RaftNode::remove_server(NodeId id, Done done) {
  change_membership([&](const Done& later) { return changer_.remove_server(id, later); }, done);
}

void RaftNode::transfer_leadership(NodeId to, Done done) {
  submit_proposals();
  change_membership([&](const Done& later) { return changer_.transfer_leadership(to, later); },
                    done);
}

void RaftNode::change_membership(const std::function<Status(const Done&)>& begin,
                                 const Done& done) {
  if (!running() || !leads()) {
    return done({Code::kUnavailable, "this node does not lead the cluster"});
  }
  const Status begun = begin([this, done](const Status& status) {
    finished_.emplace_back([done, status] { done(status); });
  });
  if (!begun.ok()) return done(begun);
  engine_changed();
}

// --- proposals -----------------------------------------------------------------------------------

void RaftNode::propose(std::vector<std::string> payloads, ProposedDone done, bool transient) {
  RT_CHECK(!payloads.empty(), "an empty proposal");
  // Followers know a new leader, and send it proposals, before its first entry has committed.
  const bool is_elected = leading_ != 0 && !engine_.established();
  if (failed_ || closing_ || !(leads() || is_elected)) return done(Proposed::kNotLeader, 0);
  if (proposed_bytes_ >= options_.most_proposed_bytes) return done(Proposed::kBusy, 0);
  Batch batch;
  for (const std::string& payload : payloads) batch.bytes += payload.size() + 64;
  batch.payloads = std::move(payloads);
  batch.done = std::move(done);
  batch.transient = transient;
  proposed_bytes_ += batch.bytes;
  waiting_.push_back(std::move(batch));
  want_turn_end();
}

void RaftNode::submit_proposals() {
  while (!waiting_.empty() && leads() && running()) {
    std::size_t batches = 0;
    std::size_t bytes = 0;
    std::size_t entries = 0;
    while (batches < waiting_.size() && waiting_[batches].transient == waiting_.front().transient &&
           (batches == 0 || (bytes + waiting_[batches].bytes <= kSubmitBytes &&
                             entries + waiting_[batches].payloads.size() <= kSubmitEntries))) {
      bytes += waiting_[batches].bytes;
      entries += waiting_[batches].payloads.size();
      ++batches;
    }
    submit(batches);
  }
}

void RaftNode::submit(std::size_t batches) {
  std::vector<StoredEntry> entries;
  const bool transient = waiting_.front().transient;
  for (std::size_t i = 0; i < batches; ++i) {
    Batch batch = std::move(waiting_.front());
    waiting_.pop_front();
    for (std::string& payload : std::exchange(batch.payloads, {})) {
      entries.push_back({term(), EntryKind::kCommand, std::move(payload)});
    }
    batch.last = engine_.log().last_index() + entries.size();
    proposed_.push_back(std::move(batch));
  }
  engine_.submit(std::move(entries), transient);
}

void RaftNode::settle(Index index) {
  if (proposed_.empty() || proposed_.front().last != index) return;
  finish(std::move(proposed_.front()), Proposed::kApplied);
  proposed_.pop_front();
}

void RaftNode::abort_proposals() {
  for (Batch& batch : std::exchange(proposed_, {})) finish(std::move(batch), Proposed::kLost);
  for (Batch& batch : std::exchange(waiting_, {})) finish(std::move(batch), Proposed::kNotLeader);
}

void RaftNode::finish(Batch batch, Proposed outcome) {
  proposed_bytes_ -= batch.bytes;
  finished_.emplace_back(
      [done = std::move(batch.done), outcome, last = batch.last] { done(outcome, last); });
}

void RaftNode::run_finished() {
  while (!finished_.empty()) {
    for (const auto& done : std::exchange(finished_, {})) done();
  }
}

// --- a dead leader -------------------------------------------------------------------------------

void RaftNode::tick() {
  engine_.tick();
  // In ticks, so that a pause of this node is not taken for silence of the leader.
  const bool follows = running() && leader_.value != 0 && !leads();
  silent_ms_ = follows ? silent_ms_ + options_.tick_ms : 0;
  if (silent_ms_ < options_.election_timeout_ms / 2) return;
  silent_ms_ = 0;
  replace_leader(0);
}

void RaftNode::leader_seen_dead(NodeId leader) {
  if (!running() || leader == options_.id) return;
  // Again if its last messages were still on their way: they make a follower of a candidate.
  if (leader_ == leader) replace_leader(kLastMessages);
}

void RaftNode::replace_leader(int despite_messages) {
  const Configuration& servers = engine_.log().configuration();
  const auto rank = std::count_if(servers.begin(), servers.end(), [this](const Server& server) {
    return server.role == Role::kVoter && server.id != leader_ && server.id < options_.id;
  });
  dead_leader_ = leader_;
  dead_leader_term_ = term();
  despite_messages_ = despite_messages;
  hurry_.emplace(static_cast<unsigned>(rank), options_.stagger_ms, term(), clock_.boot_ms());
  hurry_timer_->start(0, options_.stagger_ms);
  engine_.set_prefers_self(true);
  engine_.forget_leader();
}

void RaftNode::hurry_election() {
  if (!running()) return;
  const bool heard_again = leader_ == dead_leader_ && term() == dead_leader_term_;
  const std::uint64_t now_ms = clock_.boot_ms();
  const bool over = leading_ != 0 || hurry_->has_expired(now_ms) ||
                    (heard_again ? despite_messages_-- == 0 : leader_.value != 0);
  if (over) {
    engine_.set_prefers_self(false);
    return hurry_timer_->stop();
  }
  if (heard_again) engine_.forget_leader();
  if (hurry_->is_due(term(), store_.ballot_is_kept(), now_ms)) engine_.expire_election_timer();
}

}  // namespace ringtail::cluster::raft
