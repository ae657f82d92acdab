#include "cluster/join_check.h"

#include <utility>

#include "broker/runtime/feature_level.h"
#include "cluster/control.pb.h"
#include "cluster/link/link_limits.h"

namespace ringtail::cluster {

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

// A member, its leader, and the next one if that has just changed.
constexpr unsigned kAskedMax = 3;

// Why this answer is no yes.
std::string objection(const ControlAnswer& from, const wire::Answer& answer) {
  if (from.from.cluster == ClusterId{}) return "belongs to no cluster yet";
  if (!answer.reason().empty()) return answer.reason();
  return "its cluster has no leader: a majority of it has to run";
}

}  // namespace

JoinCheck::JoinCheck(runtime::Shard& shard, const Cookies& cookie, const LinkTls* tls,
                     MemberAddress own)
    : own_(std::move(own)), hub_(shard, 0, cookie, {}, *this, tls) {
  LinkIdentity identity;
  identity.node = own_.node;
  identity.name = own_.name;
  identity.tls = tls != nullptr;
  hub_.set_own(identity);
}

void JoinCheck::start(const std::vector<std::string>& bind, const PeerAddress& member,
                      std::function<void(const Status&)> done) {
  if (const Status status = hub_.listener().listen(bind, own_.where.port); !status.ok()) {
    return done(status.within("cluster listener"));
  }
  own_.where.port = hub_.listener().port();
  done_ = std::move(done);
  ask(member);
}

void JoinCheck::ask(const PeerAddress& member) {
  ++asked_;
  wire::Question question;
  question.set_supported_level(runtime::kSupportedLevel);
  question.mutable_would_join()->set_node(own_.node.value);
  question.mutable_would_join()->set_address(to_text(own_));
  hub_.control().ask(member, question.SerializeAsString(), kAskTimeoutMs,
                     lifeline_.guard([this, member](const Result<ControlAnswer>& answer) {
                       answered(member, answer);
                     }));
}

// By the cluster, which looks whether this node is there.
void JoinCheck::control_asked(QuestionId id, const LinkIdentity&, std::string_view) noexcept {
  hub_.control().answer(id, wire::Answer().SerializeAsString());
}

void JoinCheck::answered(const PeerAddress& member, const Result<ControlAnswer>& result) {
  wire::Answer answer;
  Status status;
  if (!result.ok()) {
    status = result.status();
  } else if (!answer.ParseFromString(result.value().text)) {
    status = {Code::kCorrupt, to_text(member) + ": sent an invalid response"};
  } else if (answer.verdict() != wire::Answer::KNOWN ||
             result.value().from.cluster == ClusterId{}) {
    const auto leader = parse_member(answer.leader().address());
    if (answer.verdict() == wire::Answer::ELSEWHERE && leader && asked_ < kAskedMax) {
      return ask(leader->where);
    }
    status = {Code::kUnavailable, to_text(member) + ": " + objection(result.value(), answer)};
  }
  const auto done = std::exchange(done_, nullptr);
  done(status);
}

}  // namespace ringtail::cluster
