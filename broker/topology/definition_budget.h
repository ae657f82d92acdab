// The estimated memory of the cluster's definitions on this node, and its limit (decision 0055).
// Only the node that proposes an object asks here, so stored and replicated objects always load.
//
// Owned by its BrokerShard, and used on that shard's thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <unordered_map>

#include "broker/runtime/shard.h"
#include "broker/topology/declarations.h"
#include "broker/topology/definition_tally.h"
#include "cluster/metadata/store.h"

namespace ringtail::broker {

class DefinitionBudget final : public cluster::metadata::Observer {
 public:
  // `tally` outlives it. Null: the other shards are not counted.
  DefinitionBudget(runtime::Shard& shard, std::uint16_t shards,
                   const cluster::metadata::Store& view, DefinitionTally* tally);

  void set_limit(std::uint64_t limit) { limit_ = limit; }
  std::uint64_t limit() const { return limit_; }
  std::uint64_t used();

  // Call one of these last before proposing the object. An existing object is never refused.
  // Repeated calls for one object count it once.
  Refusal admit(const cluster::metadata::QueueRecord& queue);
  Refusal admit(const cluster::metadata::ExchangeRecord& exchange);
  Refusal admit(const cluster::metadata::BindingRecord& binding);
  Refusal admit(const cluster::metadata::PolicyRecord& policy);
  Refusal admit(const cluster::metadata::ParameterRecord& parameter);
  // Commands that store none of the above are not refused.
  Refusal admit_command(const cluster::metadata::Command& command);
  // For an existing queue whose arguments are to be replaced.
  Refusal admit_arguments(const cluster::metadata::QueueRecord& changed);

  void queue_added(const std::shared_ptr<const cluster::metadata::QueueRecord>& queue) override;
  void queue_changed(const std::shared_ptr<const cluster::metadata::QueueRecord>& queue) override;
  void queue_removed(const cluster::metadata::QueueRecord& queue) override;
  void exchange_added(
      const std::shared_ptr<const cluster::metadata::ExchangeRecord>& exchange) override;
  void exchange_removed(const cluster::metadata::ExchangeRecord& exchange) override;
  void binding_added(const cluster::metadata::BindingRecord& binding) override;
  void binding_removed(const cluster::metadata::BindingRecord& binding) override;

 private:
  struct BindingCost {
    std::uint64_t bytes = 0;
    std::uint64_t weight = 0;  // in a consistent hash exchange
  };

  std::uint64_t cost_of(const cluster::metadata::ExchangeRecord& exchange) const;
  BindingCost cost_of(const cluster::metadata::BindingRecord& binding) const;
  std::uint64_t cost_of(const cluster::metadata::PolicyRecord& policy) const;
  std::uint64_t cost_of(const cluster::metadata::ParameterRecord& parameter) const;
  std::uint64_t queue_cost(const cluster::metadata::QueueRecord& queue) const;
  std::uint64_t ring_cost(std::uint64_t weight) const;
  void set_argument_cost(runtime::Qid qid, std::uint64_t bytes);
  void change_weight(const cluster::metadata::BindingRecord& binding, std::uint64_t removed,
                     std::uint64_t added);
  void count_settings();
  void update_tally();
  Refusal refuse(std::uint64_t bytes, std::uint64_t limit);
  Refusal admit_setting(std::uint64_t bytes);
  Refusal reserve(std::size_t key, std::uint64_t bytes);
  void release(std::size_t key);
  void expire_reservations();

  runtime::Shard& shard_;
  const std::uint64_t shards_;
  const cluster::metadata::Store& view_;
  std::uint64_t limit_ = 0;
  std::uint64_t objects_ = 0;   // queues, exchanges and bindings
  std::uint64_t settings_ = 0;  // policies and parameters
  std::optional<std::uint64_t> settings_counted_ms_;
  std::unordered_map<std::uint64_t, std::uint64_t> argument_costs_;  // by qid; none is 0
  std::unordered_map<std::size_t, std::uint64_t> ring_weights_;      // by exchange
  // Bytes by the hash of an object's identity: the current period, then the one before.
  std::array<std::unordered_map<std::size_t, std::uint64_t>, 2> reserved_;
  std::uint64_t proposed_ = 0;  // the sum of reserved_
  DefinitionTally* const tally_;
  std::unique_ptr<runtime::Timer> timer_;
  bool timer_runs_ = false;
};

}  // namespace ringtail::broker
