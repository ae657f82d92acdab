#include "cluster/raft/raft_engine.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"
#include "cluster/raft/raft_codec.h"

namespace ringtail::cluster::raft {

using runtime::LogLevel;
using runtime::NodeId;
using runtime::Status;

namespace {

StoredEntry barrier_entry(Term term) { return {term, EntryKind::kBarrier, std::string(8, '\0')}; }

// The snapshot's configuration must have been validated.
SnapshotMetadata metadata_of(const StoredSnapshot& snapshot) {
  return {{snapshot.term, snapshot.index},
          snapshot.configuration_index,
          decode_configuration(snapshot.configuration).value()};
}

SnapshotSource source_of(const SnapshotMetadata& metadata, std::vector<std::string_view> payload) {
  SnapshotSource source;
  source.header.index = metadata.end.index;
  source.header.term = metadata.end.term;
  source.header.configuration_index = metadata.configuration_index;
  source.configuration = encode_configuration(metadata.configuration);
  std::erase(payload, std::string_view());
  for (const std::string_view piece : payload) source.header.payload_size += piece.size();
  source.payload = std::move(payload);
  return source;
}

Status validate_configurations(const LoadedLog& loaded) {
  if (loaded.snapshot) RT_TRY(decode_configuration(loaded.snapshot->configuration).status());
  for (const StoredEntry& entry : loaded.entries) {
    if (entry.kind == EntryKind::kChange) RT_TRY(decode_configuration(entry.payload).status());
  }
  return {};
}

// Moves the first `count` entries of `append` into a message of their own.
AppendEntries take_front(AppendEntries& append, std::size_t count) {
  AppendEntries front{append.term, append.previous_index, append.previous_term,
                      append.leader_commit};
  const auto end = append.entries.begin() + static_cast<std::ptrdiff_t>(count);
  front.entries.assign(std::make_move_iterator(append.entries.begin()),
                       std::make_move_iterator(end));
  append.entries.erase(append.entries.begin(), end);
  append.previous_index += count;
  if (count > 0) append.previous_term = front.entries.back().term;
  return front;
}

// The number of entries before the next configuration, which may not be the first entry.
std::size_t entries_before_next_change(const AppendEntries& append) {
  std::size_t count = std::min<std::size_t>(1, append.entries.size());
  while (count < append.entries.size() && append.entries[count].kind != EntryKind::kChange) ++count;
  return count;
}

}  // namespace

RaftEngine::RaftEngine(runtime::Env& env, RaftLogStore& store, Transport& transport,
                       const Options& options, Owner owner)
    : env_(env),
      store_(store),
      transport_(store, transport),
      options_(options),
      owner_(std::move(owner)),
      library_({options.id, options.election_timeout_ms, options.install_timeout_ms,
                static_cast<unsigned>(env.rng().next())},
               [this] { return now_ms(); }),
      sender_(transport_, log_, progress_, options.io.append_bytes),
      snapshot_senders_(env, store, transport_, options.io.transfer,
                        [this](const Status& why) { fail(why); }),
      gatherer_(options.io.transfer) {}

Status RaftEngine::start(LoadedLog loaded) {
  if (const Status valid = validate_configurations(loaded); !valid.ok()) {
    return {runtime::Code::kCorrupt, valid.text()};
  }
  if (loaded.snapshot) log_.reset(metadata_of(*loaded.snapshot), loaded.first);
  for (StoredEntry& entry : loaded.entries) log_.append(std::move(entry));
  progress_ = {loaded.ballot.term, log_.last_index(), log_.snapshot_end().index};
  Step step = library_.start(loaded.ballot, log_);
  RT_TRY(step.status);
  carry_out(std::move(step));
  return {};
}

void RaftEngine::stop() {
  stopped_ = true;
  snapshot_senders_.stop_all();
}

// --- incoming messages ---------------------------------------------------------------------------

void RaftEngine::received(NodeId from, std::string_view header, std::string_view body) {
  if (stopped_) return;
  auto decoded = decode_message(from, header, body);
  if (!decoded.ok()) {
    ++dropped_;
    return runtime::log(LogLevel::kWarning, "raft", "a message of node {} is dropped: {}",
                        from.value, decoded.status().text());
  }
  std::visit(
      [&]<typename Kind>(Kind& message) {
        if constexpr (std::is_same_v<Kind, AppendEntries>) {
          handle(from, std::move(message));
        } else if constexpr (std::is_same_v<Kind, SnapshotPart>) {
          handle(from, message, body);
        } else if constexpr (std::is_same_v<Kind, SnapshotProgress>) {
          snapshot_senders_.progressed(from, message);
        } else {
          handle(from, message);
        }
      },
      decoded.value());
  notify();
}

void RaftEngine::drop(NodeId from, const char* why) {
  ++dropped_;
  runtime::log(LogLevel::kDebug, "raft", "a message of node {} is dropped: {}", from.value, why);
}

// Raft rules this out unless a voter has forgotten its log or its vote.
void RaftEngine::diverged(NodeId from, const char* why) {
  drop(from, why);
  if (std::exchange(diverged_term_, progress_.term) == progress_.term) return;
  runtime::log(LogLevel::kError, "raft",
               "the cluster is split: the log of node {} is refused, because {}. A data directory "
               "has reverted to an earlier state; stop one side and reset its nodes",
               from.value, why);
}

bool RaftEngine::is_outdated_leader(Term term) const {
  return term < progress_.term || (term == progress_.term && state() == RaftState::kLeader);
}

bool RaftEngine::contradicts_commit(const AppendEntries& append) const {
  const Index commit = std::max(progress_.commit, library_.commit_index());
  for (Index index = append.previous_index; index <= std::min(commit, append.last_index());
       ++index) {
    const Index offset = index - append.previous_index;
    const Term theirs = offset == 0 ? append.previous_term : append.entries[offset - 1].term;
    if (log_.term_at(index) != theirs) return true;
  }
  return false;
}

void RaftEngine::handle(NodeId from, AppendEntries append) {
  // Fault 2: libraft's own answer could read as an acknowledgement of an arbitrary index.
  if (append.term < progress_.term) {
    return send_message(transport_, from, AppendResult{progress_.term, 1, 0});
  }
  if (is_outdated_leader(append.term)) return diverged(from, "this node leads in that term");
  // Fault 5. What the snapshot covers is committed, so the leader has the same entries.
  if (const LogEnd covered = log_.snapshot_end(); append.previous_index < covered.index) {
    take_front(append, std::min(append.entries.size(), covered.index - append.previous_index));
    append.previous_index = covered.index;
    append.previous_term = covered.term;
  }
  if (contradicts_commit(append)) return diverged(from, "it contradicts a committed entry");
  // Fault 6: libraft records the right index only for a configuration that begins a message.
  while (deliver(from, take_front(append, entries_before_next_change(append))) &&
         !append.entries.empty()) {
  }
}

// Returns whether the entries were accepted.
bool RaftEngine::deliver(NodeId from, AppendEntries append) {
  const bool accepted = !installing_ && log_.term_at(append.previous_index) == append.previous_term;
  // Fault 6: a leader appends a configuration only after the previous one is committed. libraft
  // must know that, or a later rollback would skip the previous one.
  if (accepted && !append.entries.empty() && append.entries[0].kind == EntryKind::kChange) {
    confirm_configuration(append.previous_index);
  }
  // Fault 8: libraft would lower its commit index to the end of a delayed message.
  append.leader_commit = std::min(append.leader_commit, append.last_index());
  Step step = library_.receive(from, append);
  if (step.store_from != 0) take_front(append, step.store_from - 1 - append.previous_index);
  carry_out(std::move(step), std::move(append.entries));
  followed_ = from;
  return accepted && !stopped_;
}

void RaftEngine::handle(NodeId from, const AppendResult& result) {
  if (state() == RaftState::kLeader && result.term == progress_.term) {
    sender_.acknowledged(from, result);
    // Fault 17: libraft never lowers a match index, so a follower whose disk has lost entries stays
    // behind until the next term. One such answer may only be a delayed message.
    if (result.rejected != 0 &&
        std::min(result.last_index, result.rejected - 1) < library_.match_index(from)) {
      const std::uint64_t since = regressed_since_ms_.try_emplace(from, now_ms()).first->second;
      if (now_ms() - since >= options_.election_timeout_ms / 4) reelection_wanted_ = true;
      return;
    }
    regressed_since_ms_.erase(from);
  }
  carry_out(library_.receive(from, result));
}

void RaftEngine::handle(NodeId from, VoteRequest request) {
  if (request.log_end < floor_) return drop(from, "the candidate's log lacks committed entries");
  if (prefers_self_ && request.pre_vote && state() == RaftState::kCandidate &&
      std::pair(request.log_end, options_.id) < std::pair(log_.end(), from)) {
    return;
  }
  // libraft does not know of the votes that were given on its behalf (faults 10 and 13).
  const Ballot& ballot = store_.ballot();
  if (!request.pre_vote && request.term == ballot.term && ballot.vote.value != 0 &&
      ballot.vote != from) {
    return send_message(transport_, from, VoteResult{ballot.term, false, false});
  }
  // Fault 15: libraft remembers a silent leader until it becomes a candidate itself.
  if (state() == RaftState::kFollower && followed_.value == 0) request.disrupt_leader = true;
  const bool own_vote = votes_as_non_voter(request);
  Step step = library_.receive(from, request);
  if (own_vote && !request.pre_vote) keep_ballot(from);
  for (Step::Outgoing& outgoing : step.outgoing) {
    auto& result = std::get<VoteResult>(std::get<Message>(outgoing.what));
    result.granted = result.granted || own_vote;
    // Fault 16: a refused pre-vote must tell the candidate our term.
    if (!result.granted) result.term = std::max(result.term, progress_.term);
  }
  carry_out(std::move(step));
}

// Fault 10: the entry that makes this server a voter may not have arrived yet, while the servers
// that have it need its vote. The candidate knows whose votes count.
bool RaftEngine::votes_as_non_voter(const VoteRequest& request) const {
  return log_.server(options_.id) != nullptr && !log_.is_voter(options_.id) && !installing_ &&
         request.disrupt_leader && request.term >= progress_.term && request.log_end >= log_.end();
}

void RaftEngine::handle(NodeId from, const VoteResult& result) {
  // Fault 18: libraft would read a candidate's state from the memory of another state.
  if (state() == RaftState::kCandidate) carry_out(library_.receive(from, result));
}

void RaftEngine::handle(NodeId from, const TimeoutNow& request) {
  // Fault 13: the only voter would lead in the sender's term.
  if (log_.is_only_voter(options_.id) || log_.end() < floor_) {
    return drop(from, "this node may not take over");
  }
  carry_out(library_.receive(from, request));
}

void RaftEngine::handle(NodeId from, const SnapshotPart& part, std::string_view body) {
  if (is_outdated_leader(part.term)) return;
  // If this node has the snapshot already, the leader needs only libraft's answer.
  const bool known = part.offset == 0 && part.last_index <= log_.snapshot_end().index;
  auto outcome =
      known ? gatherer_.pass(part) : gatherer_.take(from, part, body, env_.clock().boot_ms());
  send_message(transport_, from, outcome.answer);
  if (outcome.whole) offered_ = Offer{from, part.term, std::move(*outcome.whole)};
}

// --- the results of events -----------------------------------------------------------------------

// `entries` are those that the event brought, from step.store_from on.
void RaftEngine::carry_out(Step step, std::vector<StoredEntry> entries) {
  if (stopped_) return;
  if (!step.status.ok()) return fail(step.status.within("Raft cannot continue"));
  keep_ballot();
  const Term term = library_.ballot().term;
  if (term != progress_.term || state() != RaftState::kFollower) followed_ = {};
  if (term != progress_.term || state() != RaftState::kLeader) {
    barrier_ = 0;
    sender_.clear();
    snapshot_senders_.stop_all();
    regressed_since_ms_.clear();
    reelection_wanted_ = false;
  }
  progress_.term = term;
  const bool elected = state() == RaftState::kLeader && barrier_ == 0;
  if (elected) {
    barrier_ = log_.last_index() + 1;
    next_heartbeat_ms_ = now_ms() + options_.heartbeat_ms;
    entries = {barrier_entry(term)};
    // libraft adds a barrier only if it has uncommitted entries.
    if (step.store_from == 0) return submit_entries(std::move(entries), false);
  }
  if (step.store_from != 0) store(step.store_from, std::move(entries));
  advance_commit();
  send(std::move(step.outgoing));
}

// `own_vote` is a vote in libraft's current term that libraft has not recorded.
void RaftEngine::keep_ballot(NodeId own_vote) {
  Ballot ballot = library_.ballot();
  const Ballot& kept = store_.ballot();
  if (ballot.vote.value == 0) ballot.vote = own_vote;
  if (ballot.term > kept.term || (ballot.vote.value != 0 && kept.vote.value == 0)) {
    store_.set_ballot(ballot);
  }
}

void RaftEngine::store(Index first, std::vector<StoredEntry> entries) {
  if (first <= log_.last_index()) {
    log_.truncate(first);
    store_.truncate(first);
    progress_.stored = std::min(progress_.stored, first - 1);
    for (Index& last : appends_) last = std::min(last, first - 1);
  }
  std::vector<EntryView> views;
  views.reserve(entries.size());
  for (const StoredEntry& entry : entries) views.push_back({entry.term, entry.kind, entry.payload});
  appends_.push_back(first + entries.size() - 1);
  if (transient_) {
    store_.append_unhurried(first, views, [this] { append_done(); });
  } else {
    store_.append(first, views, [this] { append_done(); });
  }
  for (StoredEntry& entry : entries) log_.append(std::move(entry));
}

void RaftEngine::send(std::vector<Step::Outgoing> outgoing) {
  if (stopped_) return;
  for (Step::Outgoing& one : outgoing) {
    if (const auto* const range = std::get_if<SendEntries>(&one.what)) {
      sender_.request(one.to, *range, heartbeat_);
    } else if (const auto* const message = std::get_if<Message>(&one.what)) {
      if (one.to != options_.id) send_message(transport_, one.to, *message);
    } else {
      snapshot_senders_.start(one.to, progress_.term);
    }
  }
  sender_.flush(false);
}

// Only entries on this node's disk are applied, so that it never forgets a state that it has shown.
// A new leader applies nothing before its barrier is committed.
void RaftEngine::advance_commit() {
  const Index commit = std::min(library_.commit_index(), progress_.stored);
  if (commit <= progress_.commit || commit < barrier_) return;
  progress_.commit = commit;
  if (configuration_committed()) confirm_configuration(commit);
}

// Tells libraft that the configuration in force at this index is committed.
void RaftEngine::confirm_configuration(Index at) {
  if (confirmed_configuration_ == log_.configuration_index()) return;
  const SnapshotMetadata in_force = log_.metadata_at(at);
  if (in_force.configuration_index <= confirmed_configuration_) return;
  confirmed_configuration_ = in_force.configuration_index;
  carry_out(library_.configuration_committed(in_force.configuration_index, in_force.configuration));
}

void RaftEngine::append_done() {
  if (stopped_) return;
  const Index last = appends_.front();
  appends_.pop_front();
  mark_stored(last);
  if (election_waits_ && log_is_stored()) tick_election();
  notify();
}

void RaftEngine::mark_stored(Index last) {
  if (last <= progress_.stored) return;
  progress_.stored = last;
  carry_out(library_.entries_persisted(last));
}

void RaftEngine::notify() {
  if (stopped_) return;
  owner_.changed();
  if (!stopped_ && offered_ && appends_.empty() && !taking_ && !installing_) {
    install_offered_snapshot();
  }
}

void RaftEngine::fail(const Status& why) {
  if (stopped_) return;
  stop();
  owner_.failed(why);
}

// --- requests of a leader ------------------------------------------------------------------------

void RaftEngine::submit(std::vector<StoredEntry> entries, bool transient) {
  // CL18: no other server has any of this log, and this one leads a new term after every start.
  // Nothing is sent to a new member before the entry that adds it, and so all before it, is stored.
  const bool alone = log_.configuration().size() == 1 && configuration_committed() && established();
  submit_entries(std::move(entries), transient && alone && log_is_stored());
  notify();
}

void RaftEngine::submit_entries(std::vector<StoredEntry> entries, bool stored_at_once) {
  Step step = library_.submit(entries);
  transient_ = stored_at_once;
  carry_out(std::move(step), std::move(entries));
  transient_ = false;
  if (stored_at_once && !stopped_) mark_stored(log_.last_index());
}

void RaftEngine::begin_catch_up(NodeId id) { carry_out(library_.begin_catch_up(id)); }

void RaftEngine::transfer(NodeId to) { carry_out(library_.transfer(to)); }

void RaftEngine::announce_commit() {
  if (!stopped_) sender_.flush(true);
}

// --- snapshots -----------------------------------------------------------------------------------

bool RaftEngine::can_snapshot() const {
  return !taking_ && !installing_ && progress_.commit > log_.snapshot_end().index;
}

void RaftEngine::finish_snapshot(runtime::BytesChain payload) {
  if (stopped_ || !taking_) return;
  taken_payload_ = std::move(payload);
  std::vector<std::string_view> pieces;
  for (const runtime::Bytes& piece : taken_payload_.pieces()) {
    pieces.push_back(runtime::as_text(piece.span()));
  }
  store_.put_snapshot(source_of(*taking_, std::move(pieces)), false,
                      [this](const Status& status) { snapshot_written(status); });
}

void RaftEngine::snapshot_written(const Status& status) {
  if (stopped_ || !taking_) return;
  if (status.ok()) {
    log_.compact(taking_->end.index, options_.trailing);
    carry_out(library_.snapshot_taken(*taking_, options_.trailing));
  } else {
    runtime::log(LogLevel::kError, "raft",
                 "cannot write a snapshot, so the Raft log keeps growing: {}", status.text());
  }
  taking_.reset();
  taken_payload_ = {};
  notify();
}

void RaftEngine::install_offered_snapshot() {
  if (!offered_) return;
  Offer offer = std::move(*offered_);
  offered_.reset();
  if (is_outdated_leader(offer.term)) return;
  const SnapshotMetadata metadata = metadata_of(offer.snapshot);
  Step step = library_.receive_snapshot(offer.from, offer.term, metadata);
  const bool install = step.install_snapshot;
  carry_out(std::move(step));
  followed_ = offer.from;
  if (install && !stopped_) {
    log_.reset(metadata, metadata.end.index + 1);
    progress_.stored = 0;
    const StoredSnapshot& snapshot = installing_.emplace(std::move(offer.snapshot));
    store_.put_snapshot(source_of(metadata, {snapshot.text()}), true,
                        [this](const Status& status) { snapshot_installed(status); });
  }
  notify();
}

void RaftEngine::snapshot_installed(const Status& status) {
  if (stopped_ || !installing_) return;
  if (!status.ok()) return fail(status);  // the log in memory is gone: there is no way back
  const StoredSnapshot snapshot = std::move(*installing_);
  installing_.reset();
  progress_.stored = progress_.commit = snapshot.index;
  owner_.installed(snapshot.index, snapshot.text());
  carry_out(library_.snapshot_installed(metadata_of(snapshot)));
  notify();
}

// --- time and elections --------------------------------------------------------------------------

void RaftEngine::tick() {
  if (stopped_) return;
  // Not libraft's clock, which jumps when heartbeats are delayed by the snapshot itself.
  gatherer_.tick(env_.clock().boot_ms());
  snapshot_senders_.tick();
  state() == RaftState::kLeader ? tick_leader() : tick_election();
  notify();
}

void RaftEngine::expire_election_timer() {
  jumped_ms_ += 2 * std::uint64_t{options_.election_timeout_ms};
  tick();
}

void RaftEngine::forget_leader() {
  followed_ = {};
  notify();
}

void RaftEngine::tick_leader() {
  if (reelection_wanted_ && log_is_stored()) {
    runtime::log(LogLevel::kWarning, "raft",
                 "a node has lost log entries that it acknowledged; starting a new term");
    return campaign();
  }
  if (now_ms() < next_heartbeat_ms_) return;
  next_heartbeat_ms_ = now_ms() + options_.heartbeat_ms;
  heartbeat_ = true;
  carry_out(library_.timeout());
  heartbeat_ = false;
}

void RaftEngine::tick_election() {
  election_waits_ = false;
  if (state() == RaftState::kLeader || now_ms() < library_.election_deadline_ms()) return;
  followed_ = {};
  // libraft would restart its timer, which delays a failover by a whole election timeout.
  election_waits_ = !log_is_stored();
  if (election_waits_ || !log_.is_voter(options_.id)) return;
  if (state() == RaftState::kFollower && log_.end() < floor_) return;  // CL20
  // Fault 13: libraft's only voter would lead without starting a new term.
  log_.is_only_voter(options_.id) ? campaign() : carry_out(library_.timeout());
}

// Starts an election in a new term, which the followers of a live leader take part in. libraft has
// no event for that, so this server hands leadership to itself. Its log must be stored.
void RaftEngine::campaign() {
  const Term term = progress_.term + 1;
  Step step = library_.receive(options_.id, AppendEntries{term});
  keep_ballot(options_.id);
  carry_out(std::move(step));
  carry_out(library_.receive(options_.id, TimeoutNow{term, log_.end()}));
}

}  // namespace ringtail::cluster::raft
