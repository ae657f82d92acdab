#include "tests/sim/product/standby/story.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace ringtail::sim::product::paired {

namespace {

using cluster::metadata::View;
namespace actions = broker::standby;

// It has no consumer, so the standby receives each of its messages.
constexpr const char* kArchiveQueue = "archive";
constexpr const char* kExpiringQueue = "expiring";
constexpr std::int64_t kExpiringTtl = 3000;

// The files of each node.
using DiskImages = std::map<std::uint32_t, std::map<std::string, std::vector<std::uint8_t>>>;

DiskImages take_images(Sites& s, const Site& site) {
  DiskImages images;
  for (const std::uint32_t node : site.nodes) {
    const runtime::SimDrive& drive = s.cluster.host(node).drive();
    for (const std::string& path : drive.paths()) images[node][path] = drive.content(path).value();
  }
  return images;
}

}  // namespace

void Story::play() {
  set_up();
  pair_sites();
  for (auto left = s_.chance(0.5) ? 0 : s_.between(1, 3); left > 0; --left) switch_sites();
  const std::uint64_t ending = s_.between(0, 9);
  if (ending < 7) return survive_disaster();
  if (ending < 9) return survive_data_loss();
  switch_sites();
  calm_down();
  await_convergence();
  verify(*s_.primary);
}

// --- steps ---

void Story::set_up() {
  constexpr std::pair<const char*, QueueKind> kQueues[] = {
      {"plain", QueueKind::kPlain},         {"priorities", QueueKind::kPriorities},
      {"purged", QueueKind::kPurged},       {"redeclared", QueueKind::kRedeclared},
      {"unique", QueueKind::kDeduplicated}, {"delayed", QueueKind::kDelayed},
      {"retried", QueueKind::kRetried},     {"grouped", QueueKind::kGrouped},
      {"limited", QueueKind::kLimited}};
  applications_.push_back(make_queue_application(s_, kArchiveQueue, QueueKind::kUnconsumed));
  for (const auto& [name, kind] : kQueues) {
    if (s_.chance(0.3)) applications_.push_back(make_queue_application(s_, name, kind));
  }
  if (s_.chance(0.4)) applications_.push_back(make_stream_application(s_));
  if (s_.chance(0.6)) applications_.push_back(make_token_application(s_));

  s_.cluster.start_all();
  calm_down();
  Site& first = *s_.primary;
  first.has_clients = true;
  if (s_.chance(0.5)) {
    const broker::Json policy = {{"pattern", kDelayedExchange},
                                 {"definition", {{"ha-mode", "all"}}}};
    const auto response = s_.management.request(first.nodes[0], "PUT", "/policies/%2F/ha", policy);
    if (response.status >= 300) throw Stuck{"the policy is refused: " + response.body};
  }
  Session session(s_, first, first.nodes[0]);
  declare_exchanges(session);
  declare_bound_queue(session, kExpiringQueue,
                      amqp::FieldTable().set("x-message-ttl", kExpiringTtl));
  for (const auto& application : applications_) {
    Session own(s_, first, s_.pick(first.nodes));
    application->declare(own);
    application->start();
  }
  s_.has_traffic = true;
  start_site_faults(s_);
  s_.pause(0, 2500);
}

void Story::pair_sites() {
  std::string uris;
  for (const std::uint32_t node : s_.primary->nodes) {
    uris += fmt::format("{}amqp://guest:guest@{}?heartbeat=2&connection_timeout=3000",
                        uris.empty() ? "" : " ", BrokerCluster::address_of(node));
  }
  const auto start = [&](const View& view) {
    return actions::start_standby(view, "/", uris, s_.between(1, UINT32_MAX));
  };
  s_.await("start_standby", [&] { return s_.operate(s_.standby(), start); });
  s_.standby().has_clients = true;
  if (s_.chance(0.5)) await_complete();
}

void Story::run_traffic(Ms least, Ms most) {
  s_.has_traffic = s_.has_faults = true;
  s_.pause(least, most);
  if (!s_.violations.empty()) throw Stuck();
}

void Story::calm_down() {
  s_.has_faults = false;
  s_.await("the faults to end", [this] { return s_.claimed.empty(); });
  s_.has_traffic = false;
  s_.await("the clients to end",
           [this] { return std::ranges::all_of(applications_, &Application::is_idle); });
  for (const Site& site : s_.sites) {
    s_.await(site.name + " to heal", [&] { return site.is_down || s_.is_healthy(site); });
  }
  s_.fibers.pass(300);
  s_.note("calm");
}

void Story::verify(Site& site) {
  s_.note("verification", site.name);
  for (const auto& application : applications_) application->verify(site);
  if (!s_.violations.empty()) throw Stuck();
}

void Story::await_complete() {
  s_.await("the standby to be complete", [this, since = s_.now()] {
    const RolePtr role = s_.role(s_.standby());
    return role != nullptr && role->state == SiteState::kStandby &&
           role->progress.exempt_count == 0 && s_.complete_time(s_.standby(), *role) > since;
  });
}

// Promise 1.
void Story::await_convergence() {
  await_complete();
  for (const auto& application : applications_) {
    for (const std::string& name : application->steady_queues()) {
      s_.await(fmt::format("promise 1: equal numbers of messages in {}", name), [&] {
        const auto original = s_.stats(*s_.primary, name);
        const auto copy = s_.stats(s_.standby(), name);
        if (!original || !copy) return !original && !copy;
        return original->messages_persistent == copy->messages_persistent;
      });
      const auto copy = s_.stats(s_.standby(), name);
      s_.note(copy && copy->messages_paged_out > 0 ? "paged copy converged" : "copy converged");
    }
  }
}

Story::Depths Story::depths(const Site& site) {
  Depths result;
  s_.await(site.name + " to heal", [&] { return s_.is_healthy(site); });
  s_.view(site)->for_each_queue([&](const auto& record) {
    if (const auto stats = s_.stats(site, record->name))
      result[record->name] = stats->messages_ready;
  });
  return result;
}

void Story::expect_nothing_removed(const Site& site, const Depths& before, const char* promise) {
  const Depths after = depths(site);
  for (const auto& [name, count] : before) {
    if (after.contains(name) && after.at(name) >= count) continue;
    throw Stuck{fmt::format("{}: {} at {} has lost some of its {} messages", promise, name,
                            site.name, count)};
  }
}

bool Story::publish_expiring() {
  Amqp091Client client(s_.endpoint(s_.pick(s_.primary->nodes)));
  return client.publish(kDirectExchange, kExpiringQueue, "unjudged", {});
}

// --- planned switches ---

void Story::request_switch() {
  s_.operate(s_.standby(), [this](const View& view) {
    return actions::request_switch(view, "/", s_.between(1, UINT32_MAX));
  });
}

void Story::interrupt_switch() {
  constexpr std::array kSteps{SiteState::kDraining, SiteState::kDemoted, SiteState::kPromoting};
  const SiteState step = s_.pick(kSteps);
  const auto has_come = [this, step] {
    return s_.is_in_state(s_.sites[0], step) || s_.is_in_state(s_.sites[1], step);
  };
  if (!s_.fibers.wait(has_come, 4000)) return;
  if (step != SiteState::kPromoting) s_.pause(0, 150);
  s_.note(fmt::format("switch interrupted while {}", name_of(step)));
  cause_site_fault(s_);
}

void Story::switch_sites() {
  run_traffic(300, 3000);
  Site& target = s_.standby();
  const auto has_switched = [&] { return s_.is_in_state(target, SiteState::kPrimary); };
  request_switch();
  if (s_.chance(0.7)) interrupt_switch();
  if (!s_.fibers.wait(has_switched, 4000)) s_.has_faults = false;
  s_.await("a planned switch", [&] {
    const RolePtr role = s_.role(target);
    if (role != nullptr && role->state == SiteState::kStandby && role->switch_id == 0) {
      request_switch();
    }
    return has_switched();
  });
  s_.primary = &target;
  s_.note("planned switch", target.name);
  s_.await("the direction to reverse",
           [this] { return s_.is_in_state(s_.standby(), SiteState::kStandby); });
  if (s_.chance(0.7)) return;
  calm_down();
  await_convergence();
  verify(target);
}

// --- forced promotions ---

void Story::force_promotion(Site& site) {
  site.has_clients = false;
  s_.may_both_serve = true;
  Promotion promotion{site.branch, 0, {}};
  std::set<std::uint64_t> histories;
  const bool is_superseded = s_.is_in_state(site, SiteState::kSuperseded);
  const auto force = [&](const View& view) {
    const SiteRole& role = *view.vhost("/")->role;
    if (role.state == SiteState::kStandby) {
      promotion.complete = s_.complete_time(site, role);
      promotion.exempt = role.progress.exempt;
    }
    return actions::force_promotion(view, "/", *histories.insert(s_.between(1, UINT32_MAX)).first);
  };
  s_.await("a forced promotion", [&] {
    if (s_.is_in_state(site, SiteState::kPrimary)) return true;
    if (!s_.is_in_state(site, SiteState::kPromoting)) s_.operate(site, force);
    return false;
  });
  // A planned switch may have come first. A superseded site continues its own branch.
  if (histories.contains(s_.role(site)->history) && !is_superseded) {
    s_.note("forced promotion", fmt::format("{}, complete {}", site.name, promotion.complete));
    if (!promotion.exempt.empty()) s_.note("promoted with exempt queues");
    for (const auto& application : applications_) application->fork(promotion);
    site.branch = branches_++;
  }
  site.has_clients = true;
  s_.primary = &site;
}

void Story::survive_disaster() {
  Site& former = *s_.primary;
  Site& heir = s_.standby();
  const auto has_copy = [&] {
    const RolePtr role = s_.role(heir);
    return role != nullptr && role->progress.complete_ms != 0;
  };
  if (!s_.fibers.wait(has_copy, 3000)) s_.has_faults = false;
  s_.await("a first complete copy", has_copy);
  run_traffic(500, 7000);
  if (former.nodes.size() == 3 && s_.chance(0.06)) {
    exempt_lost_queues();
  } else if (s_.chance(0.15)) {
    request_switch();
    s_.pause(0, 1200);
  }
  const std::uint64_t disaster = s_.between(0, 4);
  s_.note("disaster", std::to_string(disaster));
  if (disaster < 3 || former.is_down) s_.lose_site(former);
  if (disaster == 3) s_.set_link_cut(true);
  if (s_.chance(0.5)) s_.pause(0, 1500);
  s_.has_faults = false;
  force_promotion(heir);
  if (s_.chance(0.4)) run_traffic(200, 2500);
  calm_down();
  verify(heir);
  if (disaster == 3) s_.set_link_cut(false);
  s_.restore_site(former);
  if (heir.branch != former.branch && s_.chance(0.6)) rejoin(former);
}

// One node stays down, and with it the queues that have no other replica.
void Story::exempt_lost_queues() {
  calm_down();
  const std::optional<MasterId> master = s_.master(*s_.primary, kExpiringQueue);
  s_.cluster.crash(std::get<2>(master.value()));
  ++s_.primary->faults;
  s_.primary->is_down = true;
  s_.await("the queues of a lost node to be exempt", [this] {
    const RolePtr role = s_.role(s_.standby());
    return role != nullptr && std::ranges::count(role->progress.exempt, kExpiringQueue) != 0;
  });
  s_.has_traffic = true;
  s_.pause(500, 3000);
  --s_.primary->faults;
}

// The former primary is superseded. Its data is then either read, or replaced and switched back to.
void Story::rejoin(Site& former) {
  Site& heir = s_.other(former);
  run_traffic(0, 1500);
  calm_down();
  s_.await("the former primary to be superseded",
           [&] { return s_.is_in_state(former, SiteState::kSuperseded); });
  s_.may_both_serve = false;
  if (s_.chance(0.5)) {
    s_.pause(500, 1500);
    force_promotion(former);
    s_.await("the other site to be superseded",
             [&] { return s_.is_in_state(heir, SiteState::kSuperseded); });
    verify(former);
    return s_.note("superseded site kept its data");
  }
  const auto resume = [](const View& view) { return actions::resume_standby(view, "/", true); };
  s_.await("resume_standby", [&] { return s_.operate(former, resume); });
  former.branch = heir.branch;
  run_traffic(0, 1500);
  s_.has_faults = false;
  await_complete();
  switch_sites();
  calm_down();
  verify(former);
  s_.note("superseded site replaced");
}

// --- a primary that has lost its data ---

void Story::survive_data_loss() {
  Site& former = *s_.primary;
  Site& heir = s_.standby();
  calm_down();
  await_complete();
  const DiskImages images = s_.chance(0.6) ? take_images(s_, former) : DiskImages();
  const std::uint64_t archived = depths(former).at(kArchiveQueue);
  run_traffic(500, 3000);
  s_.has_faults = false;
  s_.await("a message that the images lack", [&] {
    const auto stats = s_.stats(heir, kArchiveQueue);
    return stats && stats->messages_ready > archived;
  });
  calm_down();
  s_.set_link_cut(true);
  if (!publish_expiring()) throw Stuck{"promise 2: a publish needs the standby"};
  s_.set_link_cut(false);
  await_complete();

  former.has_clients = false;
  s_.lose_site(former);
  s_.fibers.pass(500);
  const Depths before = depths(heir);
  s_.fibers.pass(kExpiringTtl);
  expect_nothing_removed(heir, before, "promise 6");
  if (before.at(kExpiringQueue) > 0) s_.note("standby kept an expired message");

  for (const std::uint32_t node : former.nodes) {
    s_.cluster.erase_disk(node);
    if (images.empty()) continue;
    for (const auto& [path, content] : images.at(node))
      s_.cluster.host(node).drive().damage(path, content);
  }
  s_.may_halt = true;
  s_.set_link_cut(true);
  s_.restore_site(former);
  calm_down();
  // The restored queue gives the lost messages' numbers to new ones.
  if (!images.empty() && s_.chance(0.5)) {
    Amqp091Client client(s_.endpoint(former.nodes[0]));
    for (auto left = before.at(kArchiveQueue); left > 0; --left) {
      client.publish(kDirectExchange, kArchiveQueue, "after the restore", {});
    }
  }
  s_.set_link_cut(false);
  // An emptied site that used to connect no longer does, so the standby hears nothing.
  if (!images.empty() || &heir == &s_.sites[1]) {
    s_.await("the standby to halt", [&] {
      const RolePtr role = s_.role(heir);
      return role != nullptr && !role->halt.empty();
    });
    s_.note(images.empty() ? "halted by an emptied primary" : "halted by a restored primary");
  }
  s_.pause(500, 2000);
  expect_nothing_removed(heir, before, "never erase the better copy");
  force_promotion(heir);
  verify(heir);
}

}  // namespace ringtail::sim::product::paired
