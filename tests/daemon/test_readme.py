"""The commands of README.md work as printed, but for addresses.

lint/check_docs builds the README's C program, and long_bare runs its make targets."""

import contextlib
import re
import shutil
import subprocess
import types
from pathlib import Path

import pytest

from lib import BUILD, PATIENCE_S, ROOT, Daemon, clean_env, client_python, raw, reserve, until
from lib.ctl import environment

README = Path(ROOT, 'README.md').read_text('utf-8')


def typed(line, folder, broker=None):
    env = environment(broker.kafka if broker else '')
    if broker:
        line = line.replace('localhost:9092', broker.kafka)
    r = subprocess.run(
        ['bash', '-o', 'pipefail', '-c', line],
        cwd=folder,
        env=env,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=4 * PATIENCE_S,
        check=False,
    )
    assert r.returncode == 0, f'{line}: {r.stdout}{r.stderr}'
    return r.stdout


def test_the_round_trip(d):
    commands = re.findall(r'(?m)^\$ (.*)\n((?:[^$`].*\n)*)', README)
    assert len(commands) == 2
    with Daemon(f'{d}/data') as broker:
        for line, shown in commands:
            assert typed(line, d, broker) == shown


def test_the_test(d):
    client_python.need()
    names = {}
    exec(re.search(r'(?s)```python\n(.*?)```', README)[1], names)  # noqa: S102
    with Daemon(f'{d}/data') as broker:
        names['test_orders'](types.SimpleNamespace(bootstrap_servers=broker.kafka))


def test_clusters(d):
    ((users, line),) = re.findall(r'(?m)^    (CHRONIK_SASL_USERS=\S+) (chronikd start .*)', README)
    with contextlib.ExitStack() as stack:
        ports = {n: [str(stack.enter_context(reserve()).getsockname()[1]) for _ in range(3)] for n in (1, 2, 3)}
        line = re.sub(r'node(\d)', lambda m: ':'.join(['127.0.0.1', *ports[int(m[1])]]), line)
        for n, (kafka, wal, raft) in ports.items():
            own = f'--data-dir {n} --bind 127.0.0.1 --http-port 0 --kafka-port {kafka} --wal-port {wal} --raft-port {raft}'
            node = stack.enter_context(
                subprocess.Popen(
                    f'{users} exec {BUILD}/bin/{line} {own} >{n}.out 2>&1', shell=True, cwd=d, env=clean_env()
                )
            )
            stack.callback(node.kill)
        until(
            lambda: sum('ready kafka=' in out.read_text() for out in Path(d).glob('*.out')) == 3,
            'the nodes do not get ready',
        )

        user, password = users.split('=')[1].split(':')
        login = f'-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username={user} -X sasl.password={password}'
        until(
            lambda: '3 brokers' in typed(f'kcat -b 127.0.0.1:{ports[1][0]} -L {login}', d), 'the nodes are no cluster'
        )
        with pytest.raises(OSError):
            raw.Connection(f'127.0.0.1:{ports[1][0]}').metadata()


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not shutil.which('kcat'):
        pytest.skip('kcat is missing')
