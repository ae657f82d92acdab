"""The pika clients of one scenario, and the notation for what they see.

A step's outcome is a line such as `a:7n b:3r#2 [4 2 1]`. Worker a received message 7 as new, and
worker b message 3 as redelivered, with an x-delivery-count of 2. The queue then had 4 ready
messages and 2 consumers, and its dead-letter queue 1 message. Parentheses after a message hold
whatever else differs from what was published.
"""

import itertools

import pika

from scenarios import RESTARTS, SHORT_TTL_MS, WORKERS

BODY_BYTES = 4
STYLES = {
    'default': {},
    'persistent': {'delivery_mode': 2},
    'expiring': {'expiration': str(SHORT_TTL_MS)},
    'described': {'content_type': 'text/plain', 'delivery_mode': 1, 'correlation_id': 'c',
                  'reply_to': 'r', 'message_id': 'm', 'timestamp': 1700000000, 'type': 't',
                  'app_id': 'shop', 'headers': {'attempt': 1, 'x-trace': 'abc'}},
}


def describe_deaths(headers, queue):
    """Removes the death headers. Their fields are named only if they have an unusual value."""
    notes = []
    for death in headers.pop('x-death', []):
        reason = death.pop('reason')
        death['time'] = 'time' in death
        usual = {'count': 1, 'exchange': '', 'queue': queue, 'routing-keys': [queue], 'time': True}
        notes += [reason, *changes(usual, death)]
        for which in ('first', 'last'):
            summary = {f'x-{which}-death-reason': reason, f'x-{which}-death-queue': queue,
                       f'x-{which}-death-exchange': ''}
            if all(headers.get(key) == value for key, value in summary.items()):
                notes.append(which)
                for key in summary:
                    del headers[key]
    return notes


def changes(before, after):
    return [f'{key}={after.get(key)}' for key in sorted({*before, *after})
            if before.get(key) != after.get(key)]


class Clients:
    """`connections` has an open connection for each node, which all scenarios share."""

    def __init__(self, scenario, connections):
        self.scenario, self.connections = scenario, connections
        self.queue, self.dead_queue = scenario.name, f'{scenario.name}.dead'
        self.channels, self.consumer_tags = {}, {}
        self.held = {worker: [] for worker in WORKERS}  # (delivery tag, message number)
        # RabbitMQ requeues in the order of these tags, which pika would draw at random.
        self.new_tags = map('consumer-{:03}'.format, itertools.count())
        self.published = []
        self.events = []
        self.last_client = 'unconfirmed'

    def node_of(self, client):
        return self.scenario.nodes[client if client in WORKERS else 'publisher']

    def channel(self, client):
        """The channel of a worker, or of the publisher `confirmed` or `unconfirmed`."""
        self.last_client = client
        if client not in self.channels:
            channel = self.channels[client] = self.connections[self.node_of(client)].channel()
            channel.add_on_cancel_callback(lambda _: self.events.append(f'{client}:cancelled'))
            if client == 'confirmed':
                channel.confirm_delivery()
        return self.channels[client]

    def declare(self):
        typed = {'x-queue-type': 'quorum'} if self.scenario.kind == 'quorum' else {}
        with self.connections[1].channel() as channel:
            channel.queue_declare(self.dead_queue, durable=True, arguments=typed)
            channel.queue_declare(self.queue, durable=True, arguments={
                **typed, **self.scenario.arguments,
                'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': self.dead_queue})

    def outcome(self):
        """Asks on the channel of the last step, so that the answer follows that step."""
        channel = self.channel(self.last_client)
        queue, dead = (channel.queue_declare(name, passive=True).method
                       for name in (self.queue, self.dead_queue))
        for connection in self.connections.values():
            connection.process_data_events(0)
        return format_outcome(self.events, queue.message_count, queue.consumer_count,
                              dead.message_count)

    def receive(self, client, method, properties, body, hold):
        number = int(body)
        sent, received = dict(self.published[number - 1]), dict(vars(properties))
        headers = received.pop('headers') or {}
        count = headers.pop('x-delivery-count', None)
        notes = describe_deaths(headers, self.queue)
        notes += changes(sent.pop('headers', {}), headers) + changes(sent, received)
        if (method.exchange, method.routing_key) != (
                '', self.dead_queue if client == 'dead' else self.queue):
            notes.append(f'route={method.exchange}/{method.routing_key}')
        self.events.append(
            format_delivery(client, number, 'r' if method.redelivered else 'n', count, notes))
        if hold:
            self.held[client].append((method.delivery_tag, number))

    def forget(self, client):
        self.channels.pop(client, None)
        self.consumer_tags.pop(client, None)
        self.held.get(client, []).clear()

    # The steps follow. A step does nothing if its worker has no such delivery or consumer.

    def publish(self, count, publisher, style):
        for _ in range(count):
            self.published.append(STYLES[style])
            body = str(len(self.published)).zfill(BODY_BYTES)
            try:
                self.channel(publisher).basic_publish('', self.queue, body,
                                                      pika.BasicProperties(**STYLES[style]))
            except pika.exceptions.NackError:
                self.events.append(f'nacked:{len(self.published)}')

    def consume(self, worker, prefetch):
        channel, auto = self.channel(worker), prefetch == 'auto'
        channel.basic_qos(prefetch_count=0 if auto else prefetch)
        self.consumer_tags[worker] = channel.basic_consume(
            self.queue, lambda _, *message: self.receive(worker, *message, not auto), auto,
            consumer_tag=next(self.new_tags))

    def cancel(self, worker):
        if worker in self.consumer_tags:
            self.channel(worker).basic_cancel(self.consumer_tags.pop(worker))

    def get(self, worker, mode):
        method, properties, body = self.channel(worker).basic_get(self.queue, mode == 'auto')
        if method:
            self.receive(worker, method, properties, body, mode != 'auto')
            self.events.append(f'left:{method.message_count}')

    def ack(self, worker, index, extent):
        if chosen := take_held(self.held[worker], index, extent):
            self.channel(worker).basic_ack(chosen[-1][0], extent == 'multiple')

    def nack(self, worker, index, extent, fate):
        if chosen := take_held(self.held[worker], index, extent):
            self.channel(worker).basic_nack(chosen[-1][0], extent == 'multiple', fate == 'requeue')

    def reject(self, worker, index, fate):
        if chosen := take_held(self.held[worker], index, 'one'):
            self.channel(worker).basic_reject(chosen[-1][0], fate == 'requeue')

    def work(self, worker):
        """Requeues message 1 and acknowledges any other."""
        if self.held[worker] and self.held[worker][0][1] == 1:
            self.nack(worker, 0, 'one', 'requeue')
        else:
            self.ack(worker, 0, 'one')

    def recover(self, worker):
        self.held[worker].clear()
        self.channel(worker).basic_recover(requeue=True)

    def close(self, worker):
        self.channel(worker).close()
        self.forget(worker)

    def purge(self):
        answer = self.channel('confirmed').queue_purge(self.queue)
        self.events.append(f'purged:{answer.method.message_count}')

    def recreate(self):
        answer = self.channel('confirmed').queue_delete(self.queue)
        self.events.append(f'deleted:{answer.method.message_count}')
        self.declare()

    def read_dead_letters(self):
        while (message := self.channel('confirmed').basic_get(self.dead_queue, True))[0]:
            self.receive('dead', *message, False)

    def restarted(self, which):
        for client in list(self.channels):
            if self.node_of(client) in RESTARTS[which]:
                self.forget(client)


def take_held(held, index, extent):
    """Removes and returns the entry at `index`, which wraps; with `multiple`, also earlier ones."""
    index %= len(held) or 1
    span = slice(0 if extent == 'multiple' else index, index + 1)
    chosen = held[span]
    del held[span]
    return chosen


def format_delivery(client, number, flag, count, notes):
    return (f'{client}:{number}{flag}' + ('' if count is None else f'#{count}')
            + (f'({",".join(notes)})' if notes else ''))


def format_outcome(events, ready, consumers, dead):
    """Only the events of one client have an order."""
    by_client = sorted(events, key=lambda event: event.partition(':')[0])
    return ' '.join([*by_client, f'[{ready} {consumers} {dead}]'])
