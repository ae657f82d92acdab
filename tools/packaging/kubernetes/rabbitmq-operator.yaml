# A three-node cluster run by RabbitMQ's cluster operator. See docs/start/containers.md.
apiVersion: rabbitmq.com/v1beta1
kind: RabbitmqCluster
metadata:
  name: ringtail
spec:
  image: ringtail:0.4.0
  replicas: 3
  resources:
    requests: {cpu: "2", memory: 2Gi}
    limits: {memory: 2Gi}
  persistence:
    storage: 20Gi
  rabbitmq:
    additionalPlugins: [rabbitmq_mqtt]
    additionalConfig: |
      # Without a CPU limit the default would follow the host's cores, not the pod's share of them.
      shards = 2
