"""Options and fixtures for the pytest suites, tests/*/test_*.py."""

import argparse
from pathlib import Path

import pytest

from support.evidence import note_failure
from support.node import Node
from support.paths import TESTS


def pytest_addoption(parser):
    parser.addoption('--build', default=TESTS.parent / 'build', help='the build directory')
    parser.addoption('--slow', type=float, default=1.0, help='factor for all deadlines')


def pytest_runtest_logreport(report):
    if report.failed:
        note_failure()


@pytest.fixture(scope='session')
def build(pytestconfig):
    """The build directory."""
    return Path(pytestconfig.getoption('build')).resolve()


@pytest.fixture(scope='session')
def slow(pytestconfig):
    """The factor for all deadlines."""
    return pytestconfig.getoption('slow')


@pytest.fixture
def arguments(build, slow):
    """What the cluster classes of tests/support take in their constructors."""
    return argparse.Namespace(broker_binary=str(build / 'ringtail'), slow=slow, keep=False)


@pytest.fixture
def node(arguments):
    """One node that accepts connections."""
    with Node(arguments.broker_binary, slow=arguments.slow) as started:
        yield started


@pytest.fixture
def cluster(arguments):
    """Three ready nodes, with ringtailctl and the HTTP API."""
    from support.replicated import Replicated  # the lints must run without pika and kombu
    with Replicated(arguments) as nodes:
        nodes.start_stopped()
        yield nodes
