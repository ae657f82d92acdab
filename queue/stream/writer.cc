#include "queue/stream/writer.h"

#include <algorithm>
#include <utility>

#include "cluster/metadata/views/queue_view.h"

namespace ringtail::queue::stream {

Writer::Writer(Membership& own, ChunkLog& log)
    : own_(own),
      log_(log),
      sealer_(log.state(), own.services.shard.env().rng().next(), own.view().epoch) {
  add_point();
  view_changed();
}

void Writer::view_changed() {
  const cluster::metadata::QueueView& view = own_.view();
  is_sole_ = view.in_sync_count() == 1;
  too_few_ = view.in_sync_count() < view.rule.min_in_sync;  // MR18
  lease_.set_needed(view.has_replica_beside(own_.self.node));
  gate_.view_changed(view.in_sync_count());
}

void Writer::add_point() {
  const LogState& state = sealer_.sealed();
  points_.push_back(
      {own_.member->log().last().number, state.end, state.next_offset, state.last_chunk});
}

void Writer::flush() {
  if (sealer_.size() == 0) return;
  gm::Entry entry;
  entry.changes = sealer_.take();
  entry.arrived_ms = own_.now_ms();
  if (has_failed()) return;
  own_.member->append(std::move(entry));
  add_point();
}

void Writer::when(Until until, std::function<void()> action) {
  const gm::Number entry = own_.member->log().last().number + (sealer_.size() == 0 ? 0 : 1);
  waiting_[static_cast<std::size_t>(until)].push_back({entry, own_.now_ms(), std::move(action)});
  own_.ask_turn();
}

void Writer::end_turn(bool is_wanted) {
  const auto waits = [this](Until until) {
    return !waiting_[static_cast<std::size_t>(until)].empty();
  };
  gate_.lower_slack(&log_);
  if (lease_.is_lost()) lease_.holds();  // or the ticks would go on when it is back
  advance(is_wanted || waits(Until::kSafe) || waits(Until::kCurrent));
  const gm::Number safe = has_failed() ? UINT64_MAX : safe_.entry;
  run(Until::kSafe, safe);
  if (waits(Until::kCurrent) && lease_.holds()) run(Until::kCurrent, safe);
  run(Until::kCommitted, std::max(safe, own_.member->committed()));
}

void Writer::run_all() {
  for (const Until until : {Until::kSafe, Until::kCurrent, Until::kCommitted})
    run(until, UINT64_MAX);
}

// MR2, MR16, ST2. Passing the gate gives up the former replicas, so an unused stream does not try.
void Writer::advance(bool is_wanted) {
  is_wanted_ = is_wanted;
  const gm::Number kept = own_.member->kept();
  if (points_.empty() || points_.front().entry > kept) return;
  const bool may_pass = !too_few_ && (is_wanted || gate_.is_open()) &&
                        (!is_sole_ || lease_.holds()) && gate_.admits(true, &log_);
  // Otherwise only the latest point is kept, for when it passes.
  while (points_.size() > 1 && points_[1].entry <= kept) points_.pop_front();
  if (!may_pass) return;
  safe_ = points_.front();
  points_.pop_front();
}

void Writer::run(Until until, gm::Number reached) {
  runtime::Fifo<Waiting>& waiting = waiting_[static_cast<std::size_t>(until)];
  while (!waiting.empty() && waiting.front().entry <= reached) {
    const std::function<void()> action = std::move(waiting.front().action);
    waiting.pop_front();
    action();
  }
}

bool Writer::needs_tick() const {
  const gm::Member& member = *own_.member;
  return lease_.is_lost() || gate_.has_excess_slack() || (is_wanted_ && !points_.empty()) ||
         member.kept_by_all() < member.log().last().number;
}

std::uint64_t Writer::wait_ms(std::uint64_t now_ms) const {
  const runtime::Fifo<Waiting>& waiting = waiting_[static_cast<std::size_t>(Until::kSafe)];
  return waiting.empty() ? 0 : now_ms - waiting.front().since_ms;
}

}  // namespace ringtail::queue::stream
