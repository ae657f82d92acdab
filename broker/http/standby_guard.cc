#include "broker/http/standby_guard.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "cluster/metadata/vhosts/site_role.h"

namespace ringtail::broker::http {

namespace {

// These change only what each site decides for itself.
constexpr std::array<std::string_view, 15> kSiteLocalRoutes = {
    "PUT /api/standby/{vhost}",
    "DELETE /api/standby/{vhost}",
    "POST /api/standby/{vhost}/promote",
    "POST /api/standby/{vhost}/resume",
    "DELETE /api/vhosts/{vhost}",
    "POST /api/vhosts/{vhost}/deletion/protection",
    "DELETE /api/vhosts/{vhost}/deletion/protection",
    "POST /api/vhosts/{vhost}/start/{node}",
    "POST /api/queues/{vhost}/{queue}/acknowledge-loss",
    "POST /api/queues/{vhost}/{queue}/actions",
    "POST /api/queues/{vhost}/{queue}/promote",
    "POST /api/queues/quorum/{vhost}/{queue}/replicas/add",
    "DELETE /api/queues/quorum/{vhost}/{queue}/replicas/delete",
    "DELETE /api/queues/{vhost}/{queue}/moves/{id}",
    "DELETE /api/deleted-queues/{vhost}/{queue}/{id}",
};

bool changes_vhost(const Route& route) {
  if (std::string_view(route.method) == "GET") return route.path == "/api/aliveness-test/{vhost}";
  return std::ranges::count(kSiteLocalRoutes, route.method + (" " + route.path)) == 0;
}

}  // namespace

std::optional<Response> refuse_unless_serving(const Route& route, Call& call) {
  const std::string_view path = route.path;
  const std::size_t at = path.find("{vhost}");
  if (at == std::string_view::npos || !changes_vhost(route)) return std::nullopt;
  const auto earlier_parts = std::ranges::count(path.substr(0, at), '{');
  const std::string& name = call.part(static_cast<std::size_t>(earlier_parts));
  std::string reason;
  call.read([&](const cluster::metadata::View& view) {
    const auto vhost = view.vhost(name);
    if (vhost == nullptr || vhost->mode() == cluster::metadata::VhostMode::kServing) return;
    // A route that checks the vhost itself refuses a stranger, who must not learn the role.
    if (call.may_see(view, name)) reason = why_not_serving(*vhost);
  });
  if (reason.empty()) return std::nullopt;
  return failure(400, "vhost_not_serving", reason + "; make changes at the primary");
}

}  // namespace ringtail::broker::http
