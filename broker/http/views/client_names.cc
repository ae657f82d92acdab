#include "broker/http/views/client_names.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/codec/amqp091/utf8.h"
#include "broker/http/views/connection_rows.h"
#include "broker/session/connection/client_connection.h"

namespace ringtail::broker::http {

namespace {

constexpr std::size_t kClientNameMax = 100;

Json client_json(const Call& call, const ClientConnection& connection) {
  if (!call.is_monitor() && connection.user() != call.user().name) return Json::object();
  const ConnectionInfo info = connection.info();
  std::string subject(amqp::utf8_prefix(info.user_provided_name, kClientNameMax));
  if (subject.size() < info.user_provided_name.size()) subject += "...";
  if (subject.empty()) subject = fmt::format("The client at {}:{}", info.peer_host, info.peer_port);
  return {{"subject", subject}, {"connection", info.name}};
}

// `sessions`: keys with commas between them.
Json find_clients(Call& call, std::string_view sessions) {
  std::set<std::string_view> wanted;
  while (!sessions.empty()) {
    const std::size_t end = std::min(sessions.find(','), sessions.size());
    wanted.insert(sessions.substr(0, end));
    sessions.remove_prefix(std::min(end + 1, sessions.size()));
  }
  Json clients = Json::object();
  if (wanted.empty()) return clients;
  for_each_connection(call, [&](ClientConnection& connection) {
    if (clients.size() == wanted.size()) return;
    for (const ChannelFigures& channel : connection.channel_figures()) {
      if (channel.messages_unacknowledged == 0 && channel.consumer_count == 0) continue;
      const std::string key = session_key(channel.address);
      if (wanted.contains(key)) clients[key] = client_json(call, connection);
    }
  });
  return clients;
}

}  // namespace

std::string session_key(const runtime::Address& session) {
  return fmt::format("{}.{}.{}", session.node.value, session.shard.value, session.actor.value);
}

Json clients_here(Call& call) {
  return {{"clients", find_clients(call, call.request().parameter(kSessionsParameter))}};
}

ClientNames::ClientNames(Call& call, const std::set<std::string>& sessions) {
  const std::string list = fmt::format("{}", fmt::join(sessions, ","));
  clients_ = find_clients(call, list);
  if (clients_.size() == sessions.size()) return;
  for (const Call::Share& share : call.ask_others({{kSessionsParameter, list}})) {
    if (share.status == 200 && share.json.contains("clients")) {
      clients_.update(share.json["clients"]);
    }
  }
}

std::string ClientNames::subject(const std::string& session) const {
  const auto found = clients_.find(session);
  if (found == clients_.end()) return "A client";
  return found->value("subject", "Another user's client");
}

Json ClientNames::connection(const std::string& session) const {
  const auto found = clients_.find(session);
  return found == clients_.end() ? Json() : found->value("connection", Json());
}

}  // namespace ringtail::broker::http
