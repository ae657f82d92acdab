#include "cluster/metadata/policies.h"

#include <algorithm>

#include "cluster/metadata/queue_settings.h"

namespace ringtail::cluster::metadata {

namespace {

// How many mirrors ha-mode promises.
int width_of(const PolicyValue& mode) {
  const auto* text = std::get_if<std::string>(&mode);
  if (text == nullptr) return 0;
  return *text == "all" ? 3 : *text == "exactly" ? 2 : 1;
}

// The same of ha-params: numbers belong to "exactly", which comes before the lists of "nodes".
std::pair<bool, std::int64_t> extent_of(const PolicyValue& params) {
  if (const auto* number = std::get_if<std::int64_t>(&params)) return {true, *number};
  const auto* list = std::get_if<std::vector<std::string>>(&params);
  return {false, list == nullptr ? 0 : static_cast<std::int64_t>(list->size())};
}

bool promises_more(std::string_view key, const PolicyValue& mine, const PolicyValue& theirs) {
  if (key == "ha-mode") return width_of(mine) > width_of(theirs);
  return extent_of(mine) > extent_of(theirs);
}

struct Rank {
  std::int64_t priority = 0;
  std::string_view name;
};

Rank rank_of(const PolicyRecord& record) { return {record.priority, record.name}; }

bool comes_before(const Rank& a, const Rank& b) {
  return a.priority != b.priority ? a.priority > b.priority : a.name < b.name;
}

bool applies_to(PolicyTarget target, const PolicySubject& subject) {
  switch (target) {
    case PolicyTarget::kAll:
      return true;
    case PolicyTarget::kQueues:
      return !subject.exchange;
    case PolicyTarget::kExchanges:
      return subject.exchange;
    case PolicyTarget::kClassicQueues:
    case PolicyTarget::kQuorumQueues:
    case PolicyTarget::kStreams:
      return !subject.exchange && type_info(subject.type).policy_target == target;
  }
  return false;
}

// `despite`: a key that does not count.
bool suits(const PolicyRecord& policy, const PolicySubject& subject, std::string_view despite) {
  return subject.exchange || excluding_key(policy, subject.type, despite).empty();
}

}  // namespace

std::string_view excluding_key(const PolicyRecord& policy, QueueType queue_type,
                               std::string_view despite) {
  for (const QueueSetting* setting : queue_settings(SettingOrder::kSkippedPolicy)) {
    const bool skips = setting->policy.skipped_by.has(queue_type) ||
                       (policy.of_operator && setting->policy.operator_skipped_by.has(queue_type));
    if (skips && setting->key() != despite && policy.definition.contains(setting->key())) {
      return setting->key();
    }
  }
  return {};
}

PolicyDefinition merged_definition(const PolicyDefinition& user,
                                   const PolicyDefinition& by_operator) {
  PolicyDefinition merged = user;
  for (const auto& [key, value] : by_operator) {
    const auto [place, added] = merged.emplace(key, value);
    if (added) continue;
    const auto* mine = std::get_if<std::int64_t>(&place->second);
    const auto* theirs = std::get_if<std::int64_t>(&value);
    const QueueSetting* const setting = find_policy_key(key, true);
    const Precedence rule = setting == nullptr ? Precedence::kPolicy : setting->precedence;
    const bool smallest =
        rule == Precedence::kSmallest || rule == Precedence::kSmallestOrStreamPolicy;
    if (smallest && mine != nullptr && theirs != nullptr) {
      // A negative number is no limit.
      place->second =
          *mine < 0 || *theirs < 0 ? std::max(*mine, *theirs) : std::min(*mine, *theirs);
    } else if (rule != Precedence::kMostReplicas || !promises_more(key, place->second, value)) {
      place->second = value;
    }
  }
  return merged;
}

bool Policies::Compiled::matches(const PolicySubject& subject, std::string_view despite) const {
  return pattern != nullptr && applies_to(record->apply_to, subject) &&
         suits(*record, subject, despite) && pattern->matches(subject.name);
}

void Policies::OfVhost::forget(bool of_operator, const std::string& name) {
  std::erase_if(merged, [&](const auto& item) {
    return (of_operator ? item.first.second : item.first.first) == name;
  });
}

EffectivePolicyPtr Policies::OfVhost::merge(const Compiled* user_policy,
                                            const Compiled* operator_policy) const {
  if (user_policy == nullptr && operator_policy == nullptr) return nullptr;
  NamePair names;
  if (user_policy != nullptr) names.first = user_policy->record->name;
  if (operator_policy != nullptr) names.second = operator_policy->record->name;
  EffectivePolicyPtr& place = merged[names];
  if (place == nullptr) {
    EffectivePolicy policy;
    policy.policy = names.first;
    policy.operator_policy = names.second;
    static const PolicyDefinition kNone;
    policy.definition =
        merged_definition(user_policy == nullptr ? kNone : user_policy->record->definition,
                          operator_policy == nullptr ? kNone : operator_policy->record->definition);
    place = std::make_shared<const EffectivePolicy>(std::move(policy));
  }
  return place;
}

// Where a policy like that is, or belongs.
std::size_t Policies::place_of(const Ordered& list, std::int64_t priority, std::string_view name) {
  const auto place = std::partition_point(list.begin(), list.end(), [&](const Compiled& one) {
    return comes_before(rank_of(*one.record), {priority, name});
  });
  return static_cast<std::size_t>(place - list.begin());
}

const Policies::Compiled* Policies::find(const Ordered& list, std::string_view name) {
  for (const Compiled& one : list) {
    if (one.record->name == name) return &one;
  }
  return nullptr;
}

const Policies::Compiled* Policies::first_match(const Ordered& list, const PolicySubject& subject,
                                                std::size_t from) {
  for (std::size_t at = from; at < list.size(); ++at) {
    if (list[at].matches(subject)) return &list[at];
  }
  return nullptr;
}

EffectivePolicyPtr Policies::of(const PolicySubject& subject) const {
  const auto found = vhosts_.find(subject.vhost);
  if (found == vhosts_.end()) return nullptr;
  const OfVhost& vhost = found->second;
  return vhost.merge(first_match(vhost.user, subject, 0),
                     first_match(vhost.by_operator, subject, 0));
}

std::string Policies::leader_locator(const PolicySubject& subject) const {
  constexpr std::string_view kKey = "queue-leader-locator";
  const auto vhost = vhosts_.find(subject.vhost);
  if (vhost == vhosts_.end()) return "";
  for (const Compiled& policy : vhost->second.user) {
    if (!policy.matches(subject, kKey)) continue;
    const auto found = policy.record->definition.find(kKey);
    if (found == policy.record->definition.end()) return "";
    const auto* text = std::get_if<std::string>(&found->second);
    return text == nullptr ? "" : *text;
  }
  return "";
}

// `from`: what stands before this place in the list is as it was, and did not match those subjects
// for which the changed policy was in force.
Policies::Recompute Policies::recompute(const OfVhost& vhost, bool of_operator,
                                        const std::string& name, std::size_t from) const {
  const Compiled* changed = find(vhost.list(of_operator), name);
  return [&vhost, of_operator, name, from, changed](const PolicySubject& subject,
                                                    const EffectivePolicyPtr& before) {
    static const std::string kNone;
    const std::string& old_user = before == nullptr ? kNone : before->policy;
    const std::string& old_operator = before == nullptr ? kNone : before->operator_policy;
    const std::string& mine = of_operator ? old_operator : old_user;
    const Compiled* now = nullptr;
    if (mine == name) {
      now = first_match(vhost.list(of_operator), subject, from);
    } else {
      now = mine.empty() ? nullptr : find(vhost.list(of_operator), mine);
      const bool stronger =
          changed != nullptr &&
          (now == nullptr || comes_before(rank_of(*changed->record), rank_of(*now->record)));
      if (!stronger || !changed->matches(subject)) return before;
      now = changed;
    }
    const std::string& other_name = of_operator ? old_user : old_operator;
    const Compiled* other = find(vhost.list(!of_operator), other_name);
    return of_operator ? vhost.merge(other, now) : vhost.merge(now, other);
  };
}

std::pair<Outcome, Policies::Recompute> Policies::put(const PolicyRecord& record) {
  OfVhost& vhost = vhosts_[record.vhost];
  Ordered& list = vhost.list(record.of_operator);
  std::size_t from = list.size();
  bool redefined = true;
  if (const Compiled* old = find(list, record.name)) {
    from = static_cast<std::size_t>(old - list.data());
    // The objects that queues share stay where they say the same.
    redefined = old->record->definition != record.definition;
    if (redefined) vhost.forget(record.of_operator, record.name);
    list.erase(list.begin() + static_cast<std::ptrdiff_t>(from));
  }
  const std::size_t place = place_of(list, record.priority, record.name);
  Compiled compiled;
  compiled.record = std::make_shared<const PolicyRecord>(record);
  compile(compiled);
  list.insert(list.begin() + static_cast<std::ptrdiff_t>(place), std::move(compiled));
  const Outcome outcome =
      records_.put({record.vhost, record.of_operator, record.name}, PolicyRecord(record));
  Recompute next = recompute(vhost, record.of_operator, record.name, std::min(from, place));
  if (redefined) return {outcome, std::move(next)};
  // `before` may be an equal object from a snapshot or another shard. If that counted as a change,
  // this replica alone would place the queue again.
  return {outcome,
          [next = std::move(next)](const PolicySubject& subject, const EffectivePolicyPtr& before) {
            const EffectivePolicyPtr now = next(subject, before);
            const bool stays = now != nullptr && before != nullptr &&
                               now->policy == before->policy &&
                               now->operator_policy == before->operator_policy;
            return stays ? before : now;
          }};
}

std::pair<Outcome, Policies::Recompute> Policies::erase(std::string_view vhost_name,
                                                        bool of_operator, std::string_view name) {
  const std::string text(name);
  if (records_.erase({std::string(vhost_name), of_operator, text}) == nullptr) {
    return {Outcome::kUnchanged, nullptr};
  }
  OfVhost& vhost = vhosts_.find(vhost_name)->second;
  Ordered& list = vhost.list(of_operator);
  const auto from = find(list, name) - list.data();
  vhost.forget(of_operator, text);
  list.erase(list.begin() + from);
  return {Outcome::kDone, recompute(vhost, of_operator, text, static_cast<std::size_t>(from))};
}

void Policies::compile(Compiled& policy) const {
  auto pattern = runtime::Pattern::compile(policy.record->pattern, dialect_);
  policy.pattern =
      pattern.ok() ? std::make_unique<runtime::Pattern>(std::move(pattern).value()) : nullptr;
}

bool Policies::set_level(runtime::FeatureLevel level) {
  using Dialect = runtime::Pattern::Dialect;
  const Dialect dialect =
      level >= runtime::kPolicySyntaxLevel ? Dialect::kRabbitMq : Dialect::kStrict;
  if (std::exchange(dialect_, dialect) == dialect) return false;
  for (auto& [name, vhost] : vhosts_) {
    for (Compiled& policy : vhost.user) compile(policy);
    for (Compiled& policy : vhost.by_operator) compile(policy);
  }
  return true;
}

void Policies::erase_vhost(const std::string& vhost) {
  records_.erase_if([&](const PolicyRecord& record) { return record.vhost == vhost; });
  vhosts_.erase(vhost);
}

}  // namespace ringtail::cluster::metadata
