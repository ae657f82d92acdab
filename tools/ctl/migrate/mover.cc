#include "tools/ctl/migrate/mover.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "tools/ctl/migrate/overrides.h"
#include "tools/ctl/migrate/shovels.h"
#include "tools/ctl/migrate/snapshot.h"
#include "tools/ctl/table.h"

namespace ringtail::ctl::migrate {

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

// More backlogs at once, or more new connections, move nothing faster and can overload the source.
constexpr std::size_t kBacklogsMax = 16;
constexpr std::size_t kStartsPerSurvey = 32;
// The source is slow to count busy queues, so during a backlog it is asked only this often.
constexpr std::size_t kSurveysPerCount = 10;
constexpr std::size_t kSurveysPerCountFollowing = 3;
constexpr std::size_t kSurveysPerBudget = 5;

bool removes_messages(const Json& queue) {
  // A queue with a dead-letter exchange is where messages with their own expiration are likely.
  return !queue_setting(queue, "message-ttl").is_null() ||
         !queue_setting(queue, "dead-letter-exchange").is_null();
}

// A shovel's counters end with it, and it can move more between its last listing and its removal.
bool counters_are_final(const QueueMove& queue, const QueueLedger& ledger) {
  if (!queue.counted) return false;
  if (queue.stopped) return true;
  // An exact shortfall is reported as a mismatch, so only a source that was seen empty proves it.
  if (ledger.moved() < ledger.source_before) return queue.is_done() && !queue.source_is_estimate;
  if (!queue.is_done()) return queue.stalled_for >= 2;
  return ledger.moved() == ledger.source_before || queue.stalled_for >= 1;
}

}  // namespace

void Mover::track(const Plan& plan, const Snapshot& snapshot) {
  for (const PlannedQueue& planned : plan.queues) {
    const auto [entry, added] = queues_.try_emplace(planned.name);
    QueueMove& queue = entry->second;
    queue.quorum = planned.quorum;
    queue.delivery_limited = planned.delivery_limited;
    if (added && snapshot.consumed.contains(planned.name)) {
      queue.was_held = true;
      queue.held = !settings_.compete;
    }
  }
  for (const auto& [name, ledger] : state_.ledgers) queues_.try_emplace(name);
  for (const Name& exchange : plan.delayed_exchanges) delayed_.try_emplace(exchange, 0);
  budget_ = snapshot.connections;
  destination_has_statistics_ = !flag_at(snapshot.destination.overview, "disable_stats");
  known_at_source_ = plan.listed_queues;
  new_queues_ = false;
  estimates_ = kSurveysPerCount;
}

Status Mover::adopt_shovels() {
  const auto stored = stored_shovels(brokers_.home, state_);
  RT_TRY(stored.status());
  for (const auto& [name, definition] : stored.value()) {
    QueueMove& queue = queues_.at(name);
    queue.has_shovel = true;
    queue.outdated = !equivalent(shovel_definition(name, settings_, endpoints_), definition);
  }
  // An earlier run may have been killed between removing a shovel and saving its counters.
  for (auto& [name, ledger] : state_.ledgers) {
    if (!ledger.closed && !stored.value().contains(name)) ledger.exact = false;
  }
  RT_TRY(survey_destination());
  for (const auto& [name, queue] : queues_) {
    if (queue.stopped) RT_TRY(stop_shovel(name));
  }
  return {};
}

Status Mover::survey_destination() {
  Status status = read_destination();
  if (status.ok()) return status;
  for (auto& [name, queue] : queues_) queue.at_destination.reset();
  return status;
}

Status Mover::read_shovels(bool surveying) {
  const auto shovels = shovel_rows(brokers_.home, state_);
  RT_TRY(shovels.status());
  closing_shovels_ = 0;
  for (auto& [name, queue] : queues_) {
    const auto row = shovels.value().find(name);
    if (row != shovels.value().end()) {
      if (!queue.has_shovel) ++closing_shovels_;
      observe_shovel(name, row->second, surveying);
      continue;
    }
    queue.in_flight = 0;
    queue.counted = false;
    // If someone has deleted it, it is defined again.
    if (surveying && queue.has_shovel && ++queue.unlisted_for >= kStalledSurveys) {
      queue.has_shovel = queue.stopped = false;
      state_.ledgers.at(name).exact = false;
    }
  }
  return {};
}

// The shovels come first, so that every message counted as moved is in the queues' counts.
Status Mover::read_destination() {
  RT_TRY(read_shovels(true));
  const Result<Json> listing =
      brokers_.outbound
          ? describe_queues(brokers_.remote)
          : request(brokers_.home, "GET",
                    "queues?columns=vhost,name,node,arguments,policy,operator_policy,messages,"
                    "messages_ready,message_bytes_ready,consumers,effective_policy_definition,"
                    "message_stats.deliver_get");
  RT_TRY(listing.status());
  const auto rows = by_name(listing.value());
  for (auto& [name, queue] : queues_) {
    const auto row = rows.find(name);
    queue.destination_row = row == rows.end() ? Json() : *row->second;
    const Json& found = queue.destination_row;
    queue.at_destination = found.is_null() ? 0 : count_at(found, "messages");
    if (brokers_.outbound && !found.is_null()) {
      // RabbitMQ shows a new queue's policy only with its first statistics.
      if (!found.contains("effective_policy_definition")) {
        if (destination_has_statistics_) queue.at_destination.reset();
        queue.destination_row["effective_policy_definition"] = queue.source_policy;
      }
      queue.may_overflow = has_length_limit(found) && !rejects_when_full(found);
    }
    const auto ledger = state_.ledgers.find(name);
    if (ledger != state_.ledgers.end() &&
        (removes_messages(found) || count_at(found, "consumers") > 0 ||
         count_at(field(found, "message_stats"), "deliver_get") > 0)) {
      ledger->second.destination_drains = true;
    }
  }
  return {};
}

void Mover::observe_shovel(const Name& name, const Json& row, bool surveying) {
  QueueMove& queue = queues_.at(name);
  QueueLedger& ledger = state_.ledgers.at(name);
  const std::uint64_t before = ledger.moved();
  ledger.observe(row);
  if (queue.at_source) *queue.at_source -= std::min(*queue.at_source, ledger.moved() - before);
  if (ledger.moved() != before) queue.source_is_estimate = true;
  queue.in_flight = count_at(row, "pending").value_or(0);
  queue.instance = text_at(row, "instance");
  // A shovel whose node has failed is listed without an instance.
  queue.counted = !queue.instance.empty() && queue.instance != queue.removed_instance;
  if (!queue.has_shovel || (!queue.instance.empty() && !queue.counted)) return;
  queue.unlisted_for = 0;
  if (surveying) {
    ++queue.shovel_age;
    ++queue.stalled_for;
  }
  if (ledger.moved() != before) queue.stalled_for = 0;
  const std::string state = text_at(row, "state");
  queue.blocked = text_at(row, "blocked_status") == "blocked";
  queue.running = state == "running" && !queue.blocked;
  queue.stopped =
      state == "terminated" && text_at(row, "reason").starts_with("stopped at a message: ");
  queue.shovel_ran = queue.shovel_ran || queue.running;
  queue.shovel_problem = cell_text(field(row, "reason"));
  if (!queue.shovel_problem.empty()) return;
  if (state == "paused") queue.shovel_problem = "its shovel is paused";
  if (queue.blocked && queue.stalled_for >= 2) {
    queue.shovel_problem = "the destination blocks publishers";
  }
}

std::size_t Mover::moving_backlogs() const {
  std::size_t count = 0;
  for (const auto& [name, ledger] : state_.ledgers) {
    const QueueMove& queue = queues_.at(name);
    if (queue.uses_connection() && queue.at_source > 0 && queue.stalled_for < kStalledSurveys &&
        ledger.moved() < ledger.source_before) {
      ++count;
    }
  }
  return count;
}

Status Mover::survey_source() {
  Status status = read_source();
  if (status.ok()) return status;
  for (auto& [name, queue] : queues_) queue.at_source.reset();
  return status;
}

Status Mover::read_source() {
  RT_TRY(release_held_queues());
  const std::size_t interval = settings_.follow ? kSurveysPerCountFollowing : kSurveysPerCount;
  if (!brokers_.outbound && moving_backlogs() > 0 && ++estimates_ < interval) return {};
  estimates_ = 0;
  // Before the queues, so that a message that falls due in between is seen in one of them.
  if (!delayed_.empty()) {
    const Result<Json> exchanges = delaying_exchanges(brokers_.source());
    RT_TRY(exchanges.status());
    const auto rows = by_name(exchanges.value());
    for (auto& [name, count] : delayed_) {
      const auto row = rows.find(name);
      count = row == rows.end() ? 0 : count_at(*row->second, "messages_delayed").value_or(0);
    }
  }
  const Result<Json> listing =
      brokers_.outbound ? describe_queues(brokers_.home) : count_queues(brokers_.remote);
  RT_TRY(listing.status());
  const auto rows = by_name(listing.value());
  new_queues_ = std::any_of(rows.begin(), rows.end(), [&](const auto& row) {
    return !known_at_source_.contains(row.first) && settings_.selects_vhost(row.first.vhost) &&
           !flag_at(*row.second, "exclusive") && !flag_at(*row.second, "auto_delete");
  });
  Json declared;
  std::map<Name, const Json*> existing;
  for (auto& [name, queue] : queues_) {
    queue.source_is_estimate = false;
    if (const auto row = rows.find(name); row != rows.end()) {
      queue.at_source = count_at(*row->second, "messages");
      queue.unacknowledged = count_at(*row->second, "messages_unacknowledged").value_or(0);
      queue.bytes_at_source = count_at(*row->second, "message_bytes").value_or(0);
      queue.source_policy = field(*row->second, "effective_policy_definition");
      continue;
    }
    // A queue that did not respond is left out of the counts, like one that was deleted.
    if (declared.is_null()) {
      Result<Json> all = request(brokers_.source(), "GET", "queues?disable_stats=true");
      RT_TRY(all.status());
      declared = std::move(all).value();
      existing = by_name(declared);
    }
    queue.at_source = existing.contains(name) ? std::nullopt : std::optional<std::uint64_t>(0);
    if (queue.at_source) queue.quorum = false;
  }
  return {};
}

Status Mover::release_held_queues() {
  if (std::none_of(queues_.begin(), queues_.end(),
                   [](const auto& entry) { return entry.second.held; })) {
    return {};
  }
  const auto consumed = consumed_queues(brokers_.source());
  RT_TRY(consumed.status());
  for (auto& [name, queue] : queues_) queue.held = queue.held && consumed.value().contains(name);
  return {};
}

// A consumer may be younger than the plan, or than the source's statistics were then.
Status Mover::hold_consumed_queues(std::set<Name>& starters) {
  const auto is_first = [this](const Name& name) { return !state_.ledgers.contains(name); };
  if (settings_.compete || std::none_of(starters.begin(), starters.end(), is_first)) return {};
  const auto consumed = consumed_queues(brokers_.source());
  RT_TRY(consumed.status());
  for (const Name& name : consumed.value()) {
    if (!is_first(name) || starters.erase(name) == 0) continue;
    queues_.at(name).held = queues_.at(name).was_held = true;
  }
  return {};
}

Status Mover::read_alarms() {
  const Result<Json> nodes =
      request(brokers_.destination(), "GET", "nodes?columns=name,mem_alarm,disk_free_alarm");
  RT_TRY(nodes.status());
  alarm_ = std::any_of(nodes.value().begin(), nodes.value().end(), [](const Json& node) {
    return flag_at(node, "mem_alarm") || flag_at(node, "disk_free_alarm");
  });
  return {};
}

Status Mover::adjust_shovels() {
  if (++budget_age_ >= kSurveysPerBudget) {
    auto budget = read_connection_budget(brokers_.remote, settings_);
    RT_TRY(budget.status());
    budget_ = std::move(budget).value();
    budget_age_ = 0;
  }
  std::set<Name> starters;
  RT_TRY(choose_starters(starters));
  RT_TRY(hold_consumed_queues(starters));
  if (!brokers_.outbound) RT_TRY(protect_queues(starters));
  for (const Name& name : starters) open_ledger(name);
  // A later run finds the shovels and their exchanges by their ledgers.
  RT_TRY(state_.save());
  for (const Name& name : starters) RT_TRY(start_shovel(name));
  return {};
}

Status Mover::start_shovel(const Name& name) {
  QueueMove& queue = queues_.at(name);
  queue.turn = ++turns_;
  Status status = brokers_.outbound ? put_entry_exchange(brokers_.remote, name) : Status();
  const bool attempted = status.ok();
  if (attempted) {
    status = put_shovel(brokers_.home, name, shovel_definition(name, settings_, endpoints_));
  }
  if (status.code() == Code::kInvalid || status.code() == Code::kNotFound) {
    queue.setup_problem = status.text();
    return {};
  }
  // Without a response it may exist all the same.
  queue.has_shovel = attempted;
  queue.running = queue.blocked = queue.outdated = queue.counted = false;
  queue.shovel_age = queue.stalled_for = queue.unlisted_for = 0;
  queue.setup_problem.clear();
  return status;
}

std::vector<Name> Mover::waiting_queues() {
  std::vector<Name> waiting;
  for (auto& [name, queue] : queues_) {
    queue.start_problem.clear();
    if (queue.has_shovel || !queue.has_work() || !queue.at_source || queue.held ||
        !queue.at_destination || queue.destination_row.is_null()) {
      continue;
    }
    if (queue.has_room() || queue.at_source == 0) {
      waiting.push_back(name);
    } else if (queue.may_overflow) {
      queue.start_problem =
          "the destination queue would drop messages at its length limit: consume from it, raise "
          "the limit, or set its overflow to reject-publish";
    } else {
      queue.start_problem = "the destination queue is full: consume from it or raise its limit";
    }
  }
  std::stable_sort(waiting.begin(), waiting.end(), [this](const Name& a, const Name& b) {
    return queues_.at(a).turn < queues_.at(b).turn;
  });
  return waiting;
}

// Stops the shovels that must not go on as they are, whether or not a queue waits.
Status Mover::retire_shovels(Slots& slots) {
  for (const auto& [name, queue] : queues_) {
    // Near its limit, a queue that may overflow gets only messages that have been counted.
    const bool unwanted = !slots.fit(name.vhost, 0) || (queue.may_overflow && !queue.has_room(2));
    if (!(unwanted && queue.can_give_way()) && !(queue.outdated && queue.is_settled())) continue;
    RT_TRY(stop_shovel(name));
    slots.release(name.vhost);
  }
  return {};
}

// Stops the shovel that has been idle longest, if that lets the virtual host start another.
Status Mover::make_room(const std::string& vhost, Slots& slots) {
  if (slots.fit(vhost, 1) || !slots.fit(vhost, 0) || slots.capacity(vhost) == 0) return {};
  const bool any_vhost = slots.fit_in_vhost(vhost, 1);
  const Name* idlest = nullptr;
  for (const auto& [name, ledger] : state_.ledgers) {
    const QueueMove& queue = queues_.at(name);
    if (!queue.can_give_way() || (!any_vhost && name.vhost != vhost)) continue;
    if (idlest == nullptr || queue.stalled_for > queues_.at(*idlest).stalled_for) idlest = &name;
  }
  if (idlest == nullptr) return {};
  RT_TRY(stop_shovel(*idlest));
  slots.release(idlest->vhost);
  return {};
}

Status Mover::choose_starters(std::set<Name>& starters) {
  const std::vector<Name> waiting = waiting_queues();
  if (!waiting.empty()) RT_TRY(read_alarms());
  // The source's count may have taken long, and no shovel is stopped on outdated figures.
  RT_TRY(read_shovels(false));
  Slots slots(budget_, settings_);
  for (const auto& [name, queue] : queues_) {
    if (queue.uses_connection()) slots.take(name.vhost);
  }
  RT_TRY(retire_shovels(slots));
  std::size_t backlogs = moving_backlogs();
  std::set<std::string> full_vhosts;
  for (const Name& name : waiting) {
    QueueMove& queue = queues_.at(name);
    const std::uint64_t capacity = slots.capacity(name.vhost);
    if (alarm_) {
      queue.start_problem = "the destination has a memory or disk alarm";
    } else if (capacity == 0) {
      queue.start_problem = fmt::format("the {}'s connection limit leaves no room for a shovel",
                                        settings_.remote_role());
    }
    // A short queue does not wait behind the long ones.
    const bool is_long = queue.at_source > settings_.window;
    const std::size_t backlogs_max = std::min<std::size_t>(
        kBacklogsMax, settings_.follow ? (settings_.concurrency + 1) / 2 : kBacklogsMax);
    if (!queue.start_problem.empty() || starters.size() == kStartsPerSurvey ||
        full_vhosts.contains(name.vhost) || (is_long && backlogs >= backlogs_max)) {
      continue;
    }
    RT_TRY(make_room(name.vhost, slots));
    if (!slots.fit(name.vhost, 1)) {
      full_vhosts.insert(name.vhost);
      continue;
    }
    slots.take(name.vhost);
    starters.insert(name);
    if (is_long) ++backlogs;
  }
  if (starters.empty()) explain_waiting(waiting);
  return {};
}

// Waiting for a turn is an obstacle only if no shovel will give way.
void Mover::explain_waiting(const std::vector<Name>& waiting) {
  bool any = false;
  for (const auto& [name, queue] : queues_) {
    if (!queue.uses_connection()) continue;
    if (queue.in_flight == 0 || queue.stalled_for < kStalledSurveys) return;
    any = true;
  }
  for (const Name& name : waiting) {
    std::string& problem = queues_.at(name).start_problem;
    if (!any || !problem.empty()) continue;
    problem =
        "waits for a connection: the other shovels hold messages that the destination refuses";
  }
}

Status Mover::protect_queues(std::set<Name>& starters) {
  std::vector<std::pair<Name, Override>> changes;
  for (auto& [name, queue] : queues_) {
    if (queue.destination_row.is_null()) continue;
    const auto missing = missing_overrides(brokers_.home, queue.destination_row,
                                           queue.has_shovel || starters.contains(name));
    RT_TRY(missing.status());
    queue.setup_problem.clear();
    for (const Override& change : missing.value()) {
      record_override(state_, change);
      changes.emplace_back(name, change);
    }
  }
  if (changes.empty()) return {};
  RT_TRY(state_.save());
  for (const auto& [name, change] : changes) {
    Status status = apply_override(brokers_.home, change);
    if (status.ok()) continue;
    if (status.code() != Code::kInvalid && status.code() != Code::kNotFound) return status;
    queues_.at(name).setup_problem =
        fmt::format("{} cannot be suspended: {}", change.key, status.text());
    starters.erase(name);
    if (queues_.at(name).has_shovel) RT_TRY(stop_shovel(name));
  }
  return {};
}

void Mover::open_ledger(const Name& name) {
  const QueueMove& queue = queues_.at(name);
  const auto [entry, added] = state_.ledgers.try_emplace(name);
  QueueLedger& ledger = entry->second;
  if (added) {
    ledger.source_before = *queue.at_source;
    ledger.destination_before = *queue.at_destination;
  }
  ledger.await_instance();
  ledger.source_drains = ledger.source_drains || queue.was_held || settings_.compete ||
                         removes_messages(queue.destination_row) ||
                         has_length_limit(queue.destination_row);
}

Status Mover::stop_shovel(const Name& name) {
  QueueMove& queue = queues_.at(name);
  QueueLedger& ledger = state_.ledgers.at(name);
  RT_TRY(delete_shovel(brokers_.home, name));
  if (!counters_are_final(queue, ledger)) ledger.exact = false;
  ledger.closed = true;
  queue.has_shovel = queue.stopped = false;
  queue.removed_instance = queue.instance;
  return {};
}

Status Mover::remove_shovels() {
  const auto stored = stored_shovels(brokers_.home, state_);
  RT_TRY(stored.status());
  for (auto& [name, queue] : queues_) {
    if (!stored.value().contains(name)) {
      if (std::exchange(queue.has_shovel, false)) state_.ledgers.at(name).exact = false;
    } else if (!queue.must_keep_shovel()) {
      RT_TRY(stop_shovel(name));
    }
  }
  return {};
}

}  // namespace ringtail::ctl::migrate
