#include "queue/registry/recovery.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "broker/runtime/log/log.h"
#include "broker/runtime/stray_letter.h"
#include "broker/runtime/text/parse_number.h"
#include "cluster/metadata/views/queue_view.h"
#include "queue/registry/held_directories.h"
#include "queue/registry/missed_deletions.h"
#include "queue/registry/unused_directories.h"
#include "queue/store/deleted/deletion_writer.h"

namespace ringtail::queue {

using cluster::metadata::QueueRecord;
using runtime::Letter;
using runtime::LetterKind;
using runtime::log;
using runtime::LogLevel;
using runtime::Result;
using runtime::ShardId;
using runtime::Status;
using store::JournaledQueue;
using store::JournalsRead;

namespace {

// The recovery of every shard; beside the metadata's service, above every qid.
constexpr runtime::ActorId kRecoveryActor{(1ULL << 62) + 0x200};

// Queues of a shard whose files are read at the same time.
constexpr std::size_t kRestoredAtOnce = 32;
// Queues that are looked at in a turn: those that have nothing give their memory back at its end.
constexpr std::size_t kRestoredPerTurn = 1024;

// Where a queue lives on this node.
std::optional<ShardId> shard_of(const QueueRecord& record, runtime::NodeId node) {
  if (!record.durable) return std::nullopt;
  if (record.view == nullptr) {
    return record.home == node ? std::optional<ShardId>(record.shard) : std::nullopt;
  }
  for (const auto& member : record.view->members) {
    if (member.node == node) return member.shard;
  }
  if (const auto* former = record.view->former_on(node)) return former->shard;
  return std::nullopt;
}

// The files of former starts that one shard has read.
struct FormerJournals {
  std::string directory;
  std::vector<std::string> marks;
  std::vector<std::string> files;
  std::string set_aside;  // not empty: they are damaged, and may still be of use to somebody

  // The marks first, so that no start misses the files. Blocks.
  Status remove(runtime::Disk& disk) const {
    for (const std::string& name : marks) RT_TRY(disk.remove(name));
    if (!marks.empty()) RT_TRY(disk.sync_directory(store::oldest_directory(directory)));
    for (const std::string& file : files) {
      if (const Status status = give_up(disk, file); !status.ok()) {
        log(LogLevel::kWarning, "storage", "cannot delete an unused journal: {}", status.text());
      }
    }
    return disk.sync_directory(directory);
  }

  Status give_up(runtime::Disk& disk, const std::string& file) const {
    if (set_aside.empty()) return disk.remove(file);
    const std::string to = set_aside + "/journal-" + file.substr(file.rfind('/') + 1);
    RT_TRY(disk.make_directory(set_aside));
    log(LogLevel::kWarning, "storage", "{} is set aside as {}", file, to);
    return disk.rename(file, to);
  }
};

// A queue that has no copy on this node, and no master anywhere. What a copy has left here that did
// not count any more may be all that there is.
bool is_unled(const QueueRecord& record, runtime::NodeId node) {
  return record.durable && record.view != nullptr && record.view->vacant() &&
         !shard_of(record, node);
}

enum RecoveryLetterKind : LetterKind {
  kBegin = runtime::kQueueLetters + 0x80,
  kPart,
  kRestoreMore,
  kReady,
  kServe,
  kServing,
  kFormerLeft,
  kRemoveFormer,
  kFormerRemoved,
  kReleaseFiles,
};

}  // namespace

struct Recovery::Begin : Letter {
  Begin() : Letter(RecoveryLetterKind::kBegin) {}
  std::set<Qid> missed_queues;  // shard 0 wants their records
};
// What one shard's journals say of the queues of another one.
struct Recovery::Part : Letter {
  Part() : Letter(kPart) {}
  Journaled queues;
  std::string lost;
  Status failure;
};
struct Recovery::Ready : Letter {
  Ready() : Letter(kReady) {}
  Status status;
};
struct Recovery::RestoreMore : Letter {
  RestoreMore() : Letter(kRestoreMore) {}
};
struct Recovery::Serve : Letter {
  Serve() : Letter(kServe) {}
};
struct Recovery::Serving : Letter {
  Serving() : Letter(kServing) {}
};
struct Recovery::FormerLeft : Letter {
  FormerLeft() : Letter(kFormerLeft) {}
};
struct Recovery::RemoveFormer : Letter {
  RemoveFormer() : Letter(kRemoveFormer) {}
};
struct Recovery::FormerRemoved : Letter {
  FormerRemoved() : Letter(kFormerRemoved) {}
};
struct Recovery::ReleaseFiles : Letter {
  ReleaseFiles() : Letter(kReleaseFiles) {}
};

Recovery::Recovery(runtime::Shard& shard, std::uint16_t shards, const cluster::metadata::View& view,
                   QueueRegistry& queues, store::StoreShard& stores)
    : shard_(shard),
      shards_(shards),
      view_(view),
      queues_(queues),
      stores_(stores),
      self_(shard.add(kRecoveryActor, *this)) {
  stores_.set_starting(true);
}

Recovery::~Recovery() { shard_.remove(kRecoveryActor); }

runtime::Address Recovery::at(std::size_t shard_number) const {
  return {shard_.node(), ShardId{static_cast<std::uint16_t>(shard_number)}, kRecoveryActor};
}

void Recovery::start(std::function<void(const Status&)> done) {
  done_ = std::move(done);
  runtime::Disk& disk = shard_.env().disk();
  // What was paged out of queues that are gone now.
  Status status = disk.remove_tree(stores_.paged());
  if (status.ok()) status = disk.make_directory(stores_.journals());
  if (status.ok()) status = disk.make_directory(stores_.queues());
  if (status.ok()) status = disk.sync_directory(stores_.journals());
  if (status.ok()) status = stores_.remove_gone();
  if (!status.ok()) {
    std::exchange(done_, nullptr)(status);
    return;
  }
  stores_.open_deleted_queues();
  queues_.remove_unused_streams();
  missed_ = std::make_unique<MissedDeletions>(stores_, std::exchange(deletions_, {}));
  remove_unused_directories(stores_, view_, [node = shard_.node()](const QueueRecord& record) {
    return shard_of(record, node) || is_unled(record, node);
  });
  held_ = std::make_unique<HeldDirectories>(stores_, view_);
  view_.for_each_queue([this](const std::shared_ptr<const QueueRecord>& record) {
    if (is_unled(*record, shard_.node())) held_->hold(*record);
  });
  for (std::size_t each = 0; each < shards_; ++each) {
    auto letter = std::make_unique<Begin>();
    letter->missed_queues = missed_->queues();
    shard_.post(self_, at(each), std::move(letter));
  }
}

void Recovery::receive(runtime::LetterPtr letter) noexcept {
  using runtime::letter_cast;
  switch (letter->kind) {
    case RecoveryLetterKind::kBegin:
      missed_queues_ = std::move(letter_cast<Begin>(*letter).missed_queues);
      return begin();
    case kPart:
      return take(letter_cast<Part>(*letter));
    case kReady:
      return ready(letter_cast<Ready>(*letter));
    case kRestoreMore:
      more_posted_ = false;
      return restore_some();
    case kServe:
      return serve();
    case kServing:
      return serving();
    case kFormerLeft:
      return former_left();
    case kRemoveFormer:
      return remove_former();
    case kFormerRemoved:
      return former_removed();
    case kReleaseFiles:
      return stores_.journal().hold_files(false);
    default:
      runtime::report_stray(*letter, shard_.node(), "the recovery");
  }
}

// --- reading ------------------------------------------------------------------------------------

void Recovery::begin() {
  const auto known = store::journal_shards(shard_.env().disk(), stores_.journals());
  if (!known.ok()) return read(known.status());
  const auto self = view_.node(shard_.node());
  if (stores_.journal().uses_checkpoints() && self != nullptr && self->life > 1) {
    const std::string marks = store::oldest_directory(stores_.journals());
    const auto names = shard_.env().disk().list(marks);
    if (!names.ok() || names.value().empty()) lost_ = marks + " is missing or empty";
  }
  std::vector<std::uint16_t> mine;
  for (const std::uint16_t one : known.value()) {
    if (one % shards_ == shard_.id().value) mine.push_back(one);
  }
  reader_ = std::make_unique<store::JournalReader>(shard_.env(), stores_.journals(), mine);
  reader_->start([this](Result<JournalsRead> result) { read(std::move(result)); });
}

void Recovery::read(Result<JournalsRead> result) {
  if (!result.ok()) {
    // The other shards wait for this one's part, and must change nothing.
    for (std::size_t each = 0; each < shards_; ++each) {
      auto part = std::make_unique<Part>();
      part->failure = result.status();
      shard_.post(self_, at(each), std::move(part));
    }
    return;
  }
  JournalsRead& found = result.value();
  for (const std::string& line : found.report) log(LogLevel::kWarning, "storage", "{}", line);
  for (const std::string& line : found.missing) {
    log(LogLevel::kError, "storage", "{}; other replicas of mirrored queues have them", line);
  }
  last_file_ = found.last_file;
  former_damaged_ = found.unknown_damage ||
                    std::any_of(found.queues.begin(), found.queues.end(),
                                [](const auto& queue) { return !queue.second.damage.empty(); });
  stores_.journal().share_former_files(std::move(found.linkable));
  former_files_ = std::move(found.files);
  former_oldest_ = std::move(found.oldest);
  former_ends_ = std::move(found.ends);
  if (found.unknown_damage) lost_ = found.report.back();
  if (!found.missing.empty()) lost_ = found.missing.front();
  if (found.unknown_damage || !found.missing.empty()) {
    stores_.count_damage();
    log(LogLevel::kError, "storage",
        "a journal has lost records: replicas are repaired from other nodes, and durable queues "
        "without another replica may lack confirmed messages");
  }
  std::map<Qid, std::uint16_t> homes;
  for (const Qid qid : std::exchange(missed_queues_, {})) homes.emplace(qid, std::uint16_t{0});
  if (!found.queues.empty()) {
    view_.for_each_queue([&](const std::shared_ptr<const QueueRecord>& record) {
      if (const auto shard = shard_of(*record, shard_.node())) {
        homes.emplace(record->qid, shard->value);
      } else if (is_unled(*record, shard_.node())) {
        homes.emplace(record->qid, static_cast<std::uint16_t>(record->qid.value % shards_));
      }
    });
  }
  std::vector<std::unique_ptr<Part>> parts;
  for (std::size_t each = 0; each < shards_; ++each) parts.push_back(std::make_unique<Part>());
  for (auto& [qid, journaled] : found.queues) {
    const auto home = homes.find(store::queue_of(qid));
    if (home == homes.end()) continue;  // it was deleted
    parts[home->second]->queues.emplace(qid, std::move(journaled));
  }
  for (std::size_t each = 0; each < shards_; ++each) {
    parts[each]->lost = lost_;
    shard_.post(self_, at(each), std::move(parts[each]));
  }
}

void Recovery::take(Part& part) {
  for (auto& [qid, journaled] : part.queues) {
    const auto [known, added] = journaled_.try_emplace({store::queue_of(qid), qid});
    if (added) {
      known->second = std::move(journaled);
    } else {
      known->second.merge(std::move(journaled));
    }
  }
  if (lost_.empty()) lost_ = part.lost;
  if (unreadable_.ok()) unreadable_ = part.failure;
  if (++parts_ < shards_) return;
  if (!unreadable_.ok()) return report(unreadable_);
  // The reader's work is over when every shard's is: its own part has come.
  reader_.reset();
  if (missed_ == nullptr) return restore_queues();
  missed_->keep(journaled_, [this] { restore_queues(); });
}

void Recovery::restore_queues() {
  keep_unled();
  find_retained();
  Qid at{0};
  do {
    at = queues_.visit_some(at, 4096, [this](ServedQueue& queue) {
      if (queue.record().durable && !queue.record().exclusive()) {
        waiting_.push_back(queue.record().qid);
      }
    });
  } while (at != Qid{0});
  restore_some();
}

// The journals go. export_messages finds it in the queue's directory.
void Recovery::keep_unled() {
  if (journaled_.empty()) return;
  view_.for_each_queue([this](const std::shared_ptr<const QueueRecord>& record) {
    if (!is_unled(*record, shard_.node())) return;
    const Qid qid = record->qid;
    auto newest = journaled_.end();
    for (auto at = journaled_.lower_bound({qid, Qid{0}});
         at != journaled_.end() && at->first.first == qid; ++at) {
      if (!at->second.deleted) newest = at;
    }
    if (newest == journaled_.end()) return;
    const Status kept = keep(*record, newest->first.second, newest->second);
    if (!kept.ok()) {
      unreadable_ = kept;  // the journals stay, and the node does not start
      return;
    }
    log(LogLevel::kWarning, "storage",
        "queue '{}' in vhost '{}' has no master, and no valid replica on this node; its local "
        "files are kept",
        record->name, record->vhost);
  });
}

Status Recovery::keep(const QueueRecord& record, Qid stored, const JournaledQueue& journaled) {
  runtime::Disk& disk = shard_.env().disk();
  const std::string directory = stores_.directory_of(record.vhost, record.name, true);
  store::ByteBuffer identity;
  put_identity(identity, {stored, record.vhost, record.name});
  const std::string_view name = runtime::as_text(identity.span());
  const auto former = disk.content(directory + "/queue");
  if (former.ok() && former.value() != name) stores_.remove_directory_now(directory);
  RT_TRY(disk.make_directory(directory));
  const store::ByteBuffer journal =
      store::own_journal(journaled, stored, shard_.id(), shard_.env().rng().next());
  RT_TRY(disk.replace(directory + "/" + store::kOwnJournal, runtime::as_text(journal.span())));
  RT_TRY(disk.replace(directory + "/queue", name));
  return disk.sync_directory(stores_.queues());
}

// Where it may have had any number, the last one that was not given up.
Qid Recovery::find_files(const ServedQueue& queue) const {
  Qid stored = queue.stored_qid();
  if (!queue.takes_any_files()) return stored;
  const Qid qid = queue.record().qid;
  bool found = false;
  for (auto at = journaled_.lower_bound({qid, Qid{0}});
       at != journaled_.end() && at->first.first == qid; ++at) {
    if (at->second.deleted) continue;
    if (!found || at->first.second > stored) stored = at->first.second;
    found = true;
  }
  return stored;
}

// Each shard takes those of its own queues; the first one those of no queue.
void Recovery::find_retained() {
  const auto names = shard_.env().disk().list(stores_.queues());
  if (!names.ok()) return;
  for (const std::string& name : names.value()) {
    const std::size_t infix = name.find(store::kRetainedInfix);
    Qid stored;
    if (infix != std::string::npos &&
        runtime::parse_number(std::string_view(name).substr(infix + store::kRetainedInfix.size()),
                              stored.value)) {
      retained_.emplace(store::queue_of(stored), stores_.queues() + "/" + name);
    }
  }
  if (retained_.empty() || shard_.id().value != 0) return;
  auto unused = retained_;
  view_.for_each_queue([&](const std::shared_ptr<const QueueRecord>& record) {
    if (shard_of(*record, shard_.node()) || is_unled(*record, shard_.node()))
      unused.erase(record->qid);
  });
  for (const auto& [qid, directory] : unused) stores_.remove_directory(directory);
}

// MR15. The replica to restore was being replaced: the unfinished replacement goes.
void Recovery::take_retained(const QueueRecord& record, Qid stored) {
  for (auto [one, end] = retained_.equal_range(record.qid); one != end; ++one) {
    const std::string main = stores_.directory_of(record.vhost, record.name, true);
    if (one->second != main + std::string(store::kRetainedInfix) + std::to_string(stored.value)) {
      stores_.remove_directory(one->second);
      continue;
    }
    stores_.remove_directory_now(main);
    const Status moved = shard_.env().disk().rename(one->second, main);
    if (!moved.ok()) unreadable_ = moved;
  }
}

// MR14. It is not known whose records were lost, so no replica of this node is trusted.
void Recovery::add_suspicion(const ServedQueue& queue, JournaledQueue& journaled) const {
  const auto& view = queue.record().view;
  if (!stores_.journal().uses_checkpoints() || view == nullptr) return;
  if (!view->has_replica_beside(shard_.node())) return;
  const auto* former = view->former_on(shard_.node());
  if (former == nullptr || !journaled.damage.empty()) return;
  journaled.damage = journaled.deleted ? "its files were given up" : lost_;
}

// The new journal will say more than the former ones could show if they lost their ends.
Status Recovery::mark_former_ends() {
  if (!stores_.journal().uses_checkpoints() || former_ends_.empty()) return {};
  runtime::Disk& disk = shard_.env().disk();
  RT_TRY(disk.make_directory(store::oldest_directory(stores_.journals())));
  for (const std::string& path : former_ends_) {
    // The journal syncs the directory before its first write.
    if (disk.open(path, runtime::OpenMode::kCreateNew).ok()) former_oldest_.push_back(path);
  }
  return {};
}

void Recovery::restore_some() {
  if (more_posted_) return;
  restoring_some_ = true;
  std::size_t looked_at = 0;
  while (!waiting_.empty() && under_way_ < kRestoredAtOnce && looked_at++ < kRestoredPerTurn) {
    const Qid qid = waiting_.back();
    waiting_.pop_back();
    ServedQueue* queue = queues_.find(qid);
    if (queue == nullptr) continue;
    JournaledQueue journaled;
    const Qid stored = find_files(*queue);
    const auto known = journaled_.find({queue->record().qid, stored});
    if (known != journaled_.end()) {
      journaled = std::move(known->second);
      journaled_.erase(known);
    }
    take_retained(queue->record(), stored);
    journaled.may_be_incomplete = !lost_.empty();
    add_suspicion(*queue, journaled);
    ++under_way_;
    queue->restore(stored, std::move(journaled),
                   [this](const Status& damage) { restored(damage); });
  }
  restoring_some_ = false;
  if (looked_at > kRestoredPerTurn) {
    more_posted_ = true;
    shard_.post(self_, self_, std::make_unique<RestoreMore>());
  }
  if (!waiting_.empty() || under_way_ != 0) return;
  if (unreadable_.ok()) unreadable_ = mark_former_ends();
  checkpointed_ = stores_.journal().appended();
  if (!unreadable_.ok()) return report(unreadable_);
  stores_.journal().hold_files(true);
  stores_.journal().open(last_file_, [this](const Status& status) { report(status); });
}

// A queue that is damaged answers for itself. One whose files could not be opened for want of
// something that may be had later must not look as if it were empty.
void Recovery::restored(const Status& damage) {
  const bool undamaged =
      damage.code() == runtime::Code::kUnavailable || damage.code() == runtime::Code::kUnsupported;
  if (undamaged && unreadable_.ok()) unreadable_ = damage;
  --under_way_;
  // One that is restored at once calls from inside restore_some().
  if (!restoring_some_) restore_some();
}

void Recovery::report(const Status& status) {
  auto letter = std::make_unique<Ready>();
  letter->status = status;
  shard_.post(self_, at(0), std::move(letter));
}

void Recovery::ready(const Ready& letter) {
  if (failure_.ok()) failure_ = letter.status;
  if (++ready_ < shards_) return;
  if (!failure_.ok()) return std::exchange(done_, nullptr)(failure_);
  held_->watch();
  for (std::size_t each = 0; each < shards_; ++each) {
    shard_.post(self_, at(each), std::make_unique<Serve>());
  }
}

// On every shard, when all have what they had.
void Recovery::serve() {
  stores_.set_starting(false);
  queues_.serve();
  shard_.post(self_, at(0), std::make_unique<Serving>());
  for (const auto& [id, one] : stores_.stores()) {
    if (one->has_former()) to_leave_.push_back(id);
  }
  // MR22. These checkpoints would compete with the elections for the disk and the processors.
  queues_.after_deferred([this] { leave_some(); });
}

void Recovery::serving() {
  if (++serving_ == shards_) std::exchange(done_, nullptr)({});
}

// --- the former journals ------------------------------------------------------------------------

void Recovery::leave_some() {
  if (std::exchange(leaving_some_, true)) return;
  while (!to_leave_.empty() && under_way_ < kRestoredAtOnce) {
    const auto found = stores_.stores().find(to_leave_.back());
    to_leave_.pop_back();
    if (found == stores_.stores().end() || !found->second->has_former()) continue;
    ++under_way_;
    found->second->leave_former_journals([this] {
      --under_way_;
      if (under_way_ < kRestoredAtOnce / 2) leave_some();
    });
  }
  leaving_some_ = false;
  if (to_leave_.empty() && under_way_ == 0 && !left_reported_) {
    left_reported_ = true;
    if (journal_kept(stores_.journal().kept())) stores_.journal().await(*this);
  }
}

bool Recovery::journal_kept(store::JournalPosition kept) noexcept {
  if (kept < checkpointed_) return true;
  if (stores_.closing()) return false;
  // Each of these ends with a record in the journal.
  if (stores_.quarantines() || stores_.deletion_writer().holds_journal()) return true;
  stores_.journal().mark_end([this](const Status& marked) {
    if (marked.ok()) return shard_.post(self_, at(0), std::make_unique<FormerLeft>());
    log(LogLevel::kWarning, "storage", "journal files are kept: {}", marked.text());
  });
  return false;
}

void Recovery::former_left() {
  if (++left_ < shards_) return;
  for (std::size_t each = 0; each < shards_; ++each) {
    shard_.post(self_, at(each), std::make_unique<RemoveFormer>());
  }
}

void Recovery::remove_former() {
  if (stores_.closing()) return;
  FormerJournals former{stores_.journals(), std::exchange(former_oldest_, {}),
                        std::exchange(former_files_, {}),
                        former_damaged_ ? stores_.set_aside() : ""};
  stores_.calls().run(
      shard_.env().disk(), {"former journals"}, alive_,
      [former = std::move(former)](runtime::Disk& disk) { return former.remove(disk); },
      [this](const Status& removed) {
        if (removed.ok()) return shard_.post(self_, at(0), std::make_unique<FormerRemoved>());
        log(LogLevel::kWarning, "storage", "journal files are kept: {}", removed.text());
      });
}

// On every shard: what a new journal removes cannot come back from a former one.
void Recovery::former_removed() {
  if (++removed_ < shards_) return;
  for (std::size_t each = 0; each < shards_; ++each) {
    shard_.post(self_, at(each), std::make_unique<ReleaseFiles>());
  }
}

}  // namespace ringtail::queue
