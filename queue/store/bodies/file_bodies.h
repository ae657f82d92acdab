// The large bodies in one journal file that is in use. The journal writes each of them once per
// file, and segments may refer to them instead of copying them
// (docs/decisions/0092-shared-bodies.md).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <unordered_map>

#include "broker/runtime/ids.h"
#include "queue/common/message.h"
#include "queue/store/message_codec.h"

namespace ringtail::queue::store {

// Lives as long as its file is in use, on the journal's shard. It keeps no body in memory, and has
// at most one entry for each runtime::kInlineBodyMax bytes of the file.
class FileBodies {
 public:
  struct Body {
    std::uint64_t offset = 0;  // 0: not written yet
    std::uint32_t copies = 0;  // how many messages have it
    std::uint32_t crc = 0;     // computed when the body is first referred to
    bool has_crc = false;

    // `message` has this body.
    BodyPlace place(const Message& message);
  };

  static std::uint64_t id_of(std::uint64_t salt) { return salt | 1; }
  explicit FileBodies(std::uint64_t salt) : id_(id_of(salt)) {}

  // Identifies the file under all its names. It is not 0.
  std::uint64_t id() const { return id_; }
  // Counts a message with a large body. If the offset is 0, the caller writes the body and sets it.
  Body& add(runtime::Qid qid, const Message& message);
  // Null if the file does not have the message's body.
  Body* find(const Message& message);
  // The same for a file of an earlier run. The bodies that were read from it have their place as
  // id.
  Body* find_recovered(const Message& message);
  bool has_queue(runtime::Qid qid) const { return queue_bytes_.contains(qid.value); }

  void kept_up_to(std::uint64_t offset) { kept_end_ = offset; }
  bool is_kept(const Body& body) const { return body.offset < kept_end_; }
  // Whether a link from this queue saves at least `least_bytes`, and large bodies are at least half
  // of the file. Otherwise the link would soon have to be given up.
  bool is_worth_linking(runtime::Qid qid, const Body& body, std::uint64_t least_bytes) const;

  // A file that may have another name must not be overwritten.
  bool is_linked() const { return links_ > 0; }
  void link_begins() { ++links_; }
  // No further links are tried.
  void link_failed() {
    --links_;
    refuses_links_ = true;
  }
  // Some of its bytes may be damaged. It forgets its bodies, and no further links are tried.
  void distrust() {
    bodies_.clear();
    refuses_links_ = true;
  }
  bool refuses_links() const { return refuses_links_; }

 private:
  const std::uint64_t id_;
  std::map<runtime::BodyId, Body> bodies_;
  std::unordered_map<std::uint64_t, std::uint64_t> queue_bytes_;  // of large bodies, by qid
  std::uint64_t all_bytes_ = 0;                                   // their sum
  std::uint64_t kept_end_ = 0;
  std::uint64_t links_ = 0;
  bool refuses_links_ = false;
};

// A journal file of an earlier run.
struct FormerJournalFile {
  std::string path;
  std::uint64_t salt = 0;
  std::uint64_t bytes = 0;
  // Its last batch begins here. If the sync of that batch failed, it is in the page cache only.
  std::uint64_t synced_end = 0;
};

}  // namespace ringtail::queue::store
