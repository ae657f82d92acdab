"""Configuration files as people have them, and --check-config."""
import os
import resource
import subprocess
import tempfile

from configured import HAVE, Configured
from support import raw
from support.raw import case, equal


def check(files):
    """(exit code, output) of --check-config for main.conf among these files."""
    with tempfile.TemporaryDirectory() as folder:
        for name, content in files.items():
            os.makedirs(os.path.dirname(os.path.join(folder, name)), exist_ok=True)
            with open(os.path.join(folder, name), 'wb') as out:
                out.write(content.encode() if isinstance(content, str) else content)
        done = subprocess.run([raw.BINARY, '--check-config', '--config', 'main.conf'], cwd=folder,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        assert not os.path.exists(folder + '/ringtail-data'), 'a check has made a data directory'
    return done.returncode, done.stdout.decode()


def expect(files, code, *texts):
    found, output = check(files)
    assert found == code and all(text in output for text in texts), '%d: %s' % (found, output)


@case(only=HAVE)
def a_check_names_every_refused_key_and_warns_of_ignored_ones():
    expect({'main.conf': 'heartbeat = 5\nstream.data_dir = /x\n'}, 0,
           "warning: key 'stream.data_dir'", 'is valid')
    expect({'main.conf': 'trust_store.directory = /x\nheartbeat = soon\nhartbeat = 1\n'}, 78,
           'line 1: trust_store.directory', "line 2: heartbeat: 'soon'", 'line 3: unknown key')


@case(only=HAVE)
def a_check_reads_the_files_that_are_named():
    expect({'main.conf': 'listeners.ssl.1 = 5671\nssl_options.certfile = a\n'
                         'ssl_options.keyfile = b\n'}, 78, "certificate file 'a'")
    expect({'main.conf': 'load_definitions = d\n', 'd/1.json': '{}',
            'd/2.json': '{"vhosts":[{"name":5}]}'}, 78, '2.json', 'vhosts[0]')
    expect({'main.conf': 'default_policies.operator.a.classic_queues.ha_mode = most\n'}, 78,
           'default_policies.operator.a', 'most')


@case(only=HAVE)
def includes_are_relative_to_their_file():
    expect({'main.conf': 'include more/*.inc\ninclude none/*.inc\n', 'more/a.inc': 'include b\n',
            'more/b': '\nheartbeat = x\n'}, 78, "more/b line 2: heartbeat: 'x'")
    expect({'main.conf': 'include missing\n'}, 78, "line 1: config file 'missing'")
    expect({'main.conf': 'include main.conf\n'}, 78, 'include itself')


@case(only=HAVE)
def encodings_and_line_ends_give_the_same_result():
    for end in ('\n', '\r\n', '\r'):
        text = '# größe%sheartbeat = ü%s' % (end, end)
        for encoding in ('utf-8', 'utf-8-sig', 'utf-16', 'utf-16-le', 'utf-16-be', 'utf-32'):
            expect({'main.conf': text.encode(encoding)}, 78, "line 2: heartbeat: 'ü' is not")
    expect({'main.conf': 'heartbeat = 5\n'.encode('utf-16')[:-1]}, 78, 'invalid UTF-16LE')


@case(only=HAVE)
def the_key_reference_is_that_of_the_parser():
    page = os.path.join(os.path.dirname(os.path.abspath(__file__)),
                        '../../docs/reference/configuration.md')
    with open(page, 'rb') as written:
        assert subprocess.check_output([raw.BINARY, '--list-config-keys']) == written.read(), \
            'run: make reference'


@case(only=HAVE)
def the_soft_descriptor_limit_is_raised():
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, hard))
    with Configured() as node:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
        equal(resource.prlimit(node.pid, resource.RLIMIT_NOFILE)[0], min(hard, 1 << 20), 'it')


@case(only=HAVE)
def the_product_is_what_is_configured():
    with Configured('product.name = RabbitMQ\nproduct.version = 3.13.7\n') as node:
        properties = node.connect().start.server_properties
        equal((properties['product'], properties['version']), ('RabbitMQ', '3.13.7'), 'it')


raw.run_cases()
