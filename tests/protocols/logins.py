#!/usr/bin/python3
"""Logins of MQTT, STOMP and AMQP 1.0 clients by a web service, by tokens and by certificates."""
import base64
import json
import socket
import sys
import time

import jwt
from proton import Described, ulong

from support.amqp10_wire import (ACCEPTED, CLOSE, DETACH, Amqp10, condition_of, data_section,
                                 described, encode)
from support.authority import Authority
from support.checks import expect
from support.cluster import arguments_of, run_cases
from support.mqtt_wire import Mqtt
from support.ports import free_ports
from support.protocols import TIMEOUT_S, Nodes
from support.stomp_wire import Stomp, frame
from support.web_backend import WebBackend

SECRET = b'a secret of thirty-two bytes ...'


def a_web_service_decides_for_every_protocol(arguments):
    def decide(_kind, fields):
        return 'deny' if 'secret' in fields.get('routing_key', '') else 'allow'
    login = ('app', 'word')
    with WebBackend(decide) as service, Nodes(arguments, settings=(
            'auth_backends.1 = http\nmqtt.disconnect_on_unauthorized = false\n'
            + service.settings())) as node:
        node.start_stopped()
        with Mqtt(node.at('mqtt'), 'device', expiry=9, login=login,
                  will=('w', 'x', 0, b'')) as mqtt:
            expect([mqtt.subscribe(name, 2) for name in ('a/#', 'secret', '$share/g/s')],
                   [2, 0x80, 1], 'SUBACK')
            expect((mqtt.publish('secret'), mqtt.publish('a/mqtt', qos=2)), (0x87, 0), 'the codes')
            with Stomp(node.at('stomp'), login='app', passcode='word') as stomp:
                stomp.ask('SUBSCRIBE', id=1, destination='/topic/w')
                stomp.ask('BEGIN', transaction='t')
                stomp.send(frame('SEND', destination='/topic/a.stomp', transaction='t'))
                stomp.ask('COMMIT', transaction='t')
                with Amqp10(node.at('amqp'), login) as amqp:
                    amqp.attach(0, '/exchanges/amq.topic/a.amqp')
                    expect(amqp.publish(0, data_section(b'')).descriptor, ACCEPTED, 'the outcome')
                    amqp.attach(1, '/topic/secret', receives=True)
                    expect(condition_of(amqp.reply(DETACH)[2]), 'amqp:unauthorized-access', 'error')
                expect(sorted(mqtt.receive().topic for _ in range(3)),
                       ['a/amqp', 'a/mqtt', 'a/stomp'], 'the topics')
                mqtt.socket.close()
                expect(stomp.receive().body, b'x', 'the will')
                stomp.send(frame('SEND', destination='/topic/secret'))
                expect(stomp.reply().headers['message'], 'access_refused', 'the error')
        expect(service.requests[0][2].get('client_id'), 'device', 'the client id at login')


def a_connection_ends_with_its_token(arguments):
    def token(seconds):
        return jwt.encode({'sub': 'app', 'aud': 'rabbitmq', 'exp': int(time.time() + seconds),
                           'scope': 'rabbitmq.write:*/*'}, SECRET, headers={'kid': 'k'})
    with Nodes(arguments) as node:
        with open(node.path('key'), 'w', encoding='ascii') as key:
            json.dump({'kty': 'oct', 'k': base64.urlsafe_b64encode(SECRET).decode()[:-1]}, key)
        node.configure('auth_backends.1 = oauth2\nauth_oauth2.resource_server_id = rabbitmq\n'
                       'auth_oauth2.signing_keys.k = %s\n' % node.path('key'))
        node.start_stopped()
        login = ('app', token(1 + 1.5 * arguments.slow))
        with Amqp10(node.at('amqp'), login) as renewed, Amqp10(node.at('amqp'), login) as amqp, \
                Mqtt(node.at('mqtt'), login=login) as mqtt, \
                Stomp(node.at('stomp'), login='app', passcode=login[1]) as stomp:
            renewed.attach(0, '/management', name='pair')
            renewed.attach(1, '/management', receives=True, name='pair')
            renewed.publish(0, encode(described(0x73, 1, None, '/auth/tokens', 'PUT', '$me'),
                                      Described(ulong(0x77), token(600).encode())))
            expect((condition_of(amqp.reply(CLOSE)[0]), mqtt.disconnect_reason(),
                    stomp.next().headers['message']),
                   ('amqp:unauthorized-access', 0xa0, 'access_refused'), 'the ends')
            expect(renewed.attach(2, '/exchanges/amq.topic')[6] is not None, True, 'a new link')


def certificates_and_ports_select_user_and_vhost(arguments):
    authority = Authority()
    authority.issue('device', 'ca', 'DNS:d1')
    with Nodes(arguments, 1, authority.settings('ssl_options', 'verify = verify_peer')) as node:
        port, = free_ports(node.addresses.values(), 1)
        node.configure('mqtt.listeners.ssl.default = %d\nmqtt.ssl_cert_login = true\n'
                       'mqtt.allow_anonymous = false\nssl_cert_login_from = common_name\n'
                       'mqtt.ssl_cert_client_id_from = subject_alternative_name\n' % port)
        node.start_stopped()
        node.ctl(1, 'add_user', 'device', 'unused')
        for vhost, user, parameter, key in (
                ('plant', 'device', 'mqtt_default_vhosts', 'CN=device'),
                ('shop', 'guest', 'mqtt_port_to_vhost_mapping', node.ports['mqtt'])):
            node.ctl(1, 'add_vhost', vhost)
            node.ctl(1, 'set_permissions', '-p', vhost, user, '.*', '.*', '.*')
            node.ctl(1, 'set_global_parameter', parameter, json.dumps({key: vhost}))

        def secure():
            return authority.client('device').wrap_socket(
                socket.create_connection((node.addresses[1], port), TIMEOUT_S),
                server_hostname='localhost')
        with Mqtt(secure(), 'd1'), Mqtt(secure(), 'd2', code=0x85), \
                Mqtt(node.at('mqtt'), 'by port', login=('guest', 'guest')), \
                Mqtt(node.at('mqtt'), 'by name', login=('/:guest', 'guest')):
            listed = node.ctl(1, 'list_mqtt_connections', 'client_id', 'user', 'vhost')
            expect(sorted(listed.splitlines()),
                   ['by name\tguest\t/', 'by port\tguest\tshop', 'd1\tdevice\tplant'], 'the logins')
        Mqtt(node.at('mqtt'), code=0x86).socket.close()


def a_refusal_names_its_cause_whatever_the_names_are(arguments):
    with Nodes(arguments) as node:
        node.start_stopped()
        node.ctl(1, 'add_user', 'unlimited', 'secret')
        Mqtt(node.at('mqtt'), login=('unlimited', 'secret'), code=0x87).socket.close()
        node.ctl(1, 'set_vhost_limits', '{"max-connections":0}')
        Mqtt(node.at('mqtt'), code=0x97).socket.close()


if __name__ == '__main__':
    sys.exit(run_cases([a_web_service_decides_for_every_protocol, a_connection_ends_with_its_token,
                        certificates_and_ports_select_user_and_vhost,
                        a_refusal_names_its_cause_whatever_the_names_are], arguments_of(__doc__)))
