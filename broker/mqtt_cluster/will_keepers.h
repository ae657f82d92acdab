// Runs a WillKeeper for each queue of wills whose master is on this shard.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "broker/mqtt_cluster/will_keeper.h"
#include "cluster/metadata/view.h"

namespace ringtail::broker {

class WillKeepers final : public runtime::Actor, public cluster::metadata::Observer {
 public:
  using Record = cluster::metadata::QueueRecord;

  WillKeepers(const SessionServices& services, queue::QueueRegistry& queues);
  ~WillKeepers() override;

  // Where WillRequest goes. It gets no reply if the master has changed meanwhile.
  static runtime::Address address_for(const Record& queue);

  void receive(runtime::LetterPtr letter) noexcept override;
  void queue_added(const std::shared_ptr<const Record>& queue) override { update(*queue, true); }
  void queue_changed(const std::shared_ptr<const Record>& queue) override { update(*queue, true); }
  void queue_moved(const std::shared_ptr<const Record>& queue) override { update(*queue, true); }
  void queue_removed(const Record& queue) override { update(queue, false); }
  void node_changed(const std::shared_ptr<const cluster::metadata::NodeRecord>&) override;
  void node_removed(const cluster::metadata::NodeRecord&) override;

 private:
  void update(const Record& queue, bool exists);
  void replace_failed();

  const SessionServices& services_;
  queue::QueueRegistry& queues_;
  const runtime::Address address_;
  std::map<std::string, std::unique_ptr<WillKeeper>> by_vhost_;
  std::unique_ptr<runtime::Timer> timer_;
};

}  // namespace ringtail::broker
