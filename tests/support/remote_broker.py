"""Frames that a broker sends to a shovel or federation link."""
from support import raw


def method(name, **values):
    channel = 0 if name.startswith('connection.') else 1
    return raw.frame(raw.METHOD, channel, raw.encode_method(name, **values))


def handshake(cluster_name='upstream', frame_max=131072):
    """All replies up to the open channel. The link reads them in order, however early they come."""
    return (method('connection.start', version_minor=9, mechanisms='PLAIN', locales='en_US',
                   server_properties={'cluster_name': cluster_name})
            + method('connection.tune', channel_max=1, frame_max=frame_max)
            + method('connection.open-ok') + method('channel.open-ok'))


def delivery(tag, body=b'body', exchange='', key='q', **properties):
    return (method('basic.deliver', consumer_tag='c', delivery_tag=tag, exchange=exchange,
                   routing_key=key) + raw.content(1, body, raw.properties(**properties)))


def returned(body=b'body', exchange='x', key='out'):
    return (method('basic.return', reply_code=312, exchange=exchange, routing_key=key)
            + raw.content(1, body))
