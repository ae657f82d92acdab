#include "cluster/succession.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "broker/runtime/log/log.h"
#include "cluster/control.pb.h"
#include "cluster/data_directory.h"
#include "cluster/link/link_limits.h"
#include "cluster/offline.h"
#include "cluster/raft/snapshot_file.h"
#include "cluster/raft_files.h"

namespace ringtail::cluster {

using runtime::Code;
using runtime::log;
using runtime::LogLevel;
using runtime::Result;
using runtime::Status;

namespace {

constexpr std::uint64_t kMemberSurveyMs = 500;
constexpr unsigned kSurveysBeforeTakeover = 3;

bool in_same_generation(const LinkIdentity& other, const Identity& own) {
  return other.cluster == own.cluster && other.force_generation == own.force_generation;
}

}  // namespace

Succession::Succession(runtime::Shard& shard, ControlBus& bus, runtime::DiskCalls& disk_calls,
                       Options options)
    : shard_(shard), bus_(bus), disk_calls_(disk_calls), options_(std::move(options)) {}

// CL23. The old log is set aside and restored as if it were damaged (CL20). The mark comes first:
// the old log must never run in the new generation.
Status Succession::open(Identity& identity, bool forced) {
  runtime::Disk& disk = shard_.env().disk();
  lineage_ = load_lineage(disk, options_.data_dir);
  if (!identity.has_cluster() && !lineage_.forks.empty()) {  // left by an earlier identity
    lineage_ = {};
    return save_lineage(disk, options_.data_dir, lineage_);
  }
  // No fork: the node has rejoined, or a release that ignores this file has forced it since.
  if (forced || lineage_.rejoins == 0 || !lineage_.fork_of(identity.force_generation)) return {};
  RT_TRY(begin_raft_restore(disk, options_.data_dir));
  identity.force_generation = lineage_.rejoins;
  identity.clustered = true;
  ++identity.revision;
  return save_identity(disk, options_.data_dir, identity);
}

std::optional<MemberAddress> Succession::rejoins_through() const {
  return parse_member(lineage_.rejoins_through);
}

Status Succession::record_fork(const Fork& fork) {
  std::vector<Fork> forks;
  for (const Fork& earlier : lineage_.forks) {
    if (earlier.generation == fork.generation) break;  // an attempt that was interrupted
    forks.push_back(earlier);
  }
  forks.push_back(fork);
  if (forks.size() > Lineage::kForksMax) forks.erase(forks.begin());
  lineage_ = {std::move(forks)};
  return save_lineage(shard_.env().disk(), options_.data_dir, lineage_);
}

void Succession::describe(wire::Answer& answer) const {
  const OwnState own = options_.own_state();
  wire::MemberState& state = *answer.mutable_state();
  state.set_last_term(own.log_end.value_or(raft::LogEnd()).term);
  state.set_last_index(own.log_end.value_or(raft::LogEnd()).index);
  state.set_has_leader(own.has_leader);
  state.set_witness(options_.witness);
  *state.mutable_lineage() = to_wire({lineage_.forks});
}

// Only addresses from the node's own log and configuration are asked, so a forced copy of a data
// directory on another host attracts no member.
void Succession::tick(std::uint64_t now_ms, bool waiting) {
  if (next_survey_ms_ == 0 && !rejected_) next_survey_ms_ = now_ms + kMemberSurveyMs;
  if (ended_ || unanswered_ > 0 || now_ms < next_survey_ms_) return;
  if (!std::exchange(rejected_, false) && !waiting) return;
  next_survey_ms_ = now_ms + kMemberSurveyMs;
  std::vector<PeerAddress> addresses = options_.members_at;
  for (const MemberAddress& member : options_.own_state().others) {
    if (std::find(addresses.begin(), addresses.end(), member.where) != addresses.end()) continue;
    addresses.push_back(member.where);
  }
  unanswered_ = addresses.size();
  for (const PeerAddress& where : addresses) {
    bus_.ask(where, wire::Question().SerializeAsString(), kLookAgainMs,
             lifeline_.guard([this, where](const Result<ControlAnswer>& result) {
               if (result.ok() && !ended_) answered(where, result.value());
               if (--unanswered_ == 0 && !ended_) survey_ended();
             }));
  }
}

void Succession::answered(const PeerAddress& where, const ControlAnswer& result) {
  wire::Answer answer;
  const Identity own = options_.own_state().identity;
  if (!answer.ParseFromString(result.text) || result.from.node == own.node) return;
  const wire::MemberState& state = answer.state();
  Reply reply{result.from, std::nullopt, state.has_leader(), state.witness()};
  if (state.last_index() != 0) reply.log_end = {state.last_term(), state.last_index()};
  arriving_.push_back(std::move(reply));
  // At once, before the survivors can elect a leader among themselves.
  if (result.from.cluster == own.cluster && result.from.force_generation != own.force_generation) {
    successor_found({result.from.node, result.from.name, where}, result.from.force_generation,
                    answer);
  }
}

// --- taking over ---------------------------------------------------------------------------------

bool Succession::is_newer(const Reply& reply, const OwnState& own) const {
  return std::tuple(reply.log_end, !reply.witness, reply.from.node) >
         std::tuple(own.log_end, !options_.witness, own.identity.node);
}

// CL22. Null unless this node has to take over.
const MemberAddress* Succession::lost_voter(const OwnState& own) const {
  if (!own.starting || own.has_leader || !own.log_end || own.voters.size() > 2 ||
      own.identity.level < runtime::kDiskFaultLevel) {
    return nullptr;
  }
  for (const Reply& reply : replies_) {
    if (reply.from.cluster != own.identity.cluster) continue;
    if (!in_same_generation(reply.from, own.identity) || reply.has_leader || !reply.log_end ||
        is_newer(reply, own)) {
      return nullptr;
    }
  }
  const MemberAddress* lost = nullptr;
  for (const MemberAddress& member : own.others) {
    const auto present = [&](const Reply& reply) {
      return reply.from.node == member.node && in_same_generation(reply.from, own.identity);
    };
    const auto emptied = [&member](const Reply& reply) {
      return reply.from.name == member.name && reply.from.cluster == ClusterId{};
    };
    if (std::any_of(replies_.begin(), replies_.end(), present)) continue;
    if (lost != nullptr || std::none_of(replies_.begin(), replies_.end(), emptied)) return nullptr;
    lost = &member;
  }
  const bool votes =
      lost != nullptr && std::count(own.voters.begin(), own.voters.end(), lost->node) > 0;
  return votes ? lost : nullptr;
}

void Succession::survey_ended() {
  replies_ = std::exchange(arriving_, {});
  const OwnState own = options_.own_state();
  const MemberAddress* lost = lost_voter(own);
  surveys_with_lost_voter_ = lost == nullptr ? 0 : surveys_with_lost_voter_ + 1;
  if (lost == nullptr || surveys_with_lost_voter_ < kSurveysBeforeTakeover) return;
  save_and_restart(
      [data_dir = options_.data_dir](auto& disk) { return set_takeover(disk, data_dir); },
      lost->name + " is needed for a majority and has returned with an empty data directory; " +
          "this node has the newest remaining metadata and takes over");
}

std::string Succession::advice() const {
  const OwnState own = options_.own_state();
  const Reply* newest = nullptr;
  for (const Reply& reply : replies_) {
    if (!in_same_generation(reply.from, own.identity) || reply.witness || !reply.log_end) continue;
    if (newest == nullptr ||
        std::tie(reply.log_end, reply.from.node) > std::tie(newest->log_end, newest->from.node)) {
      newest = &reply;
    }
  }
  if (newest != nullptr && (options_.witness || is_newer(*newest, own))) {
    return "do not force this node, but " + newest->from.name +
           ", the data node with the newest metadata";
  }
  if (options_.witness) return "force a data node; a witness cannot be forced";
  return "start all surviving nodes; unless this line then names another node, stop this one and "
         "run: ringtailctl force_boot " +
         options_.data_dir;
}

// --- rejoining -----------------------------------------------------------------------------------

// CL23
void Succession::successor_found(const MemberAddress& member, std::uint64_t generation,
                                 const wire::Answer& answer) {
  const OwnState own = options_.own_state();
  const Lineage next{from_wire(answer.state().lineage()).forks, generation, to_text(member)};
  const std::optional<raft::LogEnd> fork = next.fork_of(own.identity.force_generation);
  if (!fork || !own.log_end || own.identity.level < runtime::kDiskFaultLevel) return;
  const bool only_voter = own.voters == std::vector{own.identity.node};
  if (answer.state().asker_forgotten() && generation != lineage_.separate_from &&
      (only_voter || !own.has_leader)) {
    ended_ = true;
    return options_.end({Code::kInvalid, "the cluster has continued from " + member.name +
                                             " and has forgotten or replaced this " +
                                             "node: move " + options_.data_dir +
                                             " aside (export_messages can read it), and join " +
                                             "again with an empty data directory"});
  }
  // A lease from before the first sight of the successor does not show a majority.
  const std::uint64_t now_ms = shard_.env().clock().boot_ms();
  if (!successor_seen_ms_) successor_seen_ms_ = now_ms;
  const bool has_majority = own.holds_lease && now_ms > *successor_seen_ms_ + options_.lease_ms;
  if (has_majority && std::exchange(lineage_.separate_from, generation) != generation) {
    disk_calls_.run(
        shard_.env().disk(), raft::kRaftLane, alive_,
        [data_dir = options_.data_dir, lineage = lineage_](auto& disk) {
          return save_lineage(disk, data_dir, lineage);
        },
        [this](const Status& saved) {
          if (!saved.ok()) report(saved.text());
        });
  }
  if (generation == lineage_.separate_from) {
    return report("the cluster is split: " + member.name + " continues from a forced boot, while " +
                  "this node's side has kept a majority; stop one side and reset its nodes");
  }
  if (own.has_leader || only_voter || loader_ || generation == refused_generation_) return;
  if (*own.log_end <= *fork) return rejoin(next, member.name);
  if (!own.starting) {  // reading the log blocks
    ended_ = true;
    return options_.end(
        {Code::kUnavailable,
         "the cluster has continued from a forced boot; this node compares its log with that of " +
             member.name});
  }
  loader_ =
      std::make_unique<raft::LogLoader>(shard_.env().disk(), raft_directory(options_.data_dir), 1);
  loader_->start([this, next, fork, name = member.name](const Result<raft::LoadedLog>& loaded) {
    const std::unique_ptr<raft::LogLoader> finished = std::move(loader_);
    const OwnState now = options_.own_state();
    if (ended_ || now.has_leader || !now.log_end) return;
    if (!loaded.ok()) return report(loaded.status().text());
    const Status known = check_replicas_known_at(loaded.value(), *fork, now.identity.node);
    if (known.ok()) return rejoin(next, name);
    refused_generation_ = next.rejoins;
    report("cannot rejoin " + name + ", which was forced with older metadata: " + known.text() +
           "; move " + options_.data_dir + " aside (export_messages can read it), and join again " +
           "with an empty data directory");
  });
}

void Succession::rejoin(const Lineage& next, const std::string& name) {
  save_and_restart([data_dir = options_.data_dir,
                    next](auto& disk) { return save_lineage(disk, data_dir, next); },
                   "the cluster has continued from a forced boot; this node rejoins it through " +
                       name + " and keeps its queue files");
}

void Succession::save_and_restart(std::function<Status(runtime::Disk&)> save, std::string why) {
  ended_ = true;
  disk_calls_.run(shard_.env().disk(), raft::kRaftLane, alive_, std::move(save),
                  [this, reason = std::move(why)](const Status& saved) {
                    if (saved.ok()) return options_.end({Code::kUnavailable, reason});
                    ended_ = false;
                    report(saved.text());
                  });
}

void Succession::report(const std::string& line) {
  if (quiet_.due(line, shard_.env().clock().monotonic_ms())) {
    log(LogLevel::kError, "cluster", "{}", line);
  }
}

}  // namespace ringtail::cluster
