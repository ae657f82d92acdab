// The link that feeds one exchange from an upstream.
//
// At the upstream it keeps a durable queue, and an internal exchange that leads to that queue. Each
// binding of the local exchange is copied as a binding from the upstream's exchange to the internal
// one. Names and arguments are RabbitMQ's, so either broker can be the upstream.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "broker/bridge/bridge.h"
#include "broker/federation/federation_plan.h"

namespace ringtail::broker {

class FederatedExchange final : public Bridge {
 public:
  FederatedExchange(const BridgeServices& services, FederationLink link);

  void binding_changed(const cluster::metadata::BindingRecord& binding, bool added) override;

 private:
  // A routing key and the arguments for the upstream.
  using BindingKey = std::pair<std::string, std::string>;
  struct Copy {
    std::size_t local_bindings = 0;
    bool bound = false;  // as last sent to the upstream
  };

  void on_connected() override;
  void clean_up(const Done& done) override;
  queue::MessageRef transform(const queue::MessageRef& message, bool redelivered) override;
  void on_progress() override { send_bindings(); }

  std::string upstream_queue_name() const;
  std::string internal_exchange(char suffix) const { return queue_ + ' ' + suffix; }
  void ensure_upstream_exchange(const Done& done);
  void declare_queue(bool queue_exists);
  void declare_internal_exchange();
  void copy_all_bindings();
  std::optional<std::string> upstream_arguments(const std::string& arguments) const;
  void send_bindings();
  void check_internal_exchange();

  const FederationLink link_;
  std::string cluster_;
  std::string upstream_cluster_;
  std::string queue_;
  // The internal exchange in use. Each connection builds the other one and then deletes its
  // predecessor, which drops the bindings that were removed while the link was down.
  char suffix_ = 'A';
  bool replacing_ = false;
  std::map<BindingKey, Copy> copies_;
  std::set<BindingKey> changed_;
  std::size_t bindings_in_flight_ = 0;
  std::unique_ptr<runtime::Timer> check_timer_;
};

}  // namespace ringtail::broker
