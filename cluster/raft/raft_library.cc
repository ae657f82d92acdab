#include "cluster/raft/raft_library.h"

#include <limits>

#include "broker/runtime/check.h"
#include "cluster/raft/libraft.h"

namespace ringtail::cluster::raft {

namespace {

// Who frees a buffer that was part of an event differs between libraft's releases, and even
// between builds of one version: tools/raft_check/ tests it.
static_assert(RAFT_VERSION_MAJOR == 0 && RAFT_VERSION_MINOR == 22 && RAFT_VERSION_RELEASE == 1,
              "libraft 0.22.1 is required");
// These values are stored on disk and sent to other nodes.
static_assert(static_cast<int>(EntryKind::kCommand) == RAFT_COMMAND &&
              static_cast<int>(EntryKind::kBarrier) == RAFT_BARRIER &&
              static_cast<int>(EntryKind::kChange) == RAFT_CHANGE);
static_assert(static_cast<int>(Role::kStandby) == RAFT_STANDBY &&
              static_cast<int>(Role::kVoter) == RAFT_VOTER &&
              static_cast<int>(Role::kSpare) == RAFT_SPARE);

// The first version of vote messages that carries the pre-vote flag.
constexpr unsigned char kVoteMessageVersion = 2;

// libraft reads no payload but that of a configuration, yet frees the buffer of a message that it
// does not accept. It gets this placeholder, and the payloads stay with the caller.
void* placeholder() {
  void* const memory = raft_malloc(1);
  RT_CHECK(memory != nullptr, "no memory for Raft");
  return memory;
}

raft_entry library_entry(const StoredEntry& entry, void* batch) {
  return {entry.term,
          static_cast<raft_entry_type>(entry.kind),
          {const_cast<char*>(entry.payload.data()), entry.payload.size()},
          batch};
}

std::vector<raft_entry> library_entries(std::span<const StoredEntry> entries, void* batch) {
  std::vector<raft_entry> converted;
  converted.reserve(entries.size());
  for (const StoredEntry& entry : entries) converted.push_back(library_entry(entry, batch));
  return converted;
}

// The event that is given the result takes ownership of it.
raft_configuration library_configuration(const Configuration& configuration) {
  raft_configuration converted;
  raft_configuration_init(&converted);
  for (const Server& server : configuration) {
    const int status = raft_configuration_add(&converted, server.id.value, server.address.c_str(),
                                              static_cast<int>(server.role));
    RT_CHECK(status == 0, "libraft refuses a validated configuration");
  }
  return converted;
}

raft_snapshot_metadata library_metadata(const SnapshotMetadata& snapshot) {
  return {snapshot.end.index, snapshot.end.term, library_configuration(snapshot.configuration),
          snapshot.configuration_index};
}

raft_event event_of(raft_event_type type) {
  raft_event event{};
  event.type = type;
  return event;
}

raft_message message_of(raft_message_type type) {
  raft_message message{};
  message.type = type;
  return message;
}

runtime::NodeId node_id(raft_id id) { return {static_cast<std::uint32_t>(id)}; }

Step::Outgoing outgoing_of(const raft_message& message) {
  const runtime::NodeId to = node_id(message.server_id);
  switch (message.type) {
    case RAFT_APPEND_ENTRIES: {
      const raft_append_entries& append = message.append_entries;
      return {to, SendEntries{append.prev_log_index, append.prev_log_index + append.n_entries}};
    }
    case RAFT_APPEND_ENTRIES_RESULT: {
      const raft_append_entries_result& result = message.append_entries_result;
      return {to, AppendResult{result.term, result.rejected, result.last_log_index}};
    }
    case RAFT_REQUEST_VOTE: {
      const raft_request_vote& vote = message.request_vote;
      return {to, VoteRequest{vote.term,
                              node_id(vote.candidate_id),
                              {vote.last_log_term, vote.last_log_index},
                              vote.disrupt_leader,
                              vote.pre_vote}};
    }
    case RAFT_REQUEST_VOTE_RESULT: {
      const raft_request_vote_result& result = message.request_vote_result;
      return {to, VoteResult{result.term, result.vote_granted, result.pre_vote}};
    }
    case RAFT_TIMEOUT_NOW: {
      const raft_timeout_now& request = message.timeout_now;
      return {to, TimeoutNow{request.term, {request.last_log_term, request.last_log_index}}};
    }
    case RAFT_INSTALL_SNAPSHOT:
      break;
  }
  return {to, SendSnapshot{}};
}

}  // namespace

RaftLibrary::RaftLibrary(const Options& options, std::function<std::uint64_t()> now_ms)
    : raft_(std::make_unique<struct ::raft>()), now_ms_(std::move(now_ms)) {
  const int status = raft_init(raft_.get(), nullptr, nullptr, options.id.value, "");
  RT_CHECK(status == 0, "no memory for Raft");
  raft_seed(raft_.get(), options.seed);
  raft_set_election_timeout(raft_.get(), options.election_timeout_ms);
  raft_set_install_snapshot_timeout(raft_.get(), options.install_timeout_ms);
  raft_set_pre_vote(raft_.get(), true);
  // The caller paces heartbeats and limits what is in flight, in bytes (entry_sender.h).
  raft_set_heartbeat_timeout(raft_.get(), 0);
  raft_set_max_inflight_entries(raft_.get(), std::numeric_limits<unsigned>::max());
}

RaftLibrary::~RaftLibrary() { raft_close(raft_.get(), nullptr); }

Step RaftLibrary::step(raft_event& event) {
  event.time = now_ms_();
  raft_update update{};
  Step result;
  if (const int error = raft_step(raft_.get(), &event, &update); error != 0) {
    result.status = {runtime::Code::kCorrupt, std::string("libraft: ") + raft_strerror(error)};
    return result;
  }
  if ((update.flags & RAFT_UPDATE_ENTRIES) != 0) {
    result.store_from = update.entries.index;
    raft_free(update.entries.batch[0].batch);  // the placeholder, or the library's own barrier
  }
  if ((update.flags & RAFT_UPDATE_SNAPSHOT) != 0) {
    result.install_snapshot = true;
    raft_configuration_close(&update.snapshot.metadata.configuration);
    raft_free(update.snapshot.chunk.base);
  }
  for (const raft_message& message : std::span(update.messages.batch, update.messages.n)) {
    result.outgoing.push_back(outgoing_of(message));
  }
  return result;
}

Step RaftLibrary::deliver(runtime::NodeId from, raft_message& message) {
  message.server_id = from.value;
  message.server_address = "";
  raft_event event = event_of(RAFT_RECEIVE);
  event.receive.message = &message;
  return step(event);
}

Step RaftLibrary::start(const Ballot& ballot, const MemoryLog& log) {
  std::vector<raft_entry> entries;
  for (Index index = log.first_index(); index <= log.last_index(); ++index) {
    entries.push_back(library_entry(log.at(index), nullptr));
  }
  raft_event event = event_of(RAFT_START);
  raft_snapshot_metadata snapshot{};
  if (log.snapshot_end().index != 0) {
    snapshot = library_metadata(log.metadata_at(log.snapshot_end().index));
    event.start.metadata = &snapshot;
  }
  event.start.term = ballot.term;
  event.start.voted_for = ballot.vote.value;
  event.start.start_index = log.first_index();
  event.start.entries = entries.data();
  event.start.n_entries = static_cast<unsigned>(entries.size());
  return step(event);
}

Step RaftLibrary::receive(runtime::NodeId from, const AppendEntries& append) {
  auto entries = library_entries(append.entries, append.entries.empty() ? nullptr : placeholder());
  raft_message message = message_of(RAFT_APPEND_ENTRIES);
  message.append_entries = {0,
                            append.term,
                            append.previous_index,
                            append.previous_term,
                            append.leader_commit,
                            entries.data(),
                            static_cast<unsigned>(entries.size())};
  return deliver(from, message);
}

Step RaftLibrary::receive(runtime::NodeId from, const AppendResult& result) {
  raft_message message = message_of(RAFT_APPEND_ENTRIES_RESULT);
  message.append_entries_result = {0, result.term, result.rejected, result.last_index, 0, 0};
  return deliver(from, message);
}

Step RaftLibrary::receive(runtime::NodeId from, const VoteRequest& request) {
  raft_message message = message_of(RAFT_REQUEST_VOTE);
  message.request_vote = {kVoteMessageVersion,   request.term,         request.candidate.value,
                          request.log_end.index, request.log_end.term, request.disrupt_leader,
                          request.pre_vote};
  return deliver(from, message);
}

Step RaftLibrary::receive(runtime::NodeId from, const VoteResult& result) {
  raft_message message = message_of(RAFT_REQUEST_VOTE_RESULT);
  message.request_vote_result = {kVoteMessageVersion, result.term, result.granted,
                                 result.pre_vote,     0,           0};
  return deliver(from, message);
}

Step RaftLibrary::receive(runtime::NodeId from, const TimeoutNow& request) {
  raft_message message = message_of(RAFT_TIMEOUT_NOW);
  message.timeout_now = {0, request.term, request.log_end.index, request.log_end.term};
  return deliver(from, message);
}

Step RaftLibrary::receive_snapshot(runtime::NodeId from, Term term,
                                   const SnapshotMetadata& snapshot) {
  raft_message message = message_of(RAFT_INSTALL_SNAPSHOT);
  message.install_snapshot = {0,
                              term,
                              snapshot.end.index,
                              snapshot.end.term,
                              library_configuration(snapshot.configuration),
                              snapshot.configuration_index,
                              {placeholder(), 1}};
  return deliver(from, message);
}

Step RaftLibrary::entries_persisted(Index last) {
  raft_event event = event_of(RAFT_PERSISTED_ENTRIES);
  event.persisted_entries.index = last;
  return step(event);
}

Step RaftLibrary::snapshot_installed(const SnapshotMetadata& snapshot) {
  raft_event event = event_of(RAFT_PERSISTED_SNAPSHOT);
  event.persisted_snapshot = {library_metadata(snapshot), 0, true};
  return step(event);
}

Step RaftLibrary::snapshot_taken(const SnapshotMetadata& snapshot, Index trailing) {
  raft_event event = event_of(RAFT_SNAPSHOT);
  event.snapshot = {library_metadata(snapshot), static_cast<unsigned>(trailing)};
  return step(event);
}

Step RaftLibrary::configuration_committed(Index index, const Configuration& configuration) {
  raft_event event = event_of(RAFT_CONFIGURATION);
  event.configuration = {index, library_configuration(configuration)};
  return step(event);
}

Step RaftLibrary::timeout() {
  raft_event event = event_of(RAFT_TIMEOUT);
  return step(event);
}

Step RaftLibrary::submit(std::span<const StoredEntry> entries) {
  void* const batch = placeholder();
  auto converted = library_entries(entries, batch);
  raft_event event = event_of(RAFT_SUBMIT);
  event.submit = {converted.data(), static_cast<unsigned>(converted.size())};
  Step result = step(event);
  if (!result.status.ok()) raft_free(batch);
  return result;
}

Step RaftLibrary::begin_catch_up(runtime::NodeId id) {
  raft_event event = event_of(RAFT_CATCH_UP);
  event.catch_up.server_id = id.value;
  return step(event);
}

Step RaftLibrary::transfer(runtime::NodeId to) {
  raft_event event = event_of(RAFT_TRANSFER);
  event.transfer.server_id = to.value;
  return step(event);
}

RaftState RaftLibrary::state() const {
  const auto state = raft_state(raft_.get());
  if (state == RAFT_LEADER) return RaftState::kLeader;
  return state == RAFT_CANDIDATE ? RaftState::kCandidate : RaftState::kFollower;
}

Ballot RaftLibrary::ballot() const {
  return {raft_current_term(raft_.get()), node_id(raft_voted_for(raft_.get()))};
}

Index RaftLibrary::commit_index() const { return raft_commit_index(raft_.get()); }

std::uint64_t RaftLibrary::election_deadline_ms() const { return raft_timeout(raft_.get()); }

Index RaftLibrary::match_index(runtime::NodeId id) const {
  raft_index index = 0;
  return raft_match_index(raft_.get(), id.value, &index) == 0 ? index : 0;
}

CatchUp RaftLibrary::catch_up(runtime::NodeId id) const {
  int status = RAFT_CATCH_UP_NONE;
  if (raft_catch_up(raft_.get(), id.value, &status) != 0) return CatchUp::kAborted;
  if (status == RAFT_CATCH_UP_RUNNING) return CatchUp::kRunning;
  return status == RAFT_CATCH_UP_FINISHED ? CatchUp::kFinished : CatchUp::kAborted;
}

bool RaftLibrary::transferring() const { return raft_transferee(raft_.get()) != 0; }

}  // namespace ringtail::cluster::raft
