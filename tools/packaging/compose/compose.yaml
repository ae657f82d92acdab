# A three-node cluster on one machine. See docs/start/containers.md.
name: ringtail

x-node: &node
  image: ringtail:0.4.0
  restart: unless-stopped
  # A node hands its queue masters over before it stops.
  stop_grace_period: 2m
  environment:
    RABBITMQ_ERLANG_COOKIE: ${RINGTAIL_COOKIE:?set it to a long random string}
    RINGTAIL_PREVIOUS_COOKIE: ${RINGTAIL_PREVIOUS_COOKIE:-}
    RABBITMQ_DEFAULT_USER: admin
    RABBITMQ_DEFAULT_PASS: ${RINGTAIL_PASSWORD:?set it to the password for the user admin}
  healthcheck:
    test: [CMD, ringtailctl, --quiet, check_ready]
    interval: 5s
    timeout: 5s
    start_period: 1m

services:
  node1:
    <<: *node
    hostname: node1
    ports: ["127.0.0.1:5672:5672", "127.0.0.1:15672:15672"]
    volumes:
      - node1:/var/lib/ringtail
      - ./cluster.conf:/etc/ringtail/conf.d/cluster.conf:ro
  node2:
    <<: *node
    hostname: node2
    ports: ["127.0.0.1:5673:5672", "127.0.0.1:15673:15672"]
    volumes:
      - node2:/var/lib/ringtail
      - ./cluster.conf:/etc/ringtail/conf.d/cluster.conf:ro
  node3:
    <<: *node
    hostname: node3
    ports: ["127.0.0.1:5674:5672", "127.0.0.1:15674:15672"]
    volumes:
      - node3:/var/lib/ringtail
      - ./cluster.conf:/etc/ringtail/conf.d/cluster.conf:ro

volumes:
  node1:
  node2:
  node3:
