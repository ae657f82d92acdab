#include "cluster/raft_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "broker/runtime/bytes.h"
#include "broker/runtime/checksum.h"
#include "broker/runtime/log/log.h"

namespace ringtail::cluster {

using runtime::Result;
using runtime::Status;

namespace {

constexpr const char* kRestoringMark = "/raft_restoring";
constexpr const char* kRaftBackup = "/raft_backup";

Result<std::string> whole_file(runtime::Disk& disk, const std::string& path) {
  const auto file = disk.open(path, runtime::OpenMode::kRead);
  RT_TRY(file.status());
  return disk.content(path, file.value()->size());
}

// A copy carries its checksum in its name.
std::string backup_name(const std::string& name, const std::string& content) {
  return fmt::format("{}.{:08x}", name, runtime::checksum(0, runtime::as_bytes(content)));
}

// Each start begins a new log file.
std::string newest_log(const std::vector<std::string>& names) {
  std::string newest;
  for (const std::string& name : names) {
    if (name.starts_with("log-")) newest = std::max(newest, name.substr(0, name.find('.')));
  }
  return newest;
}

}  // namespace

std::string raft_directory(const std::string& data_dir) { return data_dir + "/raft"; }

Status begin_raft_restore(runtime::Disk& disk, const std::string& data_dir) {
  return disk.replace(data_dir + kRestoringMark, "");
}

Status set_raft_aside(runtime::Disk& disk, const std::string& data_dir, std::uint64_t wall_ms) {
  RT_TRY(disk.make_directory(data_dir + "/set_aside"));
  RT_TRY(disk.rename(raft_directory(data_dir),
                     fmt::format("{}/set_aside/raft-{}", data_dir, wall_ms)));
  return disk.sync_directory(data_dir);
}

bool is_restoring_raft(runtime::Disk& disk, const std::string& data_dir) {
  return disk.content(data_dir + kRestoringMark).ok();
}

Status end_raft_restore(runtime::Disk& disk, const std::string& data_dir) {
  RT_TRY(disk.remove(data_dir + kRestoringMark));
  return disk.sync_directory(data_dir);
}

Status back_up_raft(runtime::Disk& disk, const std::string& data_dir) {
  const auto names = disk.list(raft_directory(data_dir));
  RT_TRY(names.status());
  RT_TRY(disk.make_directory(data_dir + kRaftBackup));
  for (const std::string& name : names.value()) {
    const auto content = whole_file(disk, raft_directory(data_dir) + "/" + name);
    RT_TRY(content.status());
    RT_TRY(disk.replace(data_dir + kRaftBackup + "/" + backup_name(name, content.value()),
                        content.value()));
  }
  return disk.sync_directory(data_dir);
}

Status repair_raft_from_backup(runtime::Disk& disk, const std::string& data_dir) {
  const auto copies = disk.list(data_dir + kRaftBackup);
  if (!copies.ok()) return {};
  RT_TRY(disk.make_directory(raft_directory(data_dir)));
  const auto names = disk.list(raft_directory(data_dir));
  RT_TRY(names.status());
  const bool stale = newest_log(copies.value()) < newest_log(names.value());
  for (const std::string& copy : copies.value()) {
    const std::string name = copy.substr(0, copy.rfind('.'));
    const auto content = whole_file(disk, data_dir + kRaftBackup + "/" + copy);
    if (stale || !content.ok() || backup_name(name, content.value()) != copy) continue;
    const std::string path = raft_directory(data_dir) + "/" + name;
    const auto found = whole_file(disk, path);
    if (found.ok() && found.value() == content.value()) continue;
    runtime::log(runtime::LogLevel::kWarning, "raft", "{} is restored from its copy", path);
    RT_TRY(disk.replace(path, content.value()));
  }
  RT_TRY(disk.remove_tree(data_dir + kRaftBackup));
  return disk.sync_directory(data_dir);
}

}  // namespace ringtail::cluster
