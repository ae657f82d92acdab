// The routes of the management interface, a file for each kind of object.
#pragma once

#include "broker/runtime/config/config.h"

namespace ringtail::broker::http {

class Call;
class Router;

void add_overview_routes(Router& router);
void add_node_routes(Router& router);
void add_node_limit_routes(Router& router);
void add_environment_routes(Router& router);
void add_admission_routes(Router& router);
void add_feature_routes(Router& router);
void add_health_routes(Router& router);
void add_stop_check_routes(Router& router);  // a part of those
void add_cookie_routes(Router& router);
void add_certificate_routes(Router& router);
void add_user_routes(Router& router);
void add_explain_routes(Router& router);
void add_permission_routes(Router& router);
void add_vhost_routes(Router& router);
void add_standby_routes(Router& router);
void add_policy_routes(Router& router);
void add_parameter_routes(Router& router);
void add_queue_routes(Router& router);
void add_queue_explanation_routes(Router& router);
void add_usage_routes(Router& router);
void add_message_routes(Router& router);
void add_browse_routes(Router& router);
void add_delayed_message_routes(Router& router);
void add_move_routes(Router& router);
void add_queue_argument_routes(Router& router);
void add_pause_routes(Router& router);
void add_replica_routes(Router& router);
void add_quorum_status_routes(Router& router);
void add_stream_client_routes(Router& router);
void add_stream_routes(Router& router);
void add_super_stream_routes(Router& router);  // a part of those
void add_import_routes(Router& router);
void add_backup_routes(Router& router);
void add_stream_history_routes(Router& router);
void add_deleted_queue_routes(Router& router);
void add_rebalance_routes(Router& router);
void add_exchange_routes(Router& router);
void add_binding_routes(Router& router);
void add_connection_routes(Router& router);
void add_definition_routes(Router& router);
void add_app_routes(Router& router);
void add_log_routes(Router& router);      // a part of those of the app
void add_process_routes(Router& router);  // the same
void add_maintenance_routes(Router& router);
void add_page_routes(Router& router);
// Of the port for metrics, which has no others.
void add_metrics_routes(Router& router, const runtime::HttpConfig& config);
// All others.
void add_routes(Router& router);

// As it was set over HTTP, else as configured.
std::string cluster_name(Call& call);

}  // namespace ringtail::broker::http
