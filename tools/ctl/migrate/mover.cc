#include "tools/ctl/migrate/mover.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/ctl/migrate/overrides.h"
#include "tools/ctl/migrate/shovels.h"
#include "tools/ctl/migrate/snapshot.h"
#include "tools/ctl/table.h"

namespace ringtail::ctl::migrate {

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

// When queues wait for a shovel, one that has moved nothing for this many surveys gives way.
constexpr std::size_t kStalledSurveys = 5;
// So does one that has had this many, so that busy queues cannot starve the others.
constexpr std::size_t kTurnSurveys = 120;
// More backlogs at once, or more new connections, move nothing faster and can overload the source.
constexpr std::size_t kBacklogsMax = 16;
constexpr std::size_t kStartsPerSurvey = 32;
// The source is slow to count busy queues, so during a backlog it is asked only this often.
constexpr std::size_t kSurveysPerCount = 10;

bool removes_messages(const Json& queue) {
  // A queue with a dead-letter exchange is where messages with their own expiration are likely.
  return !queue_setting(queue, "message-ttl").is_null() ||
         !queue_setting(queue, "dead-letter-exchange").is_null();
}

}  // namespace

std::string QueueMove::obstacle() const {
  if (!at_source) return "unavailable at the source";
  if (held) return "waits for the source's consumers to disconnect (or use --compete)";
  if (destination_row.is_null()) return "the destination has no such queue";
  if (!at_destination) return "unavailable at the destination";
  if (!setup_problem.empty()) return setup_problem;
  if (stalled_for >= 2 && in_flight > 0 && has_length_limit(destination_row)) {
    return "the destination queue is full: consume from it or raise its limit";
  }
  if (!shovel_problem.empty()) return shovel_problem;
  if (stalled_for < 2 || in_flight > 0) return {};
  if (unacknowledged > 0) return "the source's consumers hold unacknowledged messages";
  if (flag_at(field(destination_row, "arguments"), "x-single-active-consumer")) {
    return "another consumer is the active one at the source";
  }
  return {};
}

void Mover::track(const Plan& plan, const std::set<Name>& consumed) {
  for (const PlannedQueue& planned : plan.queues) {
    const auto [entry, added] = queues_.try_emplace(planned.name);
    QueueMove& queue = entry->second;
    queue.quorum = planned.quorum;
    if (added && consumed.contains(planned.name)) {
      queue.was_held = true;
      queue.held = !settings_.compete;
    }
  }
  for (const auto& [name, ledger] : state_.ledgers) queues_.try_emplace(name);
  for (const Name& exchange : plan.delayed_exchanges) delayed_.try_emplace(exchange, 0);
  known_at_source_ = plan.listed_queues;
  new_queues_ = false;
  estimates_ = kSurveysPerCount;
}

Status Mover::adopt_shovels() {
  const auto stored = stored_shovels(destination_, state_);
  RT_TRY(stored.status());
  RT_TRY(survey_destination());
  for (const auto& [name, definition] : stored.value()) {
    queues_.at(name).has_shovel = true;
    const Json wanted = shovel_definition(name, settings_, endpoints_);
    if (!equivalent(wanted, definition)) RT_TRY(put_shovel(destination_, name, wanted));
  }
  return {};
}

Status Mover::survey_destination() {
  Status status = read_destination();
  if (status.ok()) return status;
  for (auto& [name, queue] : queues_) queue.at_destination.reset();
  return status;
}

// The shovels come first, so that every message counted as moved is in the queues' counts.
Status Mover::read_destination() {
  const auto shovels = shovel_rows(destination_, state_);
  RT_TRY(shovels.status());
  listed_shovels_ = shovels.value().size();
  for (auto& [name, queue] : queues_) {
    const auto row = shovels.value().find(name);
    if (row != shovels.value().end()) {
      observe_shovel(name, row->second);
    } else {
      queue.in_flight = 0;

      // If someone has deleted it, it is defined again.
      if (queue.has_shovel && ++queue.unlisted_for >= kStalledSurveys) queue.has_shovel = false;
    }
  }
  const Result<Json> listing =
      request(destination_, "GET",
              "queues?columns=vhost,name,node,arguments,policy,operator_policy,messages,consumers,"
              "effective_policy_definition,message_stats.deliver_get");
  RT_TRY(listing.status());
  const auto rows = by_name(listing.value());
  for (auto& [name, queue] : queues_) {
    const auto row = rows.find(name);
    queue.destination_row = row == rows.end() ? Json() : *row->second;
    const Json& found = queue.destination_row;
    queue.at_destination = found.is_null() ? 0 : count_at(found, "messages");
    const auto ledger = state_.ledgers.find(name);
    if (ledger != state_.ledgers.end() &&
        (removes_messages(found) || count_at(found, "consumers") > 0 ||
         count_at(field(found, "message_stats"), "deliver_get") > 0)) {
      ledger->second.destination_drains = true;
    }
  }
  return {};
}

void Mover::observe_shovel(const Name& name, const Json& row) {
  QueueMove& queue = queues_.at(name);
  QueueLedger& ledger = state_.ledgers.at(name);
  const std::uint64_t before = ledger.moved();
  ledger.observe(row);
  if (queue.at_source) *queue.at_source -= std::min(*queue.at_source, ledger.moved() - before);
  queue.in_flight = count_at(row, "pending").value_or(0);
  if (!queue.has_shovel) return;
  ++queue.shovel_age;
  queue.unlisted_for = 0;
  queue.stalled_for = ledger.moved() == before ? queue.stalled_for + 1 : 0;
  const std::string state = text_at(row, "state");
  queue.shovel_ran = queue.shovel_ran || state == "running";
  queue.shovel_problem = cell_text(field(row, "reason"));
  if (!queue.shovel_problem.empty()) return;
  if (state == "paused") queue.shovel_problem = "its shovel is paused";
  if (text_at(row, "blocked_status") == "blocked" && queue.stalled_for >= 2) {
    queue.shovel_problem = "the destination blocks publishers";
  }
}

std::size_t Mover::moving_backlogs() const {
  std::size_t count = 0;
  for (const auto& [name, ledger] : state_.ledgers) {
    const QueueMove& queue = queues_.at(name);
    if (queue.has_shovel && queue.at_source > 0 && queue.stalled_for < kStalledSurveys &&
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
  if (moving_backlogs() > 0 && ++estimates_ < kSurveysPerCount) return {};
  estimates_ = 0;
  // Before the queues, so that a message that falls due in between is seen in one of them.
  if (!delayed_.empty()) {
    const Result<Json> exchanges = delaying_exchanges(source_);
    RT_TRY(exchanges.status());
    const auto rows = by_name(exchanges.value());
    for (auto& [name, count] : delayed_) {
      const auto row = rows.find(name);
      count = row == rows.end() ? 0 : count_at(*row->second, "messages_delayed").value_or(0);
    }
  }
  const Result<Json> listing = source_.queues();
  RT_TRY(listing.status());
  const auto rows = by_name(listing.value());
  new_queues_ = std::any_of(rows.begin(), rows.end(), [&](const auto& row) {
    return !known_at_source_.contains(row.first) && settings_.selects_vhost(row.first.vhost) &&
           !flag_at(*row.second, "exclusive") && !flag_at(*row.second, "auto_delete");
  });
  Json declared;
  std::map<Name, const Json*> existing;
  for (auto& [name, queue] : queues_) {
    if (const auto row = rows.find(name); row != rows.end()) {
      queue.at_source = count_at(*row->second, "messages");
      queue.unacknowledged = count_at(*row->second, "messages_unacknowledged").value_or(0);
      continue;
    }
    // A queue that did not respond is left out of the counts, like one that was deleted.
    if (declared.is_null()) {
      Result<Json> all = source_.get("queues?disable_stats=true");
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
  const auto consumed = consumed_queues(source_);
  RT_TRY(consumed.status());
  for (auto& [name, queue] : queues_) queue.held = queue.held && consumed.value().contains(name);
  return {};
}

Status Mover::adjust_shovels() {
  std::set<Name> starters;
  RT_TRY(choose_starters(starters));
  RT_TRY(protect_queues(starters));
  for (const Name& name : starters) open_ledger(name);
  // A later run finds the shovels by their ledgers.
  RT_TRY(state_.save());
  for (const Name& name : starters) {
    QueueMove& queue = queues_.at(name);
    const Status status =
        put_shovel(destination_, name, shovel_definition(name, settings_, endpoints_));
    if (status.code() == Code::kInvalid || status.code() == Code::kNotFound) {
      queue.setup_problem = status.text();
      continue;
    }
    // Without a response it may exist all the same.
    queue.has_shovel = true;
    queue.shovel_age = queue.stalled_for = queue.unlisted_for = 0;
    RT_TRY(status);
  }
  return {};
}

Status Mover::choose_starters(std::set<Name>& starters) {
  std::vector<Name> waiting;
  std::size_t running = 0;
  for (const auto& [name, queue] : queues_) {
    if (queue.has_shovel) {
      ++running;
    } else if (queue.has_work() && queue.at_source && !queue.held && queue.at_destination &&
               !queue.destination_row.is_null()) {
      waiting.push_back(name);
    }
  }
  std::rotate(waiting.begin(), std::upper_bound(waiting.begin(), waiting.end(), last_started_),
              waiting.end());
  for (const auto& [name, queue] : queues_) {
    if (running + waiting.size() <= settings_.concurrency) break;
    const bool idle = queue.is_done() && queue.stalled_for > 0;
    if (!queue.has_shovel || waiting.empty() ||
        !(idle || queue.stalled_for >= kStalledSurveys || queue.shovel_age >= kTurnSurveys)) {
      continue;
    }
    RT_TRY(stop_shovel(name));
    --running;
  }
  std::size_t backlogs = moving_backlogs();
  for (const Name& name : waiting) {
    if (running >= settings_.concurrency || starters.size() == kStartsPerSurvey) break;
    // A short queue does not wait behind the long ones.
    if (queues_.at(name).at_source > settings_.window && backlogs++ >= kBacklogsMax) continue;
    starters.insert(last_started_ = name);
    ++running;
  }
  return {};
}

Status Mover::protect_queues(std::set<Name>& starters) {
  std::vector<std::pair<Name, Override>> changes;
  for (auto& [name, queue] : queues_) {
    if (queue.destination_row.is_null()) continue;
    const auto missing = missing_overrides(destination_, queue.destination_row,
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
    Status status = apply_override(destination_, change);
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
  ledger.source_drains = ledger.source_drains || queue.was_held || settings_.compete ||
                         removes_messages(queue.destination_row) ||
                         has_length_limit(queue.destination_row);
}

Status Mover::stop_shovel(const Name& name) {
  QueueMove& queue = queues_.at(name);
  QueueLedger& ledger = state_.ledgers.at(name);
  RT_TRY(delete_shovel(destination_, name));
  // Its counters end with it.
  if (queue.stalled_for < (queue.is_done() ? 1U : 2U)) ledger.exact = false;
  ledger.closed = true;
  queue.has_shovel = false;
  return {};
}

Status Mover::remove_shovels() {
  const auto stored = stored_shovels(destination_, state_);
  RT_TRY(stored.status());
  for (const auto& [name, definition] : stored.value()) RT_TRY(stop_shovel(name));
  for (auto& [name, queue] : queues_) queue.has_shovel = false;
  return {};
}

}  // namespace ringtail::ctl::migrate
