"""chronik-ctl and chronikd with -d DIR. The tests have a network of their own, since the default ports matter."""

import contextlib
import json
import os
import shlex
import shutil
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from lib import CHRONIKD, PATIENCE_S, Daemon, clean_env, until
from lib.clock import faketime
from lib.cluster import Cluster
from lib.ctl import CTL, OPTIONS
from lib.embedded import chronik

pytestmark = pytest.mark.isolated(flags=['--map-root-user', '--net'])

COUNT = 'sql --csv "select count(*) as n from t"'
SMALL = {'offsets_topic_num_partitions': 1, 'group_initial_rebalance_delay_ms': 0}
EAGER = {'log_retention_check_interval_ms': 20, 'expiry_grace_ms': 0}


@pytest.fixture(autouse=True)
def in_own_folder(d, monkeypatch):
    subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
    monkeypatch.chdir(d)
    monkeypatch.setenv('XDG_CONFIG_HOME', d)


def run(line, code=0, given='', program=CTL, **env):
    """Returns the output, or the errors of a failure."""
    argv = [program, *shlex.split(line)]
    r = subprocess.run(
        argv, input=given, capture_output=True, text=True, env=clean_env(**env), timeout=PATIENCE_S, check=False
    )
    assert r.returncode == code, r.stderr
    return r.stderr if code else r.stdout


def look(line, code=0, **more):
    return run(f'-d data {line}', code, **more)


def fill(**options):
    with chronik.Node('data', **SMALL, **options) as node:
        node.produce('t', b'red', b'green')


@contextlib.contextmanager
def following(**env):
    """Gives a tool that has the directory open, and prints to the file `followed`."""
    argv = [CTL, '-d', 'data', 'consume', 't', '--from', 'start', '--follow']
    with open('followed', 'w') as out, subprocess.Popen(argv, stdout=out, env=clean_env(**env)) as tool:
        try:
            until(followed)
            yield tool
            tool.send_signal(signal.SIGCONT)
            tool.terminate()
            tool.wait(PATIENCE_S)
        finally:
            tool.kill()


def followed():
    return Path('followed').read_text().split()


def files(folder):
    return {p: p.read_bytes() for p in Path(folder).rglob('*') if p.is_file()}


@pytest.mark.parametrize('kind', ['idle', 'shared', 'served'])
def test_commands_need_no_network_and_no_login(kind):
    guarded = {'authorizer_class_name': OPTIONS['authorizer.class.name'], 'admin_api_key': 'k' * 32, 'shards': 3}
    subprocess.run(['ip', 'link', 'set', 'lo', 'down'], check=True)

    with chronik.Node('data', shared='serve' if kind == 'served' else True, **SMALL, **guarded) as node:
        node.produce('t', b'red', b'green')
        look('acl add "*" consume --topic t --group g --deny -y')
        if kind == 'idle':
            node.close()
            os.remove('data/shared.toml')

        assert 'deny' in look('acl list').lower()
        look('produce t', given='blue\n')
        assert look('consume t --group g') == 'red\ngreen\nblue\n'
        assert '"g"' in run('group list --json --data-dir data')
        for program in CTL, CHRONIKD:
            assert run(f'{COUNT} -d data', program=program).split() == ['n', '3']
            assert run('search green -t t --value -d data', program=program) == 'green\n'

        look('config set t undo.ms=1d')
        run('topic delete t -y --data-dir data')
        assert json.loads(look('topic list --json')) == []
        look('topic restore t -y')
        assert 'nothing' in look('topic describe nothing', 1)

    chronik.Node('data').close()


def test_the_ports_keep_their_guards():
    with Daemon('data', '--shared=serve', '--authorizer-class-name', OPTIONS['authorizer.class.name']) as broker:
        look('produce t', given='red\n')
        assert look(COUNT).split() == ['n', '1']
        assert json.loads(look(f'topic list --json -b {broker.kafka}')) == []
        assert 'key' in run(f'{COUNT} -b {broker.kafka} -d elsewhere', 1)


def test_looking_deletes_nothing():
    """The clock runs past every limit. The program's own server then deletes it all."""
    options = {'offsets_retention_minutes': 1, 'offsets_retention_check_interval_ms': 20, 'log_cleaner_backoff_ms': 20}
    fill(shared=True, **EAGER, **options)
    with following():
        look('consume t --group g')
        look('topic create gone -c undo.ms=60000')
        look('produce gone', given='x\n')
        look('topic delete gone -y')
        look('topic create keyed -c cleanup.policy=compact -c max.compaction.lag.ms=1 -c segment.ms=1')
        look('produce keyed -k k', given='old\nnew\n')
        look('config set t retention.ms=1 -y')

    def kept():
        return [
            'red' in look('consume t'),
            'old' in look('consume keyed'),
            '"g"' in look('group list --json'),
            'gone' in look('topic list --deleted'),
        ]

    later = faketime(FAKETIME='+600', FAKETIME_DONT_FAKE_MONOTONIC='1')
    variables = [f'{name}={value}' for name, value in later.items() - clean_env().items()]
    Path('later').write_text(f'#!/bin/sh\nexec env {shlex.join([*variables, CHRONIKD])} "$@"\n')
    os.chmod('later', 0o700)

    with following(CHRONIK_SHARED_PROGRAM='./later'):
        time.sleep(3)
    with following():
        assert kept() == [True] * 4

    with Daemon(
        'data', '--shared=serve', '--kafka-enable=true', '--http-enable=true', '--config', 'data/shared.toml', env=later
    ):
        until(lambda: not any(kept()))


def test_options_and_indexes_stay():
    def noted():
        return files('data/index'), run('config -d data', program=CHRONIKD), Path('data/identity').read_text()

    with Daemon('data', '--default-searchable=true', '--log-retention-ms=-1', '--wal-rotation-size=9000000') as broker:
        run(f'produce t -b {broker.kafka}', given='red\n' + f'{"green " * 200}\n' * 8000)
        until(lambda: files('data/index'))

    before = noted()
    with following():
        assert look('search red -t t --value') == 'red\n'
        time.sleep(2)
    assert noted() == before and not Path('data/shared.toml').exists()


def test_a_look_begins_no_grace_period_for_the_program():
    with chronik.Node('data', log_retention_ms=1) as node:
        node.create_topic('t')
    look('produce t', given='red\n')

    with chronik.Node('data', log_retention_ms=1, log_retention_check_interval_ms=20) as node:
        until(lambda: node.offset('t', 0, chronik.START) == 1)


def test_a_typo_creates_nothing():
    os.mkdir('empty')
    for name in 'dtaa', 'empty':
        assert f'{name}: this is no data directory' in run(f'-d {name} topic list', 1)
        assert 'no data directory' in run(f'{COUNT} -d {name}', 1, program=CHRONIKD)
    for program in CTL, CHRONIKD:
        assert 'no data directory' in run('search red -d dtaa', 2, program=program)
    assert list(Path().rglob('*')) == [Path('empty')]


def test_a_plain_open_is_named_and_no_other_broker_is_asked():
    def refused():
        for line in 'topic delete t -y', 'produce t', COUNT:
            assert f'pid {os.getpid()}' in look(line, 1)
        assert f'pid {os.getpid()}' in run(f'{COUNT} -d data', 1, program=CHRONIKD)

    with chronik.Node('data'):
        refused()
        with Daemon('other', port=9092, http_port=6092):
            run('topic create t')
            refused()
    assert not list(Path('data').glob('shared*'))


def test_beside_chronikd_or_with_an_address_it_gives_the_key():
    with Daemon('data', port=9092, http_port=6092):
        look('produce t', given='red\n')
        look('user add alice', given='a-long-password\n')
        shutil.copytree('data', 'key', ignore=lambda _, names: set(names) - {'admin.key'})
        for name in 'data', 'key':
            for program in CTL, CHRONIKD:
                assert run(f'{COUNT} -d {name}', program=program).split() == ['n', '1']

        with chronik.Node('idle') as node:
            node.create_topic('t')
        shutil.copy('data/admin.key', 'idle')
        variable = {'CHRONIK_BOOTSTRAP_SERVERS': 'localhost:9092'}

        assert run(f'-d idle {COUNT} -b localhost:9092').split() == ['n', '1']
        assert run(f'{COUNT} -d idle --http-port 6092', program=CHRONIKD).split() == ['n', '1']
        assert run(f'{COUNT} -d idle', **variable).split() == ['n', '1']
        assert run(COUNT, CHRONIK_DATA_DIR='idle').split() == ['n', '1']
        assert run(f'-d idle {COUNT}', **variable).split() == ['n', '0']


def test_a_health_check_opens_no_idle_directory():
    fill()
    before = files('data')
    assert "needs the directory's program" in run('cluster status -d data', 1)
    assert files('data') == before


def test_a_program_takes_over_with_its_options_and_its_housekeeping():
    fill()
    with following() as tool:
        with pytest.raises(chronik.Error, match='a tool has it open'):
            chronik.Node('data', shared='attach')

        for n in 2, 3:
            with chronik.Node('data', shared=True, num_partitions=n, **EAGER) as node:
                node.create_topic(f'brief{n}', retention_ms=1)
                node.produce(f'brief{n}', b'x', partition=n - 1)
                until(lambda node=node, n=n: node.offset(f'brief{n}', n - 1, chronik.START) == 1)

                node.produce('t', b'%d' % n)
                until(lambda n=n: str(n) in followed())

        look('produce t', given='last\n')
        until(lambda: followed() == ['red', 'green', '2', '3', 'last'])
        tool.kill()
    until(lambda: not Path('data/shared.socket').exists())


def test_a_suspended_tool_delays_no_close():
    fill()
    with chronik.Node('data', shared=True, message_max_bytes=20 << 20) as node, following() as tool:
        tool.send_signal(signal.SIGSTOP)
        node.produce('t', b'x' * (12 << 20))

        began = time.monotonic()
        node.close()
        assert time.monotonic() - began < 8
        chronik.Node('data').close()


def test_opens_succeed_among_busy_tools():
    fill()
    over = threading.Event()

    def keep_looking():
        while not over.is_set():
            r = subprocess.run([CTL, '-d', 'data', 'topic', 'list'], capture_output=True, text=True, check=False)
            assert r.returncode == 0 or 'opened or closed the directory' in r.stderr, r.stderr

    with ThreadPoolExecutor() as pool:
        tools = [pool.submit(keep_looking) for _ in range(2)]
        try:
            for n in range(10):
                until(lambda: Path('data/shared.socket').exists())
                fill(shared=True, max_connections=100 + n)
        finally:
            over.set()

    assert [t.exception() for t in tools] == [None, None]
    assert look(COUNT).split() == ['n', '22']


def test_an_object_store_needs_its_options_and_stays_as_it_is(d):
    os.mkdir('store')
    url = f'file://{d}/store'
    with chronik.Node('data', object_store_url=url, object_store_local_bytes=1, wal_rotation_ms=1000) as node:
        node.produce('t', b'red')
        until(lambda: any('segment' in str(p) for p in files('store')))

    before = files('store')
    assert 'object.store.url' in look('topic list', 1)

    Path('data/shared.toml').write_text(f'"object.store.url" = "{url}"\n"object.store.backup.ms" = 1000\n')
    with following():
        look('produce t', given='green\n')
        time.sleep(2)
    assert look('consume t') == 'red\ngreen\n'
    assert files('store') == before

    with chronik.Node('data', object_store_url=url) as node:
        assert node.offset('t', 0) == 2


def test_links_and_ports_wait_for_their_program():
    with Daemon('hub') as hub:
        link = {'link_up_bootstrap_servers': hub.kafka, 'link_up_forward': 't', 'kafka_enable': True}
        run(f'topic create t -b {hub.kafka}')
        with chronik.Node('data', shared=True, bind_addr='127.0.0.1', **link) as node:
            node.produce('t', b'red')
            node.flush('up')

        with following():
            look('produce t', given='green\n')
            assert 'no broker answers' in run('topic list', 1)
        assert run(f'consume t -b {hub.kafka}') == 'red\n'

        with chronik.Node('data', shared=True) as node:
            node.flush('up')
        assert run(f'consume t -b {hub.kafka}') == 'red\ngreen\n'


def test_a_clusters_directory_stays_closed(d):
    with contextlib.closing(Cluster(d, relayed=False)) as cluster:
        cluster.start_all()
        data = cluster.path(1, 'data')

    before = files(data)
    assert 'belongs to a cluster' in run(f'-d {data} topic list', 1)
    assert 'belongs to a cluster' in run(f'{COUNT} -d {data}', 1, program=CHRONIKD)
    assert files(data) == before
