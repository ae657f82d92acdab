#!/usr/bin/python3
"""MQTT, STOMP and AMQP 1.0 with a queue that is behind, a client that does not read, and a memory
alarm. Only the slow part waits, and nothing is lost."""
import sys

from proton import uint
from support.amqp10_wire import ACCEPTED, DISPOSITION, FLOW, Amqp10, data_section
from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import PUBACK, Mqtt
from support.protocols import Nodes
from support.stomp_wire import Stomp, frame


def credit_of(client, handle):
    """Of a link on which the client sends, as the broker has it after all earlier frames."""
    client.put(FLOW, uint(client.next_incoming % 2**32), uint(client.window),
               uint(client.next_outgoing % 2**32), uint(1 << 20), uint(handle), None, None, None,
               False, True)
    while (fields := client.reply(FLOW))[4] != handle:
        pass
    return fields[6]


def a_slow_queue_holds_up_only_its_own_link(arguments):
    message = data_section(bytes(100_000))
    with Nodes(arguments, 3, 'node_down_ms = 60000\n') as nodes:
        nodes.start_stopped()
        nodes.declare(3, 'slow')
        nodes.declare(1, 'fast')
        with Amqp10(nodes.at('amqp', 1)) as client:
            client.attach(0, '/queues/slow')
            client.attach(1, '/queues/fast')
            client.attach(2, '/queues/fast', receives=True, settled=True)
            nodes.freeze(3)
            sent = 0
            while credit_of(client, 0) > 0 and sent < 2000:
                last = client.transfer(0, message)
                sent += 1
            expect(sent < 2000, True, 'the end of the credit')
            client.flow(2, 1500)
            for _ in range(1500):  # more than one link credit and one session window
                expect(client.publish(1, data_section(b'x')).descriptor, ACCEPTED, 'the outcome')
                client.receive()
            expect(credit_of(client, 0), 0, 'the credit of the slow link')
            nodes.thaw(3)
            while last not in (fields := client.reply(DISPOSITION))[1:3]:
                expect(fields[4].descriptor, ACCEPTED, 'the outcome')
            nodes.await_that('new credit', lambda: credit_of(client, 0) > 0)
            nodes.await_messages('slow', sent)


def a_client_that_does_not_read_leaves_its_messages_in_the_queue(arguments):
    count = 1000
    with Nodes(arguments) as node:
        node.start_stopped()
        with Amqp10(node.at('amqp')) as amqp, Stomp(node.at('stomp')) as stomp, \
                Mqtt(node.at('mqtt'), 'device', 4, expiry=1) as mqtt:
            mqtt.subscribe('bulk')
            node.declare(1, 'amqp10')
            node.declare(1, 'stomp')
            amqp.attach(0, '/queues/amqp10', receives=True, settled=True)
            amqp.flow(0, count)
            stomp.ask('SUBSCRIBE', id=1, destination='/amq/queue/stomp')
            readers = {'amqp10': amqp, 'stomp': stomp, 'mqtt-subscription-deviceqos1': mqtt}
            with node.connect(1) as connection:
                channel = connection.channel()
                channel.confirm_delivery()
                for queue in ('amqp10', 'stomp'):
                    channel.queue_bind(queue, 'amq.topic', 'bulk')
                for _ in range(count):
                    channel.basic_publish('amq.topic', 'bulk', bytes(100_000))
            for queue, reader in readers.items():
                ready = node.queue(queue)['messages_ready']
                expect(ready > count * 0.7, True, '%d messages wait in %s' % (ready, queue))
                for _ in range(count):
                    reader.receive()
                node.await_messages(queue, 0)


def a_memory_alarm_blocks_publishers_until_it_ends(arguments):
    with Nodes(arguments) as node:
        node.start_stopped()
        node.declare(1, 'all')
        with node.connect(1) as connection:
            connection.channel().queue_bind('all', 'amq.topic', 'alarm')
        with Amqp10(node.at('amqp')) as amqp, Stomp(node.at('stomp')) as stomp, \
                Mqtt(node.at('mqtt')) as mqtt:
            amqp.attach(0, '/exchanges/amq.topic/alarm')
            node.ctl(1, 'set_vm_memory_high_watermark', 'absolute', '1')
            expect(amqp.reply(FLOW)[1], 0, 'the session window')
            stomp.send(frame('SEND', b'x', destination='/topic/alarm', receipt='r'))
            mqtt.send(mqtt.publish_packet('alarm', b'x', 1, b'id'))
            node.await_that('both are blocked', lambda: node.ctl(
                1, 'list_connections', 'state').split().count('blocked') >= 2)
            expect(node.queue('all')['messages'], 0, 'messages during the alarm')
            node.ctl(1, 'set_vm_memory_high_watermark', '0.9')
            expect(amqp.reply(FLOW)[1] > 0, True, 'the session window after the alarm')
            expect((stomp.reply().command, mqtt.reply(PUBACK)[:2],
                    amqp.publish(0, data_section(b'x')).descriptor), ('RECEIPT', b'id', ACCEPTED),
                   'the confirms')
            node.await_messages('all', 3)


def an_incomplete_delivery_does_not_bypass_an_alarm(arguments):
    message = data_section(b'in two parts')
    with Nodes(arguments) as node:
        node.start_stopped()
        node.declare(1, 'all')
        with Amqp10(node.at('amqp')) as client:
            client.attach(0, '/queues/all')
            client.attach(1, '/queues/all')
            incomplete = client.transfer(0, message[:8], more=True)
            client.next_delivery += 1
            credit_of(client, 0)
            node.ctl(1, 'set_vm_memory_high_watermark', 'absolute', '1')
            expect(client.reply(FLOW)[1], 1, 'the window for the incomplete delivery')
            sent = 0
            while credit_of(client, 1) > 0 and sent < 1000:
                client.publish(1, message)
                sent += 1
            expect(sent, 512, 'messages on the other link')
            node.ctl(1, 'set_vm_memory_high_watermark', '0.9')
            while (fields := client.reply(FLOW))[4] != 1:
                pass
            expect(fields[6], 512, 'the credit after the alarm')
            node.ctl(1, 'set_vm_memory_high_watermark', 'absolute', '1')
            expect(client.reply(FLOW)[1], 1, 'the window in the second alarm')
            client.next_delivery = incomplete
            expect(client.publish(0, message[8:]).descriptor, ACCEPTED, 'the incomplete delivery')


if __name__ == '__main__':
    sys.exit(run_cases([a_slow_queue_holds_up_only_its_own_link,
                        a_client_that_does_not_read_leaves_its_messages_in_the_queue,
                        a_memory_alarm_blocks_publishers_until_it_ends,
                        an_incomplete_delivery_does_not_bypass_an_alarm], arguments_of(__doc__)))
