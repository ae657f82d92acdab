// Finds the clients behind the sessions that queues know only by their addresses.
#pragma once

#include <set>
#include <string>

#include "broker/http/call.h"

namespace ringtail::broker::http {

// With this parameter, another node asks for clients_here() instead of the route's usual answer.
inline constexpr const char* kSessionsParameter = "sessions";

// A session's address as text, which is the same on all nodes.
std::string session_key(const runtime::Address& session);

// The answer to a request with kSessionsParameter.
Json clients_here(Call& call);

// The clients of some sessions, as far as the user may see them. Owned by a route, on its thread.
class ClientNames {
 public:
  // Asks the other nodes if a session is not here. The route must answer kSessionsParameter.
  ClientNames(Call& call, const std::set<std::string>& sessions);

  // For the start of a sentence: the name that the client has given, else its address.
  std::string subject(const std::string& session) const;
  // The name of its connection in /api/connections; null if it is unknown or another user's.
  Json connection(const std::string& session) const;

 private:
  Json clients_;  // by session; an empty object stands for another user's client
};

}  // namespace ringtail::broker::http
