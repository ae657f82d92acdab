// What the parts of a standby's link use of their shard. All of it outlives them.
#pragma once

#include <functional>

#include "broker/session/services.h"
#include "cluster/metadata/commands.h"

namespace ringtail::runtime {
class TlsHandshakes;
}

namespace ringtail::broker {

class QueueCalls;

namespace standby {

class DefinitionWatch;

struct Services {
  using Proposed = std::function<void(const cluster::metadata::CommandResult&)>;

  const SessionServices& sessions;
  QueueCalls& queue_calls;
  runtime::TlsHandshakes& tls_handshakes;
  DefinitionWatch& definitions;
  // The callback runs when the change is in force on every node.
  std::function<void(cluster::metadata::Command, Proposed)> propose;
};

}  // namespace standby
}  // namespace ringtail::broker
