// The progress of a cookie rotation.
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "broker/auth/passwords.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/cluster_nodes.h"
#include "broker/runtime/text/base64.h"

namespace ringtail::broker::http {

namespace {

// It crosses links that may not be encrypted, so it is salted with the cluster's id and truncated.
Json cookie_fingerprint(const NodeFacts& facts, const std::string& cookie) {
  constexpr std::size_t kBytes = 6;
  if (cookie.empty()) return nullptr;
  const std::string digest =
      hash_password(cluster::metadata::PasswordHashing::kSha256, facts.cluster_id + cookie, "");
  return base64_encode(digest.substr(0, kBytes));
}

Response get_cookies(Call& call) {
  const NodeFacts& facts = call.facts();
  if (facts.cookies == nullptr) return not_found();
  const Json own = {{"cookie", cookie_fingerprint(facts, facts.cookies->current)},
                    {"previous_cookie", cookie_fingerprint(facts, facts.cookies->previous)}};
  if (call.for_peer()) return json_response(own);
  const std::vector<Call::Share> shares = call.ask_others();
  const ClusterNodes nodes(call);
  Json rows = Json::array();
  bool unknown = false;
  bool differs = false;
  bool has_previous = false;
  for (const ClusterNode& node : nodes.all()) {
    Json row = node.own ? own : Json::object();
    for (const Call::Share& share : shares) {
      if (share.node == node.name && share.json.contains("cookie")) row = share.json;
    }
    row["node"] = node.name;
    if (row["cookie"].is_null()) {
      unknown = true;
    } else if (row["cookie"] != own["cookie"]) {
      differs = true;
    }
    if (!row["previous_cookie"].is_null()) has_previous = true;
    rows.push_back(std::move(row));
  }
  const char* const state = differs        ? "rotating"
                            : unknown      ? "unknown"
                            : has_previous ? "previous_unused"
                                           : "single";
  return json_response({{"state", state}, {"nodes", rows}});
}

}  // namespace

void add_cookie_routes(Router& router) {
  router.add({"GET", "/api/cookies", Access::kAdministrator, get_cookies,
              own_route("Shows the progress of a cookie rotation",
                        "`nodes` has fingerprints of each node's `cookie` and `previous_cookie`. "
                        "The `state` is `single`, `rotating`, `previous_unused` (the old cookie "
                        "can be removed) or `unknown` (a node is down, or older than 0.4.0).")});
}

}  // namespace ringtail::broker::http
