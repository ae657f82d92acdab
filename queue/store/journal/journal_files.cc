#include "queue/store/journal/journal_files.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/check.h"
#include "broker/runtime/log/log.h"
#include "queue/store/disk_retry.h"

namespace ringtail::queue::store {

namespace {

using runtime::Code;
using runtime::log;
using runtime::LogLevel;
using runtime::Status;

// A file that large batches have made longer than this many times its most is not used again.
constexpr std::uint64_t kSpareSizeMultiple = 2;
// Zeros in a new file make its syncs cheaper. With batches of this size, they cost more than that
// saves.
constexpr std::uint64_t kLargeBatchBytes = 128 * 1024;

}  // namespace

JournalFiles::JournalFiles(runtime::Shard& shard, std::string directory,
                           const JournalOptions& options, Callbacks callbacks)
    : shard_(shard),
      disk_(shard.env().disk()),
      directory_(std::move(directory)),
      options_(options),
      callbacks_(std::move(callbacks)),
      lane_(directory_ + "/" + std::to_string(shard.id().value)),
      names_(runtime::make_lane_state<JournalNames>(disk_, directory_, shard.id().value)),
      timer_(shard.env().timers().make([this] { run_step(); })) {
  RT_CHECK(options_.files > 0 && options_.file_size > kJournalHeaderSize, "a journal without room");
  request_.done = [this](const Status& status) { step_done(status); };
  current_ = 1;
  add_file();
}

JournalFiles::~JournalFiles() = default;

std::size_t JournalFiles::files_wanted() const {
  const std::size_t for_users = users_ * options_.user_bytes / options_.file_size_max;
  return std::max(options_.files, std::min(for_users, options_.files_max));
}

std::uint64_t JournalFiles::bytes() const {
  std::uint64_t all = 0;
  for (const auto& file : files_) all += file->file ? file->file->size() : 0;
  for (const SpareFile& spare : spares_) all += spare.size;
  return all;
}

bool JournalFiles::has_large_file() const {
  return std::any_of(files_.begin(), files_.end(), [this](const auto& file) {
    return file->file && file->file->size() > kSpareSizeMultiple * options_.file_size_max;
  });
}

std::uint64_t JournalFiles::room() const {
  return kept_file_ == 0 ? std::min(options_.file_size, options_.unused_file_size)
                         : options_.file_size;
}

void JournalFiles::add_file() {
  auto file = std::make_unique<JournalFile>(shard_.env().rng().next());
  file->number = files_.empty() ? current_ : files_.back()->number + 1;
  files_.push_back(std::move(file));
}

void JournalFiles::open(JournalFileNumber before) {
  for (const auto& file : files_) {
    file->number += before;
    for (JournalUser& user : file->needing) {
      user.oldest_needed_ += before;
      user.newest_ += before;
    }
  }
  current_ += before;
  ready_ = files_.front()->number - 1;
  open_ = true;
  prepare();
}

// Each user has a turn a little more often than once in files_wanted() files.
void JournalFiles::kept_up_to(JournalFileNumber file, std::uint64_t offset) {
  at(file).bodies.kept_up_to(offset);
  if (std::exchange(kept_file_, file) != file) {
    last_file_bytes_ = std::exchange(kept_offset_, 0);
    has_large_batches_ = last_file_bytes_ > std::exchange(kept_batches_, 0) * kLargeBatchBytes;
  }
  ++kept_batches_;
  const auto grown = static_cast<double>(offset - std::exchange(kept_offset_, offset));
  if (last_file_bytes_ == 0 || users_ < options_.staggered_users) return;
  constexpr double kAhead = 1.15;
  constexpr double kSavedPart = 0.25;  // of the users
  const auto users = static_cast<double>(users_);
  const auto round_bytes = static_cast<double>(last_file_bytes_ * files_wanted());
  turns_ = std::min(turns_ + kAhead * users * grown / round_bytes, 1 + kSavedPart * users);
}

void JournalFiles::begin_next() {
  ++current_;
  if (files_.back()->number < current_) add_file();
  prepare();
}

runtime::File* JournalFiles::ready_file(JournalFileNumber number) const {
  return at(number).ready ? at(number).file.get() : nullptr;
}

std::optional<JournaledBody> JournalFiles::find_body(Qid qid, const Message& message,
                                                     std::uint64_t preferred) {
  if (const auto at = former_.find(message.body_id().origin); at != former_.end()) {
    FileBodies& bodies = at->second.bodies;
    FileBodies::Body* const body =
        bodies.refuses_links() ? nullptr : bodies.find_recovered(message);
    if (body != nullptr) return JournaledBody{0, &bodies, body, &at->second.file};
  }
  std::optional<JournaledBody> found;
  for (const auto& file : files_) {
    FileBodies::Body* const body = file->bodies.find(message);
    if (body == nullptr) continue;
    if (file->bodies.id() == preferred) return JournaledBody{file->number, &file->bodies, body};
    if (!found || (!found->file->has_queue(qid) && file->bodies.has_queue(qid))) {
      found = {file->number, &file->bodies, body};
    }
  }
  return found;
}

void JournalFiles::add_former(FormerJournalFile file) {
  FileBodies bodies(file.salt);
  bodies.kept_up_to(file.synced_end);
  const std::uint64_t id = bodies.id();
  former_.emplace(id, FormerFile{std::move(file), std::move(bodies)});
}

FileBodies* JournalFiles::bodies_of(std::uint64_t file) {
  if (const auto at = former_.find(file); at != former_.end()) return &at->second.bodies;
  for (const auto& one : files_) {
    if (one->bodies.id() == file) return &one->bodies;
  }
  return nullptr;
}

// --- making files ready --------------------------------------------------------------------------

JournalFiles::JournalFile* JournalFiles::preparing() {
  return ready_ < files_.back()->number ? &at(ready_ + 1) : nullptr;
}

void JournalFiles::prepare() {
  if (!open_ || ended_ || running_ || full_ || ready_ > current_) return;
  if (files_.back()->number == ready_) add_file();
  timer_->start(0);
}

void JournalFiles::run_step() {
  JournalFile& file = *preparing();
  // On a full disk a file that was given up meanwhile is better than to wait on.
  if (full_ && !named_ && !spares_.empty() && step_ != Step::kName) drop_half_made();
  running_ = true;
  if (step_ == Step::kName && !spares_.empty()) return take_spare(file.number);
  if (step_ <= Step::kOpen) return open_file(file.number);
  if (step_ == Step::kDirectory) {
    return calls_.run(
        disk_, lane(), alive_,
        [directory = directory_](runtime::Disk& disk) { return disk.sync_directory(directory); },
        request_.done);
  }
  if (step_ == Step::kOldest) {
    return change_names([number = file.number](auto& names) { return names.mark_first(number); },
                        request_.done);
  }
  request_.content = {};
  if (step_ == Step::kRoom) {
    request_.offset = room();
    request_.skips_zeros = has_large_batches_;
    return file.file->preallocate(request_);
  }
  header_.clear();
  put_journal_header(header_, {shard_.id().value, file.number, file.salt, version_});
  request_.offset = 0;
  request_.content = header_.span();
  file.file->write_at_and_sync(request_);
}

void JournalFiles::take_spare(JournalFileNumber as) {
  const JournalFileNumber spare = spares_.front().number;
  spares_.pop_front();
  change_names(
      [spare, as, wanted = marks()](auto& names) { return names.recycle(spare, as, wanted); },
      [this](const Status& status) {
        named_ = status.ok();
        step_done(status);
      });
}

void JournalFiles::open_file(JournalFileNumber number) {
  step_ = Step::kOpen;
  calls_.open(
      disk_, lane(), alive_,
      [names = names_, number, recycled = named_](auto&) { return names->open(number, recycled); },
      [this](const Status& status, const runtime::FileRef& file) {
        preparing()->file = file;
        if (!status.ok() && !named_) step_ = Step::kName;  // a spare one may have come meanwhile
        step_done(status);
      });
}

void JournalFiles::change_names(std::function<Status(JournalNames&)> work,
                                runtime::DiskCalls::Done done) {
  calls_.run(
      disk_, lane(), alive_,
      [names = names_, work = std::move(work)](runtime::Disk&) { return work(*names); },
      std::move(done));
}

JournalNames::End JournalFiles::kept_end() const {
  if (version_ < kJournalVersionMax) return {};
  return {kept_file_, kept_offset_};
}

// Spare files are about to go. Where no other is ready, the next one is named when it is.
JournalNames::Marks JournalFiles::marks() const {
  const JournalFileNumber first = files_.front()->number;
  return {first <= ready_ ? first : 0, kept_end()};
}

void JournalFiles::mark_end(runtime::DiskCalls::Done done) {
  change_names([end = kept_end()](auto& names) { return names.mark_end(end); }, std::move(done));
}

void JournalFiles::step_done(const Status& status) {
  running_ = false;
  if (ended_) {
    drop_half_made();
    return callbacks_.ready();
  }
  if (!status.ok()) return step_failed(status);
  if (step_ != Step::kHeader) {
    step_ = static_cast<Step>(static_cast<int>(step_) + 1);
    if (step_ == Step::kRoom && preparing()->file->size() >= room()) {
      step_ = Step::kHeader;
    }
    return run_step();
  }
  preparing()->ready = true;
  ++ready_;
  step_ = Step::kName;
  named_ = false;
  if (full_) log(LogLevel::kInfo, "journal", "{}: disk space is available again", directory_);
  full_ = false;
  prepare();
  callbacks_.ready();
}

void JournalFiles::step_failed(const Status& status) {
  // Whatever was synced is unknown after a failure; all else may be tried again.
  const bool synced = step_ == Step::kDirectory ||
                      (step_ == Step::kHeader && request_.transferred == header_.size());
  const bool not_opened = status.code() == Code::kUnavailable && step_ <= Step::kOldest;
  const bool waits = not_opened || (status.code() == Code::kNoSpace && !synced);
  if (waits && patient_) {
    if (!full_) {
      log(LogLevel::kError, "journal", "{}: cannot create the next journal file; retrying: {}",
          directory_, status.text());
    }
    full_ = true;
    return timer_->start(kDiskRetryMs);
  }
  ended_ = true;
  drop_half_made();
  callbacks_.failed(status);
}

void JournalFiles::drop_half_made() {
  JournalFile* file = preparing();
  if (file == nullptr || (file->file == nullptr && !named_)) return;
  file->file.reset();
  change_names([number = file->number](auto& names) {
    names.remove_unfinished(number);
    return Status();
  });
  step_ = Step::kName;
  named_ = false;
}

void JournalFiles::wait_no_longer() {
  patient_ = false;
  if (full_ && !running_ && !ended_) timer_->start(0);
}

void JournalFiles::stop() {
  ended_ = true;
  timer_->stop();
}

bool JournalFiles::close(bool marks_end) {
  stop();
  if (running_) return false;
  if (!std::exchange(closing_, true)) {
    drop_half_made();
    for (const auto& file : files_) file->file.reset();
    if (marks_end && kept_end().file != 0) mark_end(nullptr);  // if it fails the older mark is true
    calls_.when_none(callbacks_.ready);
  }
  return calls_.none();
}

// --- who needs what ------------------------------------------------------------------------------

void JournalFiles::unlink(JournalUser& user) {
  user.needing_.unlink();
  user.oldest_needed_ = 0;
  --users_;
  if (std::exchange(user.leaves_, false)) --leaving_;
}

void JournalFiles::appends(JournalUser& user) {
  user.newest_ = current_;
  if (user.oldest_needed_ != 0) return;
  user.oldest_needed_ = current_;
  ++users_;
  at(current_).needing.push_back(user);
}

void JournalFiles::left(JournalUser& user, JournalFileNumber needed) {
  RT_DCHECK(needed <= current_, "a file that is not begun");
  if (user.oldest_needed_ == 0) return;
  const JournalFileNumber oldest = std::max(needed, user.oldest_needed_);
  unlink(user);
  if (user.newest_ < oldest) return;
  user.oldest_needed_ = oldest;
  ++users_;
  at(oldest).needing.push_back(user);
}

void JournalFiles::forget(JournalUser& user) {
  if (user.oldest_needed_ != 0) unlink(user);
}

JournalUser* JournalFiles::take_user() {
  for (const auto& file : files_) {
    for (Users* users : {&file->needing, &file->leaving}) {
      if (users->empty()) continue;
      JournalUser& user = users->front();
      unlink(user);
      return &user;
    }
  }
  return nullptr;
}

void JournalFiles::release(JournalFileNumber unwritten) {
  // The checkpoints of a file are needed until the next one has repeated them.
  if (version_ >= kJournalVersionMax) unwritten = std::min(unwritten, kept_file_);
  while (holds_ == 0 && files_.front()->number < std::min(unwritten, current_)) {
    const JournalFile& oldest = *files_.front();
    if (!oldest.needing.empty() || !oldest.leaving.empty()) break;
    const bool linked = oldest.bodies.is_linked();
    if (oldest.file) spares_.push_back({oldest.number, oldest.file->size(), linked});
    if (oldest.file && linked) linked_file_left_(oldest.bodies.id(), oldest.file->size());
    files_.pop_front();
    former_.clear();  // a start holds this run's files until it has removed those
  }
  if (!ended_) remove_spares();
}

void JournalFiles::remove_spares() {
  const auto is_unusable = [this](const SpareFile& spare) {
    return spare.linked || spare.size > kSpareSizeMultiple * options_.file_size_max;
  };
  while (spares_.size() > std::max(options_.files, options_.files_max) + 1 ||
         std::any_of(spares_.begin(), spares_.end(), is_unusable)) {
    change_names([spare = spares_.front().number,
                  wanted = marks()](auto& names) { return names.remove(spare, wanted); },
                 [](const Status& removed) {
                   if (removed.ok()) return;
                   log(LogLevel::kWarning, "journal", "cannot delete an unused journal file: {}",
                       removed.text());
                 });
    spares_.pop_front();
  }
}

bool JournalFiles::must_tell() const {
  if (!open_ || holds_ > 0 || files_.front()->needing.empty()) return false;
  if (leaving_ >= options_.leaving_users) return false;
  if (users_ < options_.staggered_users) return in_use() > files_wanted();
  return in_use() > files_wanted() + 1 || (in_use() > 1 && turns_ >= 1);
}

std::size_t JournalFiles::overdue() const {
  return holds_ > 0 ? 0 : in_use() - std::min(in_use(), files_wanted() + 1);
}

void JournalFiles::tell_one() {
  JournalFile& oldest = *files_.front();
  JournalUser& user = oldest.needing.front();
  user.needing_.unlink();
  oldest.leaving.push_back(user);
  user.leaves_ = true;
  ++leaving_;
  turns_ = std::max(turns_ - 1, 0.0);
  user.leave_journal(in_use() > files_wanted() ? current_ - files_wanted() : oldest.number);
}

}  // namespace ringtail::queue::store
