#!/usr/bin/env python3
"""Nodes whose object store is not the one with the cluster's records, or that have none.

tests/storage/test_other_store.py make DIR   fills a cluster and its store; tests/unit/dump_directory DIR writes store-directory.txt"""

import base64
import contextlib
import glob
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import urllib.error
import urllib.request

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), '..'))
from lib import CHRONIKD, NODES, Cluster, Daemon, clean_env, main, messages, raw, until
from lib.embedded import chronik
from lib.leaders import TOPIC_EXISTS, at_leader, create_on, partitions, read_all
from lib.members import KEY, change, http_port, metric, status, whole
from lib.unpacked import unpack
from lib.waiting import check_code

SMALL = [
    '--wal-rotation-size',
    '150000',
    '--wal-rotation-ms',
    '1000',
    '--object-store-local-bytes',
    '1',
    '--offsets-topic-num-partitions',
    '1',
    *KEY,
]
VALUES = [b'record %d' % n for n in range(5)]


class Stores(Cluster):
    """`stores` has the name of each node's store, or None."""

    def __init__(self, folder, *names):
        super().__init__(folder, relayed=False, options=SMALL)
        self.stores = dict(zip(NODES, names))

    def command(self, node, *more):
        argv, env = super().command(node, *more)
        return [*argv, *store(self.folder, self.stores[node])], env

    def restart(self, node, name):
        self.end(node, signal.SIGTERM)
        self.stores[node] = name
        self.start_all()

    def fill(self, topic, nodes):
        until(lambda: create_on(self, topic, nodes, 30000) in (0, TOPIC_EXISTS), f'{topic} is not made')
        for n in range(len(VALUES)):
            at_leader(self, topic, 0, lambda c, n=n: append(c, topic, n))

    def has_evicted(self, node):
        return metric(self, node, 'chronik_store_evicted_bytes_total') > 0

    def lacks(self, node):
        def shown():
            return all(status(self, n)['nodes'][node - 1]['state'] == 'storeless' for n in NODES)

        until(shown, f'the status does not show that node {node} lacks the store')
        assert metric(self, node, 'chronik_store_lacking') == 1 and 'without the object store' in caught_up(
            http_port(self, node)
        )

    def is_led_by(self, topic, *nodes):
        until(lambda: partitions(self, 2, topic)[0][0] in nodes, f'none of {nodes} leads {topic}')
        assert at_leader(self, topic, 0, lambda c: read_all(c, topic, 0)) == VALUES


def store(folder, name):
    if name:
        os.makedirs(f'{folder}/{name}', exist_ok=True)
    return ['--object-store-url', f'file://{folder}/{name}'] if name else []


def segments(folder, name):
    return glob.glob(f'{folder}/{name}/segments/**/*.segment', recursive=True)


def append(c, topic, n):
    check_code(c.produce(topic, raw.batch([VALUES[n]], producer=(7, 0, n)))[0])


def earliest_local(address, topic):
    with contextlib.closing(raw.Connection(address)) as c:
        answer = messages.call(
            c,
            'ListOffsets',
            8,
            ReplicaId=-1,
            Topics=[{'Name': topic, 'Partitions': [{'CurrentLeaderEpoch': -1, 'Timestamp': -4}]}],
        )
    return answer['Topics'][0]['Partitions'][0]['Offset']


def push_out(address):
    """Returns when only the store has the records of `t`. Newer records take their place in the write-ahead log."""
    with contextlib.closing(raw.Connection(address)) as c:
        for topic in 't', 'filler', 'filler':
            for _ in range(5 * (topic == 'filler')):
                until(lambda: c.produce('filler', raw.batch([b'x' * 100000]))[0] == 0, 'a record is refused')
            until(
                lambda topic=topic: earliest_local(address, topic) == c.end_offset(topic)[1],
                'the records do not leave the disk',
            )


def caught_up(port):
    try:
        return urllib.request.urlopen(f'http://127.0.0.1:{port}/ready/caught-up').read().decode()
    except urllib.error.HTTPError as e:
        return e.read().decode()


def test_a_new_node_with_another_store_leads_nothing(d):
    with contextlib.closing(Stores(d, 'right', 'right', 'right')) as c:
        c.start_all()
        c.fill('t', [1, 2, 3])
        until(lambda: all(map(c.has_evicted, NODES)), 'the records do not leave the disks')
        c.kill(1)
        shutil.rmtree(c.path(1, 'data'))
        c.stores[1] = 'wrong'
        c.start(1)
        change(c, 2, 'replace-node', '1')
        until(lambda: c.ready(1) and whole(c, 2, [*NODES]), 'node 1 does not get its replicas')
        c.lacks(1)
        c.said(1, "it is not the store with this cluster's records")
        c.fill('new', [1, 2, 3])
        for topic in 'new', 't':
            c.is_led_by(topic, 2, 3)
        until(lambda: any('/new/' in path for path in segments(d, 'right')), 'uploads do not go on')
        assert os.listdir(f'{d}/wrong') == []

        os.symlink(f'{d}/right/segments', f'{d}/wrong/segments')  # as if the right directory were mounted there now
        shutil.copytree(f'{d}/right/id', f'{d}/wrong/id', dirs_exist_ok=True)
        until(lambda: '"ready"' in caught_up(http_port(c, 1)), 'node 1 does not notice that it has the store')
        c.is_led_by('t', 1)


def test_a_running_node_notices_that_its_store_is_not_mounted(d):
    with contextlib.closing(Stores(d, 'mounted', 'right', 'right')) as c:
        os.mkdir(f'{d}/right')
        os.symlink('right', f'{d}/mounted')
        c.options = [*SMALL, '--object-store-backup-ms', '500']
        c.start_all()
        c.fill('t', [1, 2, 3])
        until(lambda: c.has_evicted(1), 'the records do not leave the disk')
        os.mkdir(f'{d}/empty')
        os.symlink('empty', f'{d}/unmounted')
        os.rename(f'{d}/unmounted', f'{d}/mounted')
        c.lacks(1)
        c.is_led_by('t', 2, 3)


def test_a_store_that_only_a_follower_has_is_reported(d):
    def is_listed():
        return any('the same object.store.url' in str(status(c, n)['problems']) for n in NODES)

    with contextlib.closing(Stores(d, None, None, None)) as c:
        c.start_all()
        follower = until(lambda: max(status(c, 1)['leader_id'], 0), 'no node leads') % 3 + 1
        c.restart(follower, 'right')
        until(is_listed)

        c.restart(follower, None)
        until(lambda: not is_listed())


def test_a_store_is_switched_on_node_by_node_and_then_needed(d):
    with contextlib.closing(Stores(d, 'right', None, None)) as c:
        c.start_all()
        c.fill('t', [1, 2, 3])
        until(
            lambda: any('give all of them the same object.store.url' in c.log(n) for n in NODES),
            'no log says why nothing is uploaded',
        )
        assert segments(d, 'right') == [] and all('"ready"' in caught_up(http_port(c, n)) for n in NODES)
        c.restart(2, 'right')
        c.restart(3, 'mistyped')
        until(lambda: c.has_evicted(1), 'the records do not go to the store of the majority')
        c.lacks(3)
        c.restart(3, 'right')

        c.restart(1, None)
        c.lacks(1)
        c.is_led_by('t', 2, 3)
        assert segments(d, 'mistyped') == []


def retention_ms(address, topic):
    with contextlib.closing(raw.Connection(address)) as c:
        answer = messages.call(
            c,
            'DescribeConfigs',
            2,
            Resources=[{'ResourceType': 2, 'ResourceName': topic, 'ConfigurationKeys': ['retention.ms']}],
        )
    return [config['Value'] for config in answer['Results'][0]['Configs']]


def has_recorded_store(folder, name, data):
    """True once the node's log has the id of the store."""
    ids = [
        base64.urlsafe_b64decode(os.path.basename(path) + '==') for path in glob.glob(f'{folder}/{name}/id/' + '?' * 22)
    ]
    with contextlib.suppress(FileNotFoundError):
        return any(id_ in path.read_bytes() for path in pathlib.Path(data, 'wal').iterdir() for id_ in ids)


def test_a_cluster_knows_its_store_before_the_first_segment(d):
    with contextlib.closing(Stores(d, 'right', None, None)) as c:
        c.options = ['--wal-rotation-size', '2MB', '--offsets-topic-num-partitions', '1', *KEY]
        c.start_all()
        c.fill('t', [2, 1, 3])  # older than the record of the store
        c.restart(2, 'right')
        c.restart(3, 'right')
        until(lambda: has_recorded_store(d, 'right', c.path(2, 'data')), 'the store is not recorded')
        c.fill('new', [2, 1, 3])
        c.restart(2, None)
        c.said(2, 'so it makes no backups')
        assert retention_ms(c.address_of(2), 't') == retention_ms(c.address_of(2), 'new') == [b'-1']
        c.end(2, signal.SIGTERM)
        c.stores[2] = 'wrong'
        c.start(2)
        c.said(
            2, 'it lacks id/'
        )  # it refuses to start, unless it learns only from the others that the record is committed
        assert segments(d, 'right') == []


def test_a_node_that_has_missed_the_record_writes_nothing_to_another_store(d):
    with contextlib.closing(Stores(d, None, None, None)) as c:
        c.options = ['--wal-rotation-size', '2MB', '--object-store-backup-ms', '100', *KEY]
        c.start_all()
        c.kill(*NODES)
        c.stores = {1: 'right', 2: 'right', 3: 'wrong'}
        for n in 1, 2:
            c.start(n)
        until(
            lambda: all(has_recorded_store(d, 'right', c.path(n, 'data')) for n in (1, 2)), 'the store is not recorded'
        )
        c.kill(1, 2)
        c.start(3)
        c.said(3, 'not ready yet')
        c.start_all()
        c.said(3, 'it lacks id/')
        assert os.listdir(f'{d}/wrong') == []


def test_a_single_node_knows_its_store_before_the_first_segment(d):
    options = f'{d}/data', '--wal-rotation-size', '2MB', '--object-store-backup-ms', '0'
    with Daemon(*options) as broker:
        assert raw.Connection(broker.kafka).create_topic('t') == 0 and retention_ms(broker.kafka, 't') == [b'604800000']
    with Daemon(*options, *store(d, 'right')):
        until(lambda: has_recorded_store(d, 'right', f'{d}/data'), 'the store is not recorded')
    with Daemon(*options) as broker:
        assert retention_ms(broker.kafka, 't') == [b'-1']
    assert 'it lacks id/' in refusal(d, 'wrong') and os.listdir(f'{d}/wrong') == []


def break_store(folder, name):
    """A file stands in the place of the id's folder, so the store cannot get an id."""
    os.mkdir(f'{folder}/{name}')
    pathlib.Path(folder, name, 'id').touch()


def test_a_single_node_records_tiering_without_its_stores_id(d):
    break_store(d, 'broken')
    with Daemon(f'{d}/other', *store(d, 'taken')), Daemon(f'{d}/data') as broker:
        assert raw.Connection(broker.kafka).create_topic('t') == 0

    assert 'cannot be used' in refusal(d, 'taken')
    with Daemon(f'{d}/data') as broker:
        assert retention_ms(broker.kafka, 't') == [b'604800000']

    chronik.Node(f'{d}/data', object_store_url=f'file://{d}/broken').close()
    with Daemon(f'{d}/data') as broker:
        assert retention_ms(broker.kafka, 't') == [b'-1'] and broker.says('Records still expire only where')

    with Daemon(f'{d}/data', *store(d, 'right')):
        until(lambda: has_recorded_store(d, 'right', f'{d}/data'), 'the store is not recorded')


def test_a_cluster_records_tiering_without_its_stores_id(d):
    def is_recorded():
        return all('log.retention.hours\t-1' in pathlib.Path(c.path(n, 'data'), 'in-force').read_text() for n in NODES)

    break_store(d, 'broken')
    with contextlib.closing(Stores(d, 'broken', 'broken', None)) as c:
        c.options = ['--wal-rotation-size', '2MB', *KEY]  # No segment gets due.
        c.start_all()
        c.fill('t', [3, 1, 2])
        c.restart(3, 'broken')
        until(is_recorded, 'tiering is not recorded')

        c.kill(*NODES)
        c.stores = dict.fromkeys(NODES)
        c.start_all()
        for n in NODES:
            c.said(n, 'Records still expire only where')
            assert retention_ms(c.address_of(n), 't') == [b'-1']


def make(d):
    with contextlib.closing(Stores(d, 'right', 'right', 'right')) as c:
        c.options = [*SMALL, '--object-store-backup-ms', '0']
        c.start_all()
        c.fill('t', [1, 2, 3])
        until(lambda: all(map(c.has_evicted, NODES)), 'the records do not leave the disks')
        c.kill(*NODES)
    for n in NODES:
        for what in 'ready', 'log':
            os.unlink(c.path(n, what))


def test_stored_directories_know_their_store(d):
    """store-directory.txt has level 8: the third form of `identity`, and the record of the store's id."""
    unpack('store-directory.txt', d)
    with contextlib.closing(Stores(d, 'wrong', 'right', 'right')) as c:
        os.mkdir(f'{d}/wrong')
        shutil.copy(f'{d}/right/chronik.json', f'{d}/wrong')
        c.start(1)
        assert c.processes.pop(1).wait(60) == 1 and 'it lacks id/' in c.log(1), c.log(1)
        c.stores[1] = 'right'
        c.start_all()
        c.is_led_by('t', *NODES)
        c.fill('new', [1, 2, 3])


def refusal(d, name):
    done = subprocess.run(
        [
            CHRONIKD,
            'start',
            '--data-dir',
            f'{d}/data',
            '--bind',
            '127.0.0.1',
            '--kafka-port',
            '0',
            '--http-port',
            '0',
            *store(d, name),
        ],
        capture_output=True,
        text=True,
        env=clean_env(),
        timeout=60,
        check=False,
    )
    assert done.returncode == 1, done
    return done.stderr


def test_a_single_node_knows_its_store(d):
    def single(name):
        return Daemon(f'{d}/data', *SMALL, *store(d, name))

    def port(broker):
        return broker.addresses['http'].split(':')[1]

    with single('right') as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t') == c.create_topic('filler') == 0
        for n in range(len(VALUES)):
            append(c, 't', n)
        push_out(broker.kafka)
    ids = os.listdir(f'{d}/right/id')
    os.mkdir(f'{d}/earlier')  # an earlier release has claimed it
    shutil.copy(f'{d}/right/chronik.json', f'{d}/earlier')
    for name in 'earlier', 'empty':
        assert f'it lacks id/{ids[0]}' in refusal(d, name)
    assert os.listdir(f'{d}/empty') == []

    with single(None) as broker:
        until(lambda: 'without the object store' in caught_up(port(broker)), 'a node without its store is caught up')
        assert 'has been started without one' in broker.logged()

    shutil.copytree(f'{d}/right', f'{d}/copy')
    shutil.copytree(f'{d}/right', f'{d}/copy-without-id', ignore=shutil.ignore_patterns('id'))
    for name in 'copy', 'copy-without-id':
        with single(name) as broker:
            assert raw.Connection(broker.kafka).read_all('t') == VALUES and os.listdir(f'{d}/{name}/id') == ids
            assert 'outdated copy' not in broker.logged(), broker.logged()

    shutil.copytree(f'{d}/copy-without-id', f'{d}/outdated')
    for path in glob.glob(f'{d}/outdated/segments/t/**/*.segment', recursive=True):
        os.remove(path)
    with single('outdated') as broker:
        assert broker.says('outdated copy') and 'such as segments/t/' in broker.logged(), broker.logged()

    os.mkdir(f'{d}/empty/id')  # the manual's steps for a store that is lost
    open(f'{d}/empty/id/{ids[0]}', 'w').close()
    shutil.copy(f'{d}/right/chronik.json', f'{d}/empty')
    with single('empty') as broker:
        assert '"ready"' in caught_up(port(broker))


if __name__ == '__main__':
    sys.exit(make(sys.argv[2]) if sys.argv[1:2] == ['make'] else main(globals()))
