#include "tools/ctl/migrate/forwarding.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "broker/runtime/migration_names.h"
#include "tools/ctl/migrate/connection_budget.h"
#include "tools/ctl/migrate/shovels.h"
#include "tools/ctl/table.h"

namespace ringtail::ctl::migrate {

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

// Listing all bindings may take this fraction of the time.
constexpr std::uint64_t kListingShare = 5;
// The other broker deletes its queue after this long without the shovel.
constexpr std::int64_t kRemoteQueueExpiryMs = 3'600'000;
// The oldest release whose quorum queues are known to support that.
constexpr Version kFirstQuorumTapVersion = {3, 10, 0};

// A counter in a shovel's status, and what it means when it is above 0.
constexpr std::array<std::pair<const char*, const char*>, 3> kCountedProblems = {{
    {"withheld",
     "it withholds messages that also match a migrated queue. Move their publishers and "
     "subscribers together"},
    {"rejected",
     "a subscriber's queue was full, unavailable or being deleted, and has missed messages"},
    {"unconfirmed",
     "the other broker never confirmed some messages, so a queue there may lack them"},
}};

Result<Topology> list_topology(Api& broker) {
  Topology topology;
  for (const auto& [rows, path] : {std::pair{&topology.bindings, "bindings"},
                                   {&topology.exchanges, "exchanges?disable_stats=true"},
                                   {&topology.queues, "queues?disable_stats=true"}}) {
    Result<Json> listing = request(broker, "GET", path);
    RT_TRY(listing.status());
    *rows = std::move(listing).value();
  }
  return topology;
}

bool is_forwarding_shovel(const Json& row) {
  const std::string name = text_at(row, "name");
  return name == runtime::kBroadcastShovel || name == runtime::kReplyShovel;
}

bool is_forwarding_queue(std::string_view name) {
  return name == runtime::kBroadcastQueue || name == runtime::kReplyQueue;
}

Status unless_missing(const Status& status) {
  return status.code() == Code::kNotFound ? Status() : status;
}

}  // namespace

Forwarding::Forwarding(const Settings& settings, const Brokers& brokers,
                       std::vector<AmqpEndpoint> endpoints, Host& host, Progress& progress)
    : settings_(settings),
      brokers_(brokers),
      endpoints_(std::move(endpoints)),
      host_(host),
      progress_(progress),
      broadcasts_(brokers.source(), runtime::kBroadcastQueue),
      replies_(brokers.destination(), runtime::kReplyQueue) {}

Status Forwarding::update() {
  const std::uint64_t start_ms = host_.now_ms();
  if (ready_ && start_ms < next_update_ms_) return {};
  RT_TRY(tolerate(synchronise()));
  next_update_ms_ = start_ms + (host_.now_ms() - start_ms) * kListingShare;
  return {};
}

Status Forwarding::tolerate(const Status& status) {
  if (status.code() != Code::kInvalid && status.code() != Code::kNotFound) return status;
  failed_ = true;
  progress_.say_once(status.text(),
                     "Warning: some broadcasts or replies are not forwarded: " + status.text());
  return {};
}

Status Forwarding::synchronise() {
  // In this order, a queue that has just been copied is never taken for a new one.
  Result<Topology> destination = list_topology(brokers_.destination());
  RT_TRY(destination.status());
  const Result<Topology> source = list_topology(brokers_.source());
  RT_TRY(source.status());
  Subscribers subscribers = find_subscribers(source.value(), destination.value());
  warn_of(subscribers);

  const std::set<std::string> vhosts = vhosts_in_use(source.value(), destination.value());
  RT_TRY(start_in(vhosts));
  ready_ = true;
  for (const std::string& vhost : vhosts) {
    if (!served_.contains(vhost)) continue;
    // The definition names queues of this cluster, which has new ones only as the destination.
    RT_TRY(tolerate(define_shovels(
        vhost, settings_.outbound ? std::set<std::string>() : subscribers.new_queues[vhost])));
    ready_ = ready_ && broadcasts_.exists_in(source.value(), vhost) &&
             replies_.exists_in(destination.value(), vhost);
  }
  RT_TRY(tolerate(copy_exchanges(subscribers, source.value(), destination.value())));
  RT_TRY(tolerate(replies_.update(destination.value(), subscribers.at_source, host_.now_ms())));
  subscribers.at_destination.merge(subscribers.at_source);
  RT_TRY(tolerate(broadcasts_.update(source.value(), subscribers.at_destination, host_.now_ms())));
  return check_shovels();
}

// Those that both brokers have, and in which one of them has a queue.
std::set<std::string> Forwarding::vhosts_in_use(const Topology& source,
                                                const Topology& destination) const {
  const auto source_exchanges = by_name(source.exchanges);
  const auto destination_exchanges = by_name(destination.exchanges);
  std::set<std::string> vhosts;
  for (const Json* queues : {&source.queues, &destination.queues}) {
    for (const Json& queue : *queues) vhosts.insert(text_at(queue, "vhost"));
  }
  std::erase_if(vhosts, [&](const std::string& vhost) {
    return !settings_.selects_vhost(vhost) || !source_exchanges.contains({vhost, ""}) ||
           !destination_exchanges.contains({vhost, ""});
  });
  return vhosts;
}

Status Forwarding::start_in(const std::set<std::string>& vhosts) {
  if (std::ranges::includes(considered_, vhosts)) return {};
  const Result<Json> user = request(brokers_.remote, "GET", "whoami");
  RT_TRY(user.status());
  may_impersonate_ =
      json_line(field(user.value(), "tags")).find("impersonator") != std::string::npos;
  const Result<ConnectionBudget> budget = read_connection_budget(brokers_.remote, settings_);
  RT_TRY(budget.status());
  for (const std::string& vhost : vhosts) {
    if (!considered_.insert(vhost).second) continue;
    if (budget.value().allows_forwarding(vhost)) {
      served_.insert(vhost);
    } else {
      progress_.say(fmt::format(
          "Warning: broadcasts and replies are not forwarded in vhost '{}': a connection limit of "
          "the {} has no room for two more connections.",
          cell_text(vhost), settings_.remote_role()));
    }
  }
  return {};
}

Status Forwarding::define_shovels(const std::string& vhost, const std::set<std::string>& queues) {
  if (const auto known = defined_.find(vhost); known != defined_.end() && known->second == queues) {
    return {};
  }
  const Json remote = remote_uris({vhost, ""}, settings_, endpoints_);
  const Json local = "amqp:///" + encoded(vhost);
  for (const bool broadcasts : {false, true}) {
    const bool sends = broadcasts == settings_.outbound;
    // RabbitMQ 4 would give a quorum queue a delivery limit.
    const char* const remote_type = settings_.remote_tap_is_quorum ? "quorum" : "classic";
    const Json arguments =
        sends ? Json{{"x-queue-type", "quorum"}}
              : Json{{"x-queue-type", remote_type}, {"x-expires", kRemoteQueueExpiryMs}};
    Json shovel = {{"src-uri", sends ? local : remote},
                   {"src-queue", broadcasts ? runtime::kBroadcastQueue : runtime::kReplyQueue},
                   {"src-queue-args", arguments},
                   {"src-prefetch-count", settings_.window},
                   {"dest-uri", sends ? remote : local},
                   {"dest-subscribers", {{"queues", queues}, {"keep-user-id", may_impersonate_}}},
                   {"reconnect-delay", 1}};
    if (sends && broadcasts) shovel["dest-reply-queue"] = runtime::kReplyQueue;
    const std::string name(broadcasts ? runtime::kBroadcastShovel : runtime::kReplyShovel);
    RT_TRY(request(brokers_.home, "PUT", path_of({"parameters", "shovel", vhost, name}),
                   {{"value", shovel}})
               .status());
  }
  defined_[vhost] = queues;
  return {};
}

// A subscriber's exchange may be younger than the last copy of the definitions.
Status Forwarding::copy_exchanges(const Subscribers& subscribers, const Topology& source,
                                  Topology& destination) {
  std::set<Name> missing;
  for (const Subscription& subscription : subscribers.at_source) {
    if (defined_.contains(subscription.exchange.vhost)) missing.insert(subscription.exchange);
  }
  for (const Json& exchange : destination.exchanges) missing.erase(name_of(exchange));
  for (const Json& exchange : source.exchanges) {
    const Name name = name_of(exchange);
    if (!missing.contains(name)) continue;
    Json body = Json::object();
    for (const char* key : {"type", "durable", "auto_delete", "internal", "arguments"}) {
      body[key] = field(exchange, key);
    }
    const Status status =
        request(brokers_.destination(), "PUT", path_of({"exchanges", name.vhost, name.name}), body)
            .status();
    RT_TRY(tolerate(status));
    if (status.ok()) destination.exchanges.push_back(exchange);
  }
  return {};
}

Status Forwarding::check_shovels() {
  const Result<Json> rows = request(brokers_.home, "GET", "shovels");
  RT_TRY(rows.status());
  for (const Json& row : rows.value()) {
    if (!is_forwarding_shovel(row)) continue;
    ready_ = ready_ && text_at(row, "state") == "running";
    failed_ = failed_ || text_at(row, "state") == "terminated";
    const auto warn = [&](std::string_view problem) {
      const std::string text =
          fmt::format("Warning: shovel {}: {}", describe(name_of(row)), problem);
      progress_.say_once(text, text);
    };
    const std::string reason = cell_text(text_at(row, "reason"));
    if (!reason.empty()) warn(reason);
    for (const auto& [counter, problem] : kCountedProblems) {
      if (count_at(row, counter).value_or(0) > 0) warn(problem);
    }
  }
  return {};
}

void Forwarding::warn_of(const Subscribers& subscribers) {
  for (const Name& exchange : subscribers.unsupported) {
    if (!defined_.contains(exchange.vhost)) continue;
    const std::string text = fmt::format(
        "Warning: the messages of exchange {} are not forwarded to subscribers, because of its "
        "type. Move its publishers and subscribers together.",
        describe(exchange));
    progress_.say_once(text, text);
  }
}

bool supports_forwarding(const Snapshot& snapshot) {
  return is_flag_enabled(snapshot.feature_flags, "loss_protection");
}

Result<bool> needs_quorum_tap(const Snapshot& snapshot, Api& remote) {
  const std::optional<Version>& version = snapshot.remote().rabbitmq;
  if (!version || *version < kFirstQuorumTapVersion || *version >= kRabbitMq4) return false;
  const Result<Json> flags = request(remote, "GET", "feature-flags");
  RT_TRY(flags.status());
  return is_flag_enabled(flags.value(), "quorum_queue");
}

void review_forwarding(const Snapshot& snapshot, const Settings& settings, Plan& plan) {
  if (!supports_forwarding(snapshot)) {
    return plan.add(Finding::Kind::kNote,
                    "Broadcasts and replies are not forwarded without the feature flag "
                    "loss_protection. Move publishers together with their subscribers and callers");
  }
  plan.add(Finding::Kind::kNote,
           fmt::format("Only --follow forwards broadcasts and replies. It needs all permissions on "
                       "the queues {}* in the {}, and read and write on the exchanges. Meanwhile, "
                       "a message that is forwarded is not returned as unroutable",
                       runtime::kMigrationPrefix, settings.remote_role()));
}

Result<std::uint64_t> forwarding_backlog(Api& home, Api* remote) {
  std::uint64_t messages = 0;
  for (Api* broker : {&home, remote}) {
    if (broker == nullptr) continue;
    const Result<Json> queues =
        request(*broker, "GET", "queues?disable_stats=true&enable_queue_totals=true");
    RT_TRY(queues.status());
    for (const Json& queue : queues.value()) {
      if (is_forwarding_queue(text_at(queue, "name"))) {
        messages += count_at(queue, "messages").value_or(0);
      }
    }
  }
  if (remote == nullptr) return messages;
  // RabbitMQ's count of a quorum queue lags, but a shovel has deliveries until its queue is empty.
  const Result<Json> shovels = request(home, "GET", "shovels");
  RT_TRY(shovels.status());
  std::uint64_t pending = 0;
  for (const Json& row : shovels.value()) {
    if (is_forwarding_shovel(row)) pending += count_at(row, "pending").value_or(0);
  }
  return std::max(messages, pending);
}

Status unbind_forwarding_queues(Api& broker) {
  const Result<Json> bindings = request(broker, "GET", "bindings");
  RT_TRY(bindings.status());
  for (const Json& row : bindings.value()) {
    const std::string exchange = text_at(row, "source");
    const std::string queue = text_at(row, "destination");
    if (exchange.empty() || !is_forwarding_queue(queue)) continue;
    const std::string path = path_of({"bindings", text_at(row, "vhost"), "e", exchange, "q", queue,
                                      text_at(row, "properties_key")});
    RT_TRY(unless_missing(request(broker, "DELETE", path).status()));
  }
  return {};
}

Status remove_forwarding(Api& home, const std::function<bool()>& wait) {
  // A deleted shovel is listed until it has settled its messages, for which it needs its queue.
  for (std::set<Name> deleted;;) {
    const Result<Json> rows = request(home, "GET", "shovels");
    RT_TRY(rows.status());
    if (std::none_of(rows.value().begin(), rows.value().end(), is_forwarding_shovel)) break;
    for (const Json& row : rows.value()) {
      const Name name = name_of(row);
      if (!is_forwarding_shovel(row) || !deleted.insert(name).second) continue;
      RT_TRY(unless_missing(
          request(home, "DELETE", path_of({"parameters", "shovel", name.vhost, name.name}))
              .status()));
    }
    if (!wait()) return {Code::kTimeout, "the shovels have not stopped yet"};
  }
  return remove_forwarding_queues(home);
}

Status remove_forwarding_queues(Api& broker) {
  const Result<Json> queues = request(broker, "GET", "queues?disable_stats=true");
  RT_TRY(queues.status());
  for (const Json& queue : queues.value()) {
    const Name name = name_of(queue);
    if (!is_forwarding_queue(name.name) && !name.name.starts_with(runtime::kReplyProxyPrefix)) {
      continue;
    }
    RT_TRY(unless_missing(
        request(broker, "DELETE", path_of({"queues", name.vhost, name.name})).status()));
  }
  return {};
}

}  // namespace ringtail::ctl::migrate
