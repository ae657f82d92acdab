// Which route answers a request, and whether its sender may use it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/http/call.h"
#include "broker/http/login.h"
#include "broker/http/transport/limits.h"
#include "broker/http/transport/message.h"
#include "broker/http/transport/worker_pool.h"
#include "broker/shard/peer_calls.h"

namespace ringtail::broker::http {

// Whom a route lets in.
enum class Access : unsigned char {
  kEverybody,      // also who has not logged in
  kProbe,          // the same, but a valid login of a management user is taken note of
  kManagement,     // every user with a tag of the management
  kVhost,          // ... who may enter the vhost, the route's first open part
  kVhostVisible,   // ... or is an administrator
  kVhostTotals,    // ... or is a monitor
  kPolicymaker,    // as kVhost, and may make policies
  kMonitoring,     // monitors
  kAdministrator,  // administrators
};

using Handler = Response (*)(Call&);

// A route's entry in docs/reference/http-api.md, in Markdown.
struct RouteHelp {
  const char* summary;
  const char* details;  // whole sentences
  bool in_rabbitmq;
};

// Describes a route that RabbitMQ has too. `details` gives the differences.
constexpr RouteHelp rabbit_route(const char* summary, const char* details = "") {
  return {summary, details, true};
}
// Describes a route that RabbitMQ lacks. `details` gives all of its parameters and body fields.
constexpr RouteHelp own_route(const char* summary, const char* details = "") {
  return {summary, details, false};
}

struct Route {
  const char* method;  // GET also answers HEAD
  std::string path;    // "/api/queues/{vhost}/{queue}": a name in braces is an open part
  Access access;
  Handler handler;
  RouteHelp help;
  std::size_t body_limit = kBodyMax;
  std::optional<LongJob> long_job = std::nullopt;  // see Router::add_scan() and add_listing()
};

// Made before the server starts, then read by its threads.
class Router {
 public:
  Router(Gateway& gateway, const NodeFacts& facts) : gateway_(gateway), facts_(facts) {}

  void add(const Route& route);
  // For a route that searches messages for up to some seconds. Its first open part is a vhost. Few
  // such requests run at a time, so that they cannot take all workers.
  void add_scan(Route route);
  // The same for a route whose work grows with the number of queues, bindings or clients.
  void add_listing(Route route);
  std::vector<Route> routes() const;
  // Of a node whose app is stopped: these are all users that there are, and what it has no route
  // for is answered with 503.
  void set_stopped(std::vector<Call::UserPtr> users) {
    stopped_ = true;
    users_ = std::move(users);
  }

  // What a request comes to before its body has been read: who may not go on hears so at once, and
  // costs no more.
  struct Begun {
    std::optional<Response> refused;
    const Route* route = nullptr;
    std::vector<std::string> parts;
    Call::UserPtr user;
    std::shared_ptr<ExternalCaller> external;
    bool guessed = false;  // no back end has accepted its credentials
  };
  Begun begin(const Request& request, std::uint64_t now_ms);
  Response finish(const Request& request, Begun begun);
  Response answer(const Request& request, std::uint64_t now_ms);
  // What another node asks, whose client has logged in there.
  PeerReply answer_peer(const PeerRequest& from);

 private:
  struct Compiled {
    Route route;
    std::vector<std::string> segments;
  };

  Response app_does_not_run() const;
  Begun choose(const Request& request) const;
  const Compiled* find(const Request& request, std::string& allowed) const;
  std::optional<Response> log_in(const Request& request, std::uint64_t now_ms, Begun& begun);
  std::optional<Response> authenticate(const LoginRequest& login, Begun& begun);
  LoginOutcome log_in_while_stopped(const LoginRequest& login) const;
  std::optional<Response> refuse(const Route& route, Call& call) const;
  Response run(const Request& request, Begun begun);

  Gateway& gateway_;
  const NodeFacts& facts_;
  LoginThrottle throttle_;
  std::vector<Compiled> routes_;
  bool stopped_ = false;
  std::vector<Call::UserPtr> users_;
};

}  // namespace ringtail::broker::http
