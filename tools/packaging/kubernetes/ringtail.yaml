# A three-node cluster. See docs/start/containers.md for prerequisites and usage.
# The Secret `ringtail` must contain `cookie`, `username` and `password`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ringtail
  labels: {app.kubernetes.io/name: ringtail}
data:
  cluster.conf: |
    # The initial cluster members. Pods with higher ordinals join them.
    cluster_formation.classic_config.nodes.1 = ringtail@ringtail-0.ringtail-nodes
    cluster_formation.classic_config.nodes.2 = ringtail@ringtail-1.ringtail-nodes
    cluster_formation.classic_config.nodes.3 = ringtail@ringtail-2.ringtail-nodes
  shards.conf: |
    # Without a CPU limit the default would follow the host's cores, not the pod's share of them.
    shards = $(CPU_REQUEST)
  node.conf: |
    # Replicas are spread across zones. Empty, and so no zone, if the pod lacks the label.
    node_tags.zone = $(ZONE)
    # A tenth of the volume.
    disk_free_limit.absolute = 2GB
    # The Service and the NetworkPolicy have the ports of these listeners too:
    # mqtt.listeners.tcp.default = 1883
    # stomp.listeners.tcp.default = 61613
    # With a certificate mounted and named by ssl_options.* and management.ssl.*:
    # listeners.ssl.default = 5671
    # management.ssl.port = 15671
    # mqtt.listeners.ssl.default = 8883
    # stomp.listeners.ssl.default = 61614
---
# Headless service for the nodes' DNS names, which must resolve before the pods are ready.
apiVersion: v1
kind: Service
metadata:
  name: ringtail-nodes
  labels: {app.kubernetes.io/name: ringtail}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: ringtail}
  ports:
    - {name: cluster, port: 25672}
    - {name: metrics, port: 15692}
---
# Service for client connections.
apiVersion: v1
kind: Service
metadata:
  name: ringtail
  labels: {app.kubernetes.io/name: ringtail}
spec:
  selector: {app.kubernetes.io/name: ringtail}
  ports:
    - {name: amqp, port: 5672}
    - {name: amqps, port: 5671}
    - {name: http, port: 15672}
    - {name: https, port: 15671}
    - {name: mqtt, port: 1883}
    - {name: mqtts, port: 8883}
    - {name: stomp, port: 61613}
    - {name: stomps, port: 61614}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ringtail
  labels: {app.kubernetes.io/name: ringtail}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: ringtail}
---
# Allows clients and Prometheus from this namespace and from those labelled ringtail-client=true,
# and inter-node traffic only from Ringtail pods.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ringtail
  labels: {app.kubernetes.io/name: ringtail}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: ringtail}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {}
        - namespaceSelector:
            matchLabels: {ringtail-client: "true"}
      ports:
        - {port: 5672}
        - {port: 5671}
        - {port: 15672}
        - {port: 15671}
        - {port: 1883}
        - {port: 8883}
        - {port: 61613}
        - {port: 61614}
        - {port: 15692}
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: ringtail}
      ports:
        - {port: 25672}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ringtail
  labels: {app.kubernetes.io/name: ringtail}
spec:
  serviceName: ringtail-nodes
  # There is no `replicas`, so that applying this file never undoes `kubectl scale`. Scale a new
  # cluster to three or more. If you have applied a version of this file that had `replicas`, run
  # `kubectl apply set-last-applied -f` with this one first, or the cluster shrinks to one pod.
  # Each node waits for a majority, so pods started one at a time would never become ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: ringtail}
  template:
    metadata:
      labels: {app.kubernetes.io/name: ringtail}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "15692"
    spec:
      # Allows time for the preStop hook, which transfers the node's queue masters.
      terminationGracePeriodSeconds: 600
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: ringtail}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: ringtail}
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        # Otherwise every pod start would make the cookie file group-readable.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: ringtail
          # Pin the version: with "latest", any restart of a pod could be an upgrade.
          image: ringtail:0.4.0
          imagePullPolicy: IfNotPresent
          command:
            - bash
            - -c
            - |
              if ((${HOSTNAME##*-} >= 3)); then
                set -- --join ringtail-0.ringtail-nodes:25672,ringtail-1.ringtail-nodes:25672
              fi
              exec ringtail-entrypoint "$@"
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Rounded up to whole cores.
            - name: CPU_REQUEST
              valueFrom: {resourceFieldRef: {resource: requests.cpu}}
            # Kubernetes copies this label from the machine if PodTopologyLabelsAdmission is on.
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: RABBITMQ_NODENAME
              value: ringtail@$(POD_NAME).ringtail-nodes
            - name: RABBITMQ_ERLANG_COOKIE
              valueFrom: {secretKeyRef: {name: ringtail, key: cookie}}
            - name: RINGTAIL_PREVIOUS_COOKIE
              valueFrom: {secretKeyRef: {name: ringtail, key: previous-cookie, optional: true}}
            - name: RABBITMQ_DEFAULT_USER
              valueFrom: {secretKeyRef: {name: ringtail, key: username}}
            - name: RABBITMQ_DEFAULT_PASS
              valueFrom: {secretKeyRef: {name: ringtail, key: password}}
          ports:
            - {name: amqp, containerPort: 5672}
            - {name: http, containerPort: 15672}
            - {name: metrics, containerPort: 15692}
            - {name: cluster, containerPort: 25672}
          # Detects a hung process. A node that is waiting for peers or loading queues still passes.
          livenessProbe:
            exec: {command: [ringtailctl, --quiet, ping]}
            periodSeconds: 30
            timeoutSeconds: 20
            failureThreshold: 6
          # A TCP probe is not enough: the port stays open on a node in a minority partition.
          readinessProbe:
            exec: {command: [ringtailctl, --quiet, check_ready]}
            timeoutSeconds: 5
            periodSeconds: 5
          lifecycle:
            preStop:
              exec:
                command:
                  - bash
                  - -c
                  - |
                    ringtailctl await_node_may_stop --timeout 300
                    ringtailctl drain --timeout 210
                    # A replica may have fallen behind during the drain.
                    ringtailctl await_node_may_stop --timeout 30 || true
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/ringtail}
            - {name: configuration, mountPath: /etc/ringtail/conf.d}
      volumes:
        - name: configuration
          configMap: {name: ringtail}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
