"""Nodes that start from the data directories in tests/cluster/fixtures/."""

import tarfile

from support.paths import TESTS
from support.protocols import Nodes

FIXTURES = TESTS / 'cluster' / 'fixtures'


class Single(Nodes):
    def __init__(self, arguments):
        super().__init__(arguments, 1)

    def make_addresses(self):
        return {1: '127.0.0.1'}  # a part of the node's name


def unpack(node, name):
    with tarfile.open(FIXTURES / (name + '.tar.xz')) as archive:
        archive.extractall(node.data(1))
