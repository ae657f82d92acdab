// Reading the metadata on a shard: lookups in this shard's replica, and being told of changes.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "cluster/metadata/records.h"

namespace ringtail::cluster::metadata {

class MoveSchedule;

// Told of every change after it was applied, on the shard of the replica, in order. What the
// observer reads from the view is the state after the change.
class Observer {
 public:
  virtual ~Observer() = default;
  virtual void exchange_added(const std::shared_ptr<const ExchangeRecord>&) {}
  virtual void exchange_removed(const ExchangeRecord&) {}
  virtual void queue_added(const std::shared_ptr<const QueueRecord>&) {}
  virtual void queue_removed(const QueueRecord&) {}
  virtual void binding_added(const BindingRecord&) {}
  virtual void binding_removed(const BindingRecord&) {}
  // The record was replaced: its policy has changed, or a queue's arguments or view. A queue
  // that is mirrored, or was until now, gets another home so, and never by queue_moved().
  virtual void exchange_changed(const std::shared_ptr<const ExchangeRecord>&) {}
  virtual void queue_changed(const std::shared_ptr<const QueueRecord>&) {}
  // Only the view has changed. `one_of_many`: the same command has already changed the views of
  // many other queues, as a node's failure does.
  virtual void view_changed(const std::shared_ptr<const QueueRecord>& record,
                            bool /*one_of_many*/) {
    queue_changed(record);
  }
  // Between these two calls, a node's failure or return is applied to some queues at a time, and
  // the shard does other work in between. Each queue has its view of before or after that command.
  virtual void sliced_change_began() {}
  virtual void sliced_change_ended() {}
  // It has another home or another shard of its home, where it begins with what lies on the disk.
  // An observer that keeps records must replace its own, so by default this counts as a change.
  virtual void queue_moved(const std::shared_ptr<const QueueRecord>& record) {
    queue_changed(record);
  }
  virtual void vhost_removed(const VhostRecord&) {}  // after all that was in it
  virtual void vhost_mode_changed(const VhostRecord&) {}
  virtual void user_removed(const UserRecord&) {}
  // Users, permissions or vhosts are no longer what they were: what was concluded from them falls.
  // Also called when a parameter or its owner has changed.
  virtual void access_changed() {}
  // A node came, began a life, or ended one (before the queues that go with it).
  virtual void node_changed(const std::shared_ptr<const NodeRecord>&) {}
  virtual void node_removed(const NodeRecord&) {}
  // Before the changes of queues that follow from it.
  virtual void feature_level_changed(runtime::FeatureLevel) {}
  // All that was different in a whole state that has taken the place of the former one was told.
  virtual void state_restored() {}
};

// Read-only; one per shard; used on that shard's thread. Lookups cost one hash of the name.
class View {
 public:
  virtual ~View() = default;
  // Grows with every applied change: what was computed from the view at one version holds while the
  // version stays.
  virtual std::uint64_t version() const = 0;
  // The last entry of the cluster's log that this replica has applied, or is applying. Once a node
  // has begun its life, or a queue has another master, it is higher there than it was in any life
  // before, and for any master before. 0: there is no log (in tests).
  virtual std::uint64_t log_index() const = 0;
  // Grows with every change of vhosts, users, permissions and topic permissions.
  virtual std::uint64_t access_version() const = 0;
  // Above every qid that has been given, as far as this replica knows: a queue of this qid or a
  // higher one is still to come.
  virtual Qid next_qid() const = 0;
  // The level that the cluster has enabled. It never falls.
  virtual runtime::FeatureLevel feature_level() const = 0;
  // Why the queue was deleted. Valid only during Observer::queue_removed().
  virtual DeletionCause deletion_cause() const = 0;
  virtual bool has_vhost(std::string_view vhost) const = 0;
  // Null when there is none.
  virtual std::shared_ptr<const VhostRecord> vhost(std::string_view name) const = 0;
  virtual std::shared_ptr<const UserRecord> user(std::string_view name) const = 0;
  virtual std::shared_ptr<const PermissionRecord> permission(std::string_view vhost,
                                                             std::string_view user) const = 0;
  virtual std::shared_ptr<const TopicPermissionRecord> topic_permission(
      std::string_view vhost, std::string_view user, std::string_view exchange) const = 0;
  virtual std::shared_ptr<const QueueRecord> queue(std::string_view vhost,
                                                   std::string_view name) const = 0;
  virtual std::shared_ptr<const ExchangeRecord> exchange(std::string_view vhost,
                                                         std::string_view name) const = 0;
  // Null when there is none.
  virtual std::shared_ptr<const NodeRecord> node(NodeId id) const = 0;
  virtual std::shared_ptr<const NodeRecord> node_named(std::string_view name) const = 0;
  // By name.
  virtual void for_each_node(
      const std::function<void(const std::shared_ptr<const NodeRecord>&)>& visit) const = 0;
  // The replica moves that are running or waiting.
  virtual const MoveSchedule& moves() const = 0;
  // What is in force for a queue of that vhost, name and type; null: no policy.
  virtual std::shared_ptr<const EffectivePolicy> effective_policy(
      const QueueRecord& queue) const = 0;
  virtual void for_each_queue(
      const std::function<void(const std::shared_ptr<const QueueRecord>&)>& visit) const = 0;
  // The rest is for listing: each in a fixed order (by name; queues, exchanges and bindings by
  // age). The visitor may return early by its own means only; it must not change the view.
  virtual void for_each_vhost(
      const std::function<void(const std::shared_ptr<const VhostRecord>&)>& visit) const = 0;
  virtual void for_each_user(
      const std::function<void(const std::shared_ptr<const UserRecord>&)>& visit) const = 0;
  virtual void for_each_permission(
      const std::function<void(const std::shared_ptr<const PermissionRecord>&)>& visit) const = 0;
  virtual void for_each_topic_permission(
      const std::function<void(const std::shared_ptr<const TopicPermissionRecord>&)>& visit)
      const = 0;
  virtual void for_each_policy(
      const std::function<void(const std::shared_ptr<const PolicyRecord>&)>& visit) const = 0;
  virtual void for_each_parameter(
      const std::function<void(const std::shared_ptr<const ParameterRecord>&)>& visit) const = 0;
  virtual void for_each_exchange(
      std::string_view vhost,
      const std::function<void(const std::shared_ptr<const ExchangeRecord>&)>& visit) const = 0;
  // The implied bindings of the default exchange are not among them.
  virtual void for_each_binding(std::string_view vhost,
                                const std::function<void(const BindingRecord&)>& visit) const = 0;
  // Of one exchange as the source, or of one destination, by age: passes over `skip` of them and
  // visits up to `limit`; how many it visited. For lists that are read in portions.
  virtual std::size_t visit_bindings_from(
      std::string_view vhost, std::string_view source, std::size_t skip, std::size_t limit,
      const std::function<void(const BindingRecord&)>& visit) const = 0;
  virtual std::size_t visit_bindings_to(
      std::string_view vhost, DestinationKind kind, std::string_view destination, std::size_t skip,
      std::size_t limit, const std::function<void(const BindingRecord&)>& visit) const = 0;
  // Without the queues of exchanges that delay: nobody has declared these.
  virtual std::size_t queue_count(std::string_view vhost) const = 0;
  // Tells the observer the present state first: nodes by name, exchanges and queues in the order of
  // their creation, then bindings. It must live as long as the replica applies changes.
  virtual void add_observer(Observer& observer) = 0;
};

// MR10. Whether a mirror could be promoted while the master's node is cut off. Any mirror could, if
// the other nodes are a majority, because an operator may allow it without the master's knowledge.
bool has_possible_successor(const View& view, const QueueRecord& queue);

}  // namespace ringtail::cluster::metadata
