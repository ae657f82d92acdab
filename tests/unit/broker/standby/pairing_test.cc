// The steps of two sites' roles, in any order and from outdated observations.
#include "broker/standby/pairing.h"

#include <doctest/doctest.h>

#include <array>
#include <random>
#include <vector>

#include "broker/standby/operations.h"
#include "cluster/metadata/store.h"

namespace ringtail::broker::standby {
namespace {

// Site 0 connects, and begins as the standby.
class TwoRoles {
 public:
  TwoRoles() {
    for (cluster::metadata::Store& site : sites) {
      site.apply(cluster::metadata::EnableFeatureLevel{runtime::kDeliverySafetyLevel});
    }
    REQUIRE(run(0, start_standby(sites[0], "/", "amqps://admin:secret@primary", 7)));
  }

  const SiteRole* role(std::size_t site) const { return sites.at(site).vhost("/")->role.get(); }
  bool run(std::size_t site, const Operation& operation) {
    return operation.ok() &&
           sites.at(site).apply(operation.value()).outcome == cluster::metadata::Outcome::kReplaced;
  }
  void apply(const RoleChange& change) {
    sites.at(static_cast<std::size_t>(change.side))
        .apply(cluster::metadata::SetSiteRole{"/", change.role.revision, share(change.role),
                                              change.keeps_progress});
  }
  // What a replicator would do next, if every round were complete.
  std::optional<RoleChange> decide() {
    last = next_pairing_step({*role(0), role(1), "b", "a", 9});
    if (last.erase) return follow_after_erasing(*last.erase, *role(index(*last.erase)));
    if (!last.source) return last.change;
    const SiteRole& source = *role(index(*last.source));
    return next_switch_step(*last.source, source, *role(index(other(*last.source))),
                            RoundFacts{source.state, true, 0, true, true});
  }
  // As a StandbyRunner does.
  void move(std::size_t site, SiteState from, SiteState to) {
    if (role(site) == nullptr || role(site)->state != from) return;
    RoleChange change{static_cast<Side>(site), *role(site)};
    change.role.state = to;
    apply(change);
  }
  void settle() {
    for (int step = 0; step < 20; ++step) {
      if (const auto change = decide()) apply(*change);
      for (const std::size_t site : {0U, 1U})
        move(site, SiteState::kPromoting, SiteState::kPrimary);
    }
  }
  std::array<SiteState, 2> states() const { return {role(0)->state, role(1)->state}; }
  static std::size_t index(Side side) { return static_cast<std::size_t>(side); }

  std::array<cluster::metadata::Store, 2> sites;
  PairingStep last;
};

using States = std::array<SiteState, 2>;

TEST_CASE("a planned switch reverses the direction, and can be repeated") {
  TwoRoles pair;
  pair.settle();
  CHECK(pair.states() == States{SiteState::kStandby, SiteState::kPrimary});
  CHECK_FALSE(request_switch(pair.sites[1], "/", 1).ok());
  REQUIRE(pair.run(0, request_switch(pair.sites[0], "/", 2)));
  pair.settle();
  CHECK(pair.states() == States{SiteState::kPrimary, SiteState::kStandby});
  CHECK(pair.last.source == Side::kLocal);
  REQUIRE(pair.run(1, request_switch(pair.sites[1], "/", 4)));
  pair.settle();
  CHECK(pair.states() == States{SiteState::kStandby, SiteState::kPrimary});
  CHECK(pair.role(0)->generation == 3);
  CHECK(pair.role(0)->history == pair.role(1)->history);
}

TEST_CASE("no order of steps, time-outs and outdated replicators lets two sites serve") {
  std::uint64_t switches = 0;
  for (std::uint32_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random(seed);
    TwoRoles pair;
    pair.settle();
    std::vector<RoleChange> delayed;
    for (int step = 0; step < 200; ++step) {
      const std::size_t site = random() % 2;
      const std::uint64_t what = random() % 8;
      if (what == 0) pair.run(site, request_switch(pair.sites.at(site), "/", random()));
      if (what == 1) pair.move(site, SiteState::kDraining, SiteState::kPrimary);
      if (what == 2) pair.move(site, SiteState::kPromoting, SiteState::kPrimary);
      if (what == 3 && !delayed.empty()) pair.apply(delayed[random() % delayed.size()]);
      if (const auto change = what >= 4 ? pair.decide() : std::nullopt) {
        what == 4 ? delayed.push_back(*change) : pair.apply(*change);
      }
      REQUIRE((pair.role(0)->mode() == cluster::metadata::VhostMode::kFrozen ||
               pair.role(1)->mode() == cluster::metadata::VhostMode::kFrozen));
    }
    pair.settle();
    REQUIRE(pair.last.source);
    CHECK(pair.role(TwoRoles::index(*pair.last.source))->state == SiteState::kPrimary);
    switches += pair.role(0)->generation - 1;
  }
  CHECK(switches > 300);
}

TEST_CASE("a primary that meets a forced promotion stops, and follows only when told to") {
  TwoRoles pair;
  pair.settle();
  REQUIRE(pair.run(0, force_promotion(pair.sites[0], "/", 11)));
  pair.settle();
  CHECK(pair.states() == States{SiteState::kPrimary, SiteState::kSuperseded});
  CHECK_FALSE(pair.last.source);
  CHECK_FALSE(resume_standby(pair.sites[1], "/", false).ok());
  REQUIRE(pair.run(1, resume_standby(pair.sites[1], "/", true)));
  pair.settle();
  CHECK(pair.states() == States{SiteState::kPrimary, SiteState::kStandby});
}

TEST_CASE("a demoted site that is promoted by force supersedes the switch") {
  TwoRoles pair;
  pair.settle();
  REQUIRE(pair.run(0, request_switch(pair.sites[0], "/", 2)));
  while (pair.role(0)->state != SiteState::kPromoting) pair.apply(pair.decide().value());
  REQUIRE(pair.run(1, force_promotion(pair.sites[1], "/", 11)));
  pair.settle();
  CHECK(pair.states() == States{SiteState::kSuperseded, SiteState::kPrimary});
}

TEST_CASE("a standby is promoted only after two complete rounds of the frozen queues") {
  const SiteRole demoted{.state = SiteState::kDemoted};
  const SiteRole target{.state = SiteState::kStandby};
  const auto promotes = [&](const RoundFacts& round) {
    return next_switch_step(Side::kRemote, demoted, target, round).has_value();
  };
  CHECK(promotes({.began_in = SiteState::kDemoted, .is_repeated = true, .is_complete = true}));
  CHECK_FALSE(promotes({.began_in = SiteState::kDemoted, .is_complete = true}));
  CHECK_FALSE(promotes({.began_in = SiteState::kDemoted, .is_repeated = true}));
  CHECK_FALSE(
      promotes({.began_in = SiteState::kDraining, .is_repeated = true, .is_complete = true}));
}

TEST_CASE("a standby that has never reached the other site can be stopped") {
  TwoRoles pair;
  REQUIRE(pair.run(0, stop_standby(pair.sites[0], "/")));
  CHECK(pair.sites[0].vhost("/")->mode() == cluster::metadata::VhostMode::kServing);
}

TEST_CASE("a planned switch that is withdrawn during the drain leaves the primary serving") {
  TwoRoles pair;
  pair.settle();
  REQUIRE(pair.run(0, request_switch(pair.sites[0], "/", 2)));
  pair.apply(pair.decide().value());
  REQUIRE(pair.role(1)->state == SiteState::kDraining);
  REQUIRE(pair.run(0, resume_standby(pair.sites[0], "/", false)));
  pair.settle();
  CHECK(pair.states() == States{SiteState::kStandby, SiteState::kPrimary});
}

TEST_CASE("a standby does not pair with itself") {
  const TwoRoles pair;
  const PairingStep step = next_pairing_step({*pair.role(0), pair.role(0), "b", "b", 9});
  CHECK_FALSE(step.change);
  CHECK(step.error == "the URI leads back to this cluster");
}

TEST_CASE("a standby stops when the primary has forgotten it") {
  TwoRoles pair;
  pair.settle();
  CHECK_FALSE(stop_standby(pair.sites[0], "/").ok());
  REQUIRE(pair.run(1, stop_standby(pair.sites[1], "/")));
  pair.settle();
  CHECK(pair.role(1) == nullptr);
  CHECK(pair.role(0)->halt.starts_with("the other site no longer knows"));
  REQUIRE(pair.run(0, resume_standby(pair.sites[0], "/", false)));
  pair.settle();
  CHECK_FALSE(pair.role(0)->halt.empty());
  REQUIRE(pair.run(0, resume_standby(pair.sites[0], "/", true)));
  pair.settle();
  CHECK(pair.last.source == Side::kRemote);
}

}  // namespace
}  // namespace ringtail::broker::standby
