"""The commands of README.md and the tutorial's short examples work as printed, but for addresses, the bucket and a load test's length.

lint/check_docs builds the README's C program, and long_bare runs its make targets."""

import contextlib
import os
import re
import shlex
import shutil
import subprocess
import types
from pathlib import Path

import pytest

from lib import BUILD, PATIENCE_S, ROOT, Daemon, clean_env, client_python, manual, raw, reserve, until
from lib.ctl import environment

README = Path(ROOT, 'README.md').read_text('utf-8')
# The commands of each example, by its heading.
LINES = {
    title: block.replace('\\\n', '').splitlines()
    for title, block in re.findall(r'(?s)\n### (.*?)\n.*?```sh\n(.*?)```', manual.text('chronik-tutorial.7'))
}
# Text that each command prints on a broker without options.
ANSWERS = {
    'Search': ['', 'declined', 'declined'],
    'Metrics and load tests': ['chronik_messages_stored_total', 'erified'],
}


def typed(line, folder, broker=None):
    env = environment(broker.kafka if broker else '')
    if broker:
        line = line.replace('localhost:9092', broker.kafka).replace('localhost:6092', broker.addresses['http'])
        env |= (
            {'CHRONIK_BIND_ADDR': '127.0.0.1', 'CHRONIK_HTTP_PORT': broker.addresses['http'].split(':')[1]}
            if line.startswith('chronikd')
            else {}
        )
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


def started(line, folder):
    """The broker of a line with `chronikd start`."""
    variables, options = map(shlex.split, line.split('chronikd start'))
    os.makedirs(folder, exist_ok=True)
    return Daemon(
        f'{folder}/data',
        *options,
        env=clean_env(**dict(v.split('=', 1) for v in variables)),
        before=lambda: os.chdir(folder),
    )


def test_each_example_has_a_test(_):
    untested = [
        title
        for title, lines in LINES.items()
        if lines and title not in ANSWERS and f'test_{title.lower().replace(" ", "_")}' not in globals()
    ]
    assert not untested, untested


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


def test_the_tour(d):
    with Daemon(f'{d}/data') as broker:
        for title, answers in ANSWERS.items():
            for line, answer in zip(LINES[title], answers, strict=True):
                said = typed(line.replace('-d 30s', '-d 300ms -w 0s'), d, broker)
                assert answer in said, f'{line}: {said}'


def test_links(d):
    start, follow = LINES['Links']
    with Daemon(f'{d}/old') as old, started(start.replace('kafka:9092', old.kafka), d) as new:
        typed('echo paid | chronik-ctl produce invoices', d, old)
        typed(follow, d, new)
        until(
            lambda: (
                'invoices' in typed('chronik-ctl topic list', d, new)
                and typed('chronik-ctl consume invoices', d, new) == 'paid\n'
            ),
            'no copy comes',
        )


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


def test_security(d):
    certificate, start = LINES['Security']
    typed(certificate, d)
    with started(start, d) as broker:
        login = '-X security.protocol=SASL_SSL -X ssl.ca.location=cert.pem -X sasl.mechanism=PLAIN -X sasl.username=alice -X sasl.password=change-me'
        assert '1 brokers' in typed(
            f'kcat -b {broker.kafka.replace("127.0.0.1", "localhost")} -X broker.address.family=v4 {login} -L -m 60', d
        )


def test_object_stores(d):
    os.mkdir(f'{d}/bucket')
    start, recover = (re.sub(r's3://\S+', f'file://{d}/bucket', line) for line in LINES['Object stores'])
    with started(start, f'{d}/lost') as broker:
        typed('echo kept | chronik-ctl produce orders', d, broker)
        typed('chronikd backup now', f'{d}/lost', broker)
    with started(recover, f'{d}/new') as broker:
        assert typed('chronik-ctl consume orders', d, broker) == 'kept\n'


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not all(map(shutil.which, ('kcat', 'curl', 'openssl', f'{BUILD}/bin/chronik-ctl'))):
        pytest.skip('kcat, curl, openssl or chronik-ctl is missing')
