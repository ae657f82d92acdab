# Prometheus alerting rules. docs/operate/monitoring.md explains how to respond to each alert.
# `severity: page` needs immediate attention; `ticket` can wait until the next working day.
groups:
  - name: ringtail-queues
    rules:
      - alert: RingtailQueuesRefusePublishes
        expr: ringtail_queues_below_minimum > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: >-
            {{ $value }} queues with their master on {{ $labels.instance }} reject publishes
          description: >-
            They have fewer synchronised replicas than ha-min-in-sync requires. Restart the nodes
            that are down.
      - alert: RingtailMessagesLost
        expr: increase(ringtail_promotions_lossy_total[15m]) > 0
        labels: {severity: page}
        annotations:
          summary: "A queue on {{ $labels.instance }} may have lost messages in a promotion"
          description: >-
            No synchronised replica was available, so an unsynchronised one became master. The log
            names the queues. Nodes that return save the missing messages in the cut/ directory.
      - alert: RingtailLossUnacknowledged
        expr: max by (job) (ringtail_queues_with_possible_loss) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} queues may have lost confirmed messages"
          description: >-
            Run ringtailctl check_queues to list the queues. The alert lasts until you run
            ringtailctl acknowledge_loss.
      - alert: RingtailQueuesWithOneCopy
        expr: ringtail_queues_with_one_copy > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} queues on {{ $labels.instance }} have no synchronised mirror"
          description: >-
            Do not stop this node. Restart the nodes that are down, or check why the mirrors are not
            synchronising.
      - alert: RingtailCopiesMissing
        expr: ringtail_queues_below_wanted > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} queues on {{ $labels.instance }} have too few synchronised mirrors"
          description: A node is down, or ha-sync-mode is manual and sync_queue has not been run.
      - alert: RingtailReplicaLagging
        expr: sum by (job, replica_node) (ringtail_replicas_lagging) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.replica_node }} lag behind"
          description: >-
            Check that node's disk, network and load. The label cause of ringtail_replicas_lagging
            says which is slow, and so does ringtailctl explain_queue.
      - alert: RingtailBacklogGrows
        # Messages in streams are no backlog. "+ 0" drops the metric's name, as the subtraction does.
        expr: >-
          (rabbitmq_queue_messages_ready - ringtail_stream_messages
          or rabbitmq_queue_messages_ready + 0) > 100000
          and deriv((rabbitmq_queue_messages_ready - ringtail_stream_messages
          or rabbitmq_queue_messages_ready + 0)[30m:1m]) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: >-
            {{ $value }} messages are ready on {{ $labels.instance }} and the backlog is growing
          description: Consumers are missing or too slow.
      - alert: RingtailRetryLimitReached
        # The gauge drops whenever consumers are busy with retries that have become due.
        expr: max_over_time(ringtail_queue_retry_limit_reached[5m]) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A queue on {{ $labels.instance }} has reached its limit of waiting retries"
          description: It delivers no new messages. Run ringtailctl explain_queue to find it.
      - alert: RingtailMessagesDiscarded
        # A consumer that rejects a message means to discard it.
        expr: >-
          sum by (job, instance, reason)
          (max_over_time(ringtail_queue_messages_discarded{reason!="rejected"}[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Queues on {{ $labels.instance }} discard messages ({{ $labels.reason }})"
          description: Run ringtailctl explain_queue in each virtual host to find the queues.
      - alert: RingtailPublishersHeld
        # A hold ends and begins again while consumers keep the usage near the limit.
        expr: count by (job, vhost, cause) (max_over_time(ringtail_hold_limit_bytes[2m])) > 0
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "Publishers in virtual host {{ $labels.vhost }} are held ({{ $labels.cause }})"
          description: Run ringtailctl list_holds for the queues, nodes, usage and limits.
      - alert: RingtailVhostNearDiskLimit
        expr: >-
          max by (job, vhost) (ringtail_vhost_disk_bytes / ringtail_vhost_disk_limit_bytes) >= 0.8
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: >-
            Virtual host {{ $labels.vhost }} uses {{ $value | humanizePercentage }} of its disk
            limit
          description: >-
            Its largest queues are held at 90%. Run ringtailctl list_usage to find them.
      - alert: RingtailUnroutable
        expr: rate(rabbitmq_global_messages_unroutable_dropped_total[5m]) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Unroutable messages published on {{ $labels.instance }} are being dropped"
          description: A binding is missing, or a routing key is wrong.

  - name: ringtail-nodes
    rules:
      - alert: RingtailNodeDown
        expr: up{job="ringtail"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          description: Its mirrored queues fail over to other nodes. Check its log and restart it.
      - alert: RingtailNodesApart
        expr: erlang_vm_dist_node_state < 3
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $labels.peer }}"
          description: The peer is down, or there is a network partition.
      - alert: RingtailMemoryAlarm
        expr: rabbitmq_alarms_memory_used_watermark > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Memory alarm on {{ $labels.instance }}: publishers are blocked"
          description: >-
            Queues are growing, or the memory high watermark is too low. The alarm blocks publishers
            on all nodes.
      - alert: RingtailDiskAlarm
        expr: rabbitmq_alarms_free_disk_space_watermark > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Disk alarm on {{ $labels.instance }}: publishers are blocked"
          description: Consume messages, delete queues or add disk space for the data directory.
      - alert: RingtailDiskFillsUp
        expr: >-
          predict_linear(rabbitmq_disk_space_available_bytes[6h], 24 * 3600)
          < rabbitmq_disk_space_available_limit_bytes
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} will reach its free disk space limit within a day"
          description: The prediction is based on the last six hours.
      - alert: RingtailDescriptorsShort
        expr: rabbitmq_process_open_fds / rabbitmq_process_max_fds > 0.8
        for: 5m
        labels: {severity: page}
        annotations:
          summary: >-
            {{ $labels.instance }} is using {{ $value | humanizePercentage }} of its file
            descriptors
          description: >-
            At 90% the node refuses new connections. Raise LimitNOFILE, or find the client that
            leaks connections.
      - alert: RingtailDiskSlow
        expr: >-
          histogram_quantile(0.99, rate(ringtail_journal_write_duration_seconds_bucket[5m])) > 0.2
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A slow disk on {{ $labels.instance }} is delaying publisher confirms"
          description: >-
            The 99th percentile of journal write latency is {{ $value | humanizeDuration }}.
      - alert: RingtailCertificateExpiresSoon
        expr: ringtail_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A certificate on {{ $labels.instance }} expires within 14 days"
          description: "Replace {{ $labels.settings }}.{{ $labels.file }}."
      - alert: RingtailCertificateExpiring
        expr: ringtail_tls_certificate_expiry_timestamp_seconds - time() < 86400
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "A certificate on {{ $labels.instance }} expires within a day or has expired"
          description: "Replace {{ $labels.settings }}.{{ $labels.file }}."
      - alert: RingtailCertificateRefused
        expr: ringtail_tls_files_refused > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot use the new TLS files of {{ $labels.settings }}"
          description: The earlier files stay in use until a restart. The log gives the reason.
      - alert: RingtailAuthBackendFailing
        expr: >-
          sum by (instance, backend)
          (rate(ringtail_auth_backend_requests_total{result="failed"}[5m])) > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "Requests from {{ $labels.instance }} to {{ $labels.backend }} are failing"
          description: Its users cannot log in. The log gives the cause.
      - alert: RingtailVersionsDiffer
        expr: count(count by (product_version) (rabbitmq_build_info{job="ringtail"})) > 1
        for: 2h
        labels: {severity: ticket}
        annotations:
          summary: Nodes are running different versions
          description: A rolling upgrade has not been completed.
      - alert: RingtailQueueDown
        expr: ringtail_queues_down + ringtail_queues_needing_promotion > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: Queues are down
          description: >-
            Reported by {{ $labels.instance }}. Run ringtailctl check_queues to list the queues.
      - alert: RingtailQueueDamaged
        expr: ringtail_queues_damaged > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The only replica of a queue is damaged
          description: >-
            Reported by {{ $labels.instance }}. Run ringtailctl check_queues to list the queues.
      - alert: RingtailQueueUnderRepair
        expr: ringtail_queues_under_repair > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: A damaged replica has not been replaced yet
          description: >-
            Reported by {{ $labels.instance }}. Run ringtailctl check_queues to list the queues.
      - alert: RingtailSyncStalled
        expr: ringtail_queues_sync_stalled > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A replica's synchronisation makes no progress
          description: >-
            Reported by {{ $labels.instance }}. Run ringtailctl check_queues to list the queues.
      - alert: RingtailBridgeStalled
        expr: ringtail_bridges_stalled > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: A shovel or federation link is down or blocked
          description: >-
            Reported by {{ $labels.instance }}. Run ringtailctl shovel_status and federation_status.
      - alert: RingtailDiskFailed
        expr: ringtail_disk_failed > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: A disk is unresponsive or returning errors
          description: "Reported by {{ $labels.instance }}."
      - alert: RingtailDiskDamage
        expr: ringtail_disk_damage_total > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: A node has found damaged files since it started
          description: "Reported by {{ $labels.instance }}."
      - alert: RingtailFeatureFlagDisabled
        expr: ringtail_feature_levels_pending > 0
        for: 1d
        labels: {severity: ticket}
        annotations:
          summary: Feature flags are still disabled after an upgrade
          description: >-
            Reported by {{ $labels.instance }}. Run ringtailctl enable_feature_flag all.

  - name: ringtail-standby
    rules:
      - alert: RingtailStandbyLagging
        # The smallest figure is the newest: the primary and cut-off nodes report older ones.
        expr: min by (job, vhost) (ringtail_standby_lag_seconds) > 60
        for: 5m
        labels: {severity: page}
        annotations:
          summary: >-
            The standby of virtual host {{ $labels.vhost }} is {{ $value | humanizeDuration }}
            behind
          description: >-
            A forced promotion may lose what was confirmed in that time. Run ringtailctl
            standby_status for the cause.
      - alert: RingtailStandbyIncomplete
        expr: max by (job, vhost) (ringtail_standby_complete_timestamp_seconds) == 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Virtual host {{ $labels.vhost }} has no complete standby"
          description: It is still catching up, or the link fails. Run ringtailctl standby_status.
      - alert: RingtailStandbyHalted
        expr: max by (job, vhost) (ringtail_standby_halted) > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "A site has stopped following virtual host {{ $labels.vhost }}"
          description: >-
            It is halted or superseded, and keeps its data until an operator decides. Run
            ringtailctl standby_status there.
      - alert: RingtailStandbyQueuesExempt
        expr: max by (job, vhost) (ringtail_standby_exempt_queues) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: >-
            {{ $value }} queues of virtual host {{ $labels.vhost }} are incomplete at the standby
          description: >-
            Run ringtailctl standby_status to list them, and check_queues at both sites.
