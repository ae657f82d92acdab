"""Nodes whose queues can be held, and a publisher of each protocol that does not block its test."""

import select

from support import amqp10_wire, mqtt_wire, raw, stomp_wire, stream_wire
from support.http_api import call_api, path_of
from support.protocols import Nodes
from support.waiting import await_equal

PERSISTENT = raw.properties(delivery_mode=2)


class QuotaNodes(Nodes):
    def api(self, method, path, body=None, number=1):
        url = f'http://guest:guest@{self.addresses[number]}:{self.management}'
        return call_api(url, method, path, body)

    def amqp(self, number=1, **options):
        return raw.connect(host=self.addresses[number], port=self.port, heartbeat=600, **options)

    def add_queue(self, name, arguments=None, vhost='/', number=1):
        """It is bound to amq.topic by its name."""
        client = self.amqp(number, vhost=vhost)
        client.queue(1, name, durable=True, arguments=arguments or {})
        client.bind(1, name, 'amq.topic', name)
        client.close()

    def depth(self, queue, vhost='/'):
        client = self.amqp(vhost=vhost)
        ready, _ = client.passive(1, queue)
        client.close()
        return ready

    def await_equal(self, look, wanted, what):
        await_equal(look, wanted, 20 * self.slow, what)

    def await_depth(self, queue, count):
        self.await_equal(lambda: self.depth(queue), count, f'the depth of {queue}')

    def holds(self, number=1):
        """The names of the held queues; '*' stands for a whole vhost."""
        return {one['queue'] or '*' for one in self.api('GET', 'usage', number=number)['holds']}

    def await_holds(self, *queues, number=1):
        self.await_equal(lambda: self.holds(number), set(queues), 'the holds')

    def set_quota(self, size):
        self.api('PUT', path_of('vhost-limits', '/', 'max-disk-bytes'), {'value': size})

    def clear_quota(self):
        self.set_quota(1 << 40)
        self.await_holds()

    def hold_all(self):
        self.set_quota(0)
        self.await_holds('*')

    def fill(self, queue, count=64, size=32768):
        client = self.amqp()
        client.rpc(1, 'tx.select')
        for _ in range(count):
            client.publish(1, '', queue, bytes(size), PERSISTENT)
        client.rpc(1, 'tx.commit')
        client.close()
        return count * size

    def hold_only(self, queue, *feeders):
        """Gives it 64 messages, which take between 90% and 100% of the limit."""
        self.set_quota(self.fill(queue) * 100 // 93)
        self.await_holds(queue, *feeders)

    def blocked(self):
        return sum(one['state'] == 'blocked' for one in self.api('GET', 'connections'))

    def await_blocked(self, count=1):
        self.await_equal(self.blocked, count, 'the number of blocked connections')

    def has_alarm(self):
        return any(one['disk_free_alarm'] or one['mem_alarm'] for one in self.api('GET', 'nodes'))


class Sender:
    """Publishes to a queue of add_queue(). confirm() awaits the outcome of the oldest send()."""

    arguments = None  # of the queue

    def has_answer(self, seconds):
        return bool(self.wire.buffer or select.select([self.wire.socket], [], [], seconds)[0])

    def leave(self):
        self.wire.socket.close()


class Amqp091Sender(Sender):
    def __init__(self, nodes, queue, number=1, vhost='/'):
        self.wire, self.queue = nodes.amqp(number, vhost=vhost, capabilities={}), queue
        self.wire.rpc(1, 'confirm.select')

    def send(self, body):
        self.wire.publish(1, '', self.queue, body, PERSISTENT)

    def confirm(self):
        self.wire.expect('basic.ack')


class Amqp10Sender(Sender):
    def __init__(self, nodes, queue):
        self.wire = amqp10_wire.Amqp10(nodes.at('amqp'))
        self.wire.attach(0, '/queues/' + queue)

    def send(self, body):
        durable = amqp10_wire.encode(amqp10_wire.described(0x70, True))
        self.wire.transfer(0, durable + amqp10_wire.data_section(body))

    def confirm(self):
        assert self.wire.reply(amqp10_wire.DISPOSITION)[4].descriptor == amqp10_wire.ACCEPTED


class MqttSender(Sender):
    def __init__(self, nodes, queue):
        self.wire, self.topic = mqtt_wire.Mqtt(nodes.at('mqtt')), queue

    def send(self, body):
        self.wire.send(self.wire.publish_packet(self.topic, body, 1, self.wire.new_id()))

    def confirm(self):
        assert self.wire.reply(mqtt_wire.PUBACK)[2:3] in (b'', b'\0')


class StompSender(Sender):
    def __init__(self, nodes, queue):
        self.wire, self.destination = stomp_wire.Stomp(nodes.at('stomp')), '/amq/queue/' + queue

    def send(self, body):
        self.wire.send(stomp_wire.frame('SEND', body, destination=self.destination, receipt='r',
                                        persistent='true', content_length=len(body)))

    def confirm(self):
        assert self.wire.reply().command == 'RECEIPT'
        assert self.wire.take(1) == b'\n'  # so that has_answer() does not see it


class StreamSender(Sender):
    arguments = {'x-queue-type': 'stream'}

    def __init__(self, nodes, queue):
        self.wire, self.sent = stream_wire.Stream(nodes.at('stream')), 0
        assert self.wire.declare(0, queue) == stream_wire.OK

    def send(self, body):
        self.sent += 1
        self.wire.send(stream_wire.publish_frame(0, [(self.sent, stream_wire.entry(body))]))

    def confirm(self):
        assert self.wire.outcomes(1)[0][1] == stream_wire.OK


SENDERS = [Amqp091Sender, Amqp10Sender, MqttSender, StompSender, StreamSender]
