#include "broker/standby/replicator.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/runtime/feature_level.h"
#include "cluster/metadata/vhosts/site_role_codec.h"

namespace ringtail::broker::standby {

using cluster::metadata::StandbyProgress;

namespace {

constexpr std::uint64_t kTickMs = 250;
constexpr std::uint64_t kHurriedTickMs = 10;
// A tick reads every queue, and all definitions if one has changed, so large vhosts tick less
// often.
constexpr std::uint64_t kQueuesPerTickMs = 8;
constexpr std::uint64_t kDefinitionsPerTickMs = 100;
// Each report is an entry of the site's Raft log.
constexpr std::uint64_t kStandbyReportMs = 450;
constexpr std::uint64_t kPrimaryReportMs = 5000;
constexpr std::uint64_t kDefineRetryMs = 2000;

void set_exempt(StandbyProgress& progress, const std::set<std::string>& names) {
  progress.exempt_count = names.size();
  progress.exempt.assign(names.begin(), names.end());
  progress.exempt.resize(std::min(names.size(), cluster::metadata::kExemptNamesMax));
}

std::set<std::uint64_t> queues_lacking_at(const wire::Contents& source,
                                          const wire::Contents& target) {
  std::set<std::uint64_t> lineages;
  for (const wire::CoveredQueue& one : source.queues()) lineages.insert(one.lineage());
  std::set<std::uint64_t> qids;
  for (const wire::CoveredQueue& one : target.queues()) {
    if (!lineages.contains(one.lineage())) qids.insert(one.qid());
  }
  return qids;
}

// Those of `gone` that have the name of one of the source's queues.
std::set<std::uint64_t> queues_in_the_way(const wire::Contents& source,
                                          const wire::Contents& target,
                                          const std::set<std::uint64_t>& gone) {
  std::set<std::string_view> names;
  for (const wire::CoveredQueue& one : source.queues()) names.insert(one.name());
  std::set<std::uint64_t> qids;
  for (const wire::CoveredQueue& one : target.queues()) {
    if (gone.contains(one.qid()) && names.contains(one.name())) qids.insert(one.qid());
  }
  return qids;
}

}  // namespace

Replicator::Replicator(runtime::Env& env, Site& local, Site& remote,
                       std::function<void(const std::string&)> failed)
    : env_(env),
      sites_{&local, &remote},
      failed_(std::move(failed)),
      timer_(env.timers().make([this] { tick(); })) {
  timer_->start(0);
}

void Replicator::ask(Side side, wire::Request request, Site::Done next) {
  sites_.at(static_cast<std::size_t>(side))
      ->ask(std::move(request), lifeline_.guard(std::move(next)));
}

// --- ticks --------------------------------------------------------------------------------------

void Replicator::tick() {
  is_ticking_ = true;
  tick_began_ms_ = env_.clock().monotonic_ms();
  if (following_ && following_->copier->is_idle()) {
    following_->copier->seal();
    following_->round_begins = true;
  }
  undescribed_ = 2;
  for (const Side side : {Side::kLocal, Side::kRemote}) {
    describe(side, [this] {
      if (--undescribed_ == 0) decide();
    });
  }
}

void Replicator::end_tick(bool hurry) {
  is_ticking_ = false;
  const wire::Contents& contents = known(Side::kLocal).contents;
  const std::uint64_t interval_ms =
      std::max({kTickMs, static_cast<std::uint64_t>(contents.queues_size()) / kQueuesPerTickMs,
                contents.definition_count() / kDefinitionsPerTickMs});
  const std::uint64_t taken_ms = env_.clock().monotonic_ms() - tick_began_ms_;
  timer_->start(hurry ? kHurriedTickMs
                      : std::max(interval_ms - std::min(interval_ms, taken_ms), kHurriedTickMs));
}

// A site that cannot describe itself may be one node that is cut off, so the link is made anew.
void Replicator::describe(Side side, Next next) {
  const Known& last = known(side);
  const bool feeds = !last.role || last.role->feeds();
  wire::Request request;
  request.mutable_describe()->set_with_definitions(feeds);
  if (!feeds || last.contents.has_definitions()) {
    request.mutable_describe()->set_known_digest(last.description.digest());
  }
  ask(side, std::move(request), [this, side, next = std::move(next)](wire::Reply& reply) {
    if (!reply.error().empty()) {
      return failed_(side == Side::kLocal ? "at this site, " + reply.error() : reply.error());
    }
    Known& site = known(side);
    site.description = std::move(*reply.mutable_description());
    if (site.description.has_contents()) {
      site.contents = std::move(*site.description.mutable_contents());
    }
    site.role.reset();
    if (site.description.has_role()) site.role = cluster::metadata::decode(site.description.role());
    next();
  });
}

void Replicator::decide() {
  const Known& local = known(Side::kLocal);
  const Known& remote = known(Side::kRemote);
  if (!local.role) return failed_("the pairing has ended");
  if (remote.description.feature_level() < runtime::kDeliverySafetyLevel) {
    return wait(fmt::format("the other cluster has feature level {}, and needs {}",
                            remote.description.feature_level(), runtime::kDeliverySafetyLevel));
  }
  const PairingStep step = next_pairing_step(
      {*local.role, remote.role ? &*remote.role : nullptr, local.description.cluster_name(),
       remote.description.cluster_name(), env_.rng().next()});
  if (!step.source) following_.reset();
  if (step.change) return change_role(*step.change);
  if (step.erase) return erase(*step.erase);
  if (!step.source) return wait(step.error);
  const Known& source = known(*step.source);
  const Known& target = known(other(*step.source));
  if (source.description.feature_level() > target.description.feature_level()) {
    following_.reset();
    return wait(fmt::format("the primary has feature level {}, and the standby only {}",
                            source.description.feature_level(),
                            target.description.feature_level()));
  }
  if (!source.contents.has_definitions()) return end_tick(true);
  if (following_ && following_->source == *step.source &&
      following_->generation == std::pair(source.role->generation, source.role->history)) {
    return follow();
  }
  begin_following(*step.source);
  end_tick(true);
}

void Replicator::wait(const std::string& error) {
  for (const Side side : {Side::kLocal, Side::kRemote}) {
    const std::optional<SiteRole>& role = known(side).role;
    if (!role || role->pair != known(Side::kLocal).role->pair) continue;
    StandbyProgress progress = role->progress;
    // The role itself says why a site has stopped.
    const bool knows_why = !role->halt.empty() || role->state == SiteState::kSuperseded;
    progress.error = knows_why ? "" : error;
    report(side, progress);
  }
  end_tick(error.empty());
}

// --- following ----------------------------------------------------------------------------------

void Replicator::begin_following(Side source) {
  const SiteRole& role = *known(source).role;
  following_.emplace(Following{.source = source,
                               .generation = {role.generation, role.history},
                               .progress = known(other(source)).role->progress});
  following_->copier = std::make_unique<Copier>(
      env_, *sites_.at(static_cast<std::size_t>(source)),
      *sites_.at(static_cast<std::size_t>(other(source))), role.generation,
      [this](RoundResult result) {
        Following& now = *following_;
        now.ended = std::exchange(now.running, std::nullopt);
        now.ended->result = std::move(result);
        const bool is_switching = now.ended->facts.began_in != SiteState::kPrimary;
        if (is_switching && !is_ticking_) timer_->start(0);
      },
      [this] { note_stored_page(); });
}

// It does not wait for a tick, whose replies queue behind the pages on a slow link.
void Replicator::note_stored_page() {
  Following& now = *following_;
  now.active_ms = env_.clock().monotonic_ms();
  ++now.stored_pages;
  if (!known(Side::kLocal).role || !known(Side::kRemote).role) return;
  if (known(now.source).role->state == SiteState::kPrimary) return;
  now.progress.switch_steps = now.stored_pages;
  StandbyProgress progress = now.progress;
  progress.checkpoint = 0;  // only a tick raises it, at the source first
  for (const Side side : {Side::kLocal, Side::kRemote}) report(side, progress);
}

void Replicator::follow() {
  Following& now = *following_;
  const Known& source = known(now.source);
  const Known& target = known(other(now.source));
  // A round that ends during this tick is acted on in the next, which begins the next round.
  const bool round_begins = std::exchange(now.round_begins, false);
  std::optional<Round> ended = round_begins ? std::exchange(now.ended, std::nullopt) : std::nullopt;
  if (round_begins) {
    const std::optional<Round>& last = ended ? ended : now.previous;
    const SiteState state = source.role->state;
    const bool stays = last && last->facts.began_in == state;
    if (!stays) now.active_ms = tick_began_ms_;
    now.running = Round{source.description.clock_ms(),
                        {state, stays},
                        queues_lacking_at(source.contents, target.contents)};
  }
  if (now.copier->is_over_budget()) return failed_("too many removals have been waiting");

  const std::vector<Divergence> diverged = now.copier->divergences();
  if (stop_if_restored(diverged)) return;
  seemed_restored_ = false;
  if (std::exchange(now.checkpoint_digest, source.description.digest()) ==
      source.description.digest()) {
    return act_on(std::move(ended), diverged);
  }
  now.progress.checkpoint = std::max(now.progress.checkpoint, source.role->progress.checkpoint) + 1;
  report(now.source, now.progress, [this, ended, diverged] {
    report(other(following_->source), following_->progress,
           [this, ended, diverged] { act_on(ended, diverged); });
  });
}

// SB7
bool Replicator::stop_if_restored(const std::vector<Divergence>& diverged) {
  Following& now = *following_;
  RoleChange halt{other(now.source), *known(other(now.source)).role};
  const bool is_behind =
      known(now.source).role->progress.checkpoint < halt.role.progress.checkpoint;
  const auto queue = std::ranges::find(diverged, true, &Divergence::at_source);
  if (halt.role.replaces || (!is_behind && queue == diverged.end())) return false;
  halt.role.halt = is_behind
                       ? "the primary's definitions have gone back to an earlier state"
                       : fmt::format("queue '{}' at the primary lacks what the standby has: {}",
                                     queue->name, queue->reason);
  // Another replicator may have set a checkpoint between the two descriptions, so it looks again.
  const bool is_certain = !is_behind || seemed_restored_;
  seemed_restored_ = !is_certain;
  following_.reset();
  is_certain ? change_role(halt) : end_tick(true);
  return true;
}

void Replicator::act_on(std::optional<Round> ended, const std::vector<Divergence>& diverged) {
  Following& now = *following_;
  const Side target = other(now.source);
  const bool is_clean = ended && ended->result.is_clean;
  std::set<std::uint64_t> doomed;
  if (ended) {
    doomed = is_clean ? ended->gone
                      : queues_in_the_way(known(now.source).contents, known(target).contents,
                                          ended->gone);
  }
  // A copy that is replaced is incomplete until it has caught up. The standby records that first.
  std::set<std::string> exempt(now.progress.exempt.begin(), now.progress.exempt.end());
  const std::size_t known_exempt = exempt.size();
  for (const Divergence& one : diverged) {
    doomed.insert(one.target_qid);
    exempt.insert(one.name);
  }
  auto rest = [this, doomed, is_clean, ended = std::move(ended)] {
    define(doomed, is_clean, [this, ended] { copy(ended); });
  };
  if (exempt.size() == known_exempt) return rest();
  set_exempt(now.progress, exempt);
  report(target, now.progress, std::move(rest));
}

void Replicator::define(const std::set<std::uint64_t>& delete_queues, bool prune, Next next) {
  Following& now = *following_;
  const Side side = other(now.source);
  const std::pair digests(known(now.source).description.digest(), known(side).description.digest());
  const bool retries =
      !now.define_error.empty() && env_.clock().monotonic_ms() >= now.define_retry_ms;
  if (delete_queues.empty() && !retries && digests == (prune ? now.pruned : now.defined)) {
    return next();
  }
  now.defined = digests;
  if (prune) now.pruned = digests;
  wire::Request request;
  wire::Define& change = *request.mutable_define();
  change.set_revision(known(side).role->revision);
  if (std::exchange(now.sent_digest, digests.first) != digests.first) {
    change.set_definitions(known(now.source).contents.definitions());
  }
  change.set_prune(prune);
  change.mutable_delete_queues()->Add(delete_queues.begin(), delete_queues.end());
  ask(side, std::move(request), [this, side, next = std::move(next)](wire::Reply& reply) {
    Following& state = *following_;
    state.define_error = reply.error();
    state.define_retry_ms = env_.clock().monotonic_ms() + kDefineRetryMs;
    state.not_copied.assign(reply.not_covered().begin(), reply.not_covered().end());
    if (!reply.error().empty()) {
      state.sent_digest = 0;
      state.pruned = {};
    }
    const std::uint64_t revision = known(side).role->revision;
    describe(side, [this, side, revision, next] {
      if (known(side).role && known(side).role->revision == revision) return next();
      following_.reset();
      end_tick(true);
    });
  });
}

void Replicator::copy(std::optional<Round> ended) {
  Following& now = *following_;
  const Side side = other(now.source);
  const SiteRole& source = *known(now.source).role;
  const SiteRole& target = *known(side).role;
  if (ended) take_round(*ended);
  if (source.state != SiteState::kPrimary) now.progress.switch_steps = now.stored_pages;
  const std::string& alarm = known(side).description.alarm();
  now.copier->set_queues(known(now.source).contents, known(side).contents);
  now.copier->tick({.asked_ms = tick_began_ms_,
                    .may_exempt = source.state == SiteState::kPrimary,
                    .is_final = source.state == SiteState::kDemoted,
                    .may_fetch = alarm.empty()});
  std::string error =
      now.define_error.empty() ? now.copier->trouble(tick_began_ms_) : now.define_error;
  if (!alarm.empty()) error = "the standby has stopped fetching, because it is " + alarm;
  report_progress(std::move(error));

  const std::optional<RoundFacts> facts = ended ? std::optional(ended->facts) : std::nullopt;
  if (const auto step = next_switch_step(now.source, source, target, facts)) {
    return change_role(*step);
  }
  if (target.replaces && facts && facts->is_complete) {
    RoleChange done{side, target};
    done.role.replaces = false;
    return change_role(done);
  }
  end_tick(source.state != SiteState::kPrimary && now.copier->is_idle());
}

// SB3. The removals of a clean round are all those from before the previous round began.
void Replicator::take_round(Round& round) {
  Following& now = *following_;
  if (round.result.is_clean && now.previous && now.define_error.empty()) {
    std::set<std::string> exempt = round.result.exempt;
    exempt.insert(now.previous->result.exempt.begin(), now.previous->result.exempt.end());
    for (const Divergence& one : now.copier->divergences()) exempt.insert(one.name);
    now.progress.complete_ms = now.previous->began_ms;
    set_exempt(now.progress, exempt);
    round.facts.is_complete = exempt.empty();
  }
  round.facts.is_quiet = round.result.is_quiet;
  round.facts.idle_ms = tick_began_ms_ - std::min(tick_began_ms_, now.active_ms);
  now.previous = round;
}

// --- roles and reports --------------------------------------------------------------------------

void Replicator::erase(Side side) {
  const Known& target = known(side);
  if (target.contents.queues().empty())
    return change_role(follow_after_erasing(side, *target.role));
  wire::Request request;
  request.mutable_define()->set_revision(target.role->revision);
  request.mutable_define()->set_only_deletes(true);
  for (const wire::CoveredQueue& one : target.contents.queues()) {
    request.mutable_define()->add_delete_queues(one.qid());
  }
  ask(side, std::move(request), [this](wire::Reply&) { end_tick(); });
}

void Replicator::change_role(const RoleChange& change) {
  wire::Request request;
  cluster::metadata::encode(change.role, *request.mutable_change_role()->mutable_role());
  request.mutable_change_role()->set_keeps_progress(change.keeps_progress);
  ask(change.side, std::move(request),
      [this](wire::Reply& reply) { end_tick(reply.error().empty()); });
}

void Replicator::report_progress(std::string error) {
  Following& now = *following_;
  const auto& uncovered = known(now.source).description.not_covered();
  now.progress.queues = now.copier->queues();
  now.progress.queues_behind = now.copier->queues_behind();
  now.progress.not_covered.assign(uncovered.begin(), uncovered.end());
  std::ranges::copy(now.not_copied, std::back_inserter(now.progress.not_covered));
  now.progress.error = std::move(error);
  for (const Side side : {Side::kLocal, Side::kRemote}) report(side, now.progress);
}

// With `next`, it reports at once, and the tick goes on only if that succeeds.
void Replicator::report(Side side, const StandbyProgress& progress, Next next) {
  Known& site = known(side);
  const std::uint64_t now_ms = env_.clock().monotonic_ms();
  const StandbyProgress& recorded = site.role->progress;
  const bool is_routine = site.role->feeds() && recorded.error == progress.error &&
                          (recorded.complete_ms != 0 || progress.complete_ms == 0);
  const bool is_due =
      !site.reported_ms ||
      now_ms >= *site.reported_ms + (is_routine ? kPrimaryReportMs : kStandbyReportMs);
  if (!next && (site.is_reporting || !is_due || progress == recorded)) return;
  site.reported_ms = now_ms;
  site.is_reporting = true;
  wire::Request request;
  request.mutable_report()->set_revision(site.role->revision);
  cluster::metadata::encode(progress, *request.mutable_report()->mutable_progress());
  ask(side, std::move(request), [this, side, next = std::move(next)](wire::Reply& reply) {
    known(side).is_reporting = false;
    if (!next) return;
    if (reply.error().empty()) return next();
    following_.reset();
    end_tick();
  });
}

}  // namespace ringtail::broker::standby
