# What RabbitMQ's cluster operator 2.22 gives the pods of a three-node cluster: the same paths,
# variables, settings, probes and hook. The test adds the settings of the shipped example.
kind: ConfigMap
metadata: {name: settings}
data:
  defaults.conf: |
    log.console = true
    queue_master_locator = min-masters
    disk_free_limit.absolute = 2GB
    cluster_partition_handling = pause_minority
    cluster_formation.peer_discovery_backend = rabbit_peer_discovery_k8s
    cluster_formation.k8s.host = kubernetes.default
    cluster_formation.k8s.address_type = hostname
    cluster_formation.target_cluster_size_hint = 3
    cluster_name = ringtail
    auth_mechanisms.1 = PLAIN
    auth_mechanisms.2 = AMQPLAIN
  user.conf: |
    total_memory_available_override_value = 1717986919
---
kind: Secret
metadata: {name: secrets}
stringData:
  cookie: Zm9yLXRoaXMtdGVzdC1vbmx5
  login.conf: |
    default_user = default_user_k3Xq
    default_pass = Vb-7_secret
---
kind: StatefulSet
metadata: {name: ringtail-server}
spec:
  serviceName: ringtail-nodes
  volumeClaimTemplates: [{metadata: {name: persistence}}]
  template:
    spec:
      securityContext: {runAsUser: 999, fsGroup: 0}
      volumes:
        - {name: home, emptyDir: {}}
        - {name: plugins, emptyDir: {}}
        - name: files
          projected: {sources: [{configMap: {name: settings}}, {secret: {name: secrets}}]}
        - name: pod-info
          downwardAPI:
            items:
              - path: skipPreStopChecks
                fieldRef: {fieldPath: "metadata.labels['skipPreStopChecks']"}
      initContainers:
        - name: setup
          securityContext: {readOnlyRootFilesystem: true}
          command:
            - sh
            - -ec
            - |
              cp /tmp/files/cookie /var/lib/rabbitmq/.erlang.cookie
              chmod 600 /var/lib/rabbitmq/.erlang.cookie
              cp /tmp/files/enabled_plugins /operator
              sed s/default_// /tmp/files/login.conf >/var/lib/rabbitmq/.rabbitmqadmin.conf
          volumeMounts:
            - {name: files, mountPath: /tmp/files}
            - {name: home, mountPath: /var/lib/rabbitmq/}
            - {name: plugins, mountPath: /operator}
            - {name: persistence, mountPath: /var/lib/rabbitmq/mnesia/}
      containers:
        - name: rabbitmq
          securityContext: {readOnlyRootFilesystem: true}
          env:
            - {name: MY_POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MY_POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: K8S_SERVICE_NAME, value: ringtail-nodes}
            - {name: K8S_HOSTNAME_SUFFIX, value: .$(K8S_SERVICE_NAME).$(MY_POD_NAMESPACE)}
            - {name: RABBITMQ_ENABLED_PLUGINS_FILE, value: /operator/enabled_plugins}
            - {name: RABBITMQ_USE_LONGNAME, value: "true"}
            - {name: RABBITMQ_NODENAME, value: rabbit@$(MY_POD_NAME)$(K8S_HOSTNAME_SUFFIX)}
          volumeMounts:
            - {name: home, mountPath: /var/lib/rabbitmq/}
            - {name: persistence, mountPath: /var/lib/rabbitmq/mnesia/}
            - {name: plugins, mountPath: /operator}
            - {name: pod-info, mountPath: /etc/pod-info/}
            - name: files
              subPath: defaults.conf
              mountPath: /etc/rabbitmq/conf.d/10-operatorDefaults.conf
            - name: files
              subPath: login.conf
              mountPath: /etc/rabbitmq/conf.d/11-default_user.conf
            - name: files
              subPath: user.conf
              mountPath: /etc/rabbitmq/conf.d/90-userDefinedConfiguration.conf
          startupProbe:
            httpGet: {port: 15672, path: /api/health/checks/reached-target-cluster-size}
          readinessProbe:
            tcpSocket: {port: 5672}
          lifecycle:
            preStop:
              exec:
                # The operator ignores a failure of the two waits. The test does not.
                command:
                  - /bin/bash
                  - -ec
                  - |
                    test -z "$(cat /etc/pod-info/skipPreStopChecks)"
                    rabbitmq-upgrade await_online_quorum_plus_one -t 604800
                    rabbitmq-upgrade await_online_synchronized_mirror -t 604800
                    rabbitmq-upgrade drain -t 604800
