// Runs the external back ends of a node on threads of their own, so that no shard waits for them.
// Each back end has its own threads and a bounded queue.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "broker/auth/authenticator.h"
#include "broker/runtime/status.h"

namespace ringtail::broker {

class BackendWorkers final : public ExternalBackends {
 public:
  // Called on any thread.
  using Deliver = std::function<void(runtime::ShardId, std::uint64_t ticket, BackendReply)>;

  // Compiles the queries and reads the key files. It contacts no server.
  static runtime::Result<std::unique_ptr<BackendWorkers>> create(const runtime::AuthConfig& config,
                                                                 Deliver deliver);
  ~BackendWorkers() { close(); }

  void submit(runtime::ShardId shard, std::uint64_t ticket, BackendRequest request) override;
  const BackendStatistics& statistics() const override;
  // Nothing is delivered after this returns. It does not wait for requests in progress.
  void close();

 private:
  struct State;
  explicit BackendWorkers(std::shared_ptr<State> state);

  const std::shared_ptr<State> state_;  // jobs may outlive the node
};

}  // namespace ringtail::broker
