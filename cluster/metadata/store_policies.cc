// The store's part that gives queues and exchanges their policies.
#include <algorithm>
#include <utility>
#include <vector>

#include "cluster/metadata/store_state.h"

namespace ringtail::cluster::metadata {

std::shared_ptr<const EffectivePolicy> Store::effective_policy(const QueueRecord& queue) const {
  return state_->policy_of(queue);
}

namespace {

PolicySubject subject_of(const ExchangeRecord& record) {
  return {.vhost = record.vhost, .name = record.name, .exchange = true};
}
// Whoever protects an exchange by its name means what it delays, too.
PolicySubject subject_of(const QueueRecord& record) {
  return {.vhost = record.vhost,
          .name = record.delays ? record.delayed_exchange() : record.name,
          .type = record.options.type};
}

}  // namespace

std::string Store::leader_locator(const QueueRecord& queue) const {
  return state_->policies.leader_locator(subject_of(queue));
}

EffectivePolicyPtr Store::State::policy_of(const QueueRecord& record) const {
  return policies.of(subject_of(record));
}

CommandResult Store::State::apply(const PutPolicy& command) {
  Vhost* where = vhost(command.record.vhost);
  if (where == nullptr) return {Outcome::kNoVhost, nullptr, nullptr};
  const auto [outcome, recompute] = policies.put(command.record);
  apply_policies(*where, recompute);
  return {outcome, nullptr, nullptr};
}

CommandResult Store::State::apply(const DeletePolicy& command) {
  Vhost* where = vhost(command.vhost);
  if (where == nullptr) return {Outcome::kNoVhost, nullptr, nullptr};
  const auto [outcome, recompute] =
      policies.erase(command.vhost, command.of_operator, command.name);
  if (outcome == Outcome::kDone) apply_policies(*where, recompute);
  return {outcome, nullptr, nullptr};
}

namespace {

template <typename Entry>
struct Changed {
  Entry* entry;
  EffectivePolicyPtr policy;
};

// Those that get another policy, oldest first: mostly few of many.
template <typename Entry, typename Map>
std::vector<Changed<Entry>> changed_by(const Policies::Recompute& recompute, const Map& map) {
  std::vector<Changed<Entry>> changed;
  map.for_each([&](Entry& entry) {
    const auto& record = *entry.record;
    auto policy = recompute(subject_of(record), record.policy);
    if (policy != record.policy) changed.push_back({&entry, std::move(policy)});
  });
  std::sort(changed.begin(), changed.end(),
            [](const auto& a, const auto& b) { return a.entry->age < b.entry->age; });
  return changed;
}

}  // namespace

// Observers are told of exchanges, then of queues, oldest first.
void Store::State::apply_policies(Vhost& where, const Policies::Recompute& recompute) {
  for (auto& one : changed_by<ExchangeEntry>(recompute, where.exchanges)) {
    set_policy(where, *one.entry, std::move(one.policy));
  }
  for (auto& one : changed_by<QueueEntry>(recompute, where.queues)) {
    set_policy(where, *one.entry, std::move(one.policy));
  }
}

void Store::State::match_all_policies() {
  for (auto& [name, where] : vhosts) {
    apply_policies(where, [this](const PolicySubject& subject, const EffectivePolicyPtr& before) {
      EffectivePolicyPtr now = policies.of(subject);
      return same(now, before) ? before : now;
    });
  }
}

void Store::State::set_policy(Vhost& where, QueueEntry& entry, EffectivePolicyPtr policy) {
  ++version;
  auto record = std::make_shared<QueueRecord>(*entry.record);
  record->policy = std::move(policy);
  const std::shared_ptr<const QueueRecord> changed = std::move(record);
  replace_record(where.queues, entry, changed);
  for (Observer* observer : observers) observer->queue_changed(changed);
  if (restoring) return;
  end_waits(where, entry);
  place(where, entry);
}

CommandResult Store::State::apply(const SetQueueArguments& command) {
  QueueRecord wanted = command.record;
  Vhost* where = vhost(wanted.vhost);
  QueueEntry* entry = where == nullptr ? nullptr : where->queues.find(wanted.name);
  if (entry == nullptr || entry->record->qid != wanted.qid) {
    return {Outcome::kNoDestination, nullptr, nullptr};
  }
  if (entry->record->arguments != command.expected_arguments) {
    return {Outcome::kInUse, entry->record, nullptr};
  }
  wanted.paused = entry->record->paused;  // it may have changed since the command was proposed
  set_arguments(*where, *entry, wanted);
  return {Outcome::kReplaced, entry->record, nullptr};
}

CommandResult Store::State::apply(const PauseQueue& command) {
  Vhost* where = vhost(command.vhost);
  QueueEntry* entry = where == nullptr ? nullptr : where->queues.find(command.name);
  if (entry == nullptr || entry->record->qid != command.qid) {
    return {Outcome::kNoDestination, nullptr, nullptr};
  }
  const QueueRecord& record = *entry->record;
  if (feature_level < runtime::kQueueFeaturesLevel || record.paused == command.paused ||
      record.internal() || record.type().is_log) {
    return {Outcome::kUnchanged, entry->record, nullptr};
  }
  QueueRecord wanted = record;
  wanted.paused = command.paused;
  set_arguments(*where, *entry, wanted);
  return {Outcome::kReplaced, entry->record, nullptr};
}

// Takes `paused` from `wanted` as well.
void Store::State::set_arguments(Vhost& where, QueueEntry& entry, const QueueRecord& wanted) {
  auto record = std::make_shared<QueueRecord>(*entry.record);
  record->arguments = wanted.arguments;
  record->options = wanted.options;
  // Its files depend on it, and no argument sets it.
  if (record->type().has_two_priorities) {
    record->options.max_priority = entry.record->options.max_priority;
  }
  record->former_arguments = wanted.former_arguments;
  record->paused = wanted.paused;
  replace_record(where.queues, entry, std::shared_ptr<const QueueRecord>(std::move(record)));
  // Notifies the observers and places the replicas, as for a new policy.
  set_policy(where, entry, entry.record->policy);
}

void Store::State::set_policy(Vhost& where, ExchangeEntry& entry, EffectivePolicyPtr policy) {
  ++version;
  auto record = std::make_shared<ExchangeRecord>(*entry.record);
  record->policy = std::move(policy);
  const std::shared_ptr<const ExchangeRecord> changed = std::move(record);
  replace_record(where.exchanges, entry, changed);
  for (Observer* observer : observers) observer->exchange_changed(changed);
}

}  // namespace ringtail::cluster::metadata
