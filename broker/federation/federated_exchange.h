// The link that feeds one exchange from an upstream.
//
// At the upstream it keeps a durable queue, and an internal exchange that leads to that queue. Each
// binding of the local exchange is copied as a binding from the upstream's exchange to the internal
// one. Names and arguments are RabbitMQ's, so either broker can be the upstream.
//
// The link runs only once the upstream has accepted the bindings. The upstream does not report that
// it has deleted them with their exchange, so the link repeats them from time to time.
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
  void on_progress() override;

  std::string upstream_queue_name() const;
  std::string internal_exchange(char suffix) const { return queue_ + ' ' + suffix; }
  void ensure_upstream_exchange(const Done& done);
  void declare_queue(bool queue_exists);
  void declare_internal_exchange();
  void copy_all_bindings();
  std::optional<std::string> upstream_arguments(const std::string& arguments) const;
  void record_change(const cluster::metadata::BindingRecord& binding, bool added);
  void send_bindings();
  void repeat_bindings();
  void send_repeats();
  void send_binding(const BindingKey& key, bool bound);
  void binding_answered();
  void start_relay();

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
  // The link starts after this many more replies, even if bindings keep changing. 0: it has
  // started.
  std::size_t replies_before_start_ = 0;
  BindingKey last_repeated_;
  std::size_t repeats_due_ = 0;
  std::unique_ptr<runtime::Timer> check_timer_;
};

}  // namespace ringtail::broker
