#!/usr/bin/python3
"""Shovels and federation between Ringtail and RabbitMQ, run by either broker in either direction,
through a kill of each and a cut of the network. No confirmed message may be lost."""
# run_all: group=soak

import contextlib
import sys

from federation import await_copied, await_link
from support.bridging import (Feeder, Ringtail, Wire, await_row, channel_of, declare, put_parameter,
                              put_policy, put_shovel, receive, receive_exactly, send)
from support.checks import expect
from support.cluster import Worker, arguments_of, run_cases
from support.rabbitmq_cluster import DEBIAN_SCRIPTS, RabbitCluster

PLUGINS = ['rabbitmq_shovel_management', 'rabbitmq_federation_management']


class Collector(Worker):
    """Consumes through a node's restarts."""

    def __init__(self, broker, queue):
        super().__init__(broker, 1)
        self.queue, self.numbers = queue, set()

    def work(self, connection):
        channel = connection.channel()
        channel.basic_qos(prefetch_count=100)
        for method, _, body in channel.consume(self.queue, inactivity_timeout=0.1):
            if self.ending.is_set():
                return
            if method is not None:
                self.numbers.add(int(body[1:10]))
                channel.basic_ack(method.delivery_tag)


@contextlib.contextmanager
def both_brokers(arguments):
    with Ringtail(arguments) as ringtail, RabbitCluster(
            arguments.rabbitmq, plugins=PLUGINS, slow=arguments.slow) as rabbit:
        rabbit.boot()
        yield ringtail, rabbit


def set_up_flows(here, there, uri, name):
    """Four flows that `here` runs. Each is (source, exchange, key, destination, queue)."""
    flows = [(there, '', f'{name}-pull', here, f'{name}-pulled'),
             (here, '', f'{name}-push', there, f'{name}-pushed'),
             (there, '', f'{name}-work', here, f'{name}-work'),
             (there, f'{name}-x', 'key', here, f'{name}-bound')]
    for source, exchange, key, destination, queue in flows:
        for broker in (source, destination) if exchange else ():
            with channel_of(broker) as channel:
                channel.exchange_declare(exchange, 'direct', durable=True)
        if not exchange:
            declare(source, key)
        declare(destination, queue, bind=(exchange, key) if exchange else None)
    put_shovel(here, 'pull', src_uri=uri, src_queue=f'{name}-pull', dest_queue=f'{name}-pulled')
    put_shovel(here, 'push', src_queue=f'{name}-push', dest_uri=uri, dest_queue=f'{name}-pushed')
    put_parameter(here, 'federation-upstream', 'up', {'uri': uri, 'reconnect-delay': 1})
    put_policy(here, 'federate', f'^{name}-(x|work)$', {'federation-upstream': 'up'})
    await_copied(there, f'{name}-x', ['key'])
    return flows


def nothing_is_lost_through_kills_and_cuts(arguments):
    with both_brokers(arguments) as (ringtail, rabbit), Wire(ringtail) as to_ringtail, \
            Wire(rabbit) as to_rabbit:
        flows = (set_up_flows(ringtail, rabbit, to_rabbit.uri, 'ringtail')
                 + set_up_flows(rabbit, ringtail, to_ringtail.uri, 'rabbit'))
        pairs = [(Feeder(source, 1, exchange, key), Collector(destination, queue))
                 for source, exchange, key, destination, queue in flows]

        def await_delivery():
            for feeder, collector in pairs:
                feeder.await_progress(20)
                goal = set(feeder.confirmed)
                ringtail.await_that(f'{collector.queue} has all that was confirmed',
                                    lambda goal=goal, got=collector.numbers: goal <= got, 90)
        for feeder, collector in pairs:
            feeder.start()
            collector.start()
        for _ in range(arguments.rounds):
            for broker in ringtail, rabbit:
                await_delivery()
                broker.kill(1)
                broker.restart(1)
            await_delivery()
            to_ringtail.cut = to_rabbit.cut = True
            await_row(ringtail, 'shovels', name='pull', state='terminated')
            await_link(ringtail, 'error', type='exchange')
            to_ringtail.cut = to_rabbit.cut = False
        await_delivery()
        for feeder, collector in pairs:
            feeder.finish()
            collector.finish()
        print('# confirmed and delivered:', [len(feeder.confirmed) for feeder, _ in pairs])


def a_pair_of_exchanges_delivers_each_message_once(arguments):
    with both_brokers(arguments) as brokers:
        for here, there in brokers, reversed(brokers):
            declare(here, 'q', bind=('amq.topic', '#'))
            put_parameter(here, 'federation-upstream', 'up', {'uri': there.uri(), 'max-hops': 5})
            put_policy(here, 'federate', '^amq.topic$', {'federation-upstream-set': 'all'})
        for broker in brokers:
            await_copied(broker, 'amq.topic', ['#'])
        hops = []
        for here, there in brokers, reversed(brokers):
            send(here, 'key', range(200), 'amq.topic')
            receive_exactly(here, 'q', range(200))
            hops += receive_exactly(there, 'q', range(200))[0][2].headers['x-received-from']
            send(there, 'key', [999], 'amq.topic')  # follows any message that has looped
            for broker in brokers:
                expect([one[0] for one in receive(broker, 'q', [999])], [999], 'what came next')
        expect(sorted(hops[0]), sorted(hops[1]), 'the fields of x-received-from')


def add_options(parser):
    parser.add_argument('--rabbitmq', default=DEBIAN_SCRIPTS,
                        help="RabbitMQ's script directory or installation prefix")
    parser.set_defaults(rounds=1)


CASES = [nothing_is_lost_through_kills_and_cuts, a_pair_of_exchanges_delivers_each_message_once]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__, add_options)))
