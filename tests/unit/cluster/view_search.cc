#include "tests/unit/cluster/view_search.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <iterator>
#include <sstream>
#include <unordered_set>
#include <utility>

#include "broker/runtime/check.h"
#include "cluster/metadata/commands_codec.h"
#include "cluster/metadata/views/queue_view.h"
#include "cluster/metadata/views/view_invariants.h"

namespace ringtail::cluster::metadata::view_search {

namespace {

// --- guarantees ---

const Messages& master_messages(const World& world) {
  return world.disk(world.metadata->queues.front()->home).log;
}

bool hides_loss(const World& world) {
  Messages missing = without(world.confirmed, master_messages(world));
  for (const ReportedLoss& reported : world.losses) missing = without(missing, reported.covered);
  if (world.view() == nullptr || !world.disk_failed) return !missing.empty();
  // MR17. What a reverted disk has lost shows only when a replica that has it returns.
  for (const FormerReplica& replica : world.view()->former) {
    if (replica.comparison.pending()) missing = without(missing, world.disk(replica.node).log);
  }
  return !missing.empty();
}

// Decision 0068.
bool reports_needless_loss(const World& world) {
  if (world.may_report_needlessly || world.losses.empty() || !world.losses.back().evidence)
    return false;
  return includes(master_messages(world), *world.losses.back().evidence);
}

bool shows_last_loss(const World& world) {
  const LossRecord& shown = world.view()->loss;
  const LossRecord::Loss last =
      world.losses.empty() ? LossRecord::Loss{} : world.losses.back().loss;
  return last == LossRecord::Loss{shown.epoch(), shown.acknowledged()};
}

// Null: every guarantee holds.
const char* violation_in(const World& world) {
  if (world.violation != nullptr || world.metadata->queues.empty()) return world.violation;
  const QueueView* const view = world.view();
  if ((view == nullptr || world.serves()) && hides_loss(world)) {
    return "the master lacks a confirmed message, and no loss is reported";
  }
  if (view == nullptr || !view->rule.direct) return nullptr;
  if (!world.disk_failed && view->needs_promotion()) {
    return "too few electors are left although no disk has failed";
  }
  if (!shows_last_loss(world)) return "the view does not show the last loss that stands";
  if (world.serves() && reports_needless_loss(world)) {
    return "a loss is reported although the master has the messages";
  }
  return nullptr;
}

// --- recognising a state ---

// Replaces the numbers above 1 by their ranks. The rules only compare epochs and revisions.
void rank(std::vector<std::uint64_t*> numbers) {
  std::sort(numbers.begin(), numbers.end(), [](const auto* a, const auto* b) { return *a < *b; });
  std::uint64_t previous = 1;
  std::uint64_t next = 1;
  for (std::uint64_t* const number : numbers) {
    if (*number <= 1) continue;
    if (std::exchange(previous, *number) != *number) ++next;
    *number = next;
  }
}

// Removes what depends only on the number of events so far, and what no later rule reads.
QueueView normalised(QueueView view) {
  LossRecord::Loss last{view.loss.epoch(), view.loss.acknowledged()};
  LossRecord::Loss earlier = view.loss.earlier();
  LossRecord::Promotion promotion = view.loss.promotion();
  view.marked = 0;
  if (view.delivered_below != UINT64_MAX) view.delivered_below = 0;
  view.elected_epoch = view.elected_epoch == view.epoch ? 1 : 0;
  view.started_epoch = view.started_epoch == view.epoch ? 1 : 0;
  rank({&view.epoch, &last.epoch, &earlier.epoch});
  // The next revision is above all others in any case. Only a promotion looks at the present one.
  if (view.revision != promotion.revision) view.revision = 0;
  std::vector<std::uint64_t*> revisions = {&view.revision, &promotion.revision, &promotion.joined};
  for (QueueMember& member : view.members) {
    member.life = 0;
    revisions.push_back(&member.joined);
  }
  std::array<MasterComparison::Stored, 3> comparisons;
  for (std::size_t at = 0; at < view.former.size(); ++at) {
    FormerReplica& replica = view.former[at];
    replica.length = 0;
    comparisons.at(at) = replica.comparison.stored();
    if (!replica.comparison.pending()) comparisons[at].unchecked_since = 0;
    revisions.insert(revisions.end(),
                     {&replica.joined, &replica.left, &comparisons[at].unchecked_since});
  }
  rank(std::move(revisions));
  for (std::size_t at = 0; at < view.former.size(); ++at) {
    view.former[at].comparison = MasterComparison(comparisons[at]);
  }
  view.loss = LossRecord(last, earlier, promotion);
  return view;
}

std::size_t fingerprint(const World& world) {
  QueueRecord queue;
  queue.view = std::make_shared<QueueView>(normalised(*world.view()));
  std::string text = encode_alone(queue);
  const auto add = [&text](const std::string& part) { text.append(part).push_back('|'); };
  for (const SavedNode& node : world.metadata->nodes) {
    add(node.record->name + (node.record->up ? "+" : node.record->stopped != 0 ? "-" : "!"));
  }
  for (const auto& policy : world.metadata->policies) {
    for (const auto& setting : policy->definition) add(setting.first);
  }
  for (const Disk& disk : world.disks) add(disk.joined == 0 ? "-" : disk.log);
  for (const ReportedLoss& reported : world.losses) {
    add(reported.covered);
    add(reported.evidence.value_or("-"));
  }
  add(world.confirmed);
  add(world.may_report_needlessly ? "needless" : "");
  add(world.on_one_replica);
  add(world.unwritten);
  add(world.disk_failed ? "failed" : "");
  add(world.started_epoch == world.view()->epoch ? "started" : "");
  return std::hash<std::string>()(text);
}

// --- the search ---

// A breadth-first search by the number of external events, so a failure has as few as possible.
class Search {
 public:
  // A broken invariant is to fail with its events, instead of aborting.
  explicit Search(const World& first)
      : first_(first), debug_checks_(std::exchange(runtime::debug_checks_enabled, false)) {}
  ~Search() { runtime::debug_checks_enabled = debug_checks_; }

  SearchResult run(const std::string& opening, unsigned depth) {
    std::optional<Visit> start = play(opening);
    if (!start) return {0, failure_};
    std::deque<Visit> layer = {*std::move(start)};
    recover(layer);
    for (unsigned external = 1; external <= depth; ++external) {
      std::deque<Visit> next;
      for (; !layer.empty(); layer.pop_front()) {
        std::deque<Visit> found;
        expand(layer.front(), true, found);
        recover(found);
        if (external < depth) std::move(found.begin(), found.end(), std::back_inserter(next));
      }
      layer = std::move(next);
    }
    return {seen_.size(), failure_};
  }

 private:
  struct Visit {
    World world;
    std::vector<const Event*> path = {};
  };

  std::optional<Visit> play(const std::string& opening) {
    std::optional<Visit> visit = Visit{first_};
    std::istringstream names(opening);
    for (std::string name; visit && names >> name;) {
      const auto event = std::find_if(all_events().begin(), all_events().end(),
                                      [&name](const Event& one) { return one.name == name; });
      std::optional<Visit> next =
          event == all_events().end() ? std::nullopt : follow(*visit, *event);
      if (!next && failure_.empty()) fail("the opening cannot continue with " + name, *visit);
      visit = std::move(next);
    }
    return visit;
  }

  // Adds every new state that follows from these without an external event.
  void recover(std::deque<Visit>& visits) {
    for (std::size_t at = 0; at < visits.size(); ++at) expand(visits[at], false, visits);
  }

  void expand(const Visit& from, bool external, std::deque<Visit>& into) {
    for (const Event& event : all_events()) {
      if (event.external != external || !failure_.empty()) continue;
      std::optional<Visit> next = follow(from, event);
      if (next && seen_.insert(fingerprint(next->world)).second) into.push_back(*std::move(next));
    }
  }

  // None: the event cannot happen, causes a failure, or leaves no view.
  std::optional<Visit> follow(const Visit& from, const Event& event) {
    const std::uint64_t broken = broken_view_invariants();
    std::optional<World> world = after(from.world, event, store_);
    if (!world) return std::nullopt;
    Visit next{*std::move(world), from.path};
    next.path.push_back(&event);
    const char* const violation = broken_view_invariants() == broken
                                      ? violation_in(next.world)
                                      : "check_transition has failed";
    if (violation != nullptr) fail(violation, next);
    if (violation != nullptr || next.world.view() == nullptr) return std::nullopt;
    return next;
  }

  void fail(const std::string& violation, const Visit& visit) {
    failure_ = violation;
    World world = first_;
    for (const Event* const event : visit.path) {
      world = *after(world, *event, store_);
      failure_ +=
          fmt::format("\n{:18} confirmed [{}] disks [{}|{}|{}] {}", event->name, world.confirmed,
                      world.disks[0].log, world.disks[1].log, world.disks[2].log,
                      world.view() == nullptr ? "no view" : view_text(*world.view()));
    }
  }

  const World& first_;
  const bool debug_checks_;
  Store store_;
  std::unordered_set<std::size_t> seen_;
  std::string failure_;
};

}  // namespace

SearchResult search(const World& first, const std::string& opening, unsigned depth) {
  return Search(first).run(opening, depth);
}

}  // namespace ringtail::cluster::metadata::view_search
