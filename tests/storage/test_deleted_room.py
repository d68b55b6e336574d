"""Deleted topics give way to the disk, but only if that makes a difference. Each disk is a tmpfs, for which the test must be
allowed to mount."""

import contextlib
import os
import re
import subprocess
from collections.abc import Iterator

import pytest

from lib import Cluster, Daemon, leaders, members, raw, until, web
from lib.deleted import UNDO, answer, delete, deleted, hide, only_stay, purges, restore
from lib.waiting import check_code

MB = 1 << 20
OPTIONS = [*UNDO, '--wal-rotation-size', '2MB', '--wal-budget-bytes', '8MB']
VALUE = os.urandom(100000)
BATCH = raw.batch([VALUE])
NO_MOUNT = 'mounting is not allowed'
STORAGE_ERROR = 56


@contextlib.contextmanager
def disk(path: str, size_mb: int) -> Iterator[bool]:
    os.mkdir(path)
    mounted = (
        subprocess.run(
            ['mount', '-t', 'tmpfs', '-o', f'size={size_mb}m', 'none', path], capture_output=True, check=False
        ).returncode
        == 0
    )
    try:
        yield mounted
    finally:
        if mounted:
            subprocess.run(['umount', '-l', path], check=True)


def free_mb(path: str) -> float:
    s = os.statvfs(path)
    return s.f_bavail * s.f_frsize / MB


def leave(path: str, mb: int) -> bool:
    """Another program takes all but so much of the disk. It goes in steps, since the node writes meanwhile."""
    with open(f'{path}/filler', 'ab') as f:
        while (surplus := int((free_mb(path) - mb) * MB)) > 0:
            os.posix_fallocate(f.fileno(), f.seek(0, os.SEEK_END), min(surplus, MB))
    return True


def write(c: raw.Connection, topic: str, count: int) -> None:
    for _ in range(count):
        check_code(c.produce(topic, BATCH)[0])


def make(c: raw.Connection, topic: str, count: int, *configs: tuple[str, str]) -> None:
    assert c.create_topic(topic, 1, -1, configs) == 0
    write(c, topic, count)


def has_all(b: Daemon, topic: str, count: int) -> None:
    c = raw.Connection(b.kafka)
    until(lambda: c.end_offset(topic)[0] == 0)
    assert c.read_all(topic) == [VALUE] * count, f'LOST records of {topic}'


def test_a_disk_that_others_have_filled_keeps_small_topics(d: str) -> None:
    with disk(f'{d}/disk', 400) as mounted:
        if not mounted:
            pytest.skip(NO_MOUNT)
        with Daemon(f'{d}/disk/data', *OPTIONS) as b:
            c = raw.Connection(b.kafka)
            for topic, count in ('small', 10), ('large', 100), ('last', 100), ('live', 0):
                make(c, topic, count)
            hide(b, 'small')
            hide(b, 'large')
            until(lambda: web.metric(b, 'chronik_deleted_bytes') >= 110 * len(VALUE))
            leave(f'{d}/disk', 50)
            write(c, 'live', 25)  # A sealed file wakes the node.
            only_stay(b, 'small')
            assert b.says('topic large is purged: the disk of node 1 is '), b.logged()
            assert re.search(r'node 1 is [89]\d % full', b.logged()), (
                b.logged()
            )  # The node's own files may have grown since.
            until(lambda: purges(b, 'room') == 1)
            assert 'room' in answer(b, 'GET /admin/topics/last/deletion')['final']
            assert 'room' in delete(b, 'last')['final'] and deleted(b) == ['small']
            restore(b, 'small')
            has_all(b, 'small', 10)


def test_deleting_on_a_full_disk_frees_it(d: str) -> None:
    with disk(f'{d}/disk', 50) as mounted:
        if not mounted:
            pytest.skip(NO_MOUNT)
        with Daemon(f'{d}/disk/data', *OPTIONS, '--shards', '4') as b:
            c = raw.Connection(b.kafka)
            for topic, count in ('tiny', 1), ('old', 100), ('large', 0), ('next', 0):
                make(c, topic, count)
            hide(b, 'tiny')
            hide(b, 'old')
            until(
                lambda: (
                    any(c.produce('large', BATCH, timeout_ms=1000)[0] == STORAGE_ERROR for _ in range(50))
                    and deleted(b) == ['tiny']
                )
            )
            assert 'room' in delete(b, 'large')['final']
            until(lambda: c.produce('next', BATCH)[0] == 0 and free_mb(f'{d}/disk') > 20)
            restore(b, 'tiny')
            has_all(b, 'tiny', 1)


@pytest.mark.parametrize('short_lived', [True, False])
def test_deleted_topics_never_fill_the_disk(d: str, short_lived: bool) -> None:
    topics = [f't{n}' for n in range(30)]
    with disk(f'{d}/disk', 512) as mounted:
        if not mounted:
            pytest.skip(NO_MOUNT)
        with Daemon(f'{d}/disk/data', *UNDO) as b:
            for topic in topics:
                make(raw.Connection(b.kafka), topic, 0)
            if not short_lived:
                b.kill()
                b.start()
            c = raw.Connection(b.kafka)
            for topic in topics:
                write(c, topic, 300)
                hide(b, topic)
            if short_lived:
                only_stay(b, topics[-1])
            assert 'is full' not in b.logged()


def test_records_in_the_store_are_evicted_and_not_purged(d: str) -> None:
    with disk(f'{d}/disk', 200) as mounted:
        if not mounted:
            pytest.skip(NO_MOUNT)
        os.mkdir(f'{d}/store')
        with Daemon(f'{d}/disk/data', *OPTIONS, '--object-store-url', f'file://{d}/store') as b:
            c = raw.Connection(b.kafka)
            make(c, 'stored', 150)
            make(c, 'local', 100, ('remote.storage.enable', 'false'))
            hide(b, 'stored')
            hide(b, 'local')
            leave(f'{d}/disk', 15)
            only_stay(b, 'stored')
            until(
                lambda: leave(f'{d}/disk', 20) and web.metric(b, 'chronik_deleted_bytes') < MB,
                'the records stay on the disk',
            )
            restore(b, 'stored')
            has_all(b, 'stored', 150)


def test_a_topic_that_holds_the_local_limit_is_purged(d: str) -> None:
    os.mkdir(f'{d}/store')
    with Daemon(
        f'{d}/data', *OPTIONS, '--object-store-url', f'file://{d}/store', '--object-store-local-bytes', '5MB'
    ) as b:
        c = raw.Connection(b.kafka)
        make(c, 'small', 1, ('remote.storage.enable', 'false'))
        make(c, 'local', 100, ('remote.storage.enable', 'false'))
        hide(b, 'small')
        hide(b, 'local')
        only_stay(b, 'small')
        assert b.says('topic local is purged: node 1 has more on its disk than object.store.local.bytes'), b.logged()


class SmallDisk(Cluster):
    """Node 3 has a disk of its own."""

    def path(self, node: int, what: str) -> str:
        return f'{self.folder}/disk/data' if (node, what) == (3, 'data') else super().path(node, what)


def test_a_follower_that_is_short_of_room(d: str) -> None:
    with disk(f'{d}/disk', 200) as mounted:
        if not mounted:
            pytest.skip(NO_MOUNT)
        with contextlib.closing(SmallDisk(d, relayed=False, options=OPTIONS)) as cluster:
            cluster.start(1)
            cluster.start(2)
            cluster.start_all()
            cluster.kill(3)  # So it leads nothing, also not the metadata.
            until(lambda: members.status(cluster, 1)['leader_id'] in (1, 2))
            cluster.start(3)
            until(lambda: cluster.ready(3))
            where = {n: f'127.0.0.1:{members.http_port(cluster, n)}' for n in (1, 2, 3)}
            for topic, nodes, count in (
                ('small', (1, 2, 3), 2),
                ('large', (1, 2, 3), 80),
                ('elsewhere', (1,), 80),
                ('only', (3,), 80),
            ):
                until(
                    lambda topic=topic, nodes=nodes: (
                        leaders.create_on(cluster, topic, nodes, 30000) in (0, leaders.TOPIC_EXISTS)
                    )
                )
                leaders.at_leader(cluster, topic, 0, lambda c, topic=topic, count=count: write(c, topic, count))
            for topic in 'small', 'large', 'elsewhere':
                hide(where[1], topic)
            leave(f'{d}/disk', 20)
            only_stay(where[1], 'small', 'elsewhere')
            until(lambda: any('topic large is purged: the disk of node 3 is' in cluster.log(n) for n in where))
            until(lambda: purges(where[3], 'room') == 1)
            until(lambda: leave(f'{d}/disk', 20) and 'final' in answer(where[2], 'GET /admin/topics/only/deletion'))
            assert 'room' in delete(where[2], 'only')['final']
            assert deleted(where[2]) == ['elsewhere', 'small']


def test_uncommitted_records_that_hold_the_budget_are_purged(d: str) -> None:
    """The leader of a pair appends for a moment after its partner has stopped. Each of these files stays."""
    options = [*UNDO, '--wal-rotation-size', '300KB', '--wal-budget-bytes', '1200KB']
    with contextlib.closing(Cluster(d, relayed=False, options=options)) as cluster:
        cluster.start_all()
        where = f'127.0.0.1:{members.http_port(cluster, 1)}'
        for topic, nodes in ('pair', (1, 3)), ('idle', (1, 3)), ('live', (1,)):
            until(
                lambda topic=topic, nodes=nodes: (
                    leaders.create_on(cluster, topic, nodes, 30000) in (0, leaders.TOPIC_EXISTS)
                )
            )
        c = raw.Connection(cluster.address_of(1))

        def use_up() -> bool:
            cluster.resume(3)
            flood = raw.Connection(cluster.address_of(1))
            until(lambda: flood.produce('pair', BATCH)[0] == 0)
            cluster.pause(3)
            for _ in range(80):
                flood.send(raw.PRODUCE, 4, raw.produce_body('pair', BATCH, timeout_ms=1000))
            return any(c.produce('live', BATCH, timeout_ms=2000)[0] != 0 for _ in range(50))

        until(use_up, 'the budget is not used up')
        until(lambda: members.status(cluster, 1)['leader_id'] in (1, 2))
        hide(where, 'idle')
        hide(where, 'pair')
        until(lambda: purges(where, 'room') == 1 and c.produce('live', BATCH)[0] == 0)
        assert deleted(where) == ['idle']
