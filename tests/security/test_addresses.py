"""Which ports another machine reaches. The nodes run in a network of their own; the other machine is a namespace beside it."""

import contextlib
import subprocess
import sys
from pathlib import Path

import pytest

from lib.programs import CHRONIKD, clean_env
from lib.waiting import until

pytestmark = pytest.mark.isolated(flags=['--map-root-user', '--net'])
OWN, OTHER = '192.0.2.1', '192.0.2.2'
LISTENER = 'PLAINTEXT://:9092'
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
    with node(d, '--bind-addr=127.0.0.1', '--listeners=PLAINTEXT://0.0.0.0:9092'):
        assert reached(9092, 6092) == {9092}


@pytest.mark.parametrize(('flags', 'expected'), [([], [9092]), (['--bind-addr=127.0.0.1'], [])])
def test_a_container_reaches_a_fixture_at_a_listener_without_a_host(d, reached, flags, expected):
    ask = [sys.executable, '-ISc', PROBE, OWN, '9092', '6092']
    command = [CHRONIKD, 'test', f'--listeners={LISTENER}', '--http-port=6092', *flags, '--', *ask]
    found = subprocess.run(command, cwd=d, env=clean_env(), stdout=subprocess.PIPE, check=True, timeout=120)
    assert list(map(int, found.stdout.split())) == expected
