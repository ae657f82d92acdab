# MQTT, STOMP and TLS, with the whole configuration directory mounted. The test adds certificates.
services:
  mq:
    image: rabbitmq:4-management
    hostname: mq
    environment:
      RABBITMQ_DEFAULT_USER: device
      RABBITMQ_DEFAULT_PASS: "p#ss 'w$(rd"
    ports: ["5671:5671", "1883:1883", "61613:61613"]
    volumes:
      - ./rabbitmq:/etc/rabbitmq
      - data:/var/lib/rabbitmq/mnesia
    command: bash -c "rabbitmq-plugins enable --offline rabbitmq_stomp && rabbitmq-server"
    healthcheck:
      test: [CMD, rabbitmqctl, status]
volumes:
  data:
