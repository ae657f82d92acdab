"""Where a node keeps the files of a queue."""

import hashlib
import struct

_DIGITS = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ'


def directory_name(queue, vhost='/'):
    """RabbitMQ 3.6's name of a queue's directory, made here from the term's grammar: the MD5 of
    term_to_binary({resource, VHost, queue, Name}) in base 36."""
    def atom(text):
        return b'd' + struct.pack('>H', len(text)) + text

    def binary(text):
        data = text.encode()
        return b'm' + struct.pack('>I', len(data)) + data
    term = b'\x83h\x04' + atom(b'resource') + binary(vhost) + atom(b'queue') + binary(queue)
    number, out = int.from_bytes(hashlib.md5(term).digest(), 'big'), ''
    while number:
        number, digit = divmod(number, 36)
        out = _DIGITS[digit] + out
    return out or '0'
