#include "tools/ctl/named_node.h"

#include <fmt/format.h>

namespace ringtail::ctl {

using runtime::Code;
using runtime::Result;
using runtime::Status;

Result<Reply> ask_who(Api& api, const Request& like) {
  // /app answers while the app is stopped, too; RabbitMQ has only /overview.
  Request who{"GET", "app"};
  who.login = like.login;
  auto answered = api.call(who);
  if (answered.ok() && answered.value().status == 404) {
    who.path = "overview";
    answered = api.call(who);
  }
  return answered;
}

std::string name_in(const Reply& reply) {
  const Json answer = reply.json();
  const Json& node = field(answer, "node");
  return node.is_string() ? node.get<std::string>() : "";
}

bool NamedNode::is_meant(std::string_view found) const {
  const std::string_view before_at = found.substr(0, found.find('@'));
  const bool whole = name_.find('@') != std::string::npos;
  const std::string at_host(whole ? found.substr(before_at.size()) : "");
  if (as_rabbitmq_ && before_at == "ringtail" && name_ == "rabbit" + at_host) return true;
  return !found.empty() && name_ == std::string(before_at) + at_host;
}

Result<Reply> NamedNode::call(const Request& request) {
  if (met_) return api_.call(request);
  auto answered = ask_who(api_, request);
  if (!answered.ok()) return answered;
  // Who is refused here would be with the request as well.
  const Reply& reply = answered.value();
  if (!reply.good() && reply.status != 404) return answered;
  const std::string found = name_in(reply);
  if (!is_meant(found)) {
    return Status{Code::kInvalid,
                  fmt::format("the node at {} is {}, not {}: name that one, or use --url", where(),
                              found.empty() ? "nameless" : found, name_)};
  }
  met_ = true;
  return api_.call(request);
}

}  // namespace ringtail::ctl
