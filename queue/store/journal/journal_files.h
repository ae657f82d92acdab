// The files of a shard's journal: the one that changes go to, the one that is made ready behind it,
// the older ones that somebody still needs, and those that nobody needs any more.
#pragma once

#include <boost/intrusive/list.hpp>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "broker/runtime/disk_calls.h"
#include "broker/runtime/shard.h"
#include "broker/runtime/status.h"
#include "queue/store/journal/journal.h"
#include "queue/store/journal/journal_names.h"

namespace ringtail::queue::store {

// Owned by the Journal, on its shard.
//
// A file is made ready in steps: its name (a spare one is renamed, else a new one made), the
// directory synced, room for file_size, the header with a fresh salt written and synced. In this
// order: a spare file that had the new header under its old name, after a crash, would look
// damaged. Before the header of the first one, and before an older one goes, a name elsewhere says
// which is the oldest (oldest_path()), so that the next start knows when one was lost.
//
// Files go strictly oldest first, to the spare ones and from there: a removal must not go before
// the publish that it is of.
class JournalFiles {
 public:
  struct Callbacks {
    std::function<void()> ready;                             // one more
    std::function<void(const runtime::Status& why)> failed;  // once; there will be no more files
  };
  JournalFiles(runtime::Shard& shard, std::string directory, const JournalOptions& options,
               Callbacks callbacks);
  ~JournalFiles();
  JournalFiles(const JournalFiles&) = delete;
  JournalFiles& operator=(const JournalFiles&) = delete;

  // Adds `before` to all numbers (which count from 1 until then), and makes the first file ready.
  void open(JournalFileNumber before);
  // From here on a full disk is not waited for: it fails.
  void wait_no_longer();
  // No further step is begun.
  void stop();
  // The same; what is half made is removed, and with `marks_end` the end is marked. False: that is
  // under way, and `ready` says when to call again.
  bool close(bool marks_end);

  // Of files that are made ready from here on.
  void use_version(std::uint32_t version) { version_ = version; }
  void kept_up_to(JournalFileNumber file, std::uint64_t offset);
  // From version 3 on: names that place (end_path()).
  void mark_end(runtime::DiskCalls::Done done);

  // --- the file that changes go to ---
  JournalFileNumber current() const { return current_; }
  std::uint64_t salt() const { return at(current_).salt; }
  // Goes on to the next file, and makes the one behind it ready.
  void begin_next();
  // The file behind the current one is on the disk, with its header.
  bool next_is_ready() const { return ready_ > current_; }
  // Null: it is not ready yet.
  runtime::File* ready_file(JournalFileNumber number) const;

  // --- shared bodies; see Journal ---
  FileBodies& bodies() { return at(current_).bodies; }
  std::optional<JournaledBody> find_body(Qid qid, const Message& message, std::uint64_t preferred);
  FileBodies* bodies_of(std::uint64_t file);
  void add_former(FormerJournalFile file);
  void on_linked_file_left(std::function<void(std::uint64_t, std::uint64_t)> tell) {
    linked_file_left_ = std::move(tell);
  }

  // --- who needs what ---
  void appends(JournalUser& user);
  void left(JournalUser& user, JournalFileNumber needed);
  void forget(JournalUser& user);
  // Takes the user off its list; null: there are none. For a journal that has failed.
  JournalUser* take_user();
  // No file is given up until each hold has ended.
  void hold(bool held) { holds_ += held ? 1 : -1; }
  // Gives up the oldest files that nobody needs, all before `unwritten`.
  void release(JournalFileNumber unwritten);
  // It is time to tell somebody who needs the oldest file to leave it.
  bool must_tell() const;
  // By how many files the users are behind, beyond the one that they have time to leave.
  std::size_t overdue() const;
  // Tells one of them.
  void tell_one();
  std::size_t files_wanted() const;
  // Of all files, the spare ones included.
  std::uint64_t bytes() const;
  // One that is in use or ready is too large to be used again.
  bool has_large_file() const;
  std::size_t in_use() const {
    return static_cast<std::size_t>(current_ - files_.front()->number) + 1;
  }

 private:
  using Users = boost::intrusive::list<
      JournalUser,
      boost::intrusive::member_hook<JournalUser, JournalUser::Hook, &JournalUser::needing_>,
      boost::intrusive::constant_time_size<false>>;
  struct JournalFile {
    explicit JournalFile(std::uint64_t random) : salt(random), bodies(random) {}

    JournalFileNumber number = 0;
    const std::uint64_t salt;
    FileBodies bodies;
    bool ready = false;
    runtime::FileRef file;
    // Whose oldest needed file it is.
    Users needing;
    Users leaving;  // told
  };
  struct FormerFile {
    FormerJournalFile file;
    FileBodies bodies;
  };
  struct SpareFile {
    JournalFileNumber number = 0;
    std::uint64_t size = 0;
    bool linked = false;  // segments refer to its bodies, so it is not reused
  };
  enum class Step : std::uint8_t { kName, kOpen, kDirectory, kOldest, kRoom, kHeader };

  JournalFile& at(JournalFileNumber number) {
    return *files_[static_cast<std::size_t>(number - files_.front()->number)];
  }
  const JournalFile& at(JournalFileNumber number) const {
    return *files_[static_cast<std::size_t>(number - files_.front()->number)];
  }
  std::uint64_t room() const;
  void add_file();
  void unlink(JournalUser& user);
  JournalFile* preparing();
  // Makes files ready up to the one behind the current one, one after the other; never at once.
  void prepare();
  void run_step();
  void take_spare(JournalFileNumber as);
  void open_file(JournalFileNumber number);
  JournalNames::End kept_end() const;
  JournalNames::Marks marks() const;
  void change_names(std::function<runtime::Status(JournalNames&)> work,
                    runtime::DiskCalls::Done done = nullptr);
  runtime::DiskLane lane() const { return {lane_, true}; }
  void step_done(const runtime::Status& status);
  void step_failed(const runtime::Status& status);
  void drop_half_made();
  void remove_spares();

  runtime::Shard& shard_;
  runtime::Disk& disk_;
  const std::string directory_;
  const JournalOptions& options_;
  const Callbacks callbacks_;
  std::function<void(std::uint64_t, std::uint64_t)> linked_file_left_;
  const std::string lane_;
  const runtime::LaneState<JournalNames> names_;
  runtime::DiskCalls calls_;
  const runtime::Alive alive_;
  int holds_ = 0;
  std::size_t users_ = 0;                           // that need a file
  std::size_t leaving_ = 0;                         // users that were told and have not left
  std::deque<std::unique_ptr<JournalFile>> files_;  // by number, without a gap
  std::deque<SpareFile> spares_;
  std::map<std::uint64_t, FormerFile> former_;  // by id
  JournalFileNumber current_ = 0;
  JournalFileNumber ready_ = 0;  // the newest that is
  std::uint32_t version_ = kJournalVersion;
  JournalFileNumber kept_file_ = 0;
  std::uint64_t kept_offset_ = 0;
  std::uint64_t kept_batches_ = 0;     // in that file
  std::uint64_t last_file_bytes_ = 0;  // of the last one that was filled
  bool has_large_batches_ = false;     // that one had, on average
  double turns_ = 0;                   // users whose turn to leave has come, if they are staggered

  // Of the file behind ready_.
  Step step_ = Step::kName;
  bool named_ = false;    // a spare one was given its name
  bool running_ = false;  // a request is under way
  ByteBuffer header_;
  runtime::DiskRequest request_;
  std::unique_ptr<runtime::Timer> timer_;  // for the next step
  bool open_ = false;
  bool patient_ = true;
  bool full_ = false;
  bool ended_ = false;  // closed or failed
  bool closing_ = false;
};

}  // namespace ringtail::queue::store
