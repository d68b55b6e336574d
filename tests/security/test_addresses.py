"""Which ports another machine reaches. The nodes run in a network of their own; the other machine is a namespace beside it."""

import contextlib
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from lib import image
from lib.embedded import chronik
from lib.programs import CHRONIKD, clean_env, run
from lib.waiting import until

pytestmark = pytest.mark.isolated(flags=['--map-root-user', '--net'])
OWN, OTHER = '192.0.2.1', '192.0.2.2'
LISTENER = 'PLAINTEXT://:9092'
OPTIONAL = {'sql.port': 5432, 'schema.registry.port': 8081, 'rest.proxy.port': 8082, 'metrics.port': 9100}
PORTS = {9092, 6092, 9291, 5001, *OPTIONAL.values()}
ADVICE = 'To admit other machines'
PROBE = """
import socket, sys
for port in sys.argv[2:]:
    try:
        socket.create_connection((sys.argv[1], int(port)), 20).close()
        print(port)
    except ConnectionRefusedError:
        pass
"""


def probe(host, ports, enter=()):
    """The ports that accept a connection. Any other result than a refusal fails the test."""
    command = [*enter, sys.executable, '-ISc', PROBE, host, *map(str, ports)]
    return set(map(int, subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout.split()))


@pytest.fixture(scope='module')
def reached():
    """Gives a function that tries ports from the other machine."""
    holder = ['unshare', '--net', 'sh', '-c', 'echo; exec cat']
    with subprocess.Popen(holder, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        other.stdout.readline()
        enter = ['nsenter', '--net', '--target', str(other.pid)]
        here = f'ip link set lo up; ip link add here type veth peer name there netns {other.pid}'
        subprocess.run(['sh', '-ec', f'{here}; ip address add {OWN}/24 dev here; ip link set here up'], check=True)
        subprocess.run([*enter, 'sh', '-ec', f'ip address add {OTHER}/24 dev there; ip link set there up'], check=True)

        yield lambda *ports: probe(OWN, ports, enter)


@contextlib.contextmanager
def node(d, *flags, **variables):
    """A daemon with nothing but these options. Gives the path of its log."""
    log = Path(d, 'log')
    with (
        log.open('w') as output,
        subprocess.Popen(
            [CHRONIKD, 'start', *flags], cwd=d, env=clean_env(**variables), stdout=output, stderr=output
        ) as process,
    ):
        try:
            until(lambda: '\nready ' in f'\n{log.read_text()}' or process.poll() is not None)
            assert process.poll() is None, log.read_text()
            yield log
        finally:
            process.kill()


def give(d, source, options):
    """The flags and the variables that give these options from one source."""
    if source == 'flag':
        return [f'--{name}={value}' for name, value in options.items()], {}
    if source == 'variable':
        return [], {'CHRONIK_' + name.upper().replace('.', '_'): value for name, value in options.items()}

    line = '{} = "{}"\n' if source == 'chronik.toml' else '{}={}\n'
    Path(d, source).write_text(''.join(line.format(*option) for option in options.items()))
    return ['--config', source], {}


@pytest.mark.parametrize(
    ('of_address', 'of_listeners'),
    [
        ('flag', 'flag'),
        ('flag', 'variable'),
        ('flag', 'server.properties'),
        ('variable', 'chronik.toml'),
        ('chronik.toml', 'flag'),
        ('chronik.toml', 'chronik.toml'),
        ('server.properties', 'server.properties'),
    ],
)
def test_a_listener_without_a_host_binds_to_bind_addr(d, reached, of_address, of_listeners):
    address = {'bind.addr': '127.0.0.1'}
    listeners = {'listeners': f'{LISTENER},B://:9093', 'listener.security.protocol.map': 'B:PLAINTEXT'}
    if of_address == of_listeners:
        flags, variables = give(d, of_address, address | listeners)
    else:
        first, second = give(d, of_address, address), give(d, of_listeners, listeners)
        flags, variables = first[0] + second[0], first[1] | second[1]

    with node(d, *flags, **variables):
        assert probe('127.0.0.1', [9092, 9093]) == {9092, 9093}
        assert reached(9092, 9093, 6092) == set()


def test_the_host_of_a_listener_outranks_bind_addr(d, reached):
    with node(d, '--bind-addr=127.0.0.1', '--listeners=PLAINTEXT://0.0.0.0:9092') as log:
        assert reached(9092, 6092) == {9092}
        assert "set the listener's host to 127.0.0.1" in log.read_text()


@pytest.mark.parametrize(('flags', 'expected'), [([], [9092]), (['--bind-addr=127.0.0.1'], [])])
def test_a_container_reaches_a_fixture_at_a_listener_without_a_host(d, reached, flags, expected):
    ask = [sys.executable, '-ISc', PROBE, OWN, '9092', '6092']
    command = [CHRONIKD, 'test', f'--listeners={LISTENER}', '--http-port=6092', *flags, '--', *ask]
    found = subprocess.run(command, cwd=d, env=clean_env(), stdout=subprocess.PIPE, check=True, timeout=120)
    assert list(map(int, found.stdout.split())) == expected


# ---- the default ----


@contextlib.contextmanager
def embedded(d, options):
    with chronik.Node(f'{d}/data', kafka_enable=True, http_enable=True, **options):
        yield


def daemon(d, options):
    return node(d, *give(d, 'flag', options)[0])


@contextlib.contextmanager
def two_peers(d, host):
    """Runs nodes 2 and 3 of a cluster at this host. Gives the options for node 1, which has the default ports."""
    peers = f'{host},{host}:9093:9292:5002,{host}:9094:9293:5003'
    with contextlib.ExitStack() as stack:
        for n in 2, 3:
            flags = f'--data-dir={d}/peer{n}', f'--node-id={n}', f'--cluster-peers={peers}', '--http-port=0'
            peer = stack.enter_context(subprocess.Popen([CHRONIKD, 'start', *flags], env=clean_env()))
            stack.callback(peer.kill)

        yield {'node.id': '1', 'cluster.peers': peers}


@pytest.mark.parametrize('start', [daemon, embedded])
def test_another_machine_reaches_no_port_of_a_default_node(d, reached, start):
    with two_peers(d, 'localhost') as of_cluster:
        options = of_cluster | OPTIONAL
        with start(d, options):
            assert probe('127.0.0.1', PORTS) == probe('::1', PORTS) == PORTS
            assert reached(*PORTS) == set()

        with start(d, options | {'bind.addr': '0.0.0.0'}):
            assert reached(*PORTS) == PORTS


@pytest.mark.parametrize(('host', 'is_open'), [(OWN, True), ('127.0.0.2', False)])
def test_a_node_listens_at_its_host_in_the_list_of_peers(d, reached, host, is_open):
    ports = {9092, 6092, 9291, 5001}
    with two_peers(d, host) as options, daemon(d, options):
        assert probe(host, ports) == ports
        assert reached(*ports) == (ports if is_open else set())


@pytest.mark.parametrize(
    'options',
    [
        {},
        {'bind.addr': ''},
        {'advertised.addr': 'localhost'},
        {'advertised.listeners': 'PLAINTEXT://[::1]:9092'},
        {'admin.api.key': 'a key is no login for Kafka'},
        {'kafka.enable': 'false', 'sasl.users': 'alice:change-me'},
    ],
    ids=str,
)
def test_a_node_stays_on_loopback_and_says_how_to_leave_it(d, reached, options):
    with daemon(d, options) as log:
        assert probe('127.0.0.1', [6092]) and reached(9092, 6092) == set()
        assert ADVICE in ''.join(log.read_text().splitlines()[:3])


@pytest.mark.parametrize(
    ('source', 'options'),
    [
        ('flag', {'sasl.users': 'alice:change-me'}),
        ('flag', {'listeners': LISTENER}),
        ('flag', {'listeners': f'PLAINTEXT://{OWN}:9092'}),
        ('flag', {'advertised.addr': 'broker.example'}),
        ('flag', {'advertised.listeners': f'PLAINTEXT://{OWN}:9092'}),
        ('server.properties', {'listeners': LISTENER, 'advertised.listeners': 'PLAINTEXT://localhost:9092'}),
        ('chronik.toml', {'bind.kafka': ':9092'}),
    ],
    ids=str,
)
def test_a_login_or_a_chosen_address_admits_other_machines(d, reached, source, options):
    with node(d, *give(d, source, options)[0]) as log:
        assert reached(9092, 6092) == {9092, 6092}
        assert ADVICE not in log.read_text()


@pytest.mark.parametrize(
    ('options', 'expected'), [({'sasl.users': 'alice:change-me'}, set()), ({'listeners': LISTENER}, {9092})]
)
@pytest.mark.parametrize('controls', ['auto', 'false'])
def test_an_embedded_fixture_opens_only_a_listener_without_a_host(d, reached, options, expected, controls):
    """The fixtures of Go and Rust start their nodes so: they set test.controls, and then the test's options."""
    with embedded(d, {'test.controls': 'auto', 'test_controls': controls} | options):
        assert reached(9092, 6092) == expected


def test_chronikd_test_stays_on_loopback_with_a_login_and_without_controls(d, reached):
    """The fixtures of Python, JUnit and Node.js run this command."""
    flags = '--sasl-users=alice:change-me', '--test-controls=false', '--kafka-port=9092', '--http-port=6092'
    for host, expected in ('127.0.0.1', b'9092\n6092\n'), (OWN, b''):
        command = [CHRONIKD, 'test', *flags, '--', sys.executable, '-ISc', PROBE, host, '9092', '6092']
        assert subprocess.check_output(command, cwd=d, env=clean_env(), timeout=120) == expected


def test_a_listener_on_loopback_opens_no_other_port(d, reached):
    with node(d, '--listeners=PLAINTEXT://127.0.0.1:9092'):
        assert reached(9092, 6092) == set()


def test_a_node_listens_at_the_loopback_address_that_it_advertises(d, reached):
    with daemon(d, {'advertised.addr': '127.0.0.2'}):
        assert probe('127.0.0.2', [9092, 6092]) == {9092, 6092}
        assert reached(9092, 6092) == set()


def test_a_port_that_another_process_has_at_the_ipv6_loopback_stops_the_start(d, reached):
    """Clients of `localhost` would reach that process."""
    with socket.create_server(('::1', 9092), family=socket.AF_INET6):
        result = run('start', cwd=d)
    assert result.returncode == 1 and '::1:9092 is in use' in result.stderr


def test_a_node_on_loopback_begins_no_cluster_that_cannot_reach_it(d, reached):
    with node(d):
        result = run('cluster', 'add-node', '2', f'--cluster-peers={OWN},{OTHER}', cwd=d)
        assert result.returncode != 0 and 'bind.addr' in result.stderr
        assert probe('127.0.0.1', [9092, 9291, 5001]) == {9092}


@pytest.mark.parametrize(
    ('variables', 'expected'),
    [
        ({}, {9092, 6092}),
        ({'CHRONIK_ADVERTISED_ADDR': 'localhost'}, {9092, 6092}),
        ({'CHRONIK_KAFKA_ENVIRONMENT': 'false'}, {9092, 6092}),
        ({'KAFKA_ADVERTISED_LISTENERS': 'PLAINTEXT://localhost:9092'}, {9092, 6092}),
        ({'CHRONIK_LISTENERS': 'PLAINTEXT://127.0.0.1:9092'}, {6092}),
        ({'KAFKA_LISTENERS': 'PLAINTEXT://127.0.0.2:9092'}, set()),
        ({'CHRONIK_BIND_ADDR': '127.0.0.1'}, set()),
    ],
    ids=str,
)
def test_the_image_listens_on_all_addresses(d, reached, variables, expected):
    of_image = dict(
        pair.split('=') for word, rest in image.stages()['chronik'] if word == 'ENV' for pair in rest.split()
    )
    with node(d, **of_image | {'CHRONIK_DATA_DIR': 'data'} | variables):
        assert reached(9092, 6092) == expected
        assert probe('127.0.0.1', [6092])
