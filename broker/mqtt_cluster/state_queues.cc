#include "broker/mqtt_cluster/state_queues.h"

#include <memory>
#include <utility>

#include "broker/topology/placement.h"

namespace ringtail::broker {

Refusal propose_mqtt_state_queue(const TopologyServices& services, const runtime::Address& from,
                                 const std::string& vhost, std::string_view name) {
  cluster::metadata::QueueRecord record;
  record.vhost = vhost;
  record.name = name;
  record.home = services.shard.node();
  record.durable = true;
  const std::string no_user;
  if (Refusal refusal = refuse_new_queue({services, no_user, vhost, true}, record)) return refusal;
  if (const std::uint64_t replicas = services.config.mqtt.session_replicas; replicas > 1) {
    record.options.mirrors =
        cluster::metadata::Mirrors{cluster::metadata::MirrorMode::kExactly, replicas};
  }
  auto letter = std::make_unique<cluster::metadata::Propose>();
  letter->request = 1;
  letter->command = placed(services, std::move(record));
  services.shard.post(from, services.metadata.owner(), std::move(letter));
  return std::nullopt;
}

}  // namespace ringtail::broker
