#include "cluster/raft/entry_sender.h"

#include <algorithm>

#include "cluster/raft/raft_codec.h"

namespace ringtail::cluster::raft {

namespace {

// What an entry adds to the header of a message, roughly.
constexpr std::size_t kEntryOverheadBytes = 16;

}  // namespace

void EntrySender::request(runtime::NodeId to, SendEntries range, bool heartbeat) {
  const auto [found, added] = followers_.try_emplace(to);
  Follower& follower = found->second;
  const bool restart = added || range.previous_index > follower.wanted || !can_continue(follower);
  if (restart) follower = {.sent = range.previous_index};
  follower.wanted = std::max(follower.wanted, range.last_index);
  follower.probe = range.previous_index;
  send(to, follower, heartbeat || restart);
}

void EntrySender::acknowledged(runtime::NodeId from, const AppendResult& result) {
  const auto found = followers_.find(from);
  if (found == followers_.end()) return;
  Follower& follower = found->second;
  if (result.rejected == 0) {
    if (result.last_index >= follower.awaited) follower.awaited = 0;
  } else if (follower.probe && *follower.probe < result.rejected) {
    // libraft waits for the answer to an earlier position, and would ignore this one.
    follower = {.sent = *follower.probe, .wanted = follower.wanted};
    if (can_continue(follower)) send(from, follower, true);
  } else {
    followers_.erase(found);
  }
}

void EntrySender::flush(bool announce_commit) {
  std::erase_if(followers_, [this](const auto& entry) {
    const Server* const server = log_.server(entry.first);
    return server == nullptr || server->role == Role::kSpare || !can_continue(entry.second);
  });
  for (auto& [id, follower] : followers_) {
    send(id, follower, announce_commit && lacks_commit(id, follower));
  }
}

bool EntrySender::commit_unannounced() const {
  return std::any_of(followers_.begin(), followers_.end(),
                     [this](const auto& entry) { return lacks_commit(entry.first, entry.second); });
}

bool EntrySender::lacks_commit(runtime::NodeId id, const Follower& follower) const {
  return follower.commit < std::min(progress_.commit, follower.sent) &&
         !transport_.is_transferring(id);
}

// False once a snapshot has replaced the entries that would be next.
bool EntrySender::can_continue(const Follower& follower) const {
  return follower.sent == 0 ? log_.first_index() == 1 : log_.term_at(follower.sent) != 0;
}

void EntrySender::send(runtime::NodeId to, Follower& follower, bool even_if_empty) {
  if (transport_.is_transferring(to)) {
    if (!even_if_empty) return;
    const Term term = log_.term_at(follower.previous);  // 0: a snapshot has replaced the entry
    return send_message(
        transport_, to,
        AppendEntries{progress_.term, term == 0 ? 0 : follower.previous, term, progress_.commit});
  }
  follower.previous = follower.sent;
  AppendEntries append{progress_.term, follower.sent, log_.term_at(follower.sent),
                       progress_.commit};
  std::size_t bytes = 0;
  while (follower.awaited == 0 && follower.sent < follower.wanted) {
    const StoredEntry& entry = log_.at(follower.sent + 1);
    if (entry.kind == EntryKind::kChange && follower.sent >= progress_.stored) break;
    bytes += entry.payload.size() + kEntryOverheadBytes;
    if (bytes > max_bytes_ && !append.entries.empty()) {
      follower.awaited = follower.sent;
    } else {
      append.entries.push_back(entry);
      ++follower.sent;
    }
  }
  if (append.entries.empty() && !even_if_empty) return;
  follower.commit = std::min(progress_.commit, follower.sent);
  send_message(transport_, to, std::move(append));
}

}  // namespace ringtail::cluster::raft
