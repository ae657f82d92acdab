// RabbitMQ's feature flags, which tools switch on.
#include <array>

#include "broker/http/listing.h"
#include "broker/http/router.h"
#include "broker/http/routes.h"

namespace ringtail::broker::http {

namespace {

struct FeatureFlag {
  const char* name;
  const char* description;
};

// Those of RabbitMQ 3.10 that say what this node can do. There is nothing to switch: all are on.
constexpr std::array kFlags = {
    FeatureFlag{"drop_unroutable_metric", "Count unroutable publishes to be dropped in stats"},
    FeatureFlag{"empty_basic_get_metric", "Count AMQP `basic.get` on empty queues in stats"},
    FeatureFlag{"implicit_default_bindings", "Default bindings are implicit"},
    FeatureFlag{"maintenance_mode_status", "Maintenance mode status"},
    FeatureFlag{"quorum_queue", "Support queues of type `quorum`"},
    FeatureFlag{"user_limits", "Limits of connections and channels for a user"},
    FeatureFlag{"virtual_host_metadata", "Descriptions and tags of virtual hosts"},
};

Response feature_flags(Call& call) {
  std::vector<Json> rows;
  for (const FeatureFlag& flag : kFlags) {
    rows.push_back({{"name", flag.name},
                    {"desc", flag.description},
                    {"doc_url", ""},
                    {"provided_by", "rabbit"},
                    {"stability", "stable"},
                    {"state", "enabled"}});
  }
  return list_response(call.request(), rows);
}

Response enable_feature_flag(Call& call) {
  for (const FeatureFlag& flag : kFlags) {
    if (call.part(0) == flag.name) return no_content();
  }
  return bad_request("unsupported");
}

}  // namespace

void add_feature_routes(Router& router) {
  router.add({"GET", "/api/feature-flags", Access::kAdministrator, feature_flags});
  router.add({"PUT", "/api/feature-flags/*/enable", Access::kAdministrator, enable_feature_flag});
}

}  // namespace ringtail::broker::http
