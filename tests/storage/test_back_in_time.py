"""A single node goes back in time, by a restore or on a snapshot. Newer backups stay, and no transaction commits in part."""

import contextlib
import glob
import os
import pathlib
import shutil
import struct

import pytest

from lib import Daemon, raw, run, until
from lib.ctl import ctl
from lib.losses import (
    ADD_PARTITIONS_TO_TXN,
    ASK_AGAIN,
    END_TXN,
    INIT_PRODUCER_ID,
    INVALID_PRODUCER_EPOCH,
    LEAP,
    produced,
    stable_and_end,
)
from lib.unpacked import unpack


def options(d):
    os.makedirs(f'{d}/store', exist_ok=True)
    return ['--object-store-url', f'file://{d}/store', '--transaction-state-log-num-partitions', '1']


@contextlib.contextmanager
def running(d, data, *more):
    with Daemon(f'{d}/{data}', *options(d), *more) as node, contextlib.closing(raw.Connection(node.kafka)) as c:
        yield c
        assert node.stop() == 0


def refusal(d, data):
    done = run(
        'start',
        '--data-dir',
        f'{d}/{data}',
        '--kafka-port',
        '0',
        '--http-port',
        '0',
        '--bind-addr',
        '127.0.0.1',
        *options(d),
    )
    assert done.returncode, done
    return done.stderr


def ask(c, key, body, at=-2):
    """The error, and the whole answer."""

    def attempt():
        answer = c.request(key, 0, body)
        (error,) = struct.unpack_from('>h', answer, at)
        return error not in ASK_AGAIN and (error, answer)

    return until(attempt, 'the coordinator is not ready')


def init(c, name):
    c.request(raw.FIND_COORDINATOR, 1, raw.string(name) + b'\1')
    error, answer = ask(c, INIT_PRODUCER_ID, raw.string(name) + struct.pack('>i', 900000), 4)
    assert error == 0, error
    return struct.unpack_from('>qh', answer, 6)


def add(c, name, producer):
    return ask(
        c,
        ADD_PARTITIONS_TO_TXN,
        raw.string(name) + struct.pack('>qhi', *producer, 1) + raw.string('open') + struct.pack('>ii', 1, 0),
    )[0]


def begin(c, name):
    producer = init(c, name)
    assert add(c, name, producer) == 0
    produced(c, 'open', 0, name.encode(), (*producer, 0), name)
    return producer


def commit(c, name, producer):
    return ask(c, END_TXN, raw.string(name) + struct.pack('>qh?', *producer, True))[0]


def test_a_restore_fences_producers_once(d):
    with running(d, 'old') as c:
        assert c.create_topic('open') == 0
        producers = {'idle': init(c, 'idle'), 'done': begin(c, 'done'), 'open': begin(c, 'open')}
        for _ in range(2):  # the second answer waits for the marker
            assert commit(c, 'done', producers['done']) == 0
    for _ in range(2):  # the second start has nothing to recover
        with running(d, 'new', '--recover-from', f'file://{d}/store') as c:
            for name, producer in producers.items():  # each may have begun a transaction after the backup
                assert commit(c, name, producer) == add(c, name, producer) == INVALID_PRODUCER_EPOCH, name
            until(lambda c=c: stable_and_end(c) == (LEAP + 4, LEAP + 4), 'the transaction is not aborted')
    with running(d, 'new') as c:
        producers = {name: begin(c, name) for name in producers}
    with running(d, 'new') as c:
        assert [commit(c, name, producer) for name, producer in producers.items()] == [0, 0, 0]


def snapshot(d):
    """It lacks one record. Returns the producer of a transaction that is open in it."""
    with running(d, 'data') as c:
        assert c.create_topic('t') == c.create_topic('open') == 0 and c.produce('t', raw.batch([b'old']))[0] == 0
        producer = begin(c, 'open')
    shutil.copytree(f'{d}/data', f'{d}/snapshot')
    with running(d, 'data') as c:
        assert c.produce('t', raw.batch([b'new']))[0] == 0
    return producer


def test_a_snapshot_does_not_replace_newer_backups(d):
    snapshot(d)
    objects = sorted(glob.glob(f'{d}/store/**', recursive=True))
    for _ in range(5):  # as a service manager would
        said = refusal(d, 'snapshot')
        assert all(
            words in said for words in ('older than its backup', '--recover-from', 'accept-loss', 'chronik-recovery(7)')
        ), said
    assert sorted(glob.glob(f'{d}/store/**', recursive=True)) == objects
    for data, more in ('data', []), ('restored', ['--recover-from', f'file://{d}/store']):
        with running(d, data, *more) as c:
            assert c.read_all('t') == [b'old', b'new']


def test_the_loss_of_a_snapshot_is_accepted(d):
    producer = snapshot(d)
    pathlib.Path(f'{d}/snapshot/accept-loss').touch()
    for n in range(2):
        with running(d, 'snapshot') as c:
            assert c.produce('t', raw.batch([b'after'])) == (0, 1 + LEAP + n)
            assert commit(c, 'open', producer) == INVALID_PRODUCER_EPOCH
    assert 'goes on elsewhere' in refusal(d, 'data')


def test_a_refused_first_start_leaves_the_directory_usable(d):
    snapshot(d)
    assert 'belongs to another cluster' in refusal(d, 'empty') and not {'identity', 'wal'} & set(
        os.listdir(f'{d}/empty')
    )
    with running(d, 'empty', '--recover-from', f'file://{d}/store') as c:
        assert c.read_all('t') == [b'old', b'new']


def test_a_snapshot_from_before_the_first_store_is_refused(d):
    with Daemon(f'{d}/data') as node:
        assert raw.Connection(node.kafka).create_topic('t') == 0 and node.stop() == 0
    shutil.copytree(f'{d}/data', f'{d}/snapshot')
    with running(d, 'data') as c:
        assert c.produce('t', raw.batch([b'new']))[0] == 0

    objects = sorted(glob.glob(f'{d}/store/**', recursive=True))
    for _ in range(3):
        assert 'older than its backup' in refusal(d, 'snapshot')
    assert sorted(glob.glob(f'{d}/store/**', recursive=True)) == objects


def run_without_store(d, data):
    for _ in range(4):
        with Daemon(f'{d}/{data}') as node, contextlib.closing(raw.Connection(node.kafka)) as c:
            assert c.produce('t', raw.batch([b'unchecked']))[0] == 0 and node.stop() == 0


def test_a_snapshot_that_ran_without_its_store_replaces_no_newer_backup(d):
    snapshot(d)
    objects = sorted(glob.glob(f'{d}/store/**', recursive=True))
    run_without_store(d, 'snapshot')
    for _ in range(2):
        assert 'older than its backup' in refusal(d, 'snapshot')
    assert sorted(glob.glob(f'{d}/store/**', recursive=True)) == objects


@pytest.mark.parametrize('data', ['data', 'snapshot'])
def test_the_rightful_directory_returns_to_its_store(d, data):
    snapshot(d)
    for turn in range(2):
        run_without_store(d, data)
        if (data, turn) == ('snapshot', 0):
            pathlib.Path(f'{d}/snapshot/accept-loss').touch()
        with running(d, data) as c:
            assert c.produce('t', raw.batch([b'checked']))[0] == 0
        assert not os.path.exists(f'{d}/{data}/wal/unchecked')


def test_no_backup_is_replaced_by_a_snapshot_older_than_its_store(d):
    def write(data, value, *options):
        with Daemon(f'{d}/{data}', *options) as b:
            ctl(b.kafka, 'produce', 't', value)
            b.stop()

    pathlib.Path(d, 'store').mkdir()
    url = f'file://{d}/store'
    with Daemon(f'{d}/data') as b:
        assert raw.Connection(b.kafka).create_topic('t') == 0 and b.stop() == 0
    shutil.copytree(f'{d}/data', f'{d}/snapshot')
    write('data', 'new', '--object-store-url', url)

    for _ in range(4):
        write('snapshot', 'other')
    with pytest.raises(RuntimeError, match='older than its backup'):
        write('snapshot', 'other', '--object-store-url', url)

    with Daemon(f'{d}/restored', '--object-store-url', url, '--recover-from', url) as b:
        assert b'new' in raw.Connection(b.kafka).fetch('t', 0)[2]


def test_a_directory_that_began_without_a_store_is_not_taken_for_a_snapshot(d):
    with Daemon(f'{d}/data') as node:
        assert raw.Connection(node.kafka).create_topic('t') == 0 and node.stop() == 0
        run_without_store(d, 'data')

        node.options = options(d)
        node.start()
        assert raw.Connection(node.kafka).produce('t', raw.batch([b'backed up']))[0] == 0 and node.stop() == 0

    run_without_store(d, 'data')
    with running(d, 'data') as c:
        assert len(c.read_all('t')) == 9


def test_nor_is_one_that_got_its_store_from_0_1_4(d):
    """0.1.6 has done the steps of the test above, but for the first start with the store."""
    unpack('late-store-0.1.4.txt', d)
    run_without_store(d, 'data')
    with running(d, 'data') as c:
        assert len(c.read_all('t')) == 9
