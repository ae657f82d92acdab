// Holds back the confirms of publishes that matched no queue while the node had no lease, and so
// may have missed a binding. When the lease returns, each is confirmed if it is still unroutable,
// and rejected otherwise. All are rejected if the node turns out to be cut off. Owned by a
// Publisher.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "broker/message/container.h"
#include "broker/session/confirms.h"
#include "broker/session/session_context.h"

namespace ringtail::broker {

class UnroutedPublishes {
 public:
  // Further publishes are rejected at once.
  static constexpr std::uint64_t kBytesMax = 16 * 1024 * 1024;

  UnroutedPublishes(const SessionContext& context, QueueClient& queues, Confirms& confirms);

  // Settles the publish, now or later.
  void add(PublishId id, queue::MessageRef message, ExtraKeys keys);

 private:
  struct Waiting {
    PublishId id = 0;
    queue::MessageRef message;
    ExtraKeys keys;
  };

  bool is_routable(const Waiting& publish) const;
  void check();

  const SessionContext& context_;
  QueueClient& queues_;
  Confirms& confirms_;
  std::vector<Waiting> waiting_;
  std::uint64_t bytes_ = 0;
  std::unique_ptr<runtime::Timer> timer_;
};

}  // namespace ringtail::broker
