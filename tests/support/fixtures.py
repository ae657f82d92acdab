"""Nodes that start from the data directories in tests/cluster/fixtures/."""

import re
import struct
import tarfile
import time
import zlib

from support.mqtt_wire import varint
from support.paths import TESTS
from support.protocols import Nodes

FIXTURES = TESTS / 'cluster' / 'fixtures'


class Single(Nodes):
    def __init__(self, arguments):
        super().__init__(arguments, 1)

    def make_addresses(self):
        return {1: '127.0.0.1'}  # a part of the node's name


def renew_deletion(path):
    """Sets a deleted queue's time to now, or its retention would end as the fixture ages."""
    number = rb'[\x80-\xff]*[\x00-\x7f]'
    head, rest = re.fullmatch(rb'(.{22}%b)%b(.*).{4}' % (number, number), path.read_bytes(),
                              re.DOTALL).groups()
    content = head + varint(int(time.time() * 1000)) + rest
    path.write_bytes(content + struct.pack('>I', zlib.crc32(content)))


def unpack(node, name):
    with tarfile.open(FIXTURES / (name + '.tar.xz')) as archive:
        archive.extractall(node.data(1))
    for path in node.data(1).glob('deleted/*/deletion'):
        renew_deletion(path)
