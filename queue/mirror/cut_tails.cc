#include "queue/mirror/cut_tails.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <utility>

#include "broker/runtime/log/log.h"
#include "queue/store/format_parts.h"
#include "queue/store/journal/journal_format.h"

namespace ringtail::queue {

using runtime::log;
using runtime::LogLevel;
using runtime::Result;
using runtime::Status;
using store::ByteBuffer;
using store::StoredMessage;

namespace {

constexpr std::string_view kCutTailMagic = "RTCUTTL1";
constexpr std::uint32_t kCutTailVersion = 1;

void put_short_text(ByteBuffer& out, const std::string& text) {
  out.put(static_cast<std::uint16_t>(text.size()));
  out.append(text);
}

void put_journal(ByteBuffer& out, std::uint16_t shard, std::uint64_t salt, runtime::Qid qid,
                 const std::vector<const StoredMessage*>& messages) {
  ByteBuffer journal;
  store::put_journal_header(journal, {shard, 0, salt});
  store::BatchWriter batch;
  batch.begin(salt, 1, journal.size());
  batch.begin_publish(qid);
  for (const StoredMessage* one : messages) {
    batch.add(one->position, *one->message, one->expires_at_ms, one->delivered);
  }
  batch.end_publish();
  journal.append(batch.finish());
  out.append(journal.span());
}

}  // namespace

void put_cut_tail_header(ByteBuffer& out, const CutTailHeader& header) {
  const std::size_t begin = out.size();
  out.append(kCutTailMagic);
  out.put(kCutTailVersion);
  out.put(header.epoch);
  out.put(header.time_ms);
  put_short_text(out, header.vhost);
  put_short_text(out, header.name);
  out.put(runtime::checksum(0, out.span().subspan(begin)));
}

Result<CutTailHeader> read_cut_tail_header(std::span<const std::uint8_t> content,
                                           const std::string& file, std::size_t& size) {
  store::ByteReader in(content);
  const bool ours = runtime::as_text(in.take(kCutTailMagic.size())) == kCutTailMagic;
  const auto version = in.get<std::uint32_t>();
  if (ours && in.ok() && version != kCutTailVersion) {
    return store::corrupt(fmt::format("{} has format version {}; this program reads {}", file,
                                      version, kCutTailVersion));
  }
  CutTailHeader header;
  header.epoch = in.get<std::uint64_t>();
  header.time_ms = in.get<std::uint64_t>();
  header.vhost = runtime::as_text(in.take(in.get<std::uint16_t>()));
  header.name = runtime::as_text(in.take(in.get<std::uint16_t>()));
  const std::size_t end = in.offset();
  const auto sum = in.get<std::uint32_t>();
  if (!ours || !in.ok() || sum != runtime::checksum(0, content.first(end))) {
    return store::damaged(file, 0, "it does not begin with a whole header");
  }
  size = in.offset();
  return header;
}

// The files of one shard. Every call blocks.
class CutTails::Folder {
 public:
  Folder(std::string directory, std::uint16_t shard, std::uint64_t limit)
      : directory_(std::move(directory)), shard_(shard), limit_(limit) {}

  Status add(runtime::Disk& disk, const std::string& path, std::string_view content) {
    if (!std::exchange(found_former_, true)) find_former(disk);
    make_room(disk, content.size());
    RT_TRY(disk.make_directory(directory_));
    RT_TRY(disk.replace(path, content));
    kept_.push_back({path, content.size()});
    octets_ += content.size();
    return {};
  }
  std::uint64_t octets() const { return octets_; }

 private:
  struct Kept {
    std::string path;
    std::uint64_t octets = 0;
  };
  void find_former(runtime::Disk& disk);
  void make_room(runtime::Disk& disk, std::uint64_t octets);

  const std::string directory_;
  const std::uint16_t shard_;
  const std::uint64_t limit_;
  bool found_former_ = false;
  std::deque<Kept> kept_;  // the oldest first
  std::uint64_t octets_ = 0;
};

// Names sort by age.
void CutTails::Folder::find_former(runtime::Disk& disk) {
  const auto names = disk.list(directory_);
  if (!names.ok()) return;
  const std::string mine = fmt::format("-{:05}-", shard_);
  for (const std::string& name : names.value()) {
    if (name.find(mine) == std::string::npos) continue;
    const std::string path = directory_ + "/" + name;
    const auto file = disk.open(path, runtime::OpenMode::kRead);
    if (!file.ok()) continue;
    kept_.push_back({path, file.value()->size()});
    octets_ += kept_.back().octets;
  }
}

void CutTails::Folder::make_room(runtime::Disk& disk, std::uint64_t octets) {
  while (!kept_.empty() && octets_ + octets > limit_) {
    const Kept oldest = std::move(kept_.front());
    kept_.pop_front();
    octets_ -= oldest.octets;
    const Status status = disk.remove(oldest.path);
    log(LogLevel::kWarning, "mirror", "{}: more than {} bytes of diverged messages are not kept{}",
        oldest.path, limit_, status.ok() ? "" : "; it could not be removed: " + status.text());
  }
}

CutTails::CutTails(store::StoreShard& stores, std::uint64_t limit)
    : stores_(stores),
      folder_(
          runtime::make_lane_state<Folder>(stores.cut_tails(), stores.shard().id().value, limit)) {}

void CutTails::keep(const cluster::metadata::QueueRecord& record,
                    const std::vector<StoredMessage>& messages) {
  if (!record.durable || stores_.closing()) return;
  std::vector<const StoredMessage*> persistent;
  for (const StoredMessage& one : messages) {
    if (one.message->traits().persistent) persistent.push_back(&one);
  }
  if (persistent.empty()) return;
  runtime::Env& env = stores_.shard().env();
  const std::uint64_t now = env.clock().wall_ms();
  const std::uint16_t shard = stores_.shard().id().value;
  ByteBuffer content;
  put_cut_tail_header(content, {record.epoch(), now, record.vhost, record.name});
  put_journal(content, shard, env.rng().next(), record.qid, persistent);
  const std::string path =
      fmt::format("{}/{:015}-{:05}-{:05}", stores_.cut_tails(), now, shard, ++last_);
  const auto total = runtime::make_lane_state<std::uint64_t>();
  const std::string what =
      fmt::format("queue '{}' in vhost '{}': {}", record.name, record.vhost, persistent.size());
  stores_.calls().run(
      env.disk(), {"cut"}, alive_,
      [folder = folder_, path, bytes = content.share(), total](runtime::Disk& disk) {
        Status added = folder->add(disk, path, runtime::as_text(bytes.span()));
        *total = folder->octets();
        return added;
      },
      [this, path, total, what](const Status& added) {
        octets_ = *total;
        if (!added.ok()) {
          return log(LogLevel::kError, "mirror", "{} diverged messages could not be saved: {}",
                     what, added.text());
        }
        log(LogLevel::kWarning, "mirror",
            "{} diverged messages were saved in {}; they may include confirmed messages if the "
            "queue reports a possible loss",
            what, path);
      });
}

}  // namespace ringtail::queue
