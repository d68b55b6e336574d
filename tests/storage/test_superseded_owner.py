"""Somebody restores a backup while the nodes that use the store still run. These end and say why, also if they make no backups."""

import contextlib
import glob
import os
import shutil

from lib import NODES, PATIENCE_S, Cluster, Daemon, raw, run, until
from lib.members import KEY, metric

ENDED = 'goes on elsewhere. Keep it'


def restore(d):
    done = run('backup', 'restore', '--yes', f'file://{d}/store', '--data-dir', f'{d}/restored')
    assert done.returncode == 0 and 'will stop. Keep' in done.stdout, done


def test_a_node_without_backups_ends_and_keeps_its_records(d):
    def single(data, store, *options):
        return Daemon(
            f'{d}/{data}',
            '--object-store-url',
            f'file://{d}/{store}',
            '--wal-rotation-size',
            '150000',
            '--object-store-local-bytes',
            '1',
            *options,
        )

    os.mkdir(f'{d}/store')
    values = [b'%d ' % n * 30000 for n in range(20)]
    with single('old', 'store') as old, contextlib.closing(raw.Connection(old.kafka)) as c:
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch(values[:1]))[0] == 0
        assert old.stop() == 0
    with (
        single('old', 'store', '--object-store-backup-ms', '0') as old,
        contextlib.closing(raw.Connection(old.kafka)) as c,
    ):
        for value in values[1:]:
            until(lambda value=value: c.produce('t', raw.batch([value]))[0] == 0, 'a record is refused')
        until(
            lambda: metric(None, 1, 'chronik_store_evicted_bytes_total', old.addresses['http'].split(':')[1]),
            'nothing leaves the disk',
        )
        restore(d)
        assert old.process.wait(PATIENCE_S) > 0 and ENDED in old.logged(), old.logged()
    with single('restored', 'store') as new, contextlib.closing(raw.Connection(new.kafka)) as c:
        assert c.read_all('t') == values[:1]

    shutil.copytree(f'{d}/store', f'{d}/duplicate', ignore=shutil.ignore_patterns('recovered-*'))  # the manual's steps
    with single('old', 'duplicate') as old, contextlib.closing(raw.Connection(old.kafka)) as c:
        assert c.read_all('t') == values


def test_a_rehearsal_on_a_duplicate_leaves_the_original_alone(d):
    def objects():
        return sorted(glob.glob(f'{d}/store/**', recursive=True))

    def rehearse(store):
        return ['--object-store-url', f'file://{d}/{store}', '--recover-from', f'file://{d}/duplicate']

    os.mkdir(f'{d}/store')
    with (
        Daemon(f'{d}/real', '--object-store-url', f'file://{d}/store') as real,
        contextlib.closing(raw.Connection(real.kafka)) as c,
    ):
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch([b'real']))[0] == 0
        assert real.stop() == 0
    shutil.copytree(f'{d}/store', f'{d}/duplicate')
    before = objects()
    for _ in range(2):  # the second start has nothing to recover
        done = run(
            'start',
            '--data-dir',
            f'{d}/rehearsal',
            '--kafka-port',
            '0',
            '--http-port',
            '0',
            '--bind-addr',
            '127.0.0.1',
            *rehearse('store'),
        )
        assert done.returncode and 'still belongs to the old nodes' in done.stderr and objects() == before, done
    with (
        Daemon(f'{d}/rehearsal', *rehearse('duplicate')) as trial,
        contextlib.closing(raw.Connection(trial.kafka)) as c,
    ):
        assert c.read_all('t') == [b'real']
        assert trial.stop() == 0
    for mark in glob.glob(
        'backup/*/recovered-*', root_dir=f'{d}/duplicate'
    ):  # the manual's way to go on in the original
        shutil.copy(f'{d}/duplicate/{mark}', f'{d}/store/{mark}')
    with (
        Daemon(f'{d}/rehearsal', *rehearse('store')) as successor,
        contextlib.closing(raw.Connection(successor.kafka)) as c,
    ):
        assert c.read_all('t') == [b'real']


class OneBacksUp(Cluster):
    def command(self, node, *more):
        argv, env = super().command(node, *more)
        return [*argv, '--object-store-backup-ms', '100' if node == 1 else '0'], env


def test_nodes_of_a_cluster_end_that_never_made_a_backup(d):
    os.mkdir(f'{d}/store')
    with contextlib.closing(
        OneBacksUp(
            d, relayed=False, options=['--wal-rotation-size', '2MB', '--object-store-url', f'file://{d}/store', *KEY]
        )
    ) as c:
        c.start_all()
        until(lambda: len(glob.glob(f'{d}/store/backup/*')) == len(NODES), 'the store does not know all nodes')
        until(lambda: metric(c, 1, 'chronik_backup_timestamp_seconds'), 'node 1 makes no backup')
        c.kill(1)
        restore(d)
        for n in 2, 3:
            assert c.processes[n].wait(PATIENCE_S) > 0 and ENDED in c.log(n), c.log(n)
