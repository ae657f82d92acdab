"""An AMQP 0-9-1 client whose every call obeys its socket's timeout. Pika encodes the frames."""

import collections

from pika import frame, spec

from support.protocols import Wire

Delivery = collections.namedtuple('Delivery', 'method properties body')


class Closed(ConnectionError):
    """The broker has closed the channel or the connection."""

    def __init__(self, method):
        super().__init__('%d %s' % (method.reply_code, method.reply_text))
        self.code = method.reply_code


class Missing(ConnectionError):
    """The node says that a queue, binding or session does not exist, not that it is down."""


class Amqp091(Wire):
    """Works on channel 1, with confirms or with transactions."""

    def __init__(self, where, transactional=False):
        super().__init__(where)
        self.deliveries, self.consuming = collections.deque(), False
        self.send(frame.ProtocolHeader().marshal())
        self.reply()
        self.call(spec.Connection.StartOk({'capabilities': {'consumer_cancel_notify': True}},
                                          response='\0guest\0guest'), 0)
        self.put(spec.Connection.TuneOk(channel_max=2, frame_max=1 << 17), 0)
        self.call(spec.Connection.Open(), 0)
        self.call(spec.Channel.Open())
        self.call(spec.Tx.Select() if transactional else spec.Confirm.Select())

    def put(self, method, channel=1):
        self.send(frame.Method(channel, method).marshal())

    def next(self):
        header = self.take(7)
        return frame.decode_frame(header + self.take(int.from_bytes(header[3:], 'big') + 1))[1]

    def with_content(self, method):
        header, body = self.next(), b''
        while len(body) < header.body_size:
            body += self.next().fragment
        return Delivery(method, header.properties, body)

    def reply(self):
        """Deliveries that come first are kept in `deliveries`."""
        while True:
            found = self.next()
            method = found.method
            if isinstance(method, spec.Basic.Deliver):
                self.deliveries.append(self.with_content(method))
            elif isinstance(method, spec.Basic.Cancel):
                self.consuming = False
            elif isinstance(method, spec.Basic.Return):
                raise Missing('the binding of ' + method.routing_key)
            elif isinstance(method, spec.Connection.Close):
                raise Closed(method)
            elif isinstance(method, spec.Channel.Close):
                self.put(spec.Channel.CloseOk(), found.channel_number)
                if method.reply_text.startswith('NOT_FOUND - no queue'):
                    raise Missing(method.reply_text.removeprefix('NOT_FOUND - no '))
                raise Closed(method)
            else:
                return method

    def call(self, method, channel=1):
        self.put(method, channel)
        return self.reply()

    def write(self, exchange, key, body, **properties):
        self.send(frame.Method(1, spec.Basic.Publish(0, exchange, key, mandatory=True)).marshal()
                  + frame.Header(1, len(body),
                                 spec.BasicProperties(delivery_mode=2, **properties)).marshal()
                  + frame.Body(1, body).marshal())

    def publish(self, exchange, key, body, **properties):
        """Whether it was confirmed."""
        self.write(exchange, key, body, **properties)
        return isinstance(self.reply(), spec.Basic.Ack)

    def get(self, queue):
        method = self.call(spec.Basic.Get(queue=queue))
        return self.with_content(method) if isinstance(method, spec.Basic.GetOk) else None

    def delete(self, queue, **conditions):
        """Whether the conditions held. A refusal leaves channel 1 open."""
        self.call(spec.Channel.Open(), 2)
        try:
            self.call(spec.Queue.Delete(queue=queue, **conditions), 2)
        except Closed as error:
            if error.code != spec.PRECONDITION_FAILED:
                raise
            return False
        self.call(spec.Channel.Close(200, '', 0, 0), 2)
        return True
