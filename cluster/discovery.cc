#include "cluster/discovery.h"

#include <utility>

#include "cluster/control.pb.h"
#include "cluster/link/link_limits.h"

namespace ringtail::cluster {

namespace {

// A second survey lets a founder with an older view of DNS finish first.
constexpr unsigned kClearSurveys = 2;
// A node that knows no peer waits longer, for the members of a former cluster to call.
constexpr unsigned kClearSurveysAlone = 7;

}  // namespace

void Discovery::survey(std::function<void(const Survey&)> done) {
  done_ = std::move(done);
  steps_ = 1;
  members_.clear();
  empty_.clear();
  silence_.clear();
  for (const PeerAddress& peer : options_.peers) ask(peer, true);
  for (const PeerAddress& peer : options_.possible_peers) resolve(peer, false);
  if (!options_.all_of.host.empty()) resolve(options_.all_of, true);
  if (!caller_.empty()) ask({caller_.substr(caller_.find('@') + 1), own_.where.port}, false);
  step_done();
}

void Discovery::resolve(const PeerAddress& peer, bool all_addresses) {
  ++steps_;
  const auto resolved = [this, peer,
                         all_addresses](const runtime::Result<std::vector<std::string>>& found) {
    if (!all_addresses) {
      if (found.ok()) ask(peer, options_.size == 0);
    } else if (found.ok()) {
      for (const std::string& address : found.value()) ask({address, peer.port}, true);
    } else {
      silence_ = found.status().text();
    }
    step_done();
  };
  shard_.env().net().resolve(peer.host, lifeline_.guard(resolved));
}

void Discovery::ask(const PeerAddress& peer, bool required) {
  ++steps_;
  const auto answered = [this, peer, required](const runtime::Result<ControlAnswer>& answer) {
    if (!answer.ok()) {
      if (required) silence_ = answer.status().text();
    } else if (answer.value().from.cluster == ClusterId{}) {
      empty_[answer.value().from.name] = answer.value().from.node;
    } else if (answer.value().from.node != own_.node) {
      members_.push_back(peer);
    }
    step_done();
  };
  bus_.ask(peer, wire::Question().SerializeAsString(), kAskTimeoutMs, lifeline_.guard(answered));
}

// Empty: none.
std::string Discovery::obstacle() const {
  if (!caller_.empty()) {
    return caller_ + " belongs to a cluster that knew this address; name it with --join";
  }
  if (!silence_.empty()) return silence_;
  const auto self = empty_.find(own_.name);
  const bool listed = self != empty_.end() && self->second == own_.node;
  if (options_.founder.empty() && !listed) {
    return "no peer belongs to a cluster yet, and this node is not among them";
  }
  const std::string& founder = options_.founder.empty() ? empty_.begin()->first : options_.founder;
  if (founder != own_.name) return founder + " founds it";
  const std::size_t nodes = empty_.size() + (listed ? 0 : 1);
  if (nodes >= options_.size) return {};
  return "only " + std::to_string(nodes) + " of " + std::to_string(options_.size) +
         " nodes are running (cluster_formation.target_cluster_size_hint)";
}

void Discovery::step_done() {
  if (--steps_ > 0) return;
  Survey result{.members = members_, .obstacle = obstacle()};
  clear_surveys_ = members_.empty() && result.obstacle.empty() ? clear_surveys_ + 1 : 0;
  const bool alone = empty_.size() == empty_.count(own_.name);
  result.founds = clear_surveys_ >= (alone ? kClearSurveysAlone : kClearSurveys);
  if (result.obstacle.empty()) result.obstacle = "confirming that none exists";
  std::exchange(done_, nullptr)(result);
}

}  // namespace ringtail::cluster
