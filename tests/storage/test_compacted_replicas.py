"""A cluster is restored whose newest replicas of a compacted topic are damaged. Node 3's backup is intact, but older and not compacted."""

import contextlib
import json
import pathlib
import signal

import pytest

from lib import NODES, Cluster, Daemon, messages, run, until
from lib.ctl import ctl
from lib.leaders import at_leader, create
from lib.losses import at_some_node, open_transaction
from lib.marked import holders
from lib.members import KEY, http_port


def write(cluster, key, value):
    ctl(cluster.address_of(1), 'produce', 'open', '--json', given=json.dumps({'key': key, 'value': value}).encode())


def ask(cluster, nodes, *words):
    for n in nodes:
        done = run(*words, *KEY, '--http-port', str(http_port(cluster, n)))
        assert done.returncode == 0, done.stderr


def write_and_abort(cluster):
    def abort(c):
        own = {'TransactionalId': 'left-open', 'ProducerId': producer, 'ProducerEpoch': epoch}
        if messages.call(c, 'EndTxn', 1, Committed=False, **own)['ErrorCode']:
            raise OSError('not the coordinator')

    producer, epoch, _ = open_transaction(cluster)
    at_some_node(cluster, abort)
    until(lambda: at_leader(cluster, 'open', 0, lambda c: c.end_offset('open')) == (0, 2))


@pytest.mark.parametrize('since', ['a tombstone', 'a dropped tombstone', 'a forgotten abort'])
def test_the_intact_replica_brings_back_no_removed_record(d, since):
    pathlib.Path(d, 'store').mkdir()
    store = [f'--object-store-url=file://{d}/store', '--object-store-tiering=false']
    options = [*KEY, '--transaction-state-log-num-partitions=1', '--log-cleaner-backoff-ms=3600000']
    with contextlib.closing(Cluster(d, relayed=False, options=[*options, *store])) as cluster:
        cluster.start_all()
        create(cluster, 'open', 1, 3, [('delete.retention.ms', '0' if 'dropped' in since else '3600000')])
        if 'abort' in since:
            write_and_abort(cluster)
        write(cluster, 'alice', '<deleted>')
        write(cluster, 'bob', '<kept>')
        until(lambda: holders(cluster.path(3, 'data'), 'wal/*.wal', b'<kept>'))
        ask(cluster, [3], 'backup', 'now')

        # Without the store, node 3's backup stays old, and no other gets the compacted packs while they are intact.
        cluster.kill(*NODES)
        cluster.options = options
        cluster.start_all()
        ctl(cluster.address_of(1), 'config', 'set', 'open', 'cleanup.policy=compact')
        write(cluster, 'alice', None)
        write(cluster, 'carol', '<newest>')
        for _ in range(3):
            ask(cluster, [1], 'compact', 'now')

        for n in NODES:
            cluster.end(n, signal.SIGTERM)
            for path in holders(cluster.path(n, 'data'), 'packs/0*', b'<kept>'):
                path.write_bytes(path.read_bytes().replace(b'<kept>', b'<????>'))
        cluster.options = [*options, *store]
        for n in 1, 2:
            cluster.start(n)
        until(lambda: cluster.ready(1) and cluster.ready(2))
        ask(cluster, [1, 2], 'backup', 'now')

    done = run('backup', 'restore', f'{d}/store', '--yes', '-d', f'{d}/new')
    assert done.returncode == 0, done
    if since == 'a tombstone':
        with Daemon(f'{d}/new', *store) as node:
            records = map(json.loads, ctl(node.kafka, 'consume', 'open', '--json').splitlines())
            assert {r['key']: r['value'] for r in records} == {'alice': None, 'bob': '<kept>', 'carol': '<newest>'}
    else:
        assert 'of its batches are damaged' in done.stdout
        assert not holders(d, 'new/packs/*', b'<deleted>') and not holders(d, 'new/packs/*', b'undecided')
