#!/usr/bin/python3
"""Dynamic shovels on real nodes, within one cluster and between two."""

import contextlib
import json
import os
import socket
import struct
import subprocess
import sys

from support.authority import Authority
from support.bridging import (Feeder, Ringtail, Wire, add_vhost, await_depth, await_shovel,
                              channel_of, declare, depth, put_parameter, put_policy, put_shovel,
                              receive, receive_exactly, refusal, send)
from support.checks import expect, expect_in
from support.cluster import arguments_of, run_cases
from support.fixtures import Single, unpack
from support.ports import free_ports


def messages_keep_their_order_and_properties(arguments):
    with Ringtail(arguments) as near, Ringtail(arguments) as far:
        put_shovel(near, 'out', src_queue='a', dest_uri=far.uri(), dest_queue='b')
        put_shovel(near, 'back', src_uri=far.uri(), src_queue='b', dest_queue='c',
                   ack_mode='on-publish')
        put_shovel(near, 'local', src_queue='c', dest_queue='d', ack_mode='no-ack',
                   dest_queue_args={'x-max-priority': 3}, dest_add_forward_headers=True,
                   dest_add_timestamp_header=True, dest_publish_properties={'app_id': 'moved'})
        await_shovel(near, 'out', state='running')
        await_shovel(near, 'local', state='running')
        send(near, 'a', range(3000), user_id='guest', headers={'h': [1]}, app_id='first')
        _, method, properties = receive_exactly(near, 'd', range(3000))[0]
        expect((method.exchange, method.routing_key), ('', 'd'), 'the route')
        expect((properties.user_id, properties.app_id, properties.headers['h']),
               ('guest', 'moved', [1]), 'the properties')
        expect(properties.headers['x-shovelled'][0]['src-queue'], 'c', 'the forward header')
        expect_in('x-shovelled-timestamp', properties.headers)
        expect(near.queue('d')['arguments']['x-max-priority'], 3, 'the arguments')
        row = await_shovel(near, 'out', forwarded=3000, pending=0)
        expect(row['dest_uri'], far.uri().replace('guest:guest@', ''), 'the URI shown')
        expect([depth(near, 'a'), depth(far, 'b'), depth(near, 'c')], [0, 0, 0], 'what is left')


def exchanges_are_sources_and_routes_can_be_kept(arguments):
    with Ringtail(arguments) as near, Ringtail(arguments) as far:
        add_vhost(near, 'other')
        put_shovel(near, 'keep', src_uri=far.uri(), src_exchange='amq.topic',
                   src_exchange_key='a.#', dest_uri='amqp:///other', dest_queue='kept',
                   dest_keep_route=True)
        declare(near, 'bound', bind=('amq.direct', 'a.b'))
        put_shovel(near, 'key', src_uri=far.uri(), src_exchange='amq.topic', src_exchange_key='*.b',
                   dest_exchange='amq.direct')
        await_shovel(near, 'keep', state='running')
        await_shovel(near, 'key', state='running')
        send(far, 'a.b', range(100), 'amq.topic')
        method = receive_exactly(near, 'kept', range(100), 'other')[0][1]
        expect((method.exchange, method.routing_key), ('amq.topic', 'a.b'), 'the kept route')
        receive_exactly(near, 'bound', range(100))
        near.ctl(1, 'delete_shovel', 'keep')
        near.ctl(1, 'clear_parameter', 'shovel', 'key')
        far.await_that('the temporary queues are gone', lambda: not far.api('GET', 'queues'))


def an_unroutable_message_waits_and_holds_up_only_its_route(arguments):
    with Ringtail(arguments) as near, Ringtail(arguments) as far:
        for name, target, uri in ('local', near, 'amqp://'), ('remote', far, far.uri()):
            declare(near, name, bind=('amq.fanout', ''))
            declare(target, 'good', bind=('amq.direct', 'good'))
            send(near, 'lost', range(10), 'amq.fanout')
            send(near, 'good', range(10, 300), 'amq.fanout')
            send(near, 'lost', range(300, 310), 'amq.fanout')
            put_shovel(near, name, src_queue=name, dest_uri=uri, dest_exchange='amq.direct')
            receive_exactly(target, 'good', range(10, 300))
            await_shovel(near, name, blocked_status='blocked', reason="'lost' is unroutable",
                         pending=20)
            expect_in('\tblocked\t', near.ctl(1, 'shovel_status'))
            near.ctl(1, 'restart_shovel', name)
            await_shovel(near, name, forwarded=0, pending=20)
            declare(target, 'found', bind=('amq.direct', 'lost'))
            receive_exactly(target, 'found', [*range(10), *range(300, 310)])
            await_shovel(near, name, blocked_status='running', redelivered=20)
            near.ctl(1, 'delete_shovel', name)


def a_full_or_deleted_destination_loses_nothing(arguments):
    with Ringtail(arguments) as node:
        declare(node, 'from')
        declare(node, 'small', {'x-max-length': 50, 'x-overflow': 'reject-publish'})
        send(node, 'from', range(400))
        put_shovel(node, 's', src_queue='from', dest_queue='small')
        await_shovel(node, 's', forwarded=50, reason='rejects')
        receive_exactly(node, 'small', range(400))
        node.ctl(1, 'delete_queue', 'small')
        send(node, 'from', range(400, 500))
        await_depth(node, 'small', 100)
        receive_exactly(node, 'small', range(400, 500))


def a_message_that_the_destination_refuses_causes_no_duplicates(arguments):
    with Ringtail(arguments) as near, Ringtail(arguments, 1, 'max_message_size = 9000\n') as far:
        declare(near, 'from')
        send(near, 'from', range(1, 120))  # number 97 is large
        put_shovel(near, 's', src_queue='from', dest_uri=far.uri(), dest_queue='to',
                   reconnect_delay=0.01)
        await_shovel(near, 's', forwarded=96, state='terminated', reason='PRECONDITION_FAILED')
        expect(depth(far, 'to'), 96, 'the messages that arrived')
        await_depth(near, 'from', 23)


def a_shovel_deletes_itself_after_its_messages(arguments):
    with Ringtail(arguments) as node:
        declare(node, 'from')
        send(node, 'from', range(500))
        for limit, numbers in (0, []), (120, range(120)), ('queue-length', range(120, 500)):
            put_shovel(node, 's', src_uri=node.uri(), src_queue='from', dest_queue='to',
                       src_delete_after=limit, src_prefetch_count=50)
            node.await_that('the shovel is gone', lambda: not node.api('GET', 'parameters/shovel'))
            expect(depth(node, 'to'), len(numbers), f'the messages moved by {limit}')
            if numbers:
                receive_exactly(node, 'to', numbers)
        expect(depth(node, 'from'), 0, 'what is left')


def an_alarm_at_the_destination_blocks_the_shovel(arguments):
    with Ringtail(arguments) as near, Ringtail(arguments) as far:
        declare(near, 'from')
        put_shovel(near, 's', src_queue='from', dest_uri=far.uri(), dest_queue='to',
                   src_prefetch_count=0)
        await_shovel(near, 's', state='running')
        far.ctl(1, 'set_disk_free_limit', '900000GB')
        large = range(0, 97 * 200, 97)
        send(near, 'from', large)
        await_shovel(near, 's', blocked_status='blocked', reason='alarm')
        expect(depth(near, 'from') > 100, True, 'most of 40 MB stays in the source')
        far.ctl(1, 'set_disk_free_limit', '1MB')
        receive_exactly(far, 'to', large)


def a_shovel_has_one_owner_and_fails_over(arguments):
    with Ringtail(arguments, 3) as near, Ringtail(arguments) as far, Wire(far) as wire:
        put_policy(near, 'ha', '.*', {'ha-mode': 'all'})
        declare(far, 'from')
        put_shovel(near, 's', src_uri=wire.uri, src_queue='from', dest_queue='to',
                   src_prefetch_count=20)
        feeder = Feeder(far, 1, '', 'from')
        feeder.start()
        expect(await_shovel(near, 's', state='running')['resumed'], False, 'the first instance')
        for end in near.kill, near.stop:
            owner = near.number_of(await_shovel(near, 's', state='running')['node'])
            near.await_replicas('to')
            feeder.await_progress()
            end(owner)
            row = await_shovel(near, 's', state='running')
            expect((row['node'] == near.name(owner), row['resumed']), (False, True), row)
            near.restart(owner)
        wire.cut = True
        await_shovel(near, 's', state='terminated', reason='heartbeat')
        far.await_that('the source closes the connection', lambda: not far.api('GET', 'consumers'))
        wire.cut = False
        await_shovel(near, 's', state='running')
        feeder.finish()
        numbers = [one[0] for one in receive(near, 'to', feeder.confirmed)]
        expect(list(dict.fromkeys(numbers)), feeder.confirmed, 'the order of first arrival')
        expect(len(numbers) - len(feeder.confirmed) <= 2 * 20, True, 'at most a window per fault')
        expect(len(far.api('GET', 'consumers')), 1, 'the consumers of the source')
        states = [near.api('GET', 'shovels/%2F', None, n)[0]['state'] for n in near.addresses]
        expect(states, ['running'] * 3, 'the state on each node')


def pausing_and_stopping_cause_no_duplicates(arguments):
    with Ringtail(arguments) as near, Ringtail(arguments) as far:
        declare(far, 'from')
        definition = {'src_uri': far.uri(), 'src_queue': 'from', 'dest_queue': 'to'}
        put_shovel(near, 's', **definition)
        feeder = Feeder(far, 1, '', 'from')
        feeder.start()
        instance = await_shovel(near, 's', state='running')['instance']
        put_shovel(near, 's', **definition)
        feeder.await_progress()
        await_shovel(near, 's', instance=instance)
        near.stop(1)
        near.restart(1)
        await_shovel(near, 's', state='running')
        near.ctl(1, 'pause_shovel', 's')
        far.await_that('the consumer is gone', lambda: not far.api('GET', 'consumers'))
        exported = near.api('GET', 'definitions')
        expect(exported['parameters'][0].pop('paused'), True, 'the exported state')
        near.api('POST', 'definitions', exported)
        expect_in('paused', near.ctl(1, 'shovel_status'))
        near.ctl(1, 'start_shovel', 's')
        feeder.finish()
        receive_exactly(near, 'to', feeder.confirmed)


def tls_verifies_the_server_and_shows_a_certificate(arguments):
    authority = Authority()
    authority.issue('guest', 'ca', 'DNS:guest')
    port = free_ports(['127.0.0.1'], 1)[0]
    settings = (f'listeners.ssl.1 = 127.0.0.1:{port}\nauth_mechanisms.1 = PLAIN\n'
                'auth_mechanisms.2 = EXTERNAL\nssl_cert_login_from = common_name\n'
                + authority.settings('ssl_options', 'verify = verify_peer'))
    trusted = 'cacertfile=' + authority.path('ca.pem')
    client = f'certfile={authority.path("guest.pem")}&keyfile={authority.path("guest.key")}'
    with Ringtail(arguments, 1, settings) as node:
        for number, (host, query, wanted) in enumerate((
                ('localhost', '', {'reason': 'certificate'}),
                ('127.0.0.1', trusted, {'reason': 'certificate'}),
                ('localhost', 'cacertfile=/nonexistent', {'reason': '/nonexistent'}),
                ('127.0.0.1', trusted + '&server_name_indication=localhost', {'state': 'running'}),
                ('127.0.0.1', 'verify=verify_none', {'state': 'running'}),
                ('x:y@localhost', f'{trusted}&{client}&auth_mechanism=external',
                 {'state': 'running'}))):
            put_shovel(node, f's{number}', src_queue=f'q{number}', dest_queue='to',
                       dest_uri=f'amqps://{host}:{port}?{query}')
            await_shovel(node, f's{number}', **wanted)
        send(node, 'q5', range(200))
        receive_exactly(node, 'to', range(200))


def invalid_definitions_are_refused_and_passwords_stay_hidden(arguments):
    with Ringtail(arguments) as node:
        expect_in("unknown key 'a'", refusal(lambda: put_parameter(node, 'shovel', 's', {'a': 1})))
        expect_in("vhost 'none' does not exist", refusal(
            lambda: put_shovel(node, 's', src_queue='q', dest_uri='amqp:///none')))
        add_vhost(node, 'private')
        node.api('PUT', 'users/maker', {'password': 'pw', 'tags': 'policymaker'})
        node.ctl(1, 'set_permissions', 'maker', '.*', '.*', '.*')
        for uri, text in (('amqp:///private', 'may not connect'), ('amqp://guest@', 'password'),
                          ('amqps://localhost?cacertfile=/a', 'administrator')):
            body = {'value': {'src-uri': uri, 'src-queue': 'q', 'dest-uri': 'amqp://'}}
            expect_in(text, refusal(
                lambda body=body: node.api('PUT', 'parameters/shovel/%2F/s', body, 1, 'maker:pw')))
        expect(node.api('GET', 'shovels'), [], 'the shovels')
        shown = ''
        for name, uri in ('far', node.uri(login='guest:S3CRET')), ('near', 'amqp://guest:S3CRET@'):
            put_shovel(node, name, src_uri=uri, src_queue='q', dest_queue='r')
            shown += json.dumps(await_shovel(node, name, state='terminated', reason='refused'))
        not_json = '{"src-uri":"amqp://a:S3CRET@h'
        shown += node.ctl(1, 'set_parameter', 'shovel', 's', not_json, code=69)
        shown += node.ctl(1, 'set_parameter', 'shovel', 's', '{', not_json, code=64)
        expect_in('at byte', shown)
        shown += node.ctl(1, 'shovel_status') + node.log(1)
        expect('S3CRET' in shown, False, 'a password in the output')
        put_shovel(node, 'limited', src_uri='amqp://maker:pw@/private', src_queue='q')
        await_shovel(node, 'limited', reason='NOT_ALLOWED')


def policymakers_read_only_passwords_that_they_could_have_stored(arguments):
    with Ringtail(arguments) as node:
        add_vhost(node, 'private')
        node.api('PUT', 'users/maker', {'password': 'pw', 'tags': 'policymaker'})
        node.ctl(1, 'set_permissions', 'maker', '.*', '.*', '.*')
        far = f'{node.addresses[1]}:{node.port}/%2F'
        for name, uri, shown in (
                ('remote', f'amqp://partner:pw@{far}', None),
                ('own', 'amqp://maker:pw@/%2F', None),
                ('migrate-q-1', f'amqp://mover:pw@{far}', f'amqp://[hidden]@{far}'),
                ('user-of-this-cluster', f'amqp://guest:pw@{far}', f'amqp://[hidden]@{far}'),
                ('local', 'amqp://external:pw@/%2F', 'amqp://[hidden]@/%2F'),
                ('other-vhost', 'amqp://maker:pw@/private', 'amqp://[hidden]@/private'),
                ('key', f'amqps://{far}?certfile=/a&password=pw', f'amqps://[hidden]@{far}')):
            put_shovel(node, name, src_uri=[uri], src_queue='q')
            path = 'parameters/shovel/%2F/' + name
            expect(node.api('GET', path)['value']['src-uri'], [uri], 'for an administrator')
            read = node.api('GET', path, login='maker:pw')
            expect(read['value']['src-uri'], [shown or uri], 'for a policymaker')
            expect(read in node.api('GET', 'parameters', login='maker:pw'), True, 'the listing')
        expect_in('[hidden]', refusal(lambda: node.api('PUT', path, read, 1, 'maker:pw')))
        expect_in('[hidden]', refusal(
            lambda: node.api('POST', 'definitions', {'parameters': [read]})))
        expect(node.api('GET', path)['value']['src-uri'], [uri], 'after the import')
        node.api('PUT', 'global-parameters/g', {'value': {'uri': f'amqp://partner:pw@{far}'}})
        expect(node.api('GET', 'global-parameters/g', login='maker:pw')['value'],
               {'uri': f'amqp://[hidden]@{far}'}, 'a global parameter')


def a_policymaker_manages_shovels_with_the_command_line(arguments):
    with Ringtail(arguments) as node:
        node.api('PUT', 'users/maker', {'password': 'pw', 'tags': 'policymaker'})
        node.ctl(1, 'set_permissions', 'maker', '.*', '.*', '.*')
        put_shovel(node, 'own', src_queue='q')
        for words in (['list_queues'], ['delete_shovel', 'own']):
            done = subprocess.run(
                [os.path.join(os.path.dirname(node.binary), 'ringtailctl'), '--url',
                 f'http://maker:pw@{node.addresses[1]}:{node.management}', *words],
                capture_output=True, text=True, check=False)
            expect((done.returncode, done.stderr), (0, ''), words[0])
        expect(node.api('GET', 'parameters/shovel'), [], 'the shovels')


def a_broker_that_sends_nonsense_fails_only_its_shovel(arguments):
    def method(channel, payload):
        return struct.pack('>BHI', 1, channel, len(payload)) + payload + b'\xce'
    start = method(0, b'\0\x0a\0\x0a\0\x09' + bytes(12))

    def tune(frame_max):
        return method(0, b'\0\x0a\0\x1e\0\0' + frame_max.to_bytes(4, 'big') + b'\0\0')
    opened = start + tune(0) + method(0, b'\0\x0a\0\x29\0') + method(1, b'\0\x14\0\x0b' + bytes(4))
    deliver = method(1, b'\0\x3c\0\x3c\0' + (1).to_bytes(8, 'big') + b'\0\0\0')
    header = b'\2' + method(1, b'\0\x3c\0\0' + b'\x7f' * 8 + b'\0\0')[1:]
    with Ringtail(arguments) as node, socket.create_server(('127.0.0.1', 0)) as server:
        server.settimeout(20 * node.slow)
        for number, (answer, reason) in enumerate((
                (b'HTTP/1.1 400 Bad Request\r\n\r\n', 'not an AMQP'),
                (start + tune(8), 'frame_max'),
                (opened + header, 'out of order'), (opened + deliver + header, 'no consumer'),
                (b'', 'timed out'))):
            port = server.getsockname()[1]
            put_shovel(node, f's{number}', src_queue='q', dest_queue='r', reconnect_delay=0,
                       src_uri=f'amqp://127.0.0.1:{port}?connection_timeout=1500')
            with contextlib.closing(server.accept()[0]) as peer:
                peer.sendall(answer)
                await_shovel(node, f's{number}', state='terminated', reason=reason)
        with channel_of(node) as channel:
            channel.queue_declare('r', passive=True)


def what_an_earlier_release_stored_stays_paused_until_it_is_started(arguments):
    value = {'src-uri': 'amqp://', 'src-queue': 'plain', 'dest-uri': 'amqp://', 'dest-queue': 'to'}
    definitions = {'parameters': [
        {'component': 'shovel', 'vhost': '/', 'name': 'old', 'value': value},
        {'component': 'shovel', 'vhost': '/', 'name': 'junk', 'value': {'a': 1}}]}
    with Single(arguments) as node:
        unpack(node, 'level-0')
        with open(node.path('definitions.json'), 'w', encoding='ascii') as out:
            json.dump(definitions, out)
        with open(node.path('cluster.conf'), 'a', encoding='ascii') as out:
            out.write('load_definitions = ' + node.path('definitions.json'))
        node.start_stopped()  # stores them as the first release did
        for command in ('start_shovel', 'old'), ('set_parameter', 'shovel', 's', json.dumps(value)):
            expect_in('feature flag relocation', node.ctl(1, *command, code=69))
        node.ctl(1, 'enable_feature_flag', 'all')
        node.stop(1)
        node.start_stopped()
        expect([row['state'] for row in node.get(1, 'shovels')], ['paused'] * 2, 'the states')
        expect_in("unknown key 'a'", node.ctl(1, 'start_shovel', 'junk', code=69))
        expect(depth(node, 'plain'), 119, 'the source')
        node.ctl(1, 'start_shovel', 'old')
        await_depth(node, 'to', 119)


CASES = [messages_keep_their_order_and_properties, exchanges_are_sources_and_routes_can_be_kept,
         an_unroutable_message_waits_and_holds_up_only_its_route,
         a_full_or_deleted_destination_loses_nothing,
         a_message_that_the_destination_refuses_causes_no_duplicates,
         a_shovel_deletes_itself_after_its_messages, an_alarm_at_the_destination_blocks_the_shovel,
         a_shovel_has_one_owner_and_fails_over, pausing_and_stopping_cause_no_duplicates,
         tls_verifies_the_server_and_shows_a_certificate,
         invalid_definitions_are_refused_and_passwords_stay_hidden,
         policymakers_read_only_passwords_that_they_could_have_stored,
         a_policymaker_manages_shovels_with_the_command_line,
         a_broker_that_sends_nonsense_fails_only_its_shovel,
         what_an_earlier_release_stored_stays_paused_until_it_is_started]

if __name__ == '__main__':
    sys.exit(run_cases(CASES, arguments_of(__doc__)))
