#include "broker/definitions/pending_import.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <type_traits>
#include <variant>

#include "broker/auth/passwords.h"
#include "broker/definitions/bridge_parameters.h"
#include "broker/definitions/definitions_checks.h"
#include "broker/definitions/vhost_defaults.h"
#include "broker/routing/queue_features.h"
#include "broker/routing/route_table.h"
#include "broker/runtime/log/log.h"
#include "broker/shard/broker_shard.h"
#include "broker/topology/definition_budget.h"
#include "broker/topology/queue_arguments.h"
#include "cluster/metadata/commands_codec.h"
#include "cluster/metadata/vhosts/site_role.h"

namespace ringtail::broker {

namespace {

// Enough for the commands to be replicated and written together.
constexpr std::size_t kImportBatch = 1024;
// A batch must be agreed on within the time limit of a single proposal.
constexpr std::size_t kImportBatchBytes = std::size_t{1024} * 1024;
constexpr std::size_t kImportLinesLogged = 1000;

// The operator's permissions are not checked.
Declarer importer_in(BrokerShard& shard, const std::string& vhost) {
  static const std::string kNoUser;
  return {shard.topology(), kNoUser, vhost, true};
}

// Some checks count what exists, so they must see each earlier command applied.
std::size_t batch_limit(const runtime::Config& config, const cluster::metadata::Command& first) {
  const bool counted =
      (std::holds_alternative<cluster::metadata::PutVhost>(first) && config.vhost_max != 0) ||
      (std::holds_alternative<cluster::metadata::DeclareQueue>(first) &&
       config.cluster_queue_limit != 0);
  return counted ? 1 : kImportBatch;
}

// The vhost whose definitions the command changes. Empty: none, or only its protection.
std::string defined_vhost(const cluster::metadata::Command& command) {
  const auto vhost_of = []<typename Kind>(const Kind& one) -> std::string {
    if constexpr (std::is_same_v<Kind, cluster::metadata::PutVhost>) {
      return one.record.name;
    } else if constexpr (std::is_same_v<Kind, cluster::metadata::SetVhostLimits>) {
      return one.vhost;
    } else if constexpr (requires { one.record.vhost; }) {
      return one.record.vhost;
    } else {
      return {};
    }
  };
  return std::visit(vhost_of, command);
}

}  // namespace

ImportOptions import_options(const runtime::Config& config) {
  ImportOptions options;
  options.accept_quorum = config.accept_quorum_queues;
  options.honor_ha_policy = config.honor_ha_policy_argument;
  options.hashing = configured_hashing(config.passwords);
  options.password_fault = [&config](std::string_view password) {
    return password_fault(config.passwords, password);
  };
  return options;
}

// A batch has one kind of command, so that it is checked against all that it depends on.
std::vector<PendingImport::Command> PendingImport::next_batch(BrokerShard& shard) {
  std::vector<Command> batch;
  auto& commands = definitions_.commands;
  if (done()) return batch;
  const std::size_t kind = commands.front().index();
  std::size_t bytes = 0;
  for (std::size_t left = batch_limit(shard.config(), commands.front());
       left > 0 && bytes < kImportBatchBytes && !done() && commands.front().index() == kind;
       --left) {
    Command command = std::move(commands.front());
    commands.pop_front();
    if (!admit_at_this_site(shard, command) || !admit(shard, command)) continue;
    const std::size_t size = cluster::metadata::encoded_size(command);
    if (const runtime::Status fits = cluster::metadata::check_command_size(size); !fits.ok()) {
      reject(command, fits.text());
      continue;
    }
    if (origin_ == Source::kClient) {
      if (const Refusal refusal = shard.definitions().admit_command(command)) {
        reject(command, refusal->text);
        continue;
      }
    }
    bytes += size;
    std::vector<Command> defaults;
    const auto* vhost = std::get_if<cluster::metadata::PutVhost>(&command);
    if (vhost != nullptr && !shard.view().has_vhost(vhost->record.name)) {
      defaults = vhost_default_commands(shard, vhost->record.name);
    }
    batch.push_back(std::move(command));
    std::move(defaults.begin(), defaults.end(), std::back_inserter(batch));
  }
  return batch;
}

bool PendingImport::admit(BrokerShard& shard, Command& command) {
  namespace metadata = cluster::metadata;
  if (std::holds_alternative<metadata::PutVhost>(command)) return admit_vhost(shard, command);
  if (std::holds_alternative<metadata::ProtectVhost>(command)) {
    return admit_protection(shard, command);
  }
  if (auto* set = std::get_if<metadata::SetVhostLimits>(&command)) {
    if (const auto fault = fault_of_vhost_limits(set->limits, shard.view().feature_level())) {
      set->limits.max_disk_bytes.reset();
      definitions_.problems.push_back(
          fmt::format("{}: set without a disk limit: {}", subject_of(command), *fault));
    }
    return true;
  }
  if (std::holds_alternative<metadata::PutPolicy>(command)) return admit_policy(shard, command);
  if (std::holds_alternative<metadata::PutParameter>(command)) {
    return admit_parameter(shard, command);
  }
  if (std::holds_alternative<metadata::DeclareQueue>(command)) return admit_queue(shard, command);
  if (std::holds_alternative<metadata::DeclareExchange>(command)) {
    return admit_exchange(shard, command);
  }
  const auto* bind = std::get_if<metadata::Bind>(&command);
  // The metadata reports a missing source itself.
  if (bind == nullptr || shard.routes().find(bind->record.vhost, bind->record.source) == nullptr) {
    return true;
  }
  const Refusal refusal =
      refuse_binding(importer_in(shard, bind->record.vhost), bind->record, false);
  return !refusal || reject(command, refusal->text);
}

// SB6. The definitions of a standby come from its primary.
bool PendingImport::admit_at_this_site(BrokerShard& shard, const Command& command) {
  const auto vhost = shard.view().vhost(defined_vhost(command));
  if (vhost == nullptr || vhost->mode() == cluster::metadata::VhostMode::kServing) return true;
  if (skipped_vhosts_.insert(vhost->name).second) {
    definitions_.add_error(why_not_serving(*vhost) + "; import its definitions at the primary");
  }
  return false;
}

bool PendingImport::admit_vhost(BrokerShard& shard, Command& command) {
  const std::uint64_t limit = shard.config().vhost_max;
  auto& record = std::get<cluster::metadata::PutVhost>(command).record;
  if (record.default_queue_type == "stream" &&
      shard.view().feature_level() < runtime::kStreamLevel) {
    record.default_queue_type.clear();
    definitions_.problems.push_back(fmt::format("{}: created without its default_queue_type: {}",
                                                subject_of(command), kStreamsNeedFlag));
  }
  if (limit == 0 || shard.view().has_vhost(record.name)) return true;
  std::uint64_t count = 0;
  shard.view().for_each_vhost([&count](const auto&) { ++count; });
  return count < limit || reject(command, fmt::format("vhost_max ({}) is reached", limit));
}

bool PendingImport::admit_protection(BrokerShard& shard, const Command& command) {
  const auto& protect = std::get<cluster::metadata::ProtectVhost>(command);
  if (!shard.view().has_vhost(protect.vhost)) return false;  // that has been reported
  if (shard.view().feature_level() >= runtime::kLossProtectionLevel) return true;
  if (protect.enabled) {
    definitions_.problems.push_back(subject_of(command) +
                                    ": created, but it can be deleted: protected_from_deletion "
                                    "needs the feature flag loss_protection");
  }
  return false;
}

bool PendingImport::admit_policy(BrokerShard& shard, const Command& command) {
  const auto& policy = std::get<cluster::metadata::PutPolicy>(command).record;
  if (const auto fault = fault_of_policy(policy, shard.view().feature_level())) {
    return reject(command, *fault);
  }
  const auto params = policy.definition.find("ha-params");
  if (params == policy.definition.end()) return true;
  const auto* listed = std::get_if<std::vector<std::string>>(&params->second);
  if (listed == nullptr) return true;
  std::vector<std::string> absent = *listed;
  std::erase_if(absent, [&](const auto& name) { return shard.view().node_named(name) != nullptr; });
  if (!absent.empty()) {
    definitions_.problems.push_back(
        fmt::format("{}: names nodes that are not in the cluster and so hold no replicas: {}",
                    subject_of(command), fmt::join(absent, ", ")));
  }
  return true;
}

// A bridge that cannot run is stored paused, so that the rest of the import goes on. An import
// never starts a paused bridge, because a node imports its definitions file at every start.
bool PendingImport::admit_parameter(BrokerShard& shard, Command& command) {
  auto& record = std::get<cluster::metadata::PutParameter>(command).record;
  if (record.value.find("://[hidden]@") != std::string::npos) {
    return reject(command, "a URI has '[hidden]' in place of its user and password");
  }
  runtime::Status usable = check_bridge_parameter(record, shard.view().feature_level()).status();
  if (!is_bridge_component(record.component)) return usable.ok() || reject(command, usable.text());
  const auto current = find_parameter(shard.view(), record.component, record.vhost, record.name);
  if (usable.ok()) usable = check_bridge_level(shard.view());
  if (usable.ok() && !record.paused() && current != nullptr && current->paused()) {
    usable = {runtime::Code::kExists, "it was paused before this import"};
  }
  if (!usable.ok()) {
    definitions_.problems.push_back(subject_of(command) + ": stored, but paused: " + usable.text());
    record.run = 0;
  }
  if (!record.paused()) start_bridge_parameter(shard.view(), shard.shard().env().rng(), record);
  return true;
}

bool PendingImport::admit_exchange(BrokerShard& shard, const Command& command) {
  const auto& record = std::get<cluster::metadata::DeclareExchange>(command).record;
  if (const auto current = shard.view().exchange(record.vhost, record.name)) {
    return keep_existing(command, refuse_other_exchange(*current, record));
  }
  if (!shard.view().has_vhost(record.vhost)) return true;
  const Refusal refusal = refuse_exchange(importer_in(shard, record.vhost), record);
  return !refusal || reject(command, refusal->text);
}

bool PendingImport::admit_queue(BrokerShard& shard, Command& command) {
  auto& declare = std::get<cluster::metadata::DeclareQueue>(command);
  cluster::metadata::QueueRecord& record = declare.record;
  const auto current = shard.view().queue(record.vhost, record.name);
  if (!definitions_.classic_queues.contains({record.vhost, record.name})) {
    settle_queue_type(shard.view().vhost(record.vhost).get(), current.get(), record,
                      shard.config().default_queue_type);
  }
  if (current != nullptr) {
    return keep_existing(command, refuse_other_queue(shard.config(), *current, record));
  }
  // Exports contain the names that the broker has generated.
  Refusal refusal =
      record.name.starts_with("amq.gen-") ? Refusal() : refuse_queue_name(record.name);
  if (!refusal) refusal = refuse_new_queue(importer_in(shard, record.vhost), record);
  if (!refusal) {
    for (const std::string& fault : feature_argument_faults(
             runtime::as_bytes(record.arguments), shard.view().effective_policy(record).get())) {
      definitions_.problems.push_back(subject_of(command) + ": created, but " + fault);
    }
  }
  declare.fewest_queues = true;  // there is no client to be near
  return !refusal || reject(command, refusal->text);
}

void PendingImport::answered(const Command& command, cluster::metadata::Outcome outcome) {
  if (const std::string why = problem_of(outcome); !why.empty()) reject(command, why);
}

bool PendingImport::reject(const Command& command, const std::string& why) {
  definitions_.add_error(subject_of(command) + ": " + why);
  return false;
}

bool PendingImport::keep_existing(const Command& command, const Refusal& difference) {
  if (difference) {
    definitions_.problems.push_back(subject_of(command) +
                                    ": exists and is left unchanged: " + difference->text);
  }
  return false;
}

void PendingImport::log_result(const std::string& source) const {
  using runtime::LogLevel;
  const std::size_t count = problems().size();
  for (std::size_t i = 0; i < std::min(count, kImportLinesLogged); ++i) {
    runtime::log(LogLevel::kWarning, "definitions", "{}", problems()[i]);
  }
  runtime::log(count == 0 ? LogLevel::kInfo : LogLevel::kWarning, "definitions",
               "imported {}: {} definitions, {} problems{}", source, size_, count,
               count > kImportLinesLogged ? ", not all of them logged" : "");
}

}  // namespace ringtail::broker
