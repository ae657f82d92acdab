// Opens a stream's directory and finds the state at the end of its log. It reads only from the last
// known checkpoint on, and cuts off a write that a crash has torn.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "queue/stream/log/log_shard.h"
#include "queue/stream/log/log_state.h"

namespace ringtail::queue::stream {

struct LoadPlan {
  bool create = false;  // a missing directory is no damage
  // It also cuts off what is damaged at the end, and everything from `cut_at` on.
  bool repair = false;
  std::optional<std::uint64_t> cut_at = {};
  std::string aside = {};  // the directory for what is cut off; empty: that is deleted
};

struct Loaded {
  runtime::Status failure;  // the directory could not be read or changed
  runtime::Status damage;   // data that had been synced is missing behind `state`
  LogState state;
  std::vector<Landmark> segments;
  std::vector<Landmark> checkpoints;  // the known ones of the last segment
  Mark mark;
};

class Loader {
 public:
  // `done` may destroy the loader, and does not run inside this call.
  Loader(LogShard& shard, const Directory& directory, const LoadPlan& plan,
         std::function<void(Loaded)> done);

 private:
  void read_last(bool from_mark);
  void scan(std::uint64_t position, const runtime::Status& status, Octets bytes);
  void note_damage(const Landmark& segment, std::uint64_t position, std::string_view rule);
  void cut_tail();
  void finish(const runtime::Status& failure);

  LogShard& shard_;
  const Directory& directory_;
  const LoadPlan plan_;
  std::function<void(Loaded)> done_;
  Loaded loaded_;
  std::uint64_t synced_ = 0;  // the log is known to have reached so far
  bool has_excess_ = false;   // bytes behind its last valid record
  const runtime::Alive alive_;
};

}  // namespace ringtail::queue::stream
