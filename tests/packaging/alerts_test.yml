# promtool test rules: each alert fires when it should, and not before.
rule_files: [../../docs/monitoring/alerts.yml]
evaluation_interval: 1m

tests:
  - name: a possible loss alerts once for the cluster, until it is acknowledged
    interval: 1m
    input_series:
      - {series: 'ringtail_queues_with_possible_loss{job="r",instance="a"}', values: '0 2x60 0x5'}
      - {series: 'ringtail_queues_with_possible_loss{job="r",instance="b"}', values: '0 2x60 0x5'}
    alert_rule_test:
      - {alertname: RingtailLossUnacknowledged, eval_time: 0m}
      - alertname: RingtailLossUnacknowledged
        eval_time: 60m
        exp_alerts:
          - exp_labels: {severity: page, job: r}
            exp_annotations:
              summary: 2 queues may have lost confirmed messages
              description: >-
                Run ringtailctl check_queues to list the queues. The alert lasts until you run
                ringtailctl acknowledge_loss.
      - {alertname: RingtailLossUnacknowledged, eval_time: 63m}

  - name: replicas lag for a moment, and later for long and for changing causes
    interval: 1m
    input_series:
      - series: 'ringtail_replicas_lagging{job="r",instance="a",replica_node="c",cause="disk"}'
        values: '0 2 2 0x6 2x2 0x20'
      - series: 'ringtail_replicas_lagging{job="r",instance="b",replica_node="c",cause="network"}'
        values: '0x11 3x8 0x10'
    alert_rule_test:
      - {alertname: RingtailReplicaLagging, eval_time: 7m}
      - alertname: RingtailReplicaLagging
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: ticket, job: r, replica_node: c}
            exp_annotations:
              summary: 3 replicas on c lag behind
              description: >-
                Check that node's disk, network and load. The label cause of
                ringtail_replicas_lagging says which is slow, and so does ringtailctl explain_queue.
      - {alertname: RingtailReplicaLagging, eval_time: 23m}

  - name: a virtual host nears its limit on one node, and one without a limit never does
    interval: 1m
    input_series:
      - {series: 'ringtail_vhost_disk_bytes{job="r",instance="a",vhost="v"}', values: '79x5 85x5'}
      - {series: 'ringtail_vhost_disk_bytes{job="r",instance="b",vhost="v"}', values: '10x11'}
      - {series: 'ringtail_vhost_disk_bytes{job="r",instance="a",vhost="w"}', values: '999x11'}
      - series: 'ringtail_vhost_disk_limit_bytes{job="r",instance="a",vhost="v"}'
        values: '100x11'
      - series: 'ringtail_vhost_disk_limit_bytes{job="r",instance="b",vhost="v"}'
        values: '100x11'
    alert_rule_test:
      - {alertname: RingtailVhostNearDiskLimit, eval_time: 5m}
      - alertname: RingtailVhostNearDiskLimit
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: ticket, job: r, vhost: v}
            exp_annotations:
              summary: Virtual host v uses 85% of its disk limit
              description: >-
                Its largest queues are held at 90%. Run ringtailctl list_usage to find them.

  - name: a single short hold is ignored, and one that keeps returning is not
    interval: 30s
    input_series:
      - series: 'ringtail_hold_limit_bytes{job="r",instance="a",vhost="v",queue="q",cause="memory"}'
        values: '9 _x19 9 _ 9 _ 9 _ 9 _ 9 _x10'
    alert_rule_test:
      - {alertname: RingtailPublishersHeld, eval_time: 4m}
      - alertname: RingtailPublishersHeld
        eval_time: 14m
        exp_alerts:
          - exp_labels: {severity: page, job: r, vhost: v, cause: memory}
            exp_annotations:
              summary: Publishers in virtual host v are held (memory)
              description: Run ringtailctl list_holds for the queues, nodes, usage and limits.
      - {alertname: RingtailPublishersHeld, eval_time: 18m}

  - name: expired messages alert, and rejected ones do not
    interval: 1m
    input_series:
      - series: 'ringtail_queue_messages_discarded{job="r",instance="a",reason="expired"}'
        values: '0 0 0 7 0x20'
      - series: 'ringtail_queue_messages_discarded{job="r",instance="a",reason="rejected"}'
        values: '5x24'
    alert_rule_test:
      - {alertname: RingtailMessagesDiscarded, eval_time: 2m}
      - alertname: RingtailMessagesDiscarded
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, job: r, instance: a, reason: expired}
            exp_annotations:
              summary: Queues on a discard messages (expired)
              description: Run ringtailctl explain_queue in each virtual host to find the queues.
      - {alertname: RingtailMessagesDiscarded, eval_time: 20m}

  - name: a directory fails once, and later for good
    interval: 1m
    input_series:
      - series: 'ringtail_auth_backend_requests_total{instance="a",backend="ldap",result="failed"}'
        values: '0 1x19 2+1x20'
    alert_rule_test:
      - {alertname: RingtailAuthBackendFailing, eval_time: 15m}
      - alertname: RingtailAuthBackendFailing
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, backend: ldap}
            exp_annotations:
              summary: Requests from a to ldap are failing
              description: Its users cannot log in. The log gives the cause.

  - name: a certificate has 15, 13, 2 and 0 days left, and its replacement is refused
    interval: 1m
    input_series:
      - series: >-
          ringtail_tls_certificate_expiry_timestamp_seconds{instance="a",settings="s",file="f"}
        values: '1296000x14 1123200x14 172800x14 43200x14'
      - {series: 'ringtail_tls_files_refused{instance="a",settings="s"}', values: '0 1 0x8 1x20'}
    alert_rule_test:
      - {alertname: RingtailCertificateRefused, eval_time: 15m}
      - alertname: RingtailCertificateRefused
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, settings: s}
            exp_annotations:
              summary: a cannot use the new TLS files of s
              description: The earlier files stay in use until a restart. The log gives the reason.
      - {alertname: RingtailCertificateExpiresSoon, eval_time: 14m}
      - alertname: RingtailCertificateExpiresSoon
        eval_time: 29m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, settings: s, file: f}
            exp_annotations:
              summary: A certificate on a expires within 14 days
              description: Replace s.f.
      - {alertname: RingtailCertificateExpiring, eval_time: 44m}
      - alertname: RingtailCertificateExpiring
        eval_time: 59m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, settings: s, file: f}
            exp_annotations:
              summary: A certificate on a expires within a day or has expired
              description: Replace s.f.

  - name: copies are lost, and come back
    interval: 1m
    input_series:
      - {series: 'ringtail_queues_below_minimum{instance="a"}', values: '0 0 2 2 2 0 0 0'}
      - {series: 'ringtail_queues_below_wanted{instance="a"}', values: '0x10 3x40 0x20'}
      - {series: 'ringtail_queues_with_one_copy{instance="a"}', values: '0x10 1x20 0x20'}
      - {series: 'ringtail_promotions_lossy_total{instance="a"}', values: '0x20 1x40'}
    alert_rule_test:
      - {alertname: RingtailQueuesRefusePublishes, eval_time: 2m}
      - alertname: RingtailQueuesRefusePublishes
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, instance: a}
            exp_annotations:
              summary: 2 queues with their master on a reject publishes
              description: >-
                They have fewer synchronised replicas than ha-min-in-sync requires. Restart the
                nodes that are down.
      - {alertname: RingtailQueuesRefusePublishes, eval_time: 6m}
      - {alertname: RingtailQueuesWithOneCopy, eval_time: 14m}
      - alertname: RingtailQueuesWithOneCopy
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: page, instance: a}
            exp_annotations:
              summary: 1 queues on a have no synchronised mirror
              description: >-
                Do not stop this node. Restart the nodes that are down, or check why the mirrors are
                not synchronising.
      - {alertname: RingtailCopiesMissing, eval_time: 30m}
      - alertname: RingtailCopiesMissing
        eval_time: 45m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: 3 queues on a have too few synchronised mirrors
              description: >-
                A node is down, or ha-sync-mode is manual and sync_queue has not been run.
      - {alertname: RingtailMessagesLost, eval_time: 19m}
      - alertname: RingtailMessagesLost
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: page, instance: a}
            exp_annotations:
              summary: A queue on a may have lost messages in a promotion
              description: >-
                No synchronised replica was available, so an unsynchronised one became master. The
                log names the queues. Nodes that return save the missing messages in the cut/
                directory.

  - name: a node goes, and another runs out of everything
    interval: 1m
    input_series:
      - {series: 'up{job="ringtail", instance="a"}', values: '1x5 0x10'}
      - {series: 'erlang_vm_dist_node_state{instance="b", peer="rabbit@a"}', values: '3x5 1x10'}
      - {series: 'rabbitmq_alarms_memory_used_watermark{instance="b"}', values: '0x5 1x10'}
      - {series: 'rabbitmq_alarms_free_disk_space_watermark{instance="b"}', values: '0x5 1x10'}
      - {series: 'rabbitmq_process_open_fds{instance="b"}', values: '900x15'}
      - {series: 'rabbitmq_process_max_fds{instance="b"}', values: '1000x15'}
    alert_rule_test:
      - {alertname: RingtailNodeDown, eval_time: 5m}
      - alertname: RingtailNodeDown
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, job: ringtail}
            exp_annotations:
              summary: a is not responding
              description: >-
                Its mirrored queues fail over to other nodes. Check its log and restart it.
      - alertname: RingtailNodesApart
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: page, instance: b, peer: rabbit@a}
            exp_annotations:
              summary: b cannot reach rabbit@a
              description: The peer is down, or there is a network partition.
      - alertname: RingtailMemoryAlarm
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: page, instance: b}
            exp_annotations:
              summary: "Memory alarm on b: publishers are blocked"
              description: >-
                Queues are growing, or the memory high watermark is too low. The alarm blocks
                publishers on all nodes.
      - alertname: RingtailDiskAlarm
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: page, instance: b}
            exp_annotations:
              summary: "Disk alarm on b: publishers are blocked"
              description: Consume messages, delete queues or add disk space for the data directory.
      - alertname: RingtailDescriptorsShort
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: page, instance: b}
            exp_annotations:
              summary: b is using 90% of its file descriptors
              description: >-
                At 90% the node refuses new connections. Raise LimitNOFILE, or find the client that
                leaks connections.

  - name: what grows slowly
    interval: 1m
    input_series:
      - {series: 'rabbitmq_queue_messages_ready{instance="a"}', values: '90000+500x300'}
      - {series: 'rabbitmq_queue_messages_ready{instance="streams"}', values: '200010+500x300'}
      - {series: 'ringtail_stream_messages{instance="streams"}', values: '200000+500x300'}
      - {series: 'rabbitmq_disk_space_available_bytes{instance="a"}', values: '10000000000-4000000x600'}
      - {series: 'rabbitmq_disk_space_available_limit_bytes{instance="a"}', values: '5000000000x600'}
      - {series: 'rabbitmq_build_info{job="ringtail", instance="a", rabbitmq_version="3.10.8", product_version="1"}', values: '1x300'}
      - {series: 'rabbitmq_build_info{job="ringtail", instance="b", rabbitmq_version="3.10.8", product_version="2"}', values: '1x300'}
    alert_rule_test:
      - {alertname: RingtailBacklogGrows, eval_time: 10m}
      - alertname: RingtailBacklogGrows
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: 150000 messages are ready on a and the backlog is growing
              description: Consumers are missing or too slow.
      - alertname: RingtailDiskFillsUp
        eval_time: 8h
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: a will reach its free disk space limit within a day
              description: The prediction is based on the last six hours.
      - {alertname: RingtailVersionsDiffer, eval_time: 1h}
      - alertname: RingtailVersionsDiffer
        eval_time: 3h
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: Nodes are running different versions
              description: A rolling upgrade has not been completed.

  - name: the limit of waiting retries alerts once it lasts, even with gaps
    interval: 1m
    input_series:
      - {series: 'ringtail_queue_retry_limit_reached{instance="a"}', values: '1x6 0 0 1x20'}
      - {series: 'ringtail_queue_retry_limit_reached{instance="b"}', values: '1 1 0x30'}
    alert_rule_test:
      - {alertname: RingtailRetryLimitReached, eval_time: 9m}
      - alertname: RingtailRetryLimitReached
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: A queue on a has reached its limit of waiting retries
              description: It delivers no new messages. Run ringtailctl explain_queue to find it.

  - name: rates
    interval: 1m
    input_series:
      - {series: 'rabbitmq_global_messages_unroutable_dropped_total{instance="a"}', values: '0x5 0+60x30'}
      - {series: 'ringtail_journal_write_duration_seconds_bucket{instance="a", le="0.1"}', values: '0x40'}
      - {series: 'ringtail_journal_write_duration_seconds_bucket{instance="a", le="1"}', values: '0+60x40'}
      - {series: 'ringtail_journal_write_duration_seconds_bucket{instance="a", le="+Inf"}', values: '0+60x40'}
    alert_rule_test:
      - {alertname: RingtailUnroutable, eval_time: 5m}
      - alertname: RingtailUnroutable
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: Unroutable messages published on a are being dropped
              description: A binding is missing, or a routing key is wrong.
      - alertname: RingtailDiskSlow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: A slow disk on a is delaying publisher confirms
              description: The 99th percentile of journal write latency is 991ms.
  - interval: 1m
    input_series:
      - {series: 'ringtail_queues_down{instance="a"}', values: 0x5 1x1500}
      - {series: 'ringtail_queues_needing_promotion{instance="a"}', values: 0x5 1x1500}
      - {series: 'ringtail_queues_damaged{instance="a"}', values: 0x5 1x1500}
      - {series: 'ringtail_queues_under_repair{instance="a"}', values: 0x5 1x1500}
      - {series: 'ringtail_queues_sync_stalled{instance="a"}', values: 0x5 1x1500}
      - {series: 'ringtail_bridges_stalled{instance="a"}', values: 0x5 1x1500}
      - {series: 'ringtail_disk_failed{instance="a"}', values: 0x5 1x1500}
      - {series: 'ringtail_disk_damage_total{instance="a"}', values: 0x5 1x1500}
      - {series: 'ringtail_feature_levels_pending{instance="a"}', values: 0x5 1x1500}
    alert_rule_test:
      - {alertname: RingtailQueueDown, eval_time: 5m}
      - alertname: RingtailQueueDown
        eval_time: 25h
        exp_alerts:
          - exp_labels: {severity: page, instance: a}
            exp_annotations:
              summary: Queues are down
              description: Reported by a. Run ringtailctl check_queues to list the queues.
      - {alertname: RingtailQueueDamaged, eval_time: 5m}
      - alertname: RingtailQueueDamaged
        eval_time: 25h
        exp_alerts:
          - exp_labels: {severity: page, instance: a}
            exp_annotations:
              summary: The only replica of a queue is damaged
              description: Reported by a. Run ringtailctl check_queues to list the queues.
      - {alertname: RingtailQueueUnderRepair, eval_time: 5m}
      - alertname: RingtailQueueUnderRepair
        eval_time: 25h
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: A damaged replica has not been replaced yet
              description: Reported by a. Run ringtailctl check_queues to list the queues.
      - {alertname: RingtailSyncStalled, eval_time: 8m}
      - alertname: RingtailSyncStalled
        eval_time: 25h
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: A replica's synchronisation makes no progress
              description: Reported by a. Run ringtailctl check_queues to list the queues.
      - {alertname: RingtailBridgeStalled, eval_time: 12m}
      - alertname: RingtailBridgeStalled
        eval_time: 25h
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: A shovel or federation link is down or blocked
              description: Reported by a. Run ringtailctl shovel_status and federation_status.
      - {alertname: RingtailDiskFailed, eval_time: 5m}
      - alertname: RingtailDiskFailed
        eval_time: 25h
        exp_alerts:
          - exp_labels: {severity: page, instance: a}
            exp_annotations:
              summary: A disk is unresponsive or returning errors
              description: Reported by a.
      - {alertname: RingtailDiskDamage, eval_time: 5m}
      - alertname: RingtailDiskDamage
        eval_time: 25h
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: A node has found damaged files since it started
              description: Reported by a.
      - {alertname: RingtailFeatureFlagDisabled, eval_time: 5m}
      - alertname: RingtailFeatureFlagDisabled
        eval_time: 25h
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: Feature flags are still disabled after an upgrade
              description: Reported by a. Run ringtailctl enable_feature_flag all.

  - name: a standby lags only if its newest figure does, and is incomplete until it has caught up
    interval: 1m
    input_series:
      - {series: 'ringtail_standby_lag_seconds{job="r",instance="a",vhost="v"}', values: '1x9 90x9'}
      - {series: 'ringtail_standby_lag_seconds{job="r",instance="b",vhost="v"}', values: '900x19'}
      - series: 'ringtail_standby_complete_timestamp_seconds{job="r",instance="a",vhost="w"}'
        values: '0x70 4000x9'
      - series: 'ringtail_standby_complete_timestamp_seconds{job="r",instance="b",vhost="w"}'
        values: '0x80'
    alert_rule_test:
      - {alertname: RingtailStandbyLagging, eval_time: 14m}
      - alertname: RingtailStandbyLagging
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: page, job: r, vhost: v}
            exp_annotations:
              summary: The standby of virtual host v is 1m 30s behind
              description: >-
                A forced promotion may lose what was confirmed in that time. Run ringtailctl
                standby_status for the cause.
      - {alertname: RingtailStandbyIncomplete, eval_time: 59m}
      - alertname: RingtailStandbyIncomplete
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: ticket, job: r, vhost: w}
            exp_annotations:
              summary: Virtual host w has no complete standby
              description: >-
                It is still catching up, or the link fails. Run ringtailctl standby_status.
      - {alertname: RingtailStandbyIncomplete, eval_time: 72m}

  - name: a halted site and exempt queues alert once for all nodes
    interval: 1m
    input_series:
      - {series: 'ringtail_standby_halted{job="r",instance="a",vhost="v"}', values: '0x4 1x20'}
      - {series: 'ringtail_standby_halted{job="r",instance="b",vhost="v"}', values: '0x25'}
      - series: 'ringtail_standby_exempt_queues{job="r",instance="a",vhost="v"}'
        values: '0x4 3x20'
      - series: 'ringtail_standby_exempt_queues{job="r",instance="b",vhost="v"}'
        values: '0x4 3x20'
    alert_rule_test:
      - {alertname: RingtailStandbyHalted, eval_time: 6m}
      - alertname: RingtailStandbyHalted
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: page, job: r, vhost: v}
            exp_annotations:
              summary: A site has stopped following virtual host v
              description: >-
                It is halted or superseded, and keeps its data until an operator decides. Run
                ringtailctl standby_status there.
      - {alertname: RingtailStandbyQueuesExempt, eval_time: 14m}
      - alertname: RingtailStandbyQueuesExempt
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: ticket, job: r, vhost: v}
            exp_annotations:
              summary: 3 queues of virtual host v are incomplete at the standby
              description: >-
                Run ringtailctl standby_status to list them, and check_queues at both sites.
