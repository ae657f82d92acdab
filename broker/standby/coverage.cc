#include "broker/standby/coverage.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "broker/routing/stable_hash.h"
#include "cluster/metadata/vhosts/site_role.h"

namespace ringtail::broker::standby {

namespace metadata = cluster::metadata;

namespace {

bool is_of_mqtt(const metadata::QueueRecord& queue) {
  return queue.holds_mqtt_state() || queue.name.starts_with(metadata::kMqttSubscriptionPrefix);
}

template <typename Visit>
void for_each_queue_of(const metadata::Store& view, const std::string& vhost, const Visit& visit) {
  for (std::size_t place = 0;
       (place = view.visit_some_queues(vhost, place, SIZE_MAX, visit)) != 0;) {
  }
}

template <typename Record>
void add_record(std::vector<std::shared_ptr<const Record>>& list, Record record) {
  list.push_back(std::make_shared<const Record>(std::move(record)));
}

// The other cluster has other nodes, so a list of nodes becomes their number.
metadata::QueueRecord portable_queue(metadata::QueueRecord queue, std::uint64_t site) {
  if (queue.origin == 0) queue.origin = mix_hash(site + queue.qid.value) | 1;
  queue.home = {};
  queue.shard = {};
  queue.view = nullptr;
  queue.policy = nullptr;
  queue.last_epoch = queue.last_revision = 0;
  if (auto& mirrors = queue.options.mirrors;
      mirrors && mirrors->mode == metadata::MirrorMode::kNodes) {
    mirrors->mode = metadata::MirrorMode::kExactly;
    mirrors->count = std::max<std::size_t>(std::exchange(mirrors->nodes, {}).size(), 1);
  }
  return queue;
}

metadata::PolicyRecord portable_policy(metadata::PolicyRecord policy) {
  const auto mode = policy.definition.find("ha-mode");
  const auto params = policy.definition.find("ha-params");
  if (mode == policy.definition.end() || params == policy.definition.end()) return policy;
  if (const auto* const nodes = std::get_if<std::vector<std::string>>(&params->second)) {
    mode->second = std::string("exactly");
    params->second = static_cast<std::int64_t>(std::max<std::size_t>(nodes->size(), 1));
  }
  return policy;
}

// A vhost's standby must not give anybody control of the other cluster.
void add_access(const metadata::Store& view, const std::string& vhost, metadata::SavedState& to) {
  view.for_each_permission([&](const auto& permission) {
    const auto user = permission->vhost == vhost ? view.user(permission->user) : nullptr;
    if (user == nullptr) return;
    metadata::UserRecord copy = *user;
    std::erase(copy.tags, "administrator");
    add_record(to.users, std::move(copy));
    to.permissions.push_back(permission);
  });
  view.for_each_topic_permission([&](const auto& permission) {
    if (permission->vhost == vhost && view.permission(vhost, permission->user) != nullptr) {
      to.topic_permissions.push_back(permission);
    }
  });
}

void add_resources(const metadata::Store& view, const metadata::VhostRecord& vhost,
                   metadata::SavedState& to) {
  std::map<std::string, metadata::QueueRecord> queues;
  for_each_queue_of(view, vhost.name, [&](const auto& queue) {
    if (is_covered(*queue)) queues.emplace(queue->name, portable_queue(*queue, vhost.role->site));
  });
  view.for_each_exchange(vhost.name, [&](const auto& exchange) {
    if (exchange->predeclared) return;
    metadata::ExchangeRecord copy = *exchange;
    const auto delayed = copy.delays() ? queues.find(copy.delay_queue()) : queues.end();
    if (delayed != queues.end()) copy.origin = delayed->second.origin;
    add_record(to.exchanges, std::move(copy));
  });
  view.for_each_binding(vhost.name, [&](const metadata::BindingRecord& binding) {
    if (binding.kind != metadata::DestinationKind::kQueue || queues.contains(binding.destination)) {
      to.bindings.push_back(binding);
    }
  });
  for (auto& [name, queue] : queues) add_record(to.queues, std::move(queue));
}

}  // namespace

bool is_covered(const metadata::QueueRecord& queue) {
  return queue.durable && !queue.exclusive() && !is_of_mqtt(queue);
}

metadata::SavedState covered_definitions(const metadata::Store& view, const std::string& vhost) {
  metadata::SavedState state;
  const auto own = view.vhost(vhost);
  add_record(state.vhosts, metadata::VhostRecord{own->name, own->description, own->tags,
                                                 own->default_queue_type, own->limits});
  add_access(view, vhost, state);
  view.for_each_policy([&](const auto& policy) {
    if (policy->vhost == vhost) add_record(state.policies, portable_policy(*policy));
  });
  view.for_each_parameter([&](const auto& parameter) {
    if (parameter->vhost != vhost) return;
    metadata::ParameterRecord copy = *parameter;
    copy.owner.reset();
    add_record(state.parameters, std::move(copy));
  });
  add_resources(view, *own, state);
  return state;
}

std::vector<std::string> describe_uncovered(const metadata::Store& view, const std::string& vhost) {
  std::size_t of_mqtt = 0;
  std::size_t temporary = 0;
  for_each_queue_of(view, vhost, [&](const auto& queue) {
    if (!is_covered(*queue)) ++(is_of_mqtt(*queue) ? of_mqtt : temporary);
  });
  std::vector<std::string> sentences = {"Transient messages in classic queues are not copied."};
  if (temporary != 0) {
    sentences.push_back(
        fmt::format("Exclusive and non-durable queues are not copied; there are {}.", temporary));
  }
  if (of_mqtt != 0) {
    sentences.push_back(fmt::format(
        "MQTT sessions, wills and retained messages are not copied; they are in {} queues.",
        of_mqtt));
  }
  return sentences;
}

}  // namespace ringtail::broker::standby
