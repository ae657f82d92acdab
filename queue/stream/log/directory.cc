#include "queue/stream/log/directory.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/runtime/log/log.h"
#include "broker/runtime/text/parse_number.h"
#include "queue/store/disk_retry.h"
#include "queue/store/format_parts.h"

namespace ringtail::queue::stream {

namespace {

using runtime::Code;
using runtime::Disk;
using runtime::Qid;
using runtime::Result;
using runtime::Status;

constexpr std::string_view kOwnerMagic = "RTSTREAM";
constexpr std::string_view kMarkMagic = "RTSTMARK";
constexpr std::string_view kSegmentSuffix = ".chunks";
constexpr std::size_t kFieldsAt = 12;
constexpr std::size_t kOwnerSize = 26;
constexpr std::size_t kMarkSize = 32;
constexpr std::uint64_t kTinyFileMax = 1024;

template <typename Number>
std::string encode_tiny_file(std::string_view magic, std::uint64_t first, Number second) {
  store::ByteBuffer out;
  out.append(magic);
  out.put(kStreamVersion);
  out.put(first);
  out.put(second);
  out.put(store::checksum(0, out.span()));
  return std::string(runtime::as_text(out.span()));
}

std::optional<Landmark> parse_segment_name(std::string_view name) {
  const std::string_view stem = name.substr(0, name.find('.'));
  const std::size_t first = stem.find('-');
  const std::size_t last = stem.rfind('-');
  Landmark segment;
  const bool valid =
      first != last && runtime::parse_number(stem.substr(0, first), segment.position) &&
      runtime::parse_number(stem.substr(first + 1, last - first - 1), segment.offset) &&
      runtime::parse_number(stem.substr(last + 1), segment.time_ms);
  return valid && name == segment_name(segment) ? std::optional(segment) : std::nullopt;
}

Result<Mark> read_mark(Disk& disk, const std::string& directory) {
  const std::string file = directory + "/" + kMarkFile;
  const Result<std::string> content = disk.content(file, kTinyFileMax);
  RT_TRY(content.status());
  return decode_mark(runtime::as_bytes(content.value()), file);
}

Result<Qid> read_named_qid(Disk& disk, const std::string& directory) {
  const std::string file = directory + "/queue";
  const Result<std::string> content = disk.content(file);
  RT_TRY(content.status());
  const auto identity = store::read_identity(runtime::as_bytes(content.value()), file);
  RT_TRY(identity.status());
  return store::queue_of(identity.value().qid);
}

// Missing or invalid, as opposed to unreadable for now or by this release.
bool is_lost(const Status& status) {
  return status.code() == Code::kNotFound || status.code() == Code::kCorrupt ||
         status.code() == Code::kInvalid;
}

Status write_identity(Disk& disk, const std::string& directory, const store::QueueIdentity& queue) {
  store::ByteBuffer name;
  store::put_identity(name, queue);
  return disk.replace(directory + "/queue", runtime::as_text(name.span()));
}

std::string parent_of(const std::string& path) { return path.substr(0, path.rfind('/')); }

Status sync_with_parents(Disk& disk, const std::string& directory) {
  RT_TRY(disk.sync_directory(directory));
  RT_TRY(disk.sync_directory(parent_of(directory)));
  return disk.sync_directory(parent_of(parent_of(directory)));
}

Status move_aside(Disk& disk, const std::string& directory, const std::string& aside) {
  RT_TRY(disk.make_directory(parent_of(aside)));
  RT_TRY(disk.rename(directory, aside));
  runtime::log(runtime::LogLevel::kWarning, "storage",
               "directory {} is set aside as {}: it belongs to another queue, or to none",
               directory, aside);
  return sync_with_parents(disk, aside);
}

bool exists(Disk& disk, const std::string& path) {
  return disk.open(path, runtime::OpenMode::kRead).ok();
}

// Makes `aside` a stream's directory, with a copy of the segment that `position` splits. False: the
// log has nothing from there on. It may be repeated, and keeps what an earlier call has put there.
Result<bool> prepare_aside(Disk& disk, const Directory& from, const std::vector<Landmark>& segments,
                           std::uint64_t position, const std::string& aside) {
  bool is_needed = false;
  for (auto one = segments.rbegin(); one != segments.rend(); ++one) {
    const auto file = disk.open(from.path_of(*one), runtime::OpenMode::kRead);
    RT_TRY(file.status());
    const std::uint64_t size = file.value()->size();
    if (size == 0) continue;
    if (one->position + size <= position) break;
    if (!std::exchange(is_needed, true) && !exists(disk, aside + "/" + kOwnerFile)) {
      RT_TRY(disk.make_directory(aside));
      RT_TRY(write_identity(disk, aside, from.identity));
      RT_TRY(disk.replace(aside + "/" + kOwnerFile, encode_owner({from.identity.qid, from.shard})));
      runtime::log(runtime::LogLevel::kWarning, "storage",
                   "stream '{}' in vhost '{}' may lack what this node's replica had from position "
                   "{} on, which is set aside in {}",
                   from.identity.name, from.identity.vhost, position, aside);
    }
    const std::string copy = aside + "/" + segment_name(*one);
    if (one->position >= position || exists(disk, copy)) continue;
    const Result<std::string> content = disk.content(from.path_of(*one), size);
    if (store::may_pass(content.status())) return content.status();
    if (content.ok()) {
      RT_TRY(disk.replace(copy, content.value()));
    } else {
      runtime::log(runtime::LogLevel::kError, "storage", "a segment cannot be set aside: {}",
                   content.status().text());
    }
  }
  if (is_needed) RT_TRY(sync_with_parents(disk, aside));
  return is_needed;
}

}  // namespace

std::string segment_name(const Landmark& segment) {
  return fmt::format("{:020}-{}-{}{}", segment.position, segment.offset, segment.time_ms,
                     kSegmentSuffix);
}

std::vector<Landmark> segments_among(const std::vector<std::string>& names) {
  std::vector<Landmark> segments;
  for (const std::string& name : names) {
    if (const auto segment = parse_segment_name(name)) segments.push_back(*segment);
  }
  std::sort(segments.begin(), segments.end(),
            [](const Landmark& a, const Landmark& b) { return a.position < b.position; });
  return segments;
}

std::string encode_owner(const Owner& owner) {
  return encode_tiny_file(kOwnerMagic, owner.qid.value, owner.shard.value);
}

Result<Owner> decode_owner(Octets content, const std::string& file) {
  RT_TRY(store::check_header(content, kOwnerMagic, std::max(content.size(), kOwnerSize),
                             kStreamVersion, file));
  return Owner{Qid{store::number_at<std::uint64_t>(content, kFieldsAt)},
               runtime::ShardId{store::number_at<std::uint16_t>(content, kFieldsAt + 8)}};
}

std::string encode_mark(const Mark& mark) {
  return encode_tiny_file(kMarkMagic, mark.synced, mark.checkpoint);
}

Result<Mark> decode_mark(Octets content, const std::string& file) {
  RT_TRY(store::check_header(content, kMarkMagic, kMarkSize, kStreamVersion, file));
  return Mark{store::number_at<std::uint64_t>(content, kFieldsAt),
              store::number_at<std::uint64_t>(content, kFieldsAt + 8)};
}

Result<Owner> read_owner(Disk& disk, const std::string& directory) {
  const std::string file = directory + "/" + kOwnerFile;
  const Result<std::string> content = disk.content(file, kTinyFileMax);
  RT_TRY(content.status());
  return decode_owner(runtime::as_bytes(content.value()), file);
}

// Either small file identifies the directory, so that damage to one of them loses nothing.
Result<Directory::Found> Directory::claim(Disk& disk, bool create, const std::string& trash,
                                          const std::string& aside) const {
  const Result<Owner> owner = read_owner(disk, path);
  const Result<Qid> named = read_named_qid(disk, path);
  if (!owner.ok() && !is_lost(owner.status())) return owner.status();
  if (!named.ok() && !is_lost(named.status())) return named.status();
  const Qid qid = owner.ok() ? owner.value().qid : named.ok() ? named.value() : Qid{};
  // This shard has yet to learn that its stream was deleted.
  if (owner.ok() && qid > identity.qid) {
    return Status(Code::kUnavailable, path + " belongs to a newer stream");
  }
  const Result<std::vector<std::string>> names = disk.list(path);
  if (!names.ok() && names.status().code() != Code::kNotFound) return names.status();
  Found found{.exists = qid == identity.qid};
  if (found.exists) {
    found.segments = segments_among(names.value());
    if (const Result<Mark> mark = read_mark(disk, path); mark.ok()) found.mark = mark.value();
  } else if (owner.ok()) {
    RT_TRY(disk.rename(path, trash));
  } else if (names.ok() && (names.value().size() > 1 || !segments_among(names.value()).empty())) {
    RT_TRY(move_aside(disk, path, aside));
  }
  if (!found.exists && !create) return found;
  const Owner own{identity.qid, shard};
  const bool is_named = found.exists && named.ok() && named.value() == qid;
  const bool is_owned = found.exists && owner.ok() && owner.value() == own;
  if (!found.exists) RT_TRY(disk.make_directory(path));
  if (!is_named) RT_TRY(write_identity(disk, path, identity));
  if (!is_owned) {
    RT_TRY(disk.sync_directory(parent_of(path)));
    RT_TRY(disk.replace(path + "/" + kOwnerFile, encode_owner(own)));
  }
  found.exists = true;
  return found;
}

Status Directory::check_owner(Disk& disk) const {
  const Result<Owner> owner = read_owner(disk, path);
  RT_TRY(owner.status());
  if (owner.value() == Owner{identity.qid, shard}) return {};
  return {Code::kIo, path + " has been taken over by another replica"};
}

bool Directory::is_own(Disk& disk, bool by_shard) const {
  if (const Result<Owner> owner = read_owner(disk, path); owner.ok()) {
    return owner.value().qid == identity.qid && (!by_shard || owner.value().shard == shard);
  }
  const Result<Qid> named = read_named_qid(disk, path);
  return named.ok() && named.value() == identity.qid;
}

// From the end backwards, so that what a crash leaves is a prefix of the log.
Status Directory::cut(Disk& disk, std::uint64_t position, const std::string& aside) const {
  const Result<std::vector<std::string>> names = disk.list(path);
  RT_TRY(names.status());
  std::vector<Landmark> segments = segments_among(names.value());
  const Result<bool> keeps =
      aside.empty() ? Result<bool>(false) : prepare_aside(disk, *this, segments, position, aside);
  RT_TRY(keeps.status());
  const Status unmarked = disk.remove(path + "/" + kMarkFile);
  if (unmarked.code() != Code::kNotFound) {
    RT_TRY(unmarked);
    RT_TRY(disk.sync_directory(path));
  }
  for (; !segments.empty() && segments.back().position >= position; segments.pop_back()) {
    const std::string kept = aside + "/" + segment_name(segments.back());
    if (keeps.value() && !exists(disk, kept)) {
      RT_TRY(disk.rename(path_of(segments.back()), kept));
      RT_TRY(disk.sync_directory(aside));
    } else {
      RT_TRY(disk.remove(path_of(segments.back())));
    }
    RT_TRY(disk.sync_directory(path));
  }
  if (segments.empty()) return {};
  const std::string last = path_of(segments.back());
  const auto file = disk.open(last, runtime::OpenMode::kRead);
  RT_TRY(file.status());
  return disk.truncate(last, std::min(file.value()->size(), position - segments.back().position));
}

}  // namespace ringtail::queue::stream
