// Declares, binds and deletes exchanges and queues for one client, with that client's permissions.
//
// A callback runs on success only, in the order of the calls, and perhaps inside the call. A
// failure goes to QueueClient::fail(). Used on its shard's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/queue_client/queue_client.h"
#include "broker/topology/declarations.h"
#include "broker/topology/readable_queue.h"
#include "broker/topology/services.h"

namespace ringtail::broker {

struct BoundPartition;
struct SuperStream;

struct ClientIdentity {
  std::uint64_t connection = 0;  // the owner of its exclusive queues
  std::string user;
  std::string vhost;
  bool may_all = false;  // it acts for the broker itself, so no permission or limit applies
  ExternalPermissions* external = nullptr;  // null: its permissions are in the metadata
  std::string client_id = {};               // of an MQTT client
  bool is_standby_link = false;

  Declarer declarer(const TopologyServices& services) const {
    return {services, user, vhost, may_all, external, client_id};
  }
};

struct QueueDeclaration {
  std::string name;  // empty: the broker chooses one
  bool durable = false;
  bool exclusive = false;
  bool auto_delete = false;
  std::string arguments = {};  // an encoded field table
};

struct QueueStatus {
  std::string name;
  std::uint64_t messages = 0;
  std::uint64_t consumers = 0;
};

class TopologyClient {
 public:
  using Done = std::function<void()>;
  using CountDone = std::function<void(std::uint64_t messages)>;
  using ResultDone = std::function<void(const cluster::metadata::CommandResult&)>;
  using QueueDone = std::function<void(const QueueStatus&)>;

  TopologyClient(const TopologyServices& services, const ClientIdentity& client,
                 QueueClient& queues)
      : services_(services), client_(client), queues_(queues) {}

  // The `vhost` of a record must be the client's.
  void declare_exchange(const cluster::metadata::ExchangeRecord& wanted, Done done);
  // A passive declaration.
  void find_exchange(const std::string& name, const Done& done);
  void delete_exchange(const std::string& name, bool if_unused, Done done);

  void declare_queue(QueueDeclaration declaration, QueueDone done);
  // A passive declaration.
  void find_queue(const std::string& name, QueueDone done);
  void purge_queue(const std::string& name, CountDone done);
  // Deleting a queue that does not exist succeeds, as does removing such a binding.
  void delete_queue(const std::string& name, bool if_unused, bool if_empty, CountDone done);
  // Deletes an exclusive queue of this client, as the end of its connection would. It ignores any
  // other queue.
  void release_queue(const std::string& name);

  void bind(const cluster::metadata::BindingRecord& binding, Done done);
  void unbind(const cluster::metadata::BindingRecord& binding, Done done);

  // The caller has checked SuperStreamPermissions. `done` gets false if there was nothing to do:
  // a name is in use, or the super stream is gone.
  void declare_super_stream(const SuperStream& wanted, std::function<void(bool)> done);
  void delete_super_stream(const std::string& name, const std::vector<BoundPartition>& partitions,
                           std::function<void(bool)> done);

  // The queue, if it exists and the client may read it. Otherwise this fails and returns none.
  ReadableQueue readable_queue(const std::string& name);
  // The names of the nodes that hold it, the master's first.
  std::vector<std::string> nodes_of(const cluster::metadata::QueueRecord& queue) const;

 private:
  friend class MqttQueues;

  // The caller has made the checks.
  void propose(cluster::metadata::Command command, ResultDone done);
  Declarer declarer() const { return client_.declarer(services_); }
  // Fails if there is a refusal, and returns whether there is.
  bool refused(Refusal refusal);
  Refusal refuse_exclusive(const cluster::metadata::QueueRecord& queue) const;
  Refusal refuse_bound_queue(const cluster::metadata::BindingRecord& binding, bool unbind) const;
  Refusal unknown_permission_to_create(const cluster::metadata::QueueRecord& wanted) const;
  QueueRecordPtr existing_queue(const std::string& name);
  QueueClient::OnReply on_result(ResultDone done);
  void propose_queue(const QueueRecordPtr& wanted, QueueDone done);
  // `wanted` is null for a passive declaration.
  void inspect_when_known(const QueueRecordPtr& queue, const QueueRecordPtr& wanted,
                          QueueDone done);
  void inspect(const QueueRecordPtr& queue, const QueueRecordPtr& wanted, QueueDone done);
  void await_history(const cluster::metadata::BindingRecord& binding, Done done);

  const TopologyServices& services_;
  const ClientIdentity& client_;
  QueueClient& queues_;
  // A generated queue name that was refused. The declaration may be repeated once the user's
  // permission for that name is known.
  std::unique_ptr<std::string> refused_name_;
};

}  // namespace ringtail::broker
