"""The rules under which Ringtail's clients may see something else than RabbitMQ's.

model.py has the exact effect of each rule. The value is its item in docs/DIFFERENCES.md.
"""

import enum


class Rule(enum.Enum):
    # Only after a restart of all nodes does Ringtail flag more than RabbitMQ.
    RESTART_FLAGS = '`redelivered` after a crash or a restart of all replicas'

    # Ringtail repeats, drops, reorders or stalls less.
    MIRRORED_LIKE_QUORUM = 'Change of master in a queue that a policy mirrors'
    POISON_IS_KEPT = 'Default delivery limit'
    REQUEUE_KEEPS_ORDER = 'Order of requeued messages'
    SETTLES_TOGETHER = 'Returning or rejecting several deliveries at once'
    STANDBY_STARTS = 'Cancelling the single active consumer'

    # Ringtail refuses publishes one message earlier, and accepts them again sooner.
    EXACT_LIMIT = '`reject-publish` on quorum queues'

    # The same messages are delivered in the same order.
    FULL_CONSUMER_WAITS = 'Turn of a consumer that reaches its prefetch limit'
    DEAD_LETTER_IS_NEW = 'First delivery of a dead letter'
    LAST_DEATH = '`x-last-death-*` headers'
    CONSUMER_COUNT = 'Consumer count in `queue.declare-ok`'
    GET_COUNT = 'Message count in `basic.get-ok`'
