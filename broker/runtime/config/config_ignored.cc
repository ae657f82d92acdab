// RabbitMQ's keys that no other section handles. Sources: the schemas of RabbitMQ 3.10 and 4.2 and
// their bundled plug-ins. A key that restricts access, selects an identity or asks for replicas
// must be applied or refused in an earlier section, because the families here match any key.
#include <array>

#include "broker/runtime/config/config_key.h"

namespace ringtail::runtime {

namespace {

constexpr std::array kIgnoredKeys = {
    refused("nodename distributed_cookie", "use `node_name` and `cookie_file`"),
    ignored("amqp1_0.** mqtt.** stomp.** stream.** web_amqp.** web_mqtt.** web_stomp.**",
            "it tunes RabbitMQ's sockets or HTTP server, has no equivalent here, or is misspelt"),
    ignored("consistent_hashing.** event_exchange.** exchange_types.** federation.** shovel.** "
            "tracing.** channel_interceptor.priorities.*",
            "the plug-in or feature does not exist here, or has no settings"),
    ignored("message_interceptors.**", "only the interceptors for the time and the node exist"),
    ignored("erlang.** advanced.** background_gc_enabled background_gc_target_interval "
            "credentials_obfuscation.** default_worker_pool_size delegate_count hipe_compile "
            "lazy_queue_explicit_gc_run_operation_threshold memory_monitor_interval "
            "num_acceptors.* queue_explicit_gc_run_operation_threshold socket_writer.** "
            "sysmon_handler.** vhost_restart_strategy vm_memory_calculation_strategy",
            "it tunes the Erlang runtime"),
    ignored("classic_queue.** message_store_shutdown_timeout metadata_store.** "
            "mirroring_sync_batch_size mirroring_sync_max_throughput "
            "mnesia_table_loading_retry_limit mnesia_table_loading_retry_timeout "
            "msg_store_credit_disc_bound msg_store_file_size_limit msg_store_index_module "
            "msg_store_io_batch_size queue_index_embed_msgs_below queue_index_max_journal_entries "
            "queue_types.** quorum_queue.** raft.**",
            "it tunes RabbitMQ's storage or replication, or is misspelt"),
    ignored("collect_statistics collect_statistics_interval management_agent.** statistics.level",
            "statistics are always collected"),
    ignored("channel_max_per_node cluster_exchange_limit runtime_parameters.limits.**",
            "this capacity limit is not enforced"),
    ignored("channel_operation_timeout consumer_disconnected_timeout "
            "tcp_listen_options tcp_listen_options.**",
            "socket options and internal time-outs are fixed"),
    ignored("deprecated_features.**", "no feature is deprecated"),
    ignored("cluster_tags.** motd_file reverse_dns_lookups", "it only changes what is displayed"),
    ignored("prevent_startup_if_node_was_reset", "an empty node rejoins and is resynchronised"),
    ignored("management.** prometheus.** http_dispatch.**",
            "it tunes RabbitMQ's HTTP server, statistics or pages, or is misspelt"),
};

}  // namespace

std::span<const ConfigKey> ignored_keys() { return kIgnoredKeys; }

}  // namespace ringtail::runtime
