#include "cluster/control/status_exchange.h"

#include <cmath>
#include <string>
#include <utility>

#include "broker/runtime/log/log.h"
#include "cluster/control.pb.h"
#include "cluster/control_kinds.h"

namespace ringtail::cluster {

using runtime::log;
using runtime::LogLevel;
using runtime::NodeId;

namespace {

void log_clock_offset(const std::string& peer, std::int64_t offset_ms) {
  const double seconds = std::abs(static_cast<double>(offset_ms)) / 1000;
  if (seconds * 1000 < ClockSkew::kWarningMs) {
    return log(LogLevel::kInfo, "cluster", "the clock of {} agrees with this node's again", peer);
  }
  log(LogLevel::kWarning, "cluster",
      "clock skew: the clock of {} is {:.1f} s {} this node's; synchronise the clocks", peer,
      seconds, offset_ms > 0 ? "ahead of" : "behind");
}

}  // namespace

void StatusExchange::expire(std::uint64_t now) {
  statuses_.expire(now);
  clock_skew_.expire(now);
}

void StatusExchange::send_if_due(std::uint64_t now, bool disk_responds, bool restores_log) {
  if (std::exchange(sent_disk_responds_, disk_responds) == disk_responds && now < next_status_ms_)
    return;
  next_status_ms_ = now + PeerStatuses::kIntervalMs;
  wire::PeerStatus status;
  status.set_address(to_text(self_.own_member()));
  status.set_disk_responds(disk_responds);
  status.set_wall_ms(self_.shard.env().clock().wall_ms());
  if (self_.options.clock_skew_measured)
    self_.options.clock_skew_measured(clock_skew_.largest_ms());
  if (!restores_log) {
    status.set_term(self_.raft.term());
    status.set_last_term(self_.raft.log_end().term);
    status.set_last_index(self_.raft.log_end().index);
    status.set_leads(self_.raft.leads());
    for (const NodeId voter : self_.voters()) status.add_voters(voter.value);
  }
  const std::string text = status.SerializeAsString();
  for (const NodeId node : links_.linked()) self_.bus().send(node, kPeerStatus, text);
}

void StatusExchange::received(NodeId from, std::string_view header) {
  wire::PeerStatus said;
  if (!said.ParseFromArray(header.data(), static_cast<int>(header.size()))) return;
  PeerStatus status{
      said.disk_responds(), said.term(), {said.last_term(), said.last_index()}, said.leads()};
  for (const std::uint32_t voter : said.voters()) status.voters.push_back(NodeId{voter});
  statuses_.heard(from, std::move(status), self_.now_ms());
  if (said.wall_ms() != 0) {
    const auto offset = clock_skew_.heard(from, said.wall_ms(), self_.shard.env().clock().wall_ms(),
                                          self_.now_ms());
    if (offset) log_clock_offset(links_.name_of(from), *offset);
  }
  // A log that is lost or stale does not say where the others are.
  if (self_.phase > ControlPhase::kComing || links_.linked().contains(from)) return;
  const auto member = parse_member(said.address());
  if (member && member->node == from) links_.keep_links({*member});
}

}  // namespace ringtail::cluster
