"""A cluster loses all its nodes, twice. Each time one node is rebuilt from the object store, and the others join it. The nodes' copies are of
different moments, and some partitions were on one node alone."""

import contextlib
import glob
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import time

import pytest

from lib import CHRONIKD, NODES, OPTIONS, Cluster, Daemon, Failed, clean_env, raw, run, until
from lib.leaders import at_leader, create, partitions
from lib.losses import LEAP, TOPICS, Model, at_some_node, expect, is_fenced, open_transaction, stable_and_end
from lib.marked import append, holders
from lib.members import KEY, change, http_port, metric, whole
from lib.waiting import check_code

VALUES = [b'<%02d>' % n + bytes(30000) for n in range(30)]
SMALL = [*KEY, '--wal-rotation-size', '400000']


def wait_copied(cluster):
    now = time.time()
    until(
        lambda: all(metric(cluster, n, 'chronik_backup_timestamp_seconds') > now for n in cluster.processes),
        'a node makes no copy',
    )


def lose_all(cluster):
    cluster.kill(*cluster.processes)
    for n in NODES:
        shutil.rmtree(cluster.path(n, 'old'), ignore_errors=True)
        shutil.move(cluster.path(n, 'data'), cluster.path(n, 'old'))


def restore(cluster, store):
    """With the options of node 3, into a directory that is thrown away."""
    with tempfile.TemporaryDirectory(dir=cluster.folder) as data:
        return subprocess.run(
            [
                CHRONIKD,
                'backup',
                'restore',
                '--yes',
                store,
                '--data-dir',
                data,
                '--node-id',
                '3',
                '--cluster-peers',
                cluster.peers(3),
            ],
            capture_output=True,
            text=True,
            env=clean_env(),
            check=False,
        )


def restore_is_refused(cluster, store):
    marks = set(glob.glob(f'{store}/backup/*/recovered-*'))
    said = restore(cluster, store)
    expect(
        said.returncode == 1 and 'still runs' in said.stderr and 'replace-node' in said.stderr,
        f'a restore beside a running node: {said}',
    )
    expect(set(glob.glob(f'{store}/backup/*/recovered-*')) == marks, 'a refused restore has changed the store')


def rehearse(cluster, store):
    """On a duplicate, beside an empty node that waits. A backup that gives nothing does not date the loss."""
    duplicate = shutil.copytree(store, f'{store}.duplicate')
    unused = shutil.copytree(
        os.path.dirname(glob.glob(f'{duplicate}/backup/*/lists')[0]), f'{duplicate}/backup/{"A" * 21}Q'
    )
    newest = max(glob.glob(f'{unused}/lists/*'))
    os.utime(newest, (1, 1))
    os.rename(newest, newest.rsplit('-t', 1)[0] + '-t1000')
    cluster.start(2)
    cluster.said(2, 'waiting for')
    said = restore(cluster, duplicate)
    expect(
        said.returncode == 0
        and said.stdout.count('as of 1970') == 1
        and 'as of 1970' not in said.stdout.splitlines()[-1],
        f'the rehearsal: {said}',
    )
    cluster.kill(2)
    shutil.rmtree(cluster.path(2, 'data'))


def rebuild(cluster, store):
    options = cluster.options
    cluster.options = [*options, '--recover-from', f'file://{store}']
    cluster.start(1)
    code = cluster.processes.pop(1).wait(60)
    expect(code == 2 and 'without cluster.peers' in cluster.log(1), 'a node with cluster.peers recovers')
    cluster.start(1, alone=True)
    cluster.options = options
    until(lambda: cluster.ready(1), 'the rebuilt node does not get ready')
    expect(
        not glob.glob(cluster.path(1, 'data/recovering*')),
        f'the copies stay on the disk: {list(pathlib.Path(cluster.path(1, "data")).glob("recovering*/**/*"))}',
    )


def grow(cluster):
    cluster.kill(1)
    for n in NODES:
        cluster.start(n)
    until(lambda: cluster.ready(1), 'node 1 does not get ready')
    for n in '23':
        change(cluster, 1, 'add-node', n)
    until(
        lambda: (
            all(len(replicas) == 3 for t in TOPICS for _, replicas, _ in partitions(cluster, 1, t).values())
            and whole(cluster, 1, [1, 2, 3])
        ),
        'the partitions do not get three replicas',
    )
    cluster.start_all()


def trial(cluster, store):
    cluster.start_all()
    for name, layout in TOPICS.items():
        create(cluster, name, *layout)
    model = Model(cluster)
    model.append(10)
    until(
        lambda: all(metric(cluster, n, 'chronik_store_evicted_bytes_total') > 0 for n in NODES),
        'the records do not leave the disks',
    )
    producer = open_transaction(cluster)
    wait_copied(cluster)
    cluster.kill(1)  # its copy lacks what follows, but has a partition of `single` alone
    restore_is_refused(cluster, store)
    model.append(5, ('kept', 'here'))
    at_some_node(cluster, lambda c: c.commit('readers', 'kept', 7))
    wait_copied(cluster)
    for n in cluster.processes:  # for a moment that no upload falls into
        cluster.pause(n)
    shutil.copytree(store, f'{store}.then')
    for n in cluster.processes:
        cluster.resume(n)
    model.append(2, ('kept', 'here'), kept=False)
    lose_all(cluster)
    lost_at = time.strftime('%Y-%m-%d %H:%M:%S', time.gmtime())
    shutil.rmtree(store)
    shutil.move(f'{store}.then', store)
    secret = re.search(rb'cluster.secret=(.*)', pathlib.Path(cluster.path(1, 'old/identity')).read_bytes())[1]
    expect(
        not any(secret in path.read_bytes() for path in pathlib.Path(store).rglob('*@*')), 'the secret is in the store'
    )
    said = subprocess.run(
        [CHRONIKD, 'backup', 'verify', store], capture_output=True, text=True, env=clean_env(), check=False
    )
    expect(said.stdout.count("of a cluster's node, all of them intact") == 3, f'backup verify: {said}')

    rehearse(cluster, store)
    rebuild(cluster, store)
    restore_is_refused(cluster, store)
    for line in (
        'backup 3 is of directory',
        'recovered topic kept: 2 partitions, 30 offsets',
        'open transactions are aborted: 1',
    ):
        expect(line in cluster.log(1), f'the report lacks: {line}')
    newest = re.search('recovered topic open: .* the newest record of (.*) UTC', cluster.log(1))
    expect(newest and newest[1] <= lost_at, f'the marker of the recovery counts as a record: {newest}')
    model.check()
    expect(at_some_node(cluster, lambda c: c.committed('readers', 'kept')) == 7, 'the group has lost its offset')
    until(
        lambda: at_leader(cluster, 'open', 0, stable_and_end) == (LEAP + 3, LEAP + 3), 'a transaction holds up readers'
    )  # it has two markers
    is_fenced(cluster, producer)
    model.append(2)
    grow(cluster)
    model.append(2)
    wait_copied(cluster)
    cluster.kill(1)
    is_fenced(cluster, producer)
    model.append(2)
    model.check()
    wait_copied(cluster)

    lose_all(cluster)
    rebuild(cluster, store)
    model.append(1)
    model.check()
    expect(
        at_some_node(cluster, lambda c: c.committed('readers', 'kept')) == 7,
        'the group has lost its offset the second time',
    )
    shutil.move(cluster.path(2, 'old'), cluster.path(2, 'data'))  # a lost node is found again
    cluster.start(2)
    until(lambda: 'goes on elsewhere' in cluster.log(2), 'the old node does not notice')
    cluster.said(2, 'emptying it loses them. See ERRORS in chronik-recovery(7)')


def test_a_cluster_is_rebuilt_twice(d):
    os.mkdir(f'{d}/store')
    options = [
        *OPTIONS,
        *KEY,
        '--offsets-topic-num-partitions',
        '3',
        '--transaction-state-log-num-partitions',
        '3',
        '--wal-rotation-ms',
        '1000',
        '--wal-budget-bytes',
        '8MB',
        '--object-store-url',
        f'file://{d}/store',
        '--object-store-local-bytes',
        '1',
        '--object-store-backup-ms',
        '100',
    ]
    with contextlib.closing(Cluster(d, relayed=False, options=options)) as cluster:
        try:
            trial(cluster, f'{d}/store')
        except Failed:
            print(*(cluster.log(n)[-3000:] for n in NODES), sep='\n')
            raise


@pytest.mark.parametrize('policy', ['delete', 'compact'])
def test_a_restore_takes_damaged_batches_from_an_intact_replica(d, policy):
    pathlib.Path(d, 'store').mkdir()
    store = [f'--object-store-url=file://{d}/store', '--object-store-tiering=false']
    with contextlib.closing(Cluster(d, relayed=False, options=SMALL)) as cluster:
        cluster.start_all()
        create(cluster, 't', 1, 3, [('cleanup.policy', policy)])
        append(cluster, VALUES)
        for n in NODES:
            until(lambda n=n: holders(cluster.path(n, 'data'), 'packs/0*', VALUES[0]))
            until(lambda n=n: not pathlib.Path(cluster.path(n, f'data/wal/{1:020}.wal')).exists())
            until(lambda n=n: holders(cluster.path(n, 'data'), '*/*', VALUES[-1]))
        cluster.kill(*NODES)

        for n in 1, 2:
            for path in holders(cluster.path(n, 'data'), 'packs/0*', VALUES[0]):
                path.write_bytes(path.read_bytes().replace(b'<00>', b'<??>'))

        # The intact node 3 makes its last backup before the others take one more record.
        cluster.options = [*SMALL, *store]
        cluster.start_all()
        assert run('backup', 'now', *KEY, '--http-port', str(http_port(cluster, 3))).returncode == 0
        cluster.kill(3)
        at_leader(cluster, 't', 0, lambda c: check_code(c.produce('t', raw.batch([b'newest'], key=b'k'))[0]))
        for n in 1, 2:
            assert run('backup', 'now', *KEY, '--http-port', str(http_port(cluster, n))).returncode == 0

    done = run('backup', 'restore', f'{d}/store', '--yes', '-d', f'{d}/new')
    assert done.returncode == 0 and holders(d, 'store/backup/**/*', VALUES[0]), done
    with Daemon(f'{d}/new', *store) as node, contextlib.closing(raw.Connection(node.kafka)) as c:
        assert c.read_all('t') == [*VALUES, b'newest'], done.stdout
