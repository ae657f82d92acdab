#include "queue/store/parts/journal_writer.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace ringtail::queue::store {

namespace {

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

void JournalWriter::publish(Position position, const Message& message, Terms terms,
                            bool delivered) {
  if (!open_record_) {
    write_removals();  // the journal must have the queue's changes in order
    core_.shared.journal().begin_publish(user_, core_.qid);
    open_record_ = true;
    const JournalFileNumber file = core_.shared.journal().current_file();
    if (first_numbers_.empty() || first_numbers_.back().first != file) {
      first_numbers_.emplace_back(file, number_of(position));
    }
  }
  core_.shared.journal().add(position, message, core_.expires_wall(terms), delivered);
}

void JournalWriter::end_publish() {
  const auto [source, up_to] = std::exchange(source_, {});
  if (!std::exchange(open_record_, false)) return;
  if (source == Qid{}) {
    published_ = core_.shared.journal().end_publish();
    return;
  }
  std::uint64_t& known = sources_[source];
  known = std::max(known, up_to);
  sources_noted_ = published_ = core_.shared.journal().end_publish(core_.qid, source, known);
}

// Keys and a standby's copies are written without a confirm, so their position may be long past.
// An idle journal would never tell those who wait for it.
JournalPosition JournalWriter::take_published() {
  const JournalPosition position = std::exchange(published_, 0);
  return position != 0 && position > core_.shared.journal().kept() ? position : 0;
}

void JournalWriter::published_again() {
  const Journal& journal = core_.shared.journal();
  if (journal.kept() < journal.appended()) published_ = journal.appended();
}

void JournalWriter::write_removals() {
  if (removing_.empty()) return;
  if (core_.durable) {
    sort_ranges(removing_);
    core_.shared.journal().remove(user_, core_.qid, removing_);
  }
  removing_.clear();
}

JournalPosition JournalWriter::delivered(Position up_to) {
  return core_.shared.journal().delivered(user_, core_.qid, up_to);
}

JournalPosition JournalWriter::outbox(const OutboxRun& run) {
  if (!core_.durable) return 0;
  end_publish();
  const JournalPosition position = core_.shared.journal().outbox(user_, core_.qid, run);
  await();
  return position;
}

void JournalWriter::side_row(const SideRow& row) {
  if (!core_.durable || !row.persistent) return;
  end_publish();
  const JournalPosition position = core_.shared.journal().side_row(user_, core_.qid, row, false);
  // No index may cover the message before its key is kept, and no confirm may leave.
  if (holds_keys(row.table)) sources_noted_ = published_ = position;
}

void JournalWriter::know_source(Qid source, std::uint64_t up_to) {
  if (!core_.durable) return;
  end_publish();
  std::uint64_t& known = sources_[source];
  known = std::max(known, up_to);
  sources_noted_ = published_ = core_.shared.journal().source(user_, core_.qid, source, known);
}

void JournalWriter::rewrite_tables(JournalPosition& end) {
  if (!core_.durable) return;
  for (const auto& [source, up_to] : sources_) {
    end = core_.shared.journal().source(user_, core_.qid, source, up_to);
  }
  core_.owner->visit_outbox(
      [&](const OutboxRun& run) { end = core_.shared.journal().outbox(user_, core_.qid, run); });
  core_.owner->side_tables().snapshot([&](const SideRow& row) {
    // A joining mirror has rows of messages that it has not stored, and records no removal of them.
    if (!row.persistent || number_of(row.position) > core_.owner->last_number()) return;
    end = core_.shared.journal().side_row(user_, core_.qid, row, true);
  });
}

JournalPosition JournalWriter::rewrite_messages(const std::vector<StoredMessage>& messages) {
  Journal& journal = core_.shared.journal();
  journal.begin_publish(user_, core_.qid);
  for (const StoredMessage& one : messages) {
    journal.add(one.position, *one.message, one.expires_at_ms, one.delivered);
  }
  return journal.end_publish();
}

std::optional<std::uint64_t> JournalWriter::first_number_after(JournalFileNumber file) const {
  for (const auto& [later, number] : first_numbers_) {
    if (later > file) return number;
  }
  return std::nullopt;
}

void JournalWriter::release_files_before(JournalFileNumber needed) {
  std::erase_if(first_numbers_, [needed](const auto& one) { return one.first < needed; });
  if (needed != 0) core_.shared.journal().left(user_, needed);
}

void JournalWriter::await() {
  awaiting_ = true;
  if (!in_journal_call_) core_.shared.journal().await(user_);
}

}  // namespace ringtail::queue::store
