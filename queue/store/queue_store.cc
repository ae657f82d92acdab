#include "queue/store/queue_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"
#include "queue/store/deleted/deletion_writer.h"
#include "queue/store/disk_retry.h"
#include "queue/store/segment_check.h"

namespace ringtail::queue::store {

using cluster::metadata::QueueRecord;
using runtime::Status;

namespace {

void add_range(std::vector<PositionRange>& ranges, Position position) {
  if (!ranges.empty() && ranges.back().last + 1 == position) {
    ranges.back().last = position;
  } else {
    ranges.push_back({position, position});
  }
}

void sort_ranges(std::vector<PositionRange>& ranges) {
  if (ranges.size() < 2) return;
  std::sort(ranges.begin(), ranges.end(),
            [](const PositionRange& left, const PositionRange& right) {
              return left.first < right.first;
            });
  std::size_t last = 0;
  for (std::size_t at = 1; at < ranges.size(); ++at) {
    if (ranges[last].last + 1 == ranges[at].first) {
      ranges[last].last = ranges[at].last;
    } else {
      ranges[++last] = ranges[at];
    }
  }
  ranges.resize(last + 1);
}

}  // namespace

QueueStore::QueueStore(StoreShard& shared, const QueueRecord& record, StoreOwner& owner)
    : shared_(shared),
      owner_(&owner),
      qid_(record.qid),
      durable_(record.durable && !record.exclusive()),
      persists_all_(record.type().persists_all),
      mends_(record.delays),
      files_(shared.shard().env(), shared.calls(), shared.file_slots(),
             shared.directory_of(record.vhost, record.name, durable_),
             {record.qid, record.vhost, record.name}, durable_) {}

QueueStore::~QueueStore() {
  shared_.remove_store(id_);
  if (compaction_ != nullptr) end_compaction();
  shared_.give_light(light_);
  shared_.journal().forget(*this);
}

std::uint64_t QueueStore::expires_wall(Terms terms) const {
  return terms.expires() ? shared_.wall_of(terms.expires_at_ms()) : kNoExpiration;
}

void QueueStore::publish(Position position, const Message& message, Terms terms, bool delivered) {
  if (!open_record_) {
    write_removals();  // what is kept of a queue is kept in its order
    shared_.journal().begin_publish(*this, qid_);
    open_record_ = true;
    const JournalFileNumber file = shared_.journal().current_file();
    if (first_numbers_.empty() || first_numbers_.back().first != file) {
      first_numbers_.emplace_back(file, number_of(position));
    }
  }
  shared_.journal().add(position, message, expires_wall(terms), delivered);
  above_assigned_.add(message.body_size());
}

PersistentAmount QueueStore::persistent() const {
  if (!durable_) return {};
  PersistentAmount all = above_assigned_;
  segments_.for_each([&all](const Segment& segment) {
    all.messages += segment.state.live;
    all.bytes += segment.state.live_bytes;
  });
  return all;
}

void QueueStore::end_publish() {
  const auto [source, up_to] = std::exchange(source_, {});
  if (!std::exchange(open_record_, false)) return;
  if (source == Qid{}) {
    published_ = shared_.journal().end_publish();
    return;
  }
  std::uint64_t& known = sources_[source];
  known = std::max(known, up_to);
  sources_noted_ = published_ = shared_.journal().end_publish(qid_, source, known);
}

void QueueStore::know_source(Qid source, std::uint64_t up_to) {
  if (!durable_) return;
  end_publish();
  std::uint64_t& known = sources_[source];
  known = std::max(known, up_to);
  sources_noted_ = published_ = shared_.journal().source(*this, qid_, source, known);
}

void QueueStore::published_again() {
  const Journal& journal = shared_.journal();
  if (journal.kept() < journal.appended()) published_ = journal.appended();
}

JournalPosition QueueStore::outbox(const OutboxRun& run) {
  if (!durable_) return 0;
  end_publish();
  const JournalPosition position = shared_.journal().outbox(*this, qid_, run);
  await();
  return position;
}

void QueueStore::side_row(const SideRow& row) {
  if (!durable_ || !row.persistent) return;
  end_publish();
  const JournalPosition position = shared_.journal().side_row(*this, qid_, row, false);
  // No index may cover the message before its key is kept, and no confirm may leave.
  if (holds_keys(row.table)) sources_noted_ = published_ = position;
}

// What stands nowhere but in the journal, for as long as the queue needs it.
void QueueStore::write_tables() {
  if (!durable_) return;
  for (const auto& [source, up_to] : sources_) {
    leaving_.tables = shared_.journal().source(*this, qid_, source, up_to);
  }
  owner_->visit_outbox([this](const OutboxRun& run) {
    leaving_.tables = shared_.journal().outbox(*this, qid_, run);
  });
  owner_->side_tables().snapshot([this](const SideRow& row) {
    // A joining mirror has rows of messages that it has not stored, and records no removal of them.
    if (!row.persistent || number_of(row.position) > owner_->last_number()) return;
    leaving_.tables = shared_.journal().side_row(*this, qid_, row, true);
  });
}

bool QueueStore::removed(Position position, const MessageFacts& facts) {
  const bool assigned = number_of(position) <= assigned_;
  if (durable_ && facts.persistent) {
    add_range(removing_, position);
    if (!assigned) above_assigned_.remove(facts.body_size);
  }
  return assigned && segments_.removed(position, facts);
}

void QueueStore::purged(std::uint64_t number, std::size_t lanes, std::vector<CountedMessage> kept) {
  end_turn();
  segments_.removed_all_but(kept);
  cursors_.clear();
  std::map<std::uint8_t, std::vector<std::uint64_t>> by_lane;
  for (std::size_t lane = 0; lane < lanes; ++lane) by_lane[static_cast<std::uint8_t>(lane)];
  above_assigned_ = {};
  for (const CountedMessage& one : kept) {
    if (one.facts.persistent && number_of(one.position) > assigned_) {
      above_assigned_.add(one.facts.body_size);
    }
    by_lane[lane_of(one.position)].push_back(number_of(one.position));
  }
  for (auto& [lane, numbers] : by_lane) {
    std::sort(numbers.begin(), numbers.end());
    std::uint64_t from = 1;
    for (const std::uint64_t one : numbers) {
      if (one > from) removing_.push_back({position_at(lane, from), position_at(lane, one - 1)});
      from = one + 1;
    }
    if (from <= number) {
      removing_.push_back({position_at(lane, from), position_at(lane, number)});
    }
  }
  end_turn();
  await();  // its client is told soon
}

void QueueStore::write_removals() {
  if (removing_.empty()) return;
  if (durable_) {
    sort_ranges(removing_);
    shared_.journal().remove(*this, qid_, removing_);
  }
  removing_.clear();
}

void QueueStore::end_turn() {
  write_removals();
  if (restoring_ != nullptr) return;
  if (segments_.has_dead()) reap();
  if (segments_.may_be_sparse()) compact();
}

void QueueStore::await() {
  awaiting_ = true;
  if (!in_journal_call_) shared_.journal().await(*this);
}

// --- marks --------------------------------------------------------------------------------------

bool QueueStore::may_deliver(Position position) {
  if (!durable_) return true;
  // A broken disk does not keep messages from consumers; but a node that ends, and whose full disk
  // is waited for no longer, delivers nothing without a mark.
  if (!failure_.ok()) return !shared_.closing();
  const std::uint8_t lane = lane_of(position);
  const std::uint64_t number = number_of(position);
  Mark& mark = marks_[lane];
  const bool asked = mark.asked > mark.kept;
  if (number <= mark.kept) {
    // Early enough that nobody waits.
    if (!asked && number + mark.step / 2 > mark.kept) ask_for_mark(mark, lane, number);
    return true;
  }
  if (!asked) ask_for_mark(mark, lane, number);
  return false;
}

void QueueStore::ask_for_mark(Mark& mark, std::uint8_t lane, std::uint64_t number) {
  const std::uint64_t last = owner_->last_number();
  if (last <= mark.asked) return;
  mark.step =
      std::clamp(mark.step * 2, shared_.options().mark_step_min, shared_.options().mark_step_max);
  mark.asked = std::min(last, std::max(number, mark.asked) + mark.step);
  marks_changed_ = true;
  mark.position = shared_.journal().delivered(*this, qid_, position_at(lane, mark.asked));
  await();
}

bool QueueStore::was_delivered(Position position) const {
  const auto at = delivered_before_.find(lane_of(position));
  return at != delivered_before_.end() && number_of(position) <= at->second;
}

// --- the journal's calls ------------------------------------------------------------------------

bool QueueStore::journal_kept(JournalPosition kept) noexcept {
  in_journal_call_ = true;
  awaiting_ = false;
  for (auto& [lane, mark] : marks_) {
    if (mark.asked <= mark.kept) continue;
    if (mark.position <= kept) {
      mark.kept = mark.asked;
    } else {
      awaiting_ = true;
    }
  }
  if (leaving_.written_again != 0) {
    if (leaving_.written_again <= kept) {
      left();
    } else {
      awaiting_ = true;
    }
  }
  if (waiting_commit_) commit_when_sources_are_kept();
  owner_->store_kept();
  in_journal_call_ = false;
  return awaiting_;
}

void QueueStore::journal_failed(const Status& why) noexcept { fail(why); }

void QueueStore::fail(const Status& status) {
  if (!failure_.ok()) return;
  failure_ = status;
  owner_->store_failed(status);
}

// What is in memory can still be written, so that the journal is left like any other queue's.
void QueueStore::damaged(const Status& status) {
  const bool unreadable = status.code() == runtime::Code::kCorrupt ||
                          status.code() == runtime::Code::kNotFound ||
                          (status.code() == runtime::Code::kIo && owner_->has_other_replicas());
  if (!unreadable) return fail(status);
  if (!failure_.ok() || !damage_.ok()) return;
  damage_ = {runtime::Code::kCorrupt, status.text()};
  shared_.count_damage();
  owner_->store_failed(damage_);
}

// The only replica keeps delivering up to the damage.
void QueueStore::found_latent_damage(const Status& status) {
  if (owner_->has_other_replicas()) return damaged(status);
  if (!std::exchange(latent_damage_, true)) shared_.count_damage();
  runtime::log(runtime::LogLevel::kError, "storage",
               "queue '{}' in vhost '{}' has no other replica and needs salvage_queue: {}",
               files_.identity().name, files_.identity().vhost, status.text());
}

void QueueStore::check_index() {
  if (files_.index_size() == 0 || committing_) return;
  const std::pair before(index_salt_, files_.index_size());
  files_.read_small("index", false, [this, before](const Status& status, auto& content) {
    const bool changed = before != std::pair(index_salt_, files_.index_size());
    if (changed || committing_ || writing_ || may_pass(status)) return;
    const auto scan = scan_index(content, files_.index_path());
    if (scan.ok() && before == std::pair(scan.value().header.salt, scan.value().end)) return;
    runtime::log(runtime::LogLevel::kError, "storage", "{} is damaged or stale; writing it again",
                 files_.index_path());
    shared_.count_damage();
    files_.restore_index_size(0);
    cover();
  });
}

bool QueueStore::verify() {
  if (!verified_ && verifying_ == nullptr && damage_.ok()) {
    verifying_ = std::make_unique<SegmentCheck>(*this, SegmentCheck::Scope::kRestored);
    verify_next();
  }
  return verified_;
}

void QueueStore::verify_next() {
  if (shared_.closing()) return;
  const bool more = verifying_->check_next([this](const Status& status, std::uint64_t) {
    if (!status.ok()) {
      verifying_.reset();
      if (!may_pass(status)) damaged(status);
      return;
    }
    verify_next();
    if (verified_) owner_->store_kept();
  });
  if (more) return;
  verifying_.reset();
  verified_ = true;
}

void QueueStore::leave_journal(JournalFileNumber last) noexcept {
  leaving_.last = last;
  leaving_.needed = shared_.journal().current_file();
  leaving_.up_to = owner_->last_number();
  leaving_.wanted = true;
  leaving_.written_again = 0;
  leaving_.committing = false;
  leaving_.checkpointed = false;
  write_tables();
  continue_leaving();
}

void QueueStore::leave_former_journals(std::function<void()> done) {
  former_left_ = std::move(done);
  if (not_restored_ != nullptr) {
    // A node that ends begins nothing on the disk; the next start finds the same journals.
    if (!shared_.closing()) keep_own_journal();
    return;
  }
  leaving_.up_to = std::max(leaving_.up_to, owner_->last_number());
  leaving_.wanted = true;
  leaving_.written_again = 0;
  leaving_.committing = false;
  leaving_.checkpointed = false;
  write_tables();
  continue_leaving();
}

void QueueStore::former_left() {
  if (former_left_) std::exchange(former_left_, nullptr)();
}

void QueueStore::delivered_elsewhere(std::uint64_t number, std::size_t lanes) {
  for (std::size_t lane = 0; lane < lanes; ++lane) {
    std::uint64_t& known = delivered_before_[static_cast<std::uint8_t>(lane)];
    marks_changed_ |= known < number;
    known = std::max(known, number);
  }
}

void QueueStore::erase() {
  shared_.journal().forget(*this);
  if (!kept_deleted_) {
    if (durable_) shared_.journal().deleted(qid_);
    shared_.remove_directory(files_.directory());
  }
  former_left();
}

void QueueStore::keep_deleted(DeletionRecord record) {
  DeletionWriter& writer = shared_.deletion_writer();
  if (restoring_ != nullptr) return writer.not_kept(record, "the node was still reading them");
  // After a failed restore it is not known which messages were acknowledged.
  if (!damage_.ok() && !failure_.ok()) return writer.not_kept(record, damage_.text());
  DeletedContents contents{qid_, files_.directory()};
  contents.index.covered = owner_->last_number();
  contents.index.next = contents.index.covered + 1;
  contents.index.next_segment = segments_.next_number();
  owner_->visit_above(written_, [&](const Entry& entry, Terms terms, Whereabouts where) {
    if (!entry.message()->traits().persistent) return true;
    contents.unwritten.push_back({entry.position(), expires_wall(terms),
                                  where != Whereabouts::kWaiting || entry.redelivered(),
                                  entry.message()});
    // The write that is under way, if any, does not count.
    segments_.removed(entry.position(), facts_of(*entry.message(), terms));
    return true;
  });
  segments_.for_each([&](const Segment& segment) {
    if (segment.state.live == 0) return;
    SegmentState& state = contents.index.segments[segment.state.number] = segment.state;
    state.bytes = segment.written;
    state.last = std::min(state.last, written_);
    if (state.last > covered_ || !segment.in_index) contents.unsynced.push_back(state.number);
  });
  kept_deleted_ = writer.keep(std::move(record), std::move(contents));
}

void QueueStore::retain() {
  std::string to = fmt::format("{}{}{}", files_.directory(), kRetainedInfix, qid_.value);
  files_.offload(
      [from = files_.directory(), to](runtime::Disk& disk) {
        Status moved = disk.rename(from, to);
        return moved.code() == runtime::Code::kNotFound ? disk.make_directory(to) : moved;
      },
      [this](const Status& moved) {
        if (!moved.ok() && !segments_.empty()) damaged({runtime::Code::kCorrupt, moved.text()});
      });
  files_.move_to(std::move(to));
}

void QueueStore::reinstate() {
  std::string to = shared_.directory_of(files_.identity().vhost, files_.identity().name, true);
  files_.offload(
      [from = files_.directory(), to](runtime::Disk& disk) { return disk.rename(from, to); },
      [this](const Status& moved) {
        // The files stay where they are, and the next start moves them.
        if (!moved.ok() && !segments_.empty()) shared_.journal().abandon(moved);
      });
  files_.move_to(std::move(to));
}

void QueueStore::quarantine() {
  JournaledQueue rest = not_restored_ != nullptr ? *not_restored_ : JournaledQueue();
  owner_->visit_above(covered_, [&](const Entry& entry, Terms terms, Whereabouts) {
    if (entry.message()->body_released()) return true;  // it is in a segment
    rest.published.push_back({entry.position(), expires_wall(terms), true, entry.message()});
    return true;
  });
  segments_.for_each([&rest](const Segment& segment) {
    for (const auto& [first, last] : segment.state.removed) {
      rest.removed[segment.state.lane].add(first, last);
    }
  });
  shared_.quarantine(files_.directory(), files_.identity(), rest);
  shared_.journal().forget(*this);
  former_left();
}

void QueueStore::step_aside() {
  shared_.journal().forget(*this);
  if (durable_) shared_.journal().deleted(qid_);
  files_.move_to(shared_.set_directory_aside(files_.directory()));
  leaving_ = {};
  former_ = false;
  former_left();
}

}  // namespace ringtail::queue::store
