# One node without a fixed host name: a configuration file, definitions, and data in a directory.
services:
  rabbitmq:
    image: rabbitmq:3-management
    container_name: broker
    ports: ["5672:5672", "15672:15672"]
    environment:
      - RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=+P 2000000
    volumes:
      - ./rabbitmq.conf:/etc/rabbitmq/rabbitmq.conf:ro
      - ./definitions.json:/etc/rabbitmq/definitions.json:ro
      - ./data/:/var/lib/rabbitmq/
      - ./log/:/var/log/rabbitmq
    healthcheck:
      test: rabbitmq-diagnostics -q ping && rabbitmq-diagnostics -q check_port_connectivity
