# Three nodes that are one cluster: what has to be there before, and how it is used, stands in
# docs/INSTALLING.md. The secret `ringtail` holds `cookie`, `username` and `password`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ringtail
  labels: {app.kubernetes.io/name: ringtail}
data:
  cluster.conf: |
    # Those that begin the cluster together. A pod of a higher number joins them.
    cluster_formation.classic_config.nodes.1 = ringtail@ringtail-0.ringtail-nodes
    cluster_formation.classic_config.nodes.2 = ringtail@ringtail-1.ringtail-nodes
    cluster_formation.classic_config.nodes.3 = ringtail@ringtail-2.ringtail-nodes
  shards.conf: |
    # Without a CPU limit the default would follow the host's cores, not the pod's share of them.
    shards = $(CPU_REQUEST)
---
# The names of the nodes. They find each other before they are ready.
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
# For clients.
apiVersion: v1
kind: Service
metadata:
  name: ringtail
  labels: {app.kubernetes.io/name: ringtail}
spec:
  selector: {app.kubernetes.io/name: ringtail}
  ports:
    - {name: amqp, port: 5672}
    - {name: http, port: 15672}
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
# Clients come from pods of this namespace, and other nodes from those of this set alone. Where
# Prometheus asks from another namespace, add that to the ports of the metrics.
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
      ports:
        - {port: 5672}
        - {port: 15672}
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
  replicas: 3
  # Each waits for a majority: one after the other they would never be ready.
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
      # For the hook below, which hands over what the node leads.
      terminationGracePeriodSeconds: 600
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: ringtail}
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        # Otherwise each start would let the group read the cookie.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: ringtail
          # A fixed version: with "latest", any restart of a pod could be an upgrade.
          image: ringtail:0.2.0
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
            - name: RABBITMQ_NODENAME
              value: ringtail@$(POD_NAME).ringtail-nodes
            - name: RABBITMQ_ERLANG_COOKIE
              valueFrom: {secretKeyRef: {name: ringtail, key: cookie}}
            - name: RABBITMQ_DEFAULT_USER
              valueFrom: {secretKeyRef: {name: ringtail, key: username}}
            - name: RABBITMQ_DEFAULT_PASS
              valueFrom: {secretKeyRef: {name: ringtail, key: password}}
          ports:
            - {name: amqp, containerPort: 5672}
            - {name: http, containerPort: 15672}
            - {name: metrics, containerPort: 15692}
            - {name: cluster, containerPort: 25672}
          # For a process that hangs. One that waits for others, or reads long queues, answers.
          livenessProbe:
            exec: {command: [ringtailctl, --quiet, ping]}
            periodSeconds: 30
            timeoutSeconds: 20
            failureThreshold: 6
          # Not the port alone: that is open on a node that is cut off from the others, too.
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
                    ringtailctl await_online_synchronized_mirror --timeout 300
                    ringtailctl drain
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
