// Which segments of a shard refer to which body files. A body file is a journal file that queues
// have linked into their directories, so it takes its full size until the last link is gone. When
// less than half of it is needed, the remaining segments copy their bodies out of it.
//
// Nothing of this is stored: a start derives it from the queues' indexes. An error here can waste
// space or copy too early, but only the file system frees a body file.
#pragma once

#include <boost/intrusive/list.hpp>
#include <cstdint>
#include <map>
#include <memory>
#include <set>

#include "broker/runtime/status.h"
#include "broker/runtime/timer.h"

namespace ringtail::queue::store {

// One per shard, on its thread. Outlives its links.
class BodyFiles {
 public:
  // A queue's store.
  class Holder {
   public:
    // Starts to replace the segment with one that contains its bodies. False: it cannot now.
    virtual bool copy_bodies_out(std::uint64_t segment) = 0;

   protected:
    ~Holder() = default;
  };

  // One segment's use of a file, for as long as this object lives.
  class Link : public boost::intrusive::list_base_hook<> {
   public:
    // `file_bytes` is 0 while the journal still uses the file.
    Link(BodyFiles& files, std::uint64_t file, std::uint64_t file_bytes, Holder& holder,
         std::uint64_t segment);
    ~Link();
    Link(const Link&) = delete;
    Link& operator=(const Link&) = delete;

    std::uint64_t file() const { return file_; }
    std::uint64_t segment() const { return segment_; }
    std::uint64_t file_bytes() const { return files_.files_.at(file_).bytes; }
    // Whether the file's segments have more bytes than the file, so that they must share bodies.
    bool fans_out() const {
      return file_bytes() != 0 && files_.files_.at(file_).live_bytes > file_bytes();
    }
    // What copying the segment's live messages would write.
    void set_live_bytes(std::uint64_t bytes);

   private:
    friend class BodyFiles;
    BodyFiles& files_;
    const std::uint64_t file_;
    Holder& holder_;
    const std::uint64_t segment_;
    std::uint64_t live_bytes_ = 0;
  };

  BodyFiles(runtime::Timers& timers, std::uint64_t slack_bytes);

  // Sparse files are left alone while they waste no more than this. A queue that is consumed in
  // order always has one, which will soon be gone.
  void set_slack(std::uint64_t bytes);
  // The journal has stopped using a file.
  void left_journal(std::uint64_t file, std::uint64_t bytes);
  // The space of sparse files that their segments do not need.
  std::uint64_t wasted_bytes() const { return wasted_bytes_; }
  // Logs the first one.
  void note_link_failure(const runtime::Status& why);

 private:
  struct File {
    std::uint64_t bytes = 0;
    std::uint64_t live_bytes = 0;  // the sum over its links
    boost::intrusive::list<Link> links;

    std::uint64_t wasted() const { return 2 * live_bytes < bytes ? bytes - live_bytes : 0; }
  };

  void update(std::uint64_t id, File& file, std::uint64_t bytes, std::uint64_t live_bytes);
  void plan_reclaim();
  void reclaim();

  std::map<std::uint64_t, File> files_;  // by FileBodies::id()
  std::set<std::uint64_t> sparse_;
  std::uint64_t wasted_bytes_ = 0;
  std::uint64_t slack_bytes_;
  std::uint64_t current_ = 0;  // the file that is being reclaimed
  bool planned_ = false;
  bool copying_ = false;
  bool link_failure_logged_ = false;
  const std::unique_ptr<runtime::Timer> timer_;
};

}  // namespace ringtail::queue::store
