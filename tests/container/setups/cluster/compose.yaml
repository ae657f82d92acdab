# Three nodes from a node list, with a cookie file that only root can read, and no node names.
x-node: &node
  image: rabbitmq:3.13-management
  volumes:
    - ./cookie:/var/lib/rabbitmq/.erlang.cookie
    - ./cluster.conf:/etc/rabbitmq/conf.d/30-cluster.conf:ro
services:
  rabbit1: {<<: *node, hostname: rabbit1}
  rabbit2: {<<: *node, hostname: rabbit2}
  rabbit3: {<<: *node, hostname: rabbit3}
