// Counts the changes of the covered exchanges, queues and bindings of some virtual hosts, so that
// a link reads them again only when they have changed. One for each shard.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "broker/standby/coverage.h"
#include "cluster/metadata/view.h"

namespace ringtail::broker::standby {

class DefinitionWatch final : public cluster::metadata::Observer {
 public:
  using QueuePtr = std::shared_ptr<const cluster::metadata::QueueRecord>;

  explicit DefinitionWatch(const cluster::metadata::View& view) : view_(view) {}

  // The vhost is watched from the first call on.
  std::uint64_t changes(const std::string& vhost) { return changes_[vhost]; }

  void exchange_added(
      const std::shared_ptr<const cluster::metadata::ExchangeRecord>& one) override {
    count(one->vhost);
  }
  void exchange_removed(const cluster::metadata::ExchangeRecord& one) override { count(one.vhost); }
  void queue_added(const QueuePtr& one) override { queue_removed(*one); }
  void queue_changed(const QueuePtr& one) override { queue_removed(*one); }
  void view_changed(const QueuePtr& /*one*/, bool /*one_of_many*/) override {}
  void queue_removed(const cluster::metadata::QueueRecord& one) override {
    if (!changes_.empty() && is_covered(one)) count(one.vhost);
  }
  void binding_added(const cluster::metadata::BindingRecord& one) override { binding_removed(one); }
  void binding_removed(const cluster::metadata::BindingRecord& one) override {
    if (changes_.empty()) return;
    const auto queue = one.kind == cluster::metadata::DestinationKind::kQueue
                           ? view_.queue(one.vhost, one.destination)
                           : nullptr;
    if (queue == nullptr || is_covered(*queue)) count(one.vhost);
  }
  void vhost_removed(const cluster::metadata::VhostRecord& one) override {
    changes_.erase(one.name);
  }

 private:
  void count(const std::string& vhost) {
    if (const auto found = changes_.find(vhost); found != changes_.end()) ++found->second;
  }

  const cluster::metadata::View& view_;
  std::map<std::string, std::uint64_t> changes_;
};

}  // namespace ringtail::broker::standby
