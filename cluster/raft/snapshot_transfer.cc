#include "cluster/raft/snapshot_transfer.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "broker/runtime/bytes.h"

namespace ringtail::cluster::raft {

using runtime::NodeId;

namespace {

// The receiver may have the snapshot already: libraft offers it again while it is being installed.
constexpr std::size_t kFirstPartBytes = 4096;

StoredSnapshot snapshot_of(const SnapshotPart& part, RaftBuffer payload, std::size_t size) {
  return {part.last_index,
          part.last_term,
          part.configuration_index,
          part.configuration,
          std::move(payload),
          size,
          true};
}

}  // namespace

// --- sending -------------------------------------------------------------------------------------

SnapshotSenders::SnapshotSenders(runtime::Env& env, RaftLogStore& store, Transport& transport,
                                 TransferOptions options,
                                 std::function<void(const runtime::Status&)> failed)
    : clock_(env.clock()),
      store_(store),
      transport_(transport),
      options_(options),
      failed_(std::move(failed)),
      // Random, so that a receiver does not confuse it with a session from before a restart.
      last_session_(env.rng().next() >> 1) {}

void SnapshotSenders::start(NodeId to, Term term) {
  if (sending_.contains(to)) return;
  term_ = term;
  waiting_.insert(to);
  read_next();
}

void SnapshotSenders::read_next() {
  if (waiting_.empty() || store_.getting_snapshot()) return;
  store_.get_snapshot([this](runtime::Result<StoredSnapshot> read) { read_done(std::move(read)); });
}

void SnapshotSenders::read_done(runtime::Result<StoredSnapshot> read) {
  if (waiting_.empty()) return;
  if (!read.ok()) return failed_(read.status());
  const NodeId to = waiting_.extract(waiting_.begin()).value();
  Sending& sending = sending_[to];
  const StoredSnapshot& snapshot = sending.snapshot = std::move(read).value();
  sending.part = {++last_session_,
                  term_,
                  snapshot.index,
                  snapshot.term,
                  snapshot.configuration_index,
                  snapshot.configuration,
                  snapshot.payload_size,
                  0};
  sending.progress_ms = clock_.boot_ms();
  send_part(to, sending);
}

void SnapshotSenders::send_part(NodeId to, Sending& sending) {
  sending.sent_ms = clock_.boot_ms();
  const std::size_t size = sending.part.offset == 0 ? std::min(options_.part_bytes, kFirstPartBytes)
                                                    : options_.part_bytes;
  const auto part = sending.snapshot.text().substr(sending.part.offset, size);
  transport_.send(to, encode_message(sending.part).header,
                  runtime::Bytes::copy(runtime::as_bytes(part)));
}

void SnapshotSenders::progressed(NodeId from, const SnapshotProgress& progress) {
  const auto found = sending_.find(from);
  if (found == sending_.end() || found->second.part.session != progress.session) return;
  Sending& sending = found->second;
  if (progress.have >= sending.part.size) {
    sending_.erase(found);
    return;
  }
  // An answer that was overtaken tells nothing; 0 is one who has to begin again.
  const bool again = progress.have == 0 && sending.part.offset > 0;
  if (progress.have <= sending.part.offset && !again) return;
  sending.part.offset = progress.have;
  sending.progress_ms = clock_.boot_ms();
  send_part(from, sending);
}

void SnapshotSenders::tick() {
  read_next();
  const std::uint64_t now_ms = clock_.boot_ms();
  for (auto& [to, sending] : sending_) {
    if (transport_.is_transferring(to)) sending.sent_ms = sending.progress_ms = now_ms;
  }
  std::erase_if(sending_, [&](const auto& entry) {
    return now_ms - entry.second.progress_ms >= options_.give_up_ms;
  });
  for (auto& [to, sending] : sending_) {
    if (now_ms - sending.sent_ms >= options_.resend_ms) send_part(to, sending);
  }
}

void SnapshotSenders::stop_all() {
  waiting_.clear();
  sending_.clear();
}

// --- receiving -----------------------------------------------------------------------------------

SnapshotGatherer::Outcome SnapshotGatherer::take(NodeId from, const SnapshotPart& part,
                                                 std::string_view body, std::uint64_t now_ms) {
  if (part.session == done_session_) return Outcome{{part.session, part.size}, std::nullopt};
  if (!gathering_ || from != from_ || part.session != part_.session) {
    // The rest of one that was forgotten: from the start, please.
    if (part.offset != 0) return Outcome{{part.session, 0}, std::nullopt};
    gathering_ = true;
    from_ = from;
    part_ = part;
    payload_ = make_raft_buffer(part.size);
    have_ = 0;
  }
  last_ms_ = now_ms;
  if (part.offset > have_ || part.size != part_.size) return Outcome{{part.session, have_}, {}};
  if (part.offset + body.size() > have_) {
    std::memcpy(payload_.get() + part.offset, body.data(), body.size());
    have_ = part.offset + body.size();
  }
  Outcome outcome{{part.session, have_}, std::nullopt};
  if (have_ == part_.size) {
    outcome.whole = snapshot_of(part_, std::move(payload_), part_.size);
    gathering_ = false;
    done_session_ = part.session;
  }
  return outcome;
}

SnapshotGatherer::Outcome SnapshotGatherer::pass(const SnapshotPart& part) {
  done_session_ = part.session;
  return {{part.session, part.size}, snapshot_of(part, nullptr, 0)};
}

void SnapshotGatherer::tick(std::uint64_t now_ms) {
  if (!gathering_ || now_ms - last_ms_ < options_.give_up_ms) return;
  gathering_ = false;
  payload_.reset();
}

}  // namespace ringtail::cluster::raft
