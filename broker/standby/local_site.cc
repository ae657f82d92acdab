#include "broker/standby/local_site.h"

#include <fmt/format.h>

#include <set>

#include "broker/queue_client/queue_calls.h"
#include "broker/routing/stable_hash.h"
#include "broker/session/alarms.h"
#include "broker/standby/coverage.h"
#include "broker/standby/definition_diff.h"
#include "broker/standby/definition_watch.h"
#include "broker/topology/cluster_name.h"
#include "cluster/metadata/commands_codec.h"
#include "cluster/metadata/vhosts/site_role_codec.h"
#include "queue/common/feed.h"

namespace ringtail::broker::standby {

namespace {

constexpr std::size_t kDefinitionsAtOnce = 256;
constexpr std::uint64_t kUncoveredRefreshMs = 5000;

// Null: the command has had its effect, or needed none. Removals may find their target gone.
const char* failure_of(const cluster::metadata::Command& command,
                       cluster::metadata::Outcome outcome) {
  using enum cluster::metadata::Outcome;
  if (outcome == kDone || outcome == kUnchanged || outcome == kReplaced) return nullptr;
  if (outcome == kUnavailable) return "no majority of the nodes has agreed in time";
  if (std::holds_alternative<cluster::metadata::Unbind>(command)) return nullptr;
  if (outcome == kNoNode) return "no node can take a new queue";
  return outcome == kInUse ? "a name is in use" : "something that it refers to is missing";
}

}  // namespace

LocalSite::LocalSite(const Services& services, std::string vhost)
    : services_(services),
      view_(services.sessions.view),
      vhost_(std::move(vhost)),
      reply_timer_(services.sessions.shard.env().timers().make([this] {
        for (auto& [done, reply] : std::exchange(finished_, {})) done(reply);
      })) {}

void LocalSite::reply(Done done, wire::Reply reply) {
  if (finished_.empty()) reply_timer_->start(0);
  finished_.emplace_back(std::move(done), std::move(reply));
}

void LocalSite::fail(Done done, const std::string& error) {
  wire::Reply failure;
  failure.set_error(error);
  reply(std::move(done), std::move(failure));
}

void LocalSite::ask(wire::Request request, Done done) {
  if (!view_.has_vhost(vhost_)) return fail(std::move(done), "the vhost does not exist");
  // Without a lease, this node may lack changes that clients have been told of.
  if (!services_.sessions.holds_lease()) {
    return fail(std::move(done), "the node has lost the majority of its cluster");
  }
  switch (request.what_case()) {
    case wire::Request::kDescribe:
      return describe(request.describe(), std::move(done));
    case wire::Request::kDefine:
      return define(request.define(), std::move(done));
    case wire::Request::kChangeRole:
      return change_role(request.change_role(), std::move(done));
    case wire::Request::kQueueCall:
      return call_queue(request.queue_call(), std::move(done));
    case wire::Request::kReport:
      return propose(
          cluster::metadata::ReportStandby{
              vhost_, request.report().revision(),
              share(cluster::metadata::decode(request.report().progress()))},
          std::move(done));
    case wire::Request::WHAT_NOT_SET:
      break;
  }
  fail(std::move(done), "this release does not know the request; upgrade the cluster");
}

// --- describing ---------------------------------------------------------------------------------

void LocalSite::describe(const wire::Describe& request, Done done) {
  const SessionServices& sessions = services_.sessions;
  wire::Reply answer;
  wire::Description& site = *answer.mutable_description();
  site.set_clock_ms(sessions.shard.env().clock().wall_ms());
  site.set_cluster_name(cluster_name(view_, sessions.config));
  site.set_feature_level(view_.feature_level());
  if (sessions.alarms.any()) site.set_alarm(std::string(sessions.alarms.reason()));
  if (const auto role = view_.vhost(vhost_)->role) {
    cluster::metadata::encode(*role, *site.mutable_role());
    site.mutable_role()->clear_uri();
    refresh_contents();
    site.set_digest(digest_);
    if (request.known_digest() != digest_) {
      *site.mutable_contents() = contents_;
      if (!request.with_definitions()) site.mutable_contents()->clear_definitions();
    }
    for (const std::string& sentence : uncovered_) site.add_not_covered(sentence);
  }
  reply(std::move(done), std::move(answer));
}

void LocalSite::refresh_contents() {
  const std::uint64_t now_ms = services_.sessions.shard.env().clock().monotonic_ms();
  if (!uncovered_ms_ || now_ms >= *uncovered_ms_ + kUncoveredRefreshMs) {
    uncovered_ = describe_uncovered(view_, vhost_);
    uncovered_ms_ = now_ms;
  }
  cluster::metadata::SavedState policies;
  view_.for_each_policy([&](const auto& policy) {
    if (policy->vhost == vhost_) policies.policies.push_back(policy);
  });
  auto now = std::tuple(view_.vhost(vhost_)->role->site, services_.definitions.changes(vhost_),
                        view_.access_version(), cluster::metadata::encode(policies));
  if (read_at_ == now) return;
  read_at_ = std::move(now);
  const cluster::metadata::SavedState state = covered_definitions(view_, vhost_);
  contents_.Clear();
  contents_.set_definitions(cluster::metadata::encode(state));
  contents_.set_definition_count(state.exchanges.size() + state.bindings.size());
  for (const auto& queue : state.queues) {
    wire::CoveredQueue& one = *contents_.add_queues();
    one.set_name(queue->name);
    one.set_qid(queue->qid.value);
    one.set_lineage(queue->origin);
  }
  digest_ = stable_hash(contents_.definitions()) | 1;
}

// --- changing -----------------------------------------------------------------------------------

void LocalSite::define(const wire::Define& request, Done done) {
  if (batch_) return fail(std::move(done), "other definitions are still being applied");
  if (request.has_definitions()) {
    auto decoded = decode_definitions(request.definitions(), vhost_);
    primary_.reset();
    if (!decoded.ok()) return fail(std::move(done), decoded.status().text());
    primary_ = std::move(decoded).value();
  }
  const auto role = view_.vhost(vhost_)->role;
  if ((!primary_ && !request.only_deletes()) || role == nullptr ||
      role->revision != request.revision() || role->feeds() ||
      role->mode() != cluster::metadata::VhostMode::kFrozen) {
    return fail(std::move(done), "the role has changed meanwhile");
  }
  const auto own =
      request.only_deletes() ? std::optional(covered_definitions(view_, vhost_)) : std::nullopt;
  DefinitionDiff diff =
      diff_definitions(view_, request.only_deletes() ? *own : *primary_, request.prune(),
                       {request.delete_queues().begin(), request.delete_queues().end()});
  batch_.emplace(Batch{});
  batch_->done = std::move(done);
  for (const std::string& sentence : diff.not_covered) batch_->reply.add_not_covered(sentence);
  std::ranges::move(diff.commands, std::back_inserter(batch_->commands));
  propose_more();
}

void LocalSite::propose_more() {
  const auto vhost = view_.vhost(vhost_);
  if (vhost == nullptr || vhost->mode() != cluster::metadata::VhostMode::kFrozen) {
    batch_->commands.clear();
    batch_->reply.set_error("the role has changed meanwhile");
  }
  for (; !batch_->commands.empty() && batch_->outstanding < kDefinitionsAtOnce;
       batch_->commands.pop_front()) {
    ++batch_->outstanding;
    const cluster::metadata::Command& command = batch_->commands.front();
    services_.propose(
        command, lifeline_.guard([this, command](const cluster::metadata::CommandResult& result) {
          --batch_->outstanding;
          const char* const failure = failure_of(command, result.outcome);
          if (failure != nullptr && batch_->reply.error().empty()) {
            batch_->reply.set_error(fmt::format("a definition cannot be copied: {}", failure));
          }
          if (result.outcome == cluster::metadata::Outcome::kUnavailable) batch_->commands.clear();
          propose_more();
        }));
  }
  if (batch_->outstanding != 0) return;
  reply(std::move(batch_->done), std::move(batch_->reply));
  batch_.reset();
}

void LocalSite::change_role(const wire::ChangeRole& request, Done done) {
  cluster::metadata::SiteRole role = cluster::metadata::decode(request.role());
  const auto known = view_.vhost(vhost_)->role;
  if (role.revision != (known == nullptr ? 0 : known->revision)) {
    return fail(std::move(done), "the role has changed meanwhile");
  }
  role.uri = known == nullptr ? "" : known->uri;
  const std::uint64_t revision = role.revision;
  propose(cluster::metadata::SetSiteRole{vhost_, revision, share(std::move(role)),
                                         request.keeps_progress()},
          std::move(done));
}

void LocalSite::propose(cluster::metadata::Command command, Done done) {
  using cluster::metadata::Outcome;
  services_.propose(std::move(command),
                    lifeline_.guard([this, done = std::move(done)](
                                        const cluster::metadata::CommandResult& result) {
                      if (result.outcome == Outcome::kReplaced) return reply(done, {});
                      fail(done, result.outcome == Outcome::kUnavailable
                                     ? "no majority of the nodes has agreed in time"
                                     : "the role has changed meanwhile");
                    }));
}

void LocalSite::call_queue(const wire::QueueCall& request, Done done) {
  const auto queue = view_.queue(vhost_, request.name());
  if (queue == nullptr || queue->qid.value != request.qid() || !is_covered(*queue) ||
      view_.vhost(vhost_)->role == nullptr) {
    return fail(std::move(done), "it has been deleted");
  }
  const QueueQuestion question{.what = QueueQuestion::What::kFeed,
                               .messages = {queue::make_feed_payload(request.call())}};
  services_.queue_calls.ask(
      *queue, question, lifeline_.guard([this, done = std::move(done)](const QueueAnswer& answer) {
        if (answer.node_down) return fail(done, "it is down");
        if (answer.answer == queue::Answer::kDamaged) return fail(done, "its disk has failed");
        if (answer.answer != queue::Answer::kOk || !answer.payload) {
          return fail(done, "it has been deleted");
        }
        wire::Reply result;
        result.set_result(answer.payload->copy_body());
        reply(done, std::move(result));
      }));
}

}  // namespace ringtail::broker::standby
