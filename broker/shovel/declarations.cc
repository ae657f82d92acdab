#include "broker/shovel/declarations.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

namespace ringtail::broker {

void run_declarations(Endpoint& endpoint, DeclarationRun run) {
  if (run.left.empty()) return run.done(run.last_queue);
  const ShovelDeclaration& next = run.left.front();
  run.left = run.left.subspan(1);
  if (const auto* queue = std::get_if<QueueDeclaration>(&next.object)) {
    const auto found = [&endpoint, run, queue](const std::optional<QueueStatus>& status) {
      if (!status) return run.missing(fmt::format("queue '{}'", queue->name));
      run_declarations(endpoint, {run.left, run.done, run.missing, status->name});
    };
    return next.passive ? endpoint.find_queue(queue->name, found)
                        : endpoint.declare_queue(*queue, found);
  }
  const auto proceed = [&endpoint, run] { run_declarations(endpoint, run); };
  if (const auto* exchange = std::get_if<cluster::metadata::ExchangeRecord>(&next.object)) {
    if (!next.passive) return endpoint.declare_exchange(*exchange, proceed);
    return endpoint.find_exchange(exchange->name, [run, exchange, proceed](bool exists) {
      exists ? proceed() : run.missing(fmt::format("exchange '{}'", exchange->name));
    });
  }
  auto binding = std::get<cluster::metadata::BindingRecord>(next.object);
  if (binding.kind == cluster::metadata::DestinationKind::kQueue && binding.destination.empty()) {
    binding.destination = run.last_queue;
    if (binding.routing_key.empty()) binding.routing_key = run.last_queue;  // as in AMQP
  }
  endpoint.set_binding(std::move(binding), true, proceed);
}

}  // namespace ringtail::broker
