#include "cluster/lineage.h"

#include <fmt/format.h>

#include "broker/runtime/bytes.h"
#include "broker/runtime/checksum.h"
#include "broker/runtime/log/log.h"
#include "cluster/control.pb.h"

namespace ringtail::cluster {

namespace {

constexpr const char* kLineageFile = "/lineage";
constexpr std::size_t kLineageChecksumDigits = 8;

std::string with_checksum(const std::string& payload) {
  return fmt::format("{:08x}", runtime::checksum(0, runtime::as_bytes(payload))) + payload;
}

}  // namespace

std::optional<raft::LogEnd> Lineage::fork_of(std::uint64_t generation) const {
  for (const Fork& fork : forks) {
    if (fork.generation == generation) return fork.log_end;
  }
  return std::nullopt;
}

wire::Lineage to_wire(const Lineage& lineage) {
  wire::Lineage message;
  for (const Fork& fork : lineage.forks) {
    wire::Fork& added = *message.add_forks();
    added.set_generation(fork.generation);
    added.set_last_term(fork.log_end.term);
    added.set_last_index(fork.log_end.index);
  }
  message.set_rejoins(lineage.rejoins);
  message.set_rejoins_through(lineage.rejoins_through);
  message.set_separate_from(lineage.separate_from);
  return message;
}

Lineage from_wire(const wire::Lineage& message) {
  Lineage lineage{{}, message.rejoins(), message.rejoins_through(), message.separate_from()};
  for (const wire::Fork& fork : message.forks()) {
    if (lineage.forks.size() == Lineage::kForksMax) break;
    lineage.forks.push_back({fork.generation(), {fork.last_term(), fork.last_index()}});
  }
  return lineage;
}

Lineage load_lineage(runtime::Disk& disk, const std::string& data_dir) {
  const runtime::Result<std::string> content = disk.content(data_dir + kLineageFile);
  if (content.status().code() == runtime::Code::kNotFound) return {};
  if (content.ok() && content.value().size() >= kLineageChecksumDigits) {
    const std::string payload = content.value().substr(kLineageChecksumDigits);
    wire::Lineage message;
    if (with_checksum(payload) == content.value() && message.ParseFromString(payload)) {
      return from_wire(message);
    }
  }
  runtime::log(runtime::LogLevel::kWarning, "cluster",
               "{}{} is unreadable: survivors of a forced boot cannot rejoin through this node",
               data_dir, kLineageFile);
  return {};
}

runtime::Status save_lineage(runtime::Disk& disk, const std::string& data_dir,
                             const Lineage& lineage) {
  return disk.replace(data_dir + kLineageFile, with_checksum(to_wire(lineage).SerializeAsString()));
}

}  // namespace ringtail::cluster
