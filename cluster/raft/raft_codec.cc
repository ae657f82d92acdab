#include "cluster/raft/raft_codec.h"

#include <cstring>
#include <limits>
#include <utility>

#include "cluster/raft/raft.pb.h"

namespace ringtail::cluster::raft {

namespace {

using runtime::Bytes;
using runtime::Code;
using runtime::NodeId;
using runtime::Result;
using runtime::Status;

// No term, index or size that comes from outside is so large that adding to it overflows.
constexpr std::uint64_t kMostNumber = 1ULL << 62;
constexpr std::uint64_t kMostSnapshotBytes = 1ULL << 36;
constexpr int kMostEntries = 1 << 20;

Status invalid(const char* how) { return {Code::kInvalid, std::string("Raft: ") + how}; }

// --- encoding ------------------------------------------------------------------------------------

Bytes gather(const AppendEntries& append) {
  std::size_t size = 0;
  for (const StoredEntry& entry : append.entries) size += entry.payload.size();
  if (size == 0) return {};
  runtime::Block* const block = runtime::Block::create(size);
  std::uint8_t* at = block->data();
  for (const StoredEntry& entry : append.entries) {
    std::memcpy(at, entry.payload.data(), entry.payload.size());
    at += entry.payload.size();
  }
  return Bytes::adopt(block, block->data(), size);
}

void encode(const AppendEntries& append, wire::Message& message) {
  wire::AppendEntries& out = *message.mutable_append_entries();
  out.set_term(append.term);
  out.set_previous_index(append.previous_index);
  out.set_previous_term(append.previous_term);
  out.set_leader_commit(append.leader_commit);
  for (const StoredEntry& entry : append.entries) {
    out.add_terms(entry.term);
    out.add_kinds(static_cast<std::uint32_t>(entry.kind));
    out.add_sizes(static_cast<std::uint32_t>(entry.payload.size()));
  }
}

void encode(const AppendResult& result, wire::Message& message) {
  wire::AppendEntriesResult& out = *message.mutable_append_entries_result();
  out.set_term(result.term);
  out.set_rejected(result.rejected);
  out.set_last_index(result.last_index);
}

void encode(const VoteRequest& vote, wire::Message& message) {
  wire::RequestVote& out = *message.mutable_request_vote();
  out.set_term(vote.term);
  out.set_candidate(vote.candidate.value);
  out.set_last_index(vote.log_end.index);
  out.set_last_term(vote.log_end.term);
  out.set_disrupt_leader(vote.disrupt_leader);
  out.set_pre_vote(vote.pre_vote);
}

void encode(const VoteResult& result, wire::Message& message) {
  wire::RequestVoteResult& out = *message.mutable_request_vote_result();
  out.set_term(result.term);
  out.set_granted(result.granted);
  out.set_pre_vote(result.pre_vote);
}

void encode(const TimeoutNow& request, wire::Message& message) {
  wire::TimeoutNow& out = *message.mutable_timeout_now();
  out.set_term(request.term);
  out.set_last_index(request.log_end.index);
  out.set_last_term(request.log_end.term);
}

void encode(const SnapshotPart& part, wire::Message& message) {
  wire::SnapshotPart& out = *message.mutable_snapshot_part();
  out.set_session(part.session);
  out.set_term(part.term);
  out.set_last_index(part.last_index);
  out.set_last_term(part.last_term);
  out.set_configuration_index(part.configuration_index);
  out.set_configuration(part.configuration);
  out.set_size(part.size);
  out.set_offset(part.offset);
}

void encode(const SnapshotProgress& progress, wire::Message& message) {
  message.mutable_snapshot_progress()->set_session(progress.session);
  message.mutable_snapshot_progress()->set_have(progress.have);
}

}  // namespace

Encoded encode_message(const Message& message) {
  wire::Message out;
  std::visit([&out](const auto& kind) { encode(kind, out); }, message);
  Encoded encoded;
  out.AppendToString(&encoded.header);
  if (const auto* const append = std::get_if<AppendEntries>(&message)) {
    encoded.body = gather(*append);
  }
  return encoded;
}

void send_message(Transport& transport, NodeId to, const Message& message) {
  Encoded encoded = encode_message(message);
  transport.send(to, std::move(encoded.header), std::move(encoded.body));
}

// --- decoding ------------------------------------------------------------------------------------

namespace {

bool sane(std::uint64_t number) { return number < kMostNumber; }

Status check_entries(const wire::AppendEntries& in, std::string_view body) {
  if (in.terms_size() != in.kinds_size() || in.terms_size() != in.sizes_size() ||
      in.terms_size() > kMostEntries) {
    return invalid("the entries' facts are not of one number");
  }
  std::uint64_t total = 0;
  std::uint64_t term = in.previous_term();
  for (int i = 0; i < in.terms_size(); ++i) {
    if (in.terms(i) < term || in.terms(i) == 0 || in.terms(i) > in.term()) {
      return invalid("an entry's term is out of order");
    }
    term = in.terms(i);
    if (!is_entry_kind(in.kinds(i))) {
      return invalid("an entry of unknown kind");
    }
    total += in.sizes(i);
    if (total > body.size()) return invalid("the payloads are longer than the body");
    if (static_cast<EntryKind>(in.kinds(i)) == EntryKind::kChange) {
      const auto read = decode_configuration(body.substr(total - in.sizes(i), in.sizes(i)));
      if (!read.ok()) return read.status();
    }
  }
  if (total != body.size()) return invalid("the body is longer than the payloads");
  return {};
}

Result<Message> decode_append(const wire::AppendEntries& in, std::string_view body) {
  if (in.term() == 0 || !sane(in.term()) || !sane(in.previous_index()) ||
      in.previous_term() > in.term() || !sane(in.leader_commit()) ||
      (in.previous_index() == 0) != (in.previous_term() == 0)) {
    return invalid("an AppendEntries with impossible numbers");
  }
  RT_TRY(check_entries(in, body));
  AppendEntries append{in.term(), in.previous_index(), in.previous_term(), in.leader_commit()};
  append.entries.reserve(static_cast<std::size_t>(in.terms_size()));
  for (int i = 0; i < in.terms_size(); ++i) {
    append.entries.push_back({in.terms(i), static_cast<EntryKind>(in.kinds(i)),
                              std::string(body.substr(0, in.sizes(i)))});
    body.remove_prefix(in.sizes(i));
  }
  return Message(std::move(append));
}

Result<Message> decode_result(const wire::AppendEntriesResult& in) {
  if (in.term() == 0 || !sane(in.term()) || !sane(in.rejected()) || !sane(in.last_index())) {
    return invalid("an AppendEntriesResult with impossible numbers");
  }
  return Message(AppendResult{in.term(), in.rejected(), in.last_index()});
}

Result<Message> decode_vote(NodeId from, const wire::RequestVote& in) {
  if (in.term() == 0 || !sane(in.term()) || !sane(in.last_index()) || in.last_term() > in.term() ||
      in.candidate() != from.value) {
    return invalid("a RequestVote with impossible numbers, or for somebody else");
  }
  return Message(VoteRequest{
      in.term(), from, {in.last_term(), in.last_index()}, in.disrupt_leader(), in.pre_vote()});
}

Result<Message> decode_vote_result(const wire::RequestVoteResult& in) {
  if (in.term() == 0 || !sane(in.term())) return invalid("a vote of an impossible term");
  return Message(VoteResult{in.term(), in.granted(), in.pre_vote()});
}

Result<Message> decode_timeout_now(const wire::TimeoutNow& in) {
  if (in.term() == 0 || !sane(in.term()) || !sane(in.last_index()) || in.last_term() > in.term()) {
    return invalid("a TimeoutNow with impossible numbers");
  }
  return Message(TimeoutNow{in.term(), {in.last_term(), in.last_index()}});
}

Result<Message> decode_part(const wire::SnapshotPart& in, std::string_view body) {
  if (in.term() == 0 || !sane(in.term()) || in.last_index() == 0 || !sane(in.last_index()) ||
      in.last_term() == 0 || in.last_term() > in.term() || in.configuration_index() == 0 ||
      in.configuration_index() > in.last_index()) {
    return invalid("a snapshot with impossible numbers");
  }
  if (in.size() > kMostSnapshotBytes || in.offset() > in.size() ||
      body.size() > in.size() - in.offset()) {
    return invalid("a part of a snapshot lies outside of it");
  }
  const auto configuration = decode_configuration(in.configuration());
  if (!configuration.ok()) return configuration.status();
  return Message(SnapshotPart{in.session(), in.term(), in.last_index(), in.last_term(),
                              in.configuration_index(), in.configuration(), in.size(),
                              in.offset()});
}

}  // namespace

Result<Message> decode_message(NodeId from, std::string_view header, std::string_view body) {
  wire::Message in;
  if (header.size() > std::numeric_limits<int>::max() ||
      !in.ParseFromArray(header.data(), static_cast<int>(header.size()))) {
    return invalid("the header of a message is invalid");
  }
  const bool has_body = in.kind_case() == wire::Message::kAppendEntries ||
                        in.kind_case() == wire::Message::kSnapshotPart;
  if (!has_body && !body.empty()) return invalid("an unexpected message body");
  switch (in.kind_case()) {
    case wire::Message::kAppendEntries:
      return decode_append(in.append_entries(), body);
    case wire::Message::kAppendEntriesResult:
      return decode_result(in.append_entries_result());
    case wire::Message::kRequestVote:
      return decode_vote(from, in.request_vote());
    case wire::Message::kRequestVoteResult:
      return decode_vote_result(in.request_vote_result());
    case wire::Message::kSnapshotPart:
      return decode_part(in.snapshot_part(), body);
    case wire::Message::kSnapshotProgress:
      return Message(
          SnapshotProgress{in.snapshot_progress().session(), in.snapshot_progress().have()});
    case wire::Message::kTimeoutNow:
      return decode_timeout_now(in.timeout_now());
    case wire::Message::KIND_NOT_SET:
      break;
  }
  return invalid("a message of unknown kind");
}

}  // namespace ringtail::cluster::raft
