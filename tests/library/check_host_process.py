"""What a host program or its operator may do to an open node, log or store: change the working directory, move or delete the data
directory, close the standard descriptors, set a locale. The handle keeps its directory, or stops taking writes and says why."""

import contextlib
import ctypes
import locale
import multiprocessing
import os
import resource
import shutil
import socket
import subprocess
import sys

import pytest

from lib import BUILD, ROOT, Daemon, raw, until

os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
sys.path.insert(0, f'{ROOT}/bindings/python/src')
import chronik
from chronik import UNTIL_END, Node
from chronik_admin import Admin
from chronik_log import Log
from chronik_store import Store
from chronik_wal import Wal

SMALL = {'wal_rotation_size': 400_000}
SERVING = {'kafka_enable': True, 'kafka_port': 0, 'bind_addr': '127.0.0.1'}
VALUES = [bytes([n]) * 50_000 for n in range(30)]  # for several files


def error(call):
    try:
        call()
    except chronik.Error as e:
        return e
    raise AssertionError('the call has succeeded')


def stored(directory):
    with Node(directory) as node:
        return [r.value for r in node.consumer('t').records(UNTIL_END)]


def in_a_child(function, *arguments):
    child = multiprocessing.get_context('fork').Process(target=function, args=arguments)
    child.start()
    child.join()
    assert child.exitcode == 0


@contextlib.contextmanager
def started_in(d):
    """Yields a function that leaves for another directory with the same names in it. Nothing may be written there."""
    names = ['data', 'data/wal', 'data/packs', 'store']
    for name in names:
        os.makedirs(f'{d}/elsewhere/{name}')
    os.mkdir(f'{d}/store')
    before = os.getcwd()
    os.chdir(d)
    try:
        yield lambda: os.chdir(f'{d}/elsewhere')
    finally:
        os.chdir(before)
    assert not [(top, files) for top, _, files in os.walk(f'{d}/elsewhere') if files]


def test_a_node_after_chdir(d):
    with started_in(d) as leave, Node('data', object_store_url='store', **SMALL) as node:
        leave()
        for value in VALUES:
            node.produce('t', value)
        assert Admin(node).request('POST', '/admin/backup', {})[0] == 202
        until(lambda: os.path.exists(f'{d}/store/backup'))
    assert stored(f'{d}/data') == VALUES


def test_a_log_and_its_store_after_chdir(d):
    with started_in(d) as leave, Wal('data', 400_000) as wal, Store('store') as store, Log(wal, 7, store) as log:
        leave()
        for value in VALUES:
            log.append(value)
        wal.sync()
        log.archive(10)
    with Wal(f'{d}/data') as wal, Store(f'{d}/store') as store, Log(wal, 7, store) as log:
        assert [r.value for r in log.records()] == VALUES


def test_two_nodes_with_one_path(d):
    with Node(f'{d}/data', **SMALL) as first:
        os.rename(f'{d}/data', f'{d}/old')
        with Node(f'{d}/data', **SMALL) as second:
            for value in VALUES:
                first.produce('t', value)
                second.produce('t', value[1:])
    assert stored(f'{d}/old') == VALUES
    assert stored(f'{d}/data') == [value[1:] for value in VALUES]


def test_a_deleted_lock_file_lets_nobody_in(d):
    with Node(f'{d}/data'):
        os.unlink(f'{d}/data/lock')
        assert error(lambda: Node(f'{d}/data')).name == 'EBUSY'
    Node(f'{d}/data').close()


def wal_fsck(directory, flags):
    return ctypes.CDLL(os.environ['LIBCHRONIK']).chronik_wal_fsck(directory.encode(), flags, None, None, None)


def refuses_all(directories):
    for directory in directories:
        busy = error(lambda directory=directory: Wal(directory))
        assert busy.name == 'EBUSY' and wal_fsck(directory, 0) == wal_fsck(directory, 1) == busy.code, (directory, busy)


def test_a_nodes_log_is_its_own(d):
    os.symlink('data/wal', f'{d}/link')
    for log in 'data/wal', 'volume':
        directories = [f'{d}/{name}' for name in (log, 'data/wal/', 'data/wal/.', 'link', 'data/packs')]
        with Node(f'{d}/data', **SMALL) as node:
            node.produce('t', b'1')
            refuses_all(directories)
            Wal(f'{d}/data/mine', 400_000).close()
            node.produce('t', b'2')
        for directory in directories:
            e = error(lambda directory=directory: Wal(directory, 400_000))
            assert e.name == 'EINVAL' and "a node's data" in str(e), (directory, e)
        assert wal_fsck(directories[0], 0) == 0
        if log != 'volume':
            os.rename(f'{d}/data/wal', f'{d}/volume')
            os.symlink('../volume', f'{d}/data/wal')
    assert stored(f'{d}/data') == [b'1', b'2'] * 2


def test_a_node_leaves_an_open_log_alone(d):
    os.mkdir(f'{d}/new')
    Node(f'{d}/old', **SMALL).close()
    shutil.rmtree(f'{d}/old/wal')
    os.symlink('../new/wal', f'{d}/old/wal')
    with Wal(f'{d}/new/wal', 400_000):
        for name in 'new', 'old', 'new/wal':
            assert error(lambda name=name: Node(f'{d}/{name}')).name == 'EBUSY', name


def delete_in_use(directory):
    """A log may create its next file meanwhile."""
    until(lambda: shutil.rmtree(directory, ignore_errors=True) or not os.path.exists(directory))


def test_a_deleted_directory_takes_no_record(d):
    with Node(f'{d}/data') as node:
        node.produce('t', b'1')
        os.rename(f'{d}/data', f'{d}/old')
        delete_in_use(f'{d}/old')
        os.makedirs(f'{d}/data/wal')
        for _ in range(2):
            e = error(lambda: node.produce('t', b'2'))
            assert e.name == 'ESTORAGE' and f'{d}/data/wal' in str(e), e
        assert 'not everything could be synced' in str(error(node.close))
    assert os.listdir(f'{d}/data/wal') == []
    with Wal(f'{d}/log') as wal, Log(wal, 7) as log:
        log.append(b'1')
        wal.sync()
        delete_in_use(f'{d}/log')
        for e in (
            error(lambda: (log.append(b'2'), wal.sync())),
            error(lambda: log.append(b'3')),
            error(lambda: wal.create_stream(8)),
        ):
            assert e.name == 'EFENCED' and 'was deleted' in str(e), e


def fill(wal):
    for _ in range(100):
        wal.append(1, VALUES[0])
        wal.sync()


def with_limited_files(d: str) -> None:
    """Both would make files of 12 MiB and more."""
    resource.setrlimit(resource.RLIMIT_FSIZE, (4_000_000, resource.getrlimit(resource.RLIMIT_FSIZE)[1]))
    for _ in range(2):
        with Node(f'{d}/node') as node:
            for value in VALUES * 5:
                node.produce('t', value)
    with Wal(f'{d}/log') as wal:
        wal.create_stream(1)
        for value in VALUES * 5:
            wal.append(1, value)
        e = error(lambda: wal.append(1, bytes(5_000_000)))
        assert 'ulimit -f' in str(e), e
        for value in VALUES * 5:
            wal.append(1, value)


def with_a_limit_that_comes_later(d: str) -> None:
    """The first file has 16 MiB, and the next one would have 64."""
    with Wal(d) as wal:
        resource.setrlimit(resource.RLIMIT_FSIZE, (20_000_000, resource.getrlimit(resource.RLIMIT_FSIZE)[1]))
        wal.create_stream(1)
        for value in VALUES * 25:
            wal.append(1, value)
        wal.sync()


def test_files_keep_within_a_size_limit_that_comes_later(d: str) -> None:
    in_a_child(with_a_limit_that_comes_later, d)


def test_files_keep_within_the_size_limit(d: str) -> None:
    in_a_child(with_limited_files, d)


def test_a_merge_beyond_the_size_limit_is_no_damage(d: str) -> None:
    """The limit comes after the start, so the node plans larger packs than it may write."""

    def has_tried():
        """A failed merge has used up a pack's number."""
        numbers = [int(name[:16], 16) for name in os.listdir(f'{d}/packs') if name.endswith('.pack')]
        return max(numbers, default=0) > len(numbers)

    with Daemon(d, '--wal-rotation-size', '400000') as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t') == 0
        resource.prlimit(broker.process.pid, resource.RLIMIT_FSIZE, (1_000_000, resource.RLIM_INFINITY))
        written = []
        while not has_tried():
            assert len(written) < 1000, 'no merge is tried'
            written.append(VALUES[len(written) % len(VALUES)])
            assert c.produce('t', raw.batch(written[-1:]))[0] == 0

        assert c.read_all('t') == written
        assert broker.stop() == 0
        assert 'damaged' not in broker.logged() and 'packs-failing' not in broker.logged(), broker.logged()


def test_a_lack_of_descriptors_is_no_damage(d: str) -> None:
    """A start opens no pack that its catalog lists, so the first read has to."""
    with Daemon(d, '--wal-rotation-size', '400000') as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t') == 0
        for value in VALUES:
            assert c.produce('t', raw.batch([value]))[0] == 0
        until(lambda: not os.path.exists(f'{d}/wal/{1:020}.wal'), 'the first file stays')
        broker.stop()
        broker.start()
        c = raw.Connection(broker.kafka)
        until(lambda: c.end_offset('t')[0] == 0, 'no leader')
        limits = resource.prlimit(broker.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(broker.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        c.fetch('t', 0)
        resource.prlimit(broker.process.pid, resource.RLIMIT_NOFILE, limits)
        assert c.read_all('t') == VALUES
        assert broker.stop() == 0
        assert 'may be failing' not in broker.logged() and 'damaged' not in broker.logged(), broker.logged()


def without_descriptors(d):
    with Wal(f'{d}/log', 400_000) as wal:
        wal.create_stream(1)
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (3, limits[1]))
        e = error(lambda: fill(wal))
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
        assert e.name == 'EIO' and 'Too many open files' in str(e), e

        def goes_on():
            with contextlib.suppress(chronik.Error):
                return wal.append(1, VALUES[0])

        until(goes_on)


def test_only_a_full_disk_is_called_full(d):
    in_a_child(without_descriptors, d)


def with_closed_descriptors(d):
    report = os.dup(2)
    sys.stderr = os.fdopen(report, 'w')
    os.mkdir(f'{d}/store')

    def is_free(fd):
        with contextlib.suppress(FileNotFoundError):
            return os.readlink(f'/proc/self/fd/{fd}') == '/dev/null'
        return True

    def close_and(call):
        """A thread that opens a file in the instant of the close gets such a number, and moves the file at once."""
        os.closerange(0, 3)
        result = call()
        until(lambda: all(map(is_free, range(3))), 'the library keeps a standard descriptor')
        return result

    client = socket.socket()
    with (
        close_and(lambda: Store(f'{d}/store')),
        close_and(lambda: Wal(f'{d}/log')),
        close_and(lambda: Node(f'{d}/data', **SMALL, **SERVING)) as node,
    ):
        host, port = node.address().rsplit(':', 1)
        close_and(
            lambda: (
                client.connect((host, int(port))),
                client.sendall(b'\0\0\0\x0a\0\x12\0\0\0\0\0\1\0\0'),
                client.recv(4),
            )
        )
        close_and(lambda: [node.produce('t', value) for value in VALUES])


def test_the_standard_descriptors_stay_free(d):
    in_a_child(with_closed_descriptors, d)
    assert stored(f'{d}/data') == VALUES


def in_a_locale(d):
    os.environ['LOCPATH'] = d
    for category in locale.LC_NUMERIC, locale.LC_CTYPE:
        locale.setlocale(category, 'odd')
    assert locale.localeconv()['decimal_point'] == ','
    with Node(f'{d}/data', log_level='INFO') as node:
        node.create_topic('t', min_cleanable_dirty_ratio='0.25')
        assert error(lambda: node.create_topic('u', min_cleanable_dirty_ratio='0,25')).name == 'EINVALIDCONFIG'
        node.produce('t', b'{"n": 1.5}')
        assert not [(name, value) for name, value in node.stats().items() if ',' in value or 'le="0,' in name]
        status, answer = Admin(node).request(
            'POST', '/_sql', {'query': """SELECT json_extract('{"n": 1.5}', '$.n') + 1 AS n"""}
        )
        assert status == 501 or b'2.5' in answer, (status, answer)  # 501: a build without SQL


def test_the_locale_changes_nothing(d):
    """The locale has a decimal comma, and as in Turkish the small I is no i."""
    if not shutil.which('localedef'):
        pytest.skip('localedef is missing')
    letters = [(f'<U{n:04X}>', f'<U{n + 32:04X}>') for n in range(ord('A'), ord('Z') + 1) if n != ord('I')]
    with open(f'{d}/definition', 'w') as f:
        f.write(
            'LC_NUMERIC\ndecimal_point ","\nthousands_sep ""\ngrouping -1\nEND LC_NUMERIC\nLC_CTYPE\n'
            f'toupper {";".join(f"({small},{capital})" for capital, small in letters)}\n'
            f'tolower {";".join(f"({capital},{small})" for capital, small in letters)}\nEND LC_CTYPE\n'
        )
    subprocess.run(['localedef', '-c', '-i', f'{d}/definition', f'{d}/odd'], capture_output=True, check=False)
    if not os.path.exists(f'{d}/odd/LC_CTYPE'):
        pytest.skip('localedef has no character maps')
    in_a_child(in_a_locale, d)
