#include "broker/http/call.h"

#include <algorithm>

#include "broker/codec/amqp091/errors.h"
#include "broker/http/audit.h"
#include "broker/http/listing.h"
#include "broker/http/queue_wait.h"
#include "broker/http/transport/limits.h"
#include "broker/http/transport/pace.h"
#include "broker/runtime/text/gzip.h"
#include "broker/shard/broker_shard.h"
#include "broker/shard/peer_calls.h"
#include "cluster/metadata/commands_codec.h"
#include "cluster/metadata/store.h"

namespace ringtail::broker::http {

namespace {

// What a list shows of its rows is chosen where all of them are.
PeerRequest passed_on(const Request& request, const Call::Query& more) {
  PeerRequest passed{{}, request.method, request.path, {}};
  char separator = '?';
  Call::Query query = request.query;
  query.insert(more.begin(), more.end());
  for (const auto& [name, value] : query) {
    if (is_list_parameter(name)) continue;
    passed.target += separator + percent_encode(name) + '=' + percent_encode(value);
    separator = '&';
  }
  const std::string_view reason = request.header("x-reason");
  if (!reason.empty()) passed.headers["x-reason"] = reason;
  return passed;
}

// False: that is no answer.
bool read_reply(const PeerReply& reply, Call::Share& share) {
  share.status = static_cast<int>(reply.status);
  if (reply.status == 0 || reply.status >= 500) return false;
  const auto text = gunzip(reply.body, kPeerAnswerMax);
  if (!text.ok() || text.value().empty()) return text.ok();
  auto json = parse_json(text.value());
  if (json.ok()) share.json = std::move(json).value();
  return json.ok();
}

}  // namespace

using cluster::metadata::Command;
using cluster::metadata::CommandResult;
using cluster::metadata::Outcome;
using cluster::metadata::View;
using runtime::ShardId;
using runtime::Status;

const Call::UserPtr& Call::local_operator() {
  // The name that RabbitMQ gives to what no login has done.
  static const UserPtr user = std::make_shared<const cluster::metadata::UserRecord>(
      cluster::metadata::UserRecord{.name = "rmq-internal", .tags = {"administrator"}});
  return user;
}

bool Call::has_tag(std::string_view tag) const {
  return std::find(user_->tags.begin(), user_->tags.end(), tag) != user_->tags.end();
}

// Fewer verdicts than questions: the call has failed.
std::vector<AuthVerdict> Call::ask_backend(const std::vector<AccessQuestion>& questions) {
  if (failed()) return {};
  auto verdicts = run_checks(gateway_, external_->permissions.principal(), questions);
  if (!keep(verdicts.status())) return {};
  for (const AuthVerdict& one : verdicts.value()) {
    if (!one.failed()) continue;
    keep(Status(runtime::Code::kUnavailable, "the authorisation back end has failed; see the log"));
    return {};
  }
  return std::move(verdicts).value();
}

void Call::ask_about_vhosts(const std::optional<std::string>& only) {
  if (!authorised_externally() || for_peer_) return;
  std::vector<AccessQuestion> questions;
  read([&](const View& view) {
    view.for_each_vhost([&](const auto& vhost) {
      if (!only || vhost->name == *only) questions.push_back({.vhost = vhost->name});
    });
  });
  const std::vector<AuthVerdict> verdicts = ask_backend(questions);
  for (std::size_t at = 0; at < verdicts.size(); ++at) {
    if (verdicts[at].allowed()) external_->vhosts.insert(questions[at].vhost);
  }
}

Refusal Call::check(const std::string& vhost,
                    const std::function<Refusal(const Declarer&)>& refuse) {
  // The node that asks has made the same check before.
  const bool may_all = is_local_operator() || (authorised_externally() && for_peer_);
  ExternalPermissions* const permissions =
      authorised_externally() ? &external_->permissions : nullptr;
  while (true) {
    Refusal refusal;
    on_shard(ShardId{0}, [&](BrokerShard& shard) {
      refusal = refuse({shard.topology(), user_->name, vhost, may_all, permissions});
    });
    const auto question = permissions == nullptr ? std::nullopt : permissions->take_unanswered();
    if (!question) return refusal;
    const std::vector<AuthVerdict> verdicts = ask_backend({*question});
    if (verdicts.empty()) return refusal;
    permissions->record(*question, verdicts.front().allowed());
  }
}

bool Call::may_enter(const View& view, std::string_view vhost) const {
  if (authorised_externally()) return external_->vhosts.contains(vhost);
  return is_local_operator() || view.permission(vhost, user_->name) != nullptr;
}

bool Call::may_see(const View& view, std::string_view vhost) const {
  return is_administrator() || may_enter(view, vhost);
}

bool Call::may_monitor(const View& view, std::string_view vhost) const {
  return is_monitor() || may_enter(view, vhost);
}

bool Call::keep(const Status& status) {
  if (failure_.ok() && !status.ok()) failure_ = status;
  return status.ok();
}

bool Call::on_shard(ShardId shard, const std::function<void(BrokerShard&)>& call) {
  if (failed()) return false;
  return keep(gateway_.on_shard(shard, call));
}

bool Call::on_every_shard(const std::function<void(BrokerShard&)>& call) {
  for (std::uint16_t i = 0; i < gateway_.shards(); ++i) {
    if (!on_shard(ShardId{i}, call)) return false;
  }
  return true;
}

bool Call::change_setting(const std::function<void(BrokerShard&)>& change) {
  if (!on_shard(ShardId{0}, change)) return false;
  return keep(gateway_.on_shard_later(ShardId{0}, &BrokerShard::await_shards));
}

bool Call::read(const std::function<void(const View&)>& read) {
  return on_shard(ShardId{0}, [&](BrokerShard& shard) { read(shard.view()); });
}

Call::UserPtr Call::user_named(const std::string& name) {
  UserPtr user;
  read([&](const View& view) { user = view.user(name); });
  return user;
}

CommandResult Call::propose(cluster::metadata::Command command) {
  if (failed()) return {};
  // A binding that is older than the limit can still be removed.
  if (!std::holds_alternative<cluster::metadata::Unbind>(command) &&
      !keep(cluster::metadata::check_command_size(cluster::metadata::encoded_size(command)))) {
    return {};
  }
  proposed_ = true;
  if (const std::string detail = audit_detail(command); !detail.empty()) add_audit_detail(detail);
  const auto result = std::make_shared<CommandResult>();
  const bool answered = keep(gateway_.on_shard_later(
      ShardId{0}, [result, user = user_, command = std::move(command)](
                      BrokerShard& shard, const std::function<void()>& done) {
        shard.propose_for(user->name, command, [result, done](const CommandResult& outcome) {
          *result = outcome;
          done();
        });
      }));
  if (!answered) return {};
  return agreed(result->outcome) ? *result : CommandResult{};
}

// A route that hears nothing of a missing majority cannot report a success.
bool Call::agreed(Outcome outcome) {
  if (outcome != Outcome::kUnavailable) return true;
  return keep(Status(runtime::Code::kUnavailable, std::string(amqp::kNoMajority)));
}

std::vector<Outcome> Call::propose_all(const std::vector<Command>& commands) {
  std::vector<Outcome> outcomes;
  outcomes.reserve(commands.size());
  proposed_ = proposed_ || !commands.empty();
  while (outcomes.size() < commands.size() && !failed()) {
    struct Batch {
      std::vector<Command> commands;
      std::vector<Outcome> outcomes;
    };
    const auto batch = std::make_shared<Batch>();
    const auto from = commands.begin() + static_cast<std::ptrdiff_t>(outcomes.size());
    const std::size_t size = std::min(kProposalsAtATime, commands.size() - outcomes.size());
    batch->commands.assign(from, from + static_cast<std::ptrdiff_t>(size));
    const bool answered = keep(gateway_.on_shard_later(
        ShardId{0}, [batch, user = user_](BrokerShard& shard, const std::function<void()>& done) {
          for (Command& command : batch->commands) {
            // Answers come in the order of the proposals.
            shard.propose_for(user->name, std::move(command),
                              [batch, done](const CommandResult& result) {
                                batch->outcomes.push_back(result.outcome);
                                if (batch->outcomes.size() == batch->commands.size()) done();
                              });
          }
        }));
    if (!answered) break;
    for (const Outcome outcome : batch->outcomes) {
      if (!agreed(outcome)) return outcomes;
      outcomes.push_back(outcome);
    }
  }
  return outcomes;
}

ShardId Call::nearest_shard(const cluster::metadata::QueueRecord& queue) const {
  return ShardId{static_cast<std::uint16_t>(queue.shard.value % gateway_.shards())};
}

QueueAnswer Call::ask_queue(const cluster::metadata::QueueRecord& queue,
                            const QueueQuestion& question) {
  if (failed()) return {};
  runtime::Result<QueueAnswer> result =
      await_queue(gateway_, nearest_shard(queue), queue, question);
  if (!keep(result.status())) return {};
  if (result.value().answer == queue::Answer::kUnavailable) (void)agreed(Outcome::kUnavailable);
  return std::move(result).value();
}

std::vector<QueueAnswer> Call::ask_queues(const std::vector<QueuePtr>& queues,
                                          const QueueQuestion& question) {
  QueueAnswer unreached;
  unreached.node_down = true;
  std::vector<QueueAnswer> answers;
  answers.reserve(queues.size());
  Pace pace(kLetterCost);
  while (answers.size() < queues.size() && !failed()) {
    struct Batch {
      std::vector<QueuePtr> queues;
      std::vector<QueueAnswer> answers;
      std::size_t open = 0;
    };
    const auto batch = std::make_shared<Batch>();
    const auto from = queues.begin() + static_cast<std::ptrdiff_t>(answers.size());
    const std::size_t size = std::min(pace.portion(), queues.size() - answers.size());
    batch->queues.assign(from, from + static_cast<std::ptrdiff_t>(size));
    batch->answers.resize(size);
    batch->open = size;
    const Status status = gateway_.on_shard_later(
        ShardId{0}, [batch, question](BrokerShard& shard, const std::function<void()>& done) {
          for (std::size_t i = 0; i < batch->queues.size(); ++i) {
            shard.queue_calls().ask(*batch->queues[i], question,
                                    [batch, done, i](const QueueAnswer& answer) {
                                      batch->answers[i] = answer;
                                      if (--batch->open == 0) done();
                                    });
          }
        });
    // After a time-out the shard may still write into the batch.
    if (!status.ok()) break;
    answers.insert(answers.end(), batch->answers.begin(), batch->answers.end());
  }
  answers.resize(queues.size(), unreached);
  return answers;
}

std::vector<Call::Share> Call::ask_nodes(PeerRequest request, const std::string& only) {
  if (for_peer_ || failed()) return {};
  struct Asked {
    PeerRequest request;
    std::string only;
    std::vector<runtime::NodeId> nodes;
    std::vector<std::string> names;
    std::vector<PeerReply> replies;
    std::size_t open = 0;
  };
  const auto asked = std::make_shared<Asked>();
  asked->request = std::move(request);
  asked->request.user = user_->name;
  asked->request.local_operator = is_local_operator();
  if (external_ != nullptr) {
    // A node that does not know the header must not take it for the internal user of that name.
    asked->request.user.clear();
    asked->request.headers[kExternalCallerHeader] = external_->encode();
  }
  asked->only = only;
  const bool done = keep(gateway_.on_shard_later(
      ShardId{0}, [asked](BrokerShard& shard, const std::function<void()>& all_there) {
        shard.view().for_each_node([&](const auto& node) {
          const bool wanted = asked->only.empty() || asked->only == node->name;
          if (!wanted || node->id == shard.shard().node()) return;
          if (!node->up || !shard.peers().is_up(node->id)) return;
          asked->nodes.push_back(node->id);
          asked->names.push_back(node->name);
        });
        asked->open = asked->nodes.size();
        asked->replies.resize(asked->open);
        if (asked->open == 0) return all_there();
        for (std::size_t i = 0; i < asked->nodes.size(); ++i) {
          shard.peer_calls().ask(asked->nodes[i], asked->request,
                                 [asked, all_there, i](const PeerReply& reply) {
                                   asked->replies[i] = reply;
                                   if (--asked->open == 0) all_there();
                                 });
        }
      }));
  std::vector<Share> shares;
  if (!done) return shares;
  for (std::size_t i = 0; i < asked->replies.size(); ++i) {
    Share share;
    share.node = asked->names[i];
    if (read_reply(asked->replies[i], share)) {
      shares.push_back(std::move(share));
    } else {
      silent_.push_back(share.node);
    }
  }
  return shares;
}

std::vector<Call::Share> Call::ask_others(const Query& more) {
  return ask_nodes(passed_on(request_, more), {});
}

std::vector<Call::Share> Call::get_from_others(const std::string& path, const std::string& only) {
  return ask_nodes({{}, "GET", path, {}}, only);
}

std::optional<Call::Share> Call::ask_node(const std::string& name) {
  std::vector<Share> shares = ask_nodes(passed_on(request_, {}), name);
  if (shares.empty()) return std::nullopt;
  return std::move(shares.front());
}

Response amqp_failure(const amqp::AmqpError& error) {
  switch (error.code) {
    case amqp::ReplyCode::kNotFound:
      return failure(404, "not_found", error.text);
    case amqp::ReplyCode::kAccessRefused:
    case amqp::ReplyCode::kNotAllowed:
      return not_authorised("Access refused.");
    default:
      return bad_request(error.text);
  }
}

}  // namespace ringtail::broker::http
