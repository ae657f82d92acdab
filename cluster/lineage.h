// How the node's force generation descends from earlier ones (docs/FORMATS.md, "Identity").
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/runtime/disk.h"
#include "cluster/raft/types.h"

namespace ringtail::cluster {

namespace wire {
class Lineage;
}

// A forced node left `generation` with a log that ended at `log_end`.
struct Fork {
  std::uint64_t generation = 0;
  raft::LogEnd log_end = {};
};

struct Lineage {
  static constexpr std::size_t kForksMax = 16;

  std::vector<Fork> forks = {};  // oldest first
  // The generation that the node moves to at its next start, and a member of it. 0: none.
  std::uint64_t rejoins = 0;
  std::string rejoins_through = {};
  // A later generation that existed while this node's own had a majority. 0: none.
  std::uint64_t separate_from = 0;

  std::optional<raft::LogEnd> fork_of(std::uint64_t generation) const;
};

wire::Lineage to_wire(const Lineage& lineage);
Lineage from_wire(const wire::Lineage& message);

// Empty if the file is missing or damaged. Both calls block.
Lineage load_lineage(runtime::Disk& disk, const std::string& data_dir);
runtime::Status save_lineage(runtime::Disk& disk, const std::string& data_dir,
                             const Lineage& lineage);

}  // namespace ringtail::cluster
