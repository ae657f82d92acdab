// What Prometheus asks: on a port of its own, without a login, each node for itself.
#include <algorithm>
#include <set>

#include "broker/http/metrics/families.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"

namespace ringtail::broker::http {

namespace {

using Detail = MetricsText::Detail;
using Names = std::set<std::string, std::less<>>;

// All values of a parameter that may come more than once.
Names named(const Request& request, std::string_view parameter) {
  Names names;
  const auto [first, end] = request.query.equal_range(parameter);
  for (auto at = first; at != end; ++at) names.insert(at->second);
  return names;
}

void keep_vhosts(const Names& vhosts, std::vector<QueueSample>& queues,
                 std::vector<ConnectionSample>& connections) {
  if (vhosts.empty()) return;
  std::erase_if(
      queues, [&](const QueueSample& queue) { return !vhosts.contains(queue.row.record->vhost); });
  std::erase_if(connections, [&](const ConnectionSample& connection) {
    return !vhosts.contains(connection.vhost);
  });
}

Response scrape(Call& call, Detail detail) {
  MetricsText text(detail, named(call.request(), "family"));
  write_identity(text, call);
  const NodeSample node = sample_node(call);
  std::vector<QueueSample> queues = sample_queues(call);
  const auto served = std::count_if(queues.begin(), queues.end(), [](const QueueSample& queue) {
    return !queue.row.record->delays;
  });
  std::vector<ConnectionSample> connections = sample_connections(call, text.per_object());
  const Names vhosts = text.per_object() ? named(call.request(), "vhost") : Names();
  keep_vhosts(vhosts, queues, connections);
  write_node(text, call, node, static_cast<std::size_t>(served));
  write_auth_backends(text, call);
  write_global(text, node);
  write_tls(text);
  write_queues(text, node.traffic, queues);
  write_streams(text, queues);
  write_usage(text, call, queues, vhosts);
  write_standbys(text, call, vhosts);
  write_replica_lag(text, call, queues);
  write_quorum_logs(text, queues);
  write_connections(text, node.traffic, connections);
  if (text.detailed()) write_cluster(text, call);
  Response response;
  response.content_type = "text/plain; version=0.0.4";
  response.body = text.text();
  return response;
}

Response metrics(Call& call) {
  return scrape(call,
                call.config().http.metrics_per_object ? Detail::kPerObject : Detail::kAggregated);
}
Response metrics_per_object(Call& call) { return scrape(call, Detail::kPerObject); }
Response metrics_detailed(Call& call) { return scrape(call, Detail::kDetailed); }

}  // namespace

void add_metrics_routes(Router& router, const runtime::HttpConfig& config) {
  const std::string& path = config.metrics_path;
  const Access access = config.metrics_need_login ? Access::kMonitoring : Access::kEverybody;
  const auto about = rabbit_route("Returns the metrics, by default summed over objects");
  if (config.metrics_per_object) {
    router.add_listing({"GET", path + "/", access, metrics, about});
  } else {
    router.add({"GET", path + "/", access, metrics, about});
  }
  router.add_listing({"GET", path + "/per-object", access, metrics_per_object,
                      rabbit_route("Returns a sample for each object")});
  router.add_listing({"GET", path + "/detailed", access, metrics_detailed,
                      rabbit_route("Returns the chosen families for each object")});
}

}  // namespace ringtail::broker::http
