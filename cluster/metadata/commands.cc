#include "cluster/metadata/commands.h"

#include <algorithm>
#include <utility>

#include "cluster/metadata/view.h"

namespace ringtail::cluster::metadata {

Command::Command() = default;
Command::Command(const Command& other) = default;
Command::Command(Command&& other) noexcept = default;
Command& Command::operator=(const Command& other) = default;
Command& Command::operator=(Command&& other) noexcept = default;
Command::~Command() = default;

template <CommandKind Kind>
Command::Command(Kind command) : CommandVariant(std::in_place_type<Kind>, std::move(command)) {}

// One for each alternative of CommandVariant. The linker reports a missing one.
template Command::Command(PutVhost);
template Command::Command(DeleteVhost);
template Command::Command(SetVhostLimits);
template Command::Command(PutUser);
template Command::Command(DeleteUser);
template Command::Command(SetUserLimits);
template Command::Command(PutPermission);
template Command::Command(DeletePermission);
template Command::Command(PutTopicPermission);
template Command::Command(DeleteTopicPermission);
template Command::Command(PutPolicy);
template Command::Command(DeletePolicy);
template Command::Command(PutParameter);
template Command::Command(DeleteParameter);
template Command::Command(DeclareExchange);
template Command::Command(DeleteExchange);
template Command::Command(DeclareQueue);
template Command::Command(DeleteQueue);
template Command::Command(Bind);
template Command::Command(Unbind);
template Command::Command(NodeUp);
template Command::Command(NodeDown);
template Command::Command(ForgetNode);
template Command::Command(ChangeView);
template Command::Command(LeadQueues);
template Command::Command(TransferQueue);
template Command::Command(UseNode);
template Command::Command(SyncQueue);
template Command::Command(PromoteReplica);
template Command::Command(ResizeQuorum);
template Command::Command(EnableFeatureLevel);
template Command::Command(ChangeLink);
template Command::Command(SetQueueArguments);
template Command::Command(MoveReplicas);
template Command::Command(DecommissionNode);
template Command::Command(SetNodeZone);
template Command::Command(AcknowledgeLoss);
template Command::Command(ProtectVhost);
template Command::Command(PauseQueue);
template Command::Command(ReportPlacement);
template Command::Command(SetSiteRole);
template Command::Command(ReportStandby);
template Command::Command(DeclareSuperStream);
template Command::Command(DeleteSuperStream);

namespace {

Outcome check_super_stream(const View& view, const DeclareSuperStream& command) {
  const ExchangeRecord& exchange = command.exchange.record;
  const auto vhost = view.vhost(exchange.vhost);
  if (vhost == nullptr) return Outcome::kNoVhost;
  const bool exists = view.exchange(exchange.vhost, exchange.name) != nullptr;
  if (exists != command.completes) return exists ? Outcome::kUnchanged : Outcome::kNoExchange;
  for (const DeclareQueue& partition : command.partitions) {
    if (view.queue(exchange.vhost, partition.record.name) != nullptr) return Outcome::kUnchanged;
    const auto home = view.node(partition.record.home);
    if (!partition.fewest_queues && (home == nullptr || !home->up)) return Outcome::kNoNode;
  }
  const std::optional<std::uint64_t>& limit = vhost->limits.max_queues;
  const std::size_t added = command.partitions.size();
  return limit && added > 0 && view.queue_count(exchange.vhost) + added > *limit
             ? Outcome::kQueueLimit
             : Outcome::kDone;
}

Outcome check_super_stream(const View& view, const DeleteSuperStream& command) {
  const auto is_replaced = [&view](const DeleteQueue& partition) {
    const auto current = view.queue(partition.vhost, partition.name);
    return current != nullptr && current->qid != partition.qid;
  };
  return view.exchange(command.exchange.vhost, command.exchange.name) == nullptr ||
                 std::ranges::any_of(command.partitions, is_replaced)
             ? Outcome::kUnchanged
             : Outcome::kDone;
}

}  // namespace

// The order lets a repeated command finish the job, if only some parts have been applied.
std::vector<Command> parts_of(const Command& command) {
  std::vector<Command> parts;
  if (const auto* const declared = std::get_if<DeclareSuperStream>(&command)) {
    if (!declared->completes) parts.emplace_back(declared->exchange);
    auto partition = declared->partitions.begin();
    for (const Bind& bind : declared->bindings) {
      if (partition != declared->partitions.end() &&
          partition->record.name == bind.record.destination) {
        parts.emplace_back(*partition++);
      }
      parts.emplace_back(bind);
    }
  } else if (const auto* const deleted = std::get_if<DeleteSuperStream>(&command)) {
    parts.assign(deleted->partitions.rbegin(), deleted->partitions.rend());
    parts.emplace_back(deleted->exchange);
  }
  return parts;
}

Outcome check_compound(const View& view, const Command& command) {
  if (const auto* const declared = std::get_if<DeclareSuperStream>(&command))
    return check_super_stream(view, *declared);
  return check_super_stream(view, std::get<DeleteSuperStream>(command));
}

}  // namespace ringtail::cluster::metadata
