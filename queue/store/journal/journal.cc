#include "queue/store/journal/journal.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"
#include "queue/store/disk_retry.h"
#include "queue/store/journal/journal_files.h"

namespace ringtail::queue::store {

namespace {

using runtime::Code;
using runtime::log;
using runtime::LogLevel;
using runtime::Status;

// A batch that has grown to this while the disk was busy is finished and waits as a whole: a file
// is not much longer than it should be, and is read in one piece.
constexpr std::size_t kBatchBytes = 16 * 1024 * 1024;
// Side rows are repeated when a file is given up. A file that has many of them takes more other
// records, so that the cost for each message does not grow with their number. A start reads it
// whole.
constexpr std::uint64_t kBytesPerCarriedByte = 4;
constexpr std::uint64_t kLongFileBytes = std::uint64_t{256} * 1024 * 1024;
// Leaving a file makes work: so many users are told at once, the next ones a little later.
constexpr int kTellAtOnce = 256;
constexpr std::uint64_t kTellAgainMs = 1;
constexpr std::uint64_t kUnawaitedMs = 10;
// Files are no smaller than this, however short of space the disk is.
constexpr std::uint64_t kSmallFileBytes = 1024 * 1024;

Status closed_early() { return {Code::kClosed, "the journal was closed before it was open"}; }

}  // namespace

Journal::Journal(runtime::Shard& shard, std::string directory, JournalOptions options)
    : shard_(shard), directory_(std::move(directory)), configured_(options), options_(options) {
  files_ = std::make_unique<JournalFiles>(
      shard_, directory_, options_,
      JournalFiles::Callbacks{[this] { file_ready(); },
                              [this](const Status& why) { file_failed(why); }});
  write_later_ = shard_.env().timers().make([this] {
    retries_ = false;
    write_next();
  });
  give_up_ = shard_.env().timers().make([this] { give_up_files(); });
  write_.done = [this](const Status& status) { write_done(status); };
  offset_ = kJournalHeaderSize;
  begin_batch();
}

Journal::~Journal() { RT_CHECK(told_.empty(), "a journal ends while it tells its users"); }

void Journal::open(JournalFileNumber last, std::function<void(const Status&)> done) {
  opening_ = true;
  opened_ = std::move(done);
  files_->open(last == 0 ? 0 : last + 1);
}

// The first file, or another one.
void Journal::file_ready() {
  if (closed_ && finished_.empty() && batch_.empty()) return end_if_idle();
  open_ = true;
  write_next();
  if (const auto opened = std::exchange(opened_, nullptr)) opened({});
  end_if_idle();
}

void Journal::file_failed(const Status& why) {
  file_failure_ = why;
  if (closed_ && open_) {
    // Perhaps what is left fits into the files that are ready.
    write_next();
  } else if (!writing_) {
    fail(why);
  }
  end_if_idle();
}

// --- appending -----------------------------------------------------------------------------------

void Journal::appends(JournalUser& user) {
  if (failure_.ok()) {
    files_->appends(user);
  } else if (!user.told_of_failure_ && !user.waiting_.is_linked()) {
    waiting_.push_back(user);
  }
}

JournalPosition Journal::record_appended() {
  // A node that stops may still handle letters: what comes now is not kept, and nobody is told so.
  if (ended_) return std::numeric_limits<JournalPosition>::max();
  if (batch_.empty()) return appended_;
  appended_ = begun_ + batch_.size();
  if (atomic_depth_ == 0) finish_full_batch();
  // Behind what the actors flush in this round.
  if (!writing_) shard_.write_output_at_turn_end(*this);
  return appended_;
}

// An open publish record stays open until its own end.
void Journal::finish_full_batch() {
  const bool whole = appended_ == begun_ + batch_.size();
  if (whole && batch_.size() >= kBatchBytes && failure_.ok() && !ended_) finish_batch();
}

void Journal::begin_publish(JournalUser& user, Qid qid) {
  appends(user);
  batch_.begin_publish(qid);
}

JournalPosition Journal::end_publish() {
  batch_.end_publish();
  ++publishes_;
  return record_appended();
}

JournalPosition Journal::end_publish(Qid qid, Qid source, std::uint64_t up_to) {
  batch_.end_publish();
  batch_.source(qid, source, up_to);
  ++publishes_;
  return record_appended();
}

JournalPosition Journal::remove(JournalUser& user, Qid qid, std::span<const PositionRange> ranges) {
  if (ranges.empty()) return appended_;
  appends(user);
  batch_.remove(qid, ranges);
  return record_appended();
}

JournalPosition Journal::delivered(JournalUser& user, Qid qid, Position up_to) {
  appends(user);
  batch_.delivered(qid, up_to);
  return record_appended();
}

JournalPosition Journal::deleted(Qid qid) {
  checkpoints_.erase(qid);
  batch_.deleted(qid);
  return record_appended();
}

JournalPosition Journal::outbox(JournalUser& user, Qid qid, const OutboxRun& run) {
  appends(user);
  batch_.outbox(qid, run);
  return record_appended();
}

JournalPosition Journal::source(JournalUser& user, Qid qid, Qid source, std::uint64_t up_to) {
  appends(user);
  batch_.source(qid, source, up_to);
  return record_appended();
}

JournalPosition Journal::side_row(JournalUser& user, Qid qid, const SideRow& row, bool carried) {
  appends(user);
  const std::size_t before = batch_.size();
  batch_.side_row(qid, row, tags_rows_);
  if (carried) file_carried_bytes_ += batch_.size() - before;
  return record_appended();
}

void Journal::use_checkpoints() {
  checkpointed_ = true;
  files_->use_version(kJournalVersionMax);
}

JournalPosition Journal::checkpoint(Qid qid, const Checkpoint& checkpoint) {
  if (!checkpointed_ || checkpoint == Checkpoint()) return 0;
  Checkpoint& known = checkpoints_[qid];
  const Checkpoint before = known;
  known.merge(checkpoint);
  if (known == before) return 0;
  batch_.checkpoints(0, {{qid, known}});
  return record_appended();
}

void Journal::abandon(const Status& why) {
  files_->hold(true);
  file_failure_ = why;
  shard_.write_output_at_turn_end(*this);
}

void Journal::mark_end(std::function<void(const Status&)> done) {
  files_->mark_end(std::move(done));
}

void Journal::await(JournalUser& user) {
  if (user.waiting_.is_linked() || user.told_of_failure_) return;
  waiting_.push_back(user);
  if (!failure_.ok() || !writing_) shard_.write_output_at_turn_end(*this);
}

// --- batches -------------------------------------------------------------------------------------

void Journal::turn_end() noexcept {
  if (!failure_.ok()) {
    tell_failed();
  } else if (!writing_ && !file_failure_.ok() && !closed_) {
    fail(file_failure_);
  } else if (!writing_) {
    write_next();
  }
  give_up_files();
  end_if_idle();
}

bool Journal::is_full_at(std::uint64_t offset) const {
  if (files_->current() <= short_up_to_ && offset > kJournalHeaderSize) return true;
  offset -= std::min(offset, file_carried_bytes_);
  if (offset < std::min(kBytesPerCarriedByte * file_carried_bytes_, kLongFileBytes)) return false;
  return offset >= options_.file_size_max ||
         (offset >= options_.file_size && file_messages_ >= options_.file_messages);
}

void Journal::begin_batch() {
  if (is_full_at(offset_)) {
    files_->begin_next();
    file_messages_ = 0;
    file_carried_bytes_ = 0;
    previous_end_ = offset_;
    offset_ = kJournalHeaderSize;
    index_ = 0;
  }
  batch_.begin(files_->salt(), ++index_, offset_, shares_bodies_ ? &files_->bodies() : nullptr);
}

void Journal::finish_batch() {
  if (checkpointed_ && index_ == 1 && previous_end_ != 0) {
    batch_.checkpoints(previous_end_, checkpoints_);
    appended_ = begun_ + batch_.size();
  }
  Batch batch;
  batch.content = batch_.finish(is_full_at(offset_ + batch_.size()) && files_->next_is_ready());
  batch.file = files_->current();
  batch.offset = offset_;
  offset_ += batch_.size();
  begun_ += batch_.size();
  batch.end = begun_;
  batch.writer = std::move(batch_);
  finished_.push_back(std::move(batch));
  if (idle_.empty()) {
    batch_ = BatchWriter();
  } else {
    batch_ = std::move(idle_.back());
    idle_.pop_back();
  }
  begin_batch();
}

// The least time from the last write to the next, while the users fall behind in leaving files:
// what they have not written elsewhere is in memory. Small writes are not delayed.
std::uint64_t Journal::backpressure_ms() const {
  constexpr std::size_t kStepsMax = 3;
  constexpr std::uint64_t kRestMsMax = 50;
  const std::size_t steps = std::min(files_->overdue(), kStepsMax);
  if (steps == 0) return 0;
  const std::uint64_t ms_per_mebibyte = std::uint64_t{1} << (2 * steps);
  return std::min((wrote_bytes_ * ms_per_mebibyte) >> 20, kRestMsMax);
}

// A batch that nobody awaits (acknowledgements, mostly) has time: it goes with the next one that is
// awaited, for a sync costs much the same whatever it brings.
bool Journal::batch_rests() {
  if (closed_) return false;
  const std::uint64_t now_ms = shard_.env().clock().monotonic_ms();
  if (asked_at_ms_ == 0) asked_at_ms_ = now_ms;
  const bool awaited = !waiting_.empty() || !told_.empty();
  const std::uint64_t pace_ms = pace_.interval_ms(now_ms);
  const std::uint64_t until_ms =
      awaited ? wrote_at_ms_ + std::max({options_.sync_interval_ms, pace_ms, backpressure_ms()})
              : asked_at_ms_ + kUnawaitedMs;
  if (now_ms >= until_ms) return false;
  if (awaited && pace_ms > 0) note_rest();
  write_later_->start(until_ms - now_ms);
  return true;
}

// A message came, or the rest begins with some.
void Journal::note_rest() {
  if (rest_.publishes == publishes_) return;
  const std::uint64_t now_ns = shard_.env().clock().monotonic_ns();
  if (rest_.publishes == 0) rest_.first_ns = now_ns;
  rest_.publishes = publishes_;
  rest_.last_ns = now_ns;
}

void Journal::rest_ends() {
  const Rest rest = std::exchange(rest_, {});
  if (rest.publishes != 0) pace_.rested(wrote_at_ms_, rest.last_ns - rest.first_ns);
}

void Journal::write_next() {
  if (!open_ || ended_ || writing_ || retries_ || !failure_.ok()) return;
  if (finished_.empty()) {
    if (batch_.empty() || batch_rests()) return;
    finish_batch();
  }
  const Batch& batch = finished_.front();
  runtime::File* file = files_->ready_file(batch.file);
  if (file == nullptr) {  // until file_ready()
    if (!file_failure_.ok()) fail(file_failure_);
    return;
  }
  writing_ = true;
  wrote_at_ms_ = shard_.env().clock().monotonic_ms();
  wrote_at_ns_ = shard_.env().clock().monotonic_ns();
  wrote_bytes_ = batch.writer.size();
  asked_at_ms_ = 0;
  rest_ends();
  write_.content = batch.content;
  write_.more_content = batch.writer.more_pieces();
  write_.offset = batch.offset;
  file->write_at_and_sync(write_);
}

void Journal::write_done(const Status& status) {
  writing_ = false;
  const bool no_more_files = !file_failure_.ok() && !closed_;
  if (status.ok()) {
    batch_kept();
    // The disk first: it is what the others wait for.
    if (file_failure_.ok()) write_next();
    tell_kept();
    if (no_more_files) {
      fail(file_failure_);
    } else {
      write_next();
    }
  } else if (no_more_files) {
    fail(file_failure_);
  } else if (!waits_for_room(status)) {
    fail(status);
  }
  release_files();
  give_up_files();
  end_if_idle();
}

// What was not written stays here, to be written again to the same place. A failed sync is another
// thing: nobody knows what it left.
bool Journal::waits_for_room(const Status& status) {
  const bool write_failed = write_.transferred < wrote_bytes_;
  if (status.code() != Code::kNoSpace || !write_failed || closed_) return false;
  if (!full_) {
    log(LogLevel::kError, "journal", "{}: a write waits until there is disk space: {}", directory_,
        status.text());
  }
  full_ = true;
  retries_ = true;
  write_later_->start(kDiskRetryMs);
  return true;
}

void Journal::batch_kept() {
  if (full_) log(LogLevel::kInfo, "journal", "{}: disk space is available again", directory_);
  full_ = false;
  Batch& batch = finished_.front();
  kept_ = batch.end;
  files_->kept_up_to(batch.file, batch.offset + batch.writer.size());
  statistics_.octets += batch.writer.size();
  ++statistics_.batches;
  const std::uint64_t took_us = (shard_.env().clock().monotonic_ns() - wrote_at_ns_) / 1000;
  statistics_.write_times.add(took_us);
  pace_.wrote(shard_.env().clock().monotonic_ms(), took_us);
  batch.writer.trim();
  if (idle_.empty()) idle_.push_back(std::move(batch.writer));
  finished_.pop_front();
}

// Users come and go meanwhile: each is off the list while it is called.
void Journal::tell_kept() {
  told_.splice(told_.end(), waiting_);
  while (!told_.empty()) {
    JournalUser& user = told_.front();
    told_.pop_front();
    if (user.journal_kept(kept_) && !user.waiting_.is_linked()) waiting_.push_back(user);
  }
}

// --- failure and the end -------------------------------------------------------------------------

void Journal::fail(const Status& why) {
  failure_ = why.within("the journal of shard " + std::to_string(shard_.id().value));
  log(LogLevel::kError, "journal", "{}", failure_.text());
  write_later_->stop();
  files_->stop();
  if (on_failure_ && open_ && !closed_) on_failure_(failure_);
  finished_.clear();
  if (const auto opened = std::exchange(opened_, nullptr)) opened(failure_);
  while (JournalUser* user = files_->take_user()) {
    if (!user->waiting_.is_linked()) waiting_.push_back(*user);
  }
  tell_failed();
}

void Journal::tell_failed() {
  // What is appended now goes nowhere.
  begun_ = appended_;
  batch_.begin(0, 0, 0);
  told_.splice(told_.end(), waiting_);
  while (!told_.empty()) {
    JournalUser& user = told_.front();
    told_.pop_front();
    if (std::exchange(user.told_of_failure_, true)) continue;
    user.journal_failed(failure_);
  }
}

void Journal::close(std::function<void()> done) {
  closed_ = std::move(done);
  if (!opening_) failure_ = closed_early();
  files_->wait_no_longer();
  write_later_->stop();
  retries_ = false;
  write_next();
  end_if_idle();
}

void Journal::end_if_idle() {
  if (!closed_) return;
  if (!ended_ && (writing_ || !finished_.empty() || (failure_.ok() && !batch_.empty()))) return;
  ended_ = true;  // before the files close: a later change could never be written
  if (!files_->close(failure_.ok())) return;
  if (const auto opened = std::exchange(opened_, nullptr)) opened(closed_early());
  const auto done = std::exchange(closed_, nullptr);
  done();
}

// --- files ---------------------------------------------------------------------------------------

JournalFileNumber Journal::current_file() const { return files_->current(); }

void Journal::hold_files(bool held) {
  files_->hold(held);
  release_files();
  if (files_->must_tell()) shard_.write_output_at_turn_end(*this);
}

void Journal::left(JournalUser& user, JournalFileNumber needed) {
  files_->left(user, needed);
  release_files();
  if (files_->must_tell()) shard_.write_output_at_turn_end(*this);
}

void Journal::forget(JournalUser& user) {
  user.waiting_.unlink();
  files_->forget(user);
  release_files();
  if (files_->must_tell()) shard_.write_output_at_turn_end(*this);
}

// What users need at the end, or at a failure, stays for the next start.
void Journal::release_files() {
  if (!failure_.ok() || closed_ || ended_) return;
  files_->release(finished_.empty() ? files_->current() : finished_.front().file);
}

void Journal::give_up_files() {
  for (int told = 0; failure_.ok() && files_->must_tell(); ++told) {
    if (told == kTellAtOnce) return give_up_->start(kTellAgainMs);
    files_->tell_one();
  }
  replace_large_files();
}

std::uint64_t Journal::set_headroom(std::uint64_t bytes) {
  // Beside those in use, one is being given up and one is ready.
  const std::uint64_t files = std::max(options_.files, options_.files_max) + 2;
  const std::uint64_t each = std::max((bytes + files_->bytes()) / 4 / files, kSmallFileBytes);
  // Sizes change in steps, and grow later than they shrink.
  const std::uint64_t before = options_.file_size_max;
  const std::uint64_t size =
      each < before ? std::bit_floor(each) : std::max(before, std::bit_floor(each - each / 3));
  options_.file_size_max = std::min(size, configured_.file_size_max);
  options_.file_size = std::min(size, configured_.file_size);
  if (options_.file_size_max >= before || !open_) return options_.file_size_max;
  // The file behind the current one is ready, and the later ones are needed to move the users on.
  if (checkpointed_ && files_->has_large_file()) {
    short_up_to_ = files_->current() + 1 + files_->files_wanted();
  }
  release_files();
  replace_large_files();
  return options_.file_size_max;
}

// A file ends only with a batch, so an idle journal writes empty ones.
void Journal::replace_large_files() {
  if (files_->current() > short_up_to_ + 1 || short_up_to_ == 0) return;
  if (!failure_.ok() || closed_ || ended_ || appended_ != kept_ || !batch_.empty()) return;
  if (files_->current() > short_up_to_) short_up_to_ = 0;
  batch_.checkpoints(0, {});
  record_appended();
}

void Journal::share_bodies(std::function<void(std::uint64_t, std::uint64_t)> left) {
  if (std::exchange(shares_bodies_, true)) return;
  files_->on_linked_file_left(std::move(left));
  if (failure_.ok()) batch_.share_bodies(files_->bodies());
}

void Journal::share_former_files(std::vector<FormerJournalFile> files) {
  for (FormerJournalFile& file : files) files_->add_former(std::move(file));
}

std::optional<JournaledBody> Journal::find_body(Qid qid, const Message& message,
                                                std::uint64_t preferred) {
  return files_->find_body(qid, message, preferred);
}

FileBodies* Journal::bodies_of(std::uint64_t file) { return files_->bodies_of(file); }

JournalStatistics Journal::statistics() const {
  JournalStatistics now = statistics_;
  now.files = files_->in_use();
  return now;
}

}  // namespace ringtail::queue::store
