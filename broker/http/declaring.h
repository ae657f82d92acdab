// A declaration, deletion or binding on a user's behalf: checked as a channel checks it, then
// proposed.
#pragma once

#include <optional>
#include <string>

#include "broker/http/call.h"
#include "broker/shard/broker_shard.h"
#include "broker/topology/declarations.h"
#include "broker/topology/definition_budget.h"

namespace ringtail::broker::http {

// Runs the check on a shard, as the user, in that vhost. None: it may go on.
template <typename Check>
std::optional<Response> refusal_of(Call& call, const std::string& vhost, Check check) {
  const Refusal refusal = call.check(vhost, check);
  if (!refusal) return std::nullopt;
  return amqp_failure(*refusal);
}

// For a policy or a parameter that is about to be proposed. None: there is room for it.
template <typename Record>
std::optional<Response> refusal_of_size(Call& call, const Record& record) {
  Refusal refusal;
  call.on_shard(runtime::ShardId{0},
                [&](BrokerShard& shard) { refusal = shard.definitions().admit(record); });
  if (!refusal) return std::nullopt;
  return amqp_failure(*refusal);
}

}  // namespace ringtail::broker::http
