// One request while a route works on it: who asks, what he may, and the way to the shards.
//
// Lives on one of the server's threads. What a route does after a failed trip to a shard has no
// effect: the client is told that the node did not answer.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/codec/amqp091/reply_codes.h"
#include "broker/http/auth_calls.h"
#include "broker/http/gateway.h"
#include "broker/http/node_facts.h"
#include "broker/http/transport/message.h"
#include "broker/queue_client/queue_calls.h"
#include "broker/shard/peer_calls.h"
#include "broker/topology/declarations.h"
#include "cluster/metadata/commands.h"
#include "cluster/metadata/view.h"

namespace ringtail::broker::http {

class Call {
 public:
  using UserPtr = std::shared_ptr<const cluster::metadata::UserRecord>;
  using QueuePtr = std::shared_ptr<const cluster::metadata::QueueRecord>;

  using Query = decltype(Request::query);

  Call(const Request& request, Gateway& gateway, const NodeFacts& facts)
      : request_(request), gateway_(gateway), facts_(facts) {}

  const Request& request() const { return request_; }
  const NodeFacts& facts() const { return facts_; }
  const runtime::Config& config() const { return *facts_.config; }
  Gateway& gateway() { return gateway_; }
  // The parts of the path that its route leaves open, in order.
  const std::string& part(std::size_t index) const { return parts_[index]; }
  void set_parts(std::vector<std::string> parts) { parts_ = std::move(parts); }

  // --- who asks ---
  const cluster::metadata::UserRecord& user() const { return *user_; }
  // With `external`, the record has only a name and tags.
  void set_user(UserPtr user, std::shared_ptr<ExternalCaller> external) {
    user_ = std::move(user);
    external_ = std::move(external);
  }
  // True only on routes that need no login. There is no user() then.
  bool is_anonymous() const { return user_ == nullptr; }
  const ExternalCaller* external() const { return external_.get(); }
  bool authorised_externally() const {
    return external_ != nullptr && external_->authorised_externally();
  }
  // Who comes through the local door without a login: an administrator who is no user of the
  // cluster, and needs no permission in a vhost.
  static const UserPtr& local_operator();
  bool is_local_operator() const { return user_ == local_operator(); }
  bool has_tag(std::string_view tag) const;
  bool is_administrator() const { return has_tag("administrator"); }
  bool is_monitor() const { return is_administrator() || has_tag("monitoring"); }
  bool is_policymaker() const { return is_administrator() || has_tag("policymaker"); }
  bool is_manager() const { return is_monitor() || is_policymaker() || has_tag("management"); }
  // Asks an external back end about this vhost, or about all. may_enter() refuses the others.
  void ask_about_vhosts(const std::optional<std::string>& only);
  // Runs `refuse` on a shard, as the user in that vhost. It runs again after each answer of an
  // external back end, so it must change nothing.
  Refusal check(const std::string& vhost, const std::function<Refusal(const Declarer&)>& refuse);
  // Whether the user may enter the vhost; on a shard's thread.
  bool may_enter(const cluster::metadata::View& view, std::string_view vhost) const;
  // Whether the user is shown the vhost's queues, exchanges, bindings and policies.
  bool may_see(const cluster::metadata::View& view, std::string_view vhost) const;
  // Whether the user is shown its name, limits and totals. Monitors see those of every vhost.
  bool may_monitor(const cluster::metadata::View& view, std::string_view vhost) const;

  // --- the shards ---
  // Runs `read` on shard 0's thread and waits. False: it has not run.
  bool read(const std::function<void(const cluster::metadata::View&)>& read);
  UserPtr user_named(const std::string& name);  // null: there is none
  bool on_shard(runtime::ShardId shard, const std::function<void(BrokerShard&)>& call);
  bool on_every_shard(const std::function<void(BrokerShard&)>& call);
  // Runs `change` on shard 0, and waits until every shard has handled the letters that it sent.
  // Use it for a setting of the node, which must be in force before the client is answered.
  bool change_setting(const std::function<void(BrokerShard&)>& change);
  // Changes the metadata. Every shard has the change when it returns. Where no majority of the
  // cluster agrees in time the call has failed (503): the outcome is never kUnavailable. It also
  // fails (400) when the command is too large.
  cluster::metadata::CommandResult propose(cluster::metadata::Command command);
  // Many, in order, several on their way at a time; what came of each. Ends at the first for which
  // no majority was found.
  std::vector<cluster::metadata::Outcome> propose_all(
      const std::vector<cluster::metadata::Command>& commands);
  // The queue's own shard; some shard, where it lives on another node.
  runtime::ShardId nearest_shard(const cluster::metadata::QueueRecord& queue) const;
  // Asks a queue; kNotFound: it is gone, or its node is.
  QueueAnswer ask_queue(const cluster::metadata::QueueRecord& queue, const QueueQuestion& question);
  // Asks many queues the same, many questions on their way at a time; an answer for each.
  // A node that keeps silent does not fail the call: its queues count as not reached (node_down).
  std::vector<QueueAnswer> ask_queues(const std::vector<QueuePtr>& queues,
                                      const QueueQuestion& question);

  // --- other nodes ---
  // Another node asks, on behalf of a client that it has: for what is here alone.
  bool for_peer() const { return for_peer_; }
  void set_for_peer() { for_peer_ = true; }
  // What one other node says.
  struct Share {
    std::string node;
    int status = 0;
    Json json;  // null: none
  };
  // This request, answered by every other node that runs, each for itself. Nobody is asked for a
  // peer. Who does not answer in time is left out, and named to the client. `more`: parameters that
  // they are given besides.
  std::vector<Share> ask_others(const Query& more = {});
  // By one alone; none: it does not answer.
  std::optional<Share> ask_node(const std::string& name);
  // A GET of that path instead of this request. `only`: one node's name, or empty for all others.
  std::vector<Share> get_from_others(const std::string& path, const std::string& only);
  const std::vector<std::string>& silent_nodes() const { return silent_; }

  // For the audit log.
  bool has_proposed() const { return proposed_; }
  const std::string& audit_details() const { return audit_details_; }
  void add_audit_detail(const std::string& detail) {
    audit_details_ += (audit_details_.empty() ? "" : "; ") + detail;
  }

  bool failed() const { return !failure_.ok(); }
  const runtime::Status& failure() const { return failure_; }

 private:
  bool keep(const runtime::Status& status);
  std::vector<AuthVerdict> ask_backend(const std::vector<AccessQuestion>& questions);
  bool agreed(cluster::metadata::Outcome outcome);
  std::vector<Share> ask_nodes(PeerRequest request, const std::string& only);

  const Request& request_;
  Gateway& gateway_;
  const NodeFacts& facts_;
  std::vector<std::string> parts_;
  UserPtr user_;
  std::shared_ptr<ExternalCaller> external_;
  runtime::Status failure_;
  bool for_peer_ = false;
  bool proposed_ = false;
  std::string audit_details_;
  std::vector<std::string> silent_;
};

// In a request to another node: ExternalCaller::encode().
inline constexpr const char* kExternalCallerHeader = "x-external-caller";

// What a client's mistake, as a channel would report it, is over HTTP.
Response amqp_failure(const amqp::AmqpError& error);

}  // namespace ringtail::broker::http
