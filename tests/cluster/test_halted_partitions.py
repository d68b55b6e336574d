"""Node 3 is started on an older copy of its data directory. The partitions whose only replica is there halt until the operator decides."""

import contextlib
import itertools
import os
import pathlib
import re
import shutil
import signal
import struct
import subprocess
import time
import types

import pytest

from lib import CHRONIKD, OPTIONS, Cluster, Failed, clean_env, raw, secured, security, until, web
from lib.embedded import Admin, chronik
from lib.kept import PARTITIONS, append, check
from lib.leaders import at_leader, create, create_on, partitions, read_all
from lib.losses import commits_anew, is_fenced, open_transaction, stable_and_end
from lib.members import KEY, command, http_port, metric, whole
from lib.mixed import Mixed
from lib.waiting import check_code, check_settled

NOT_LEADER, TOPIC_AUTHORIZATION_FAILED, POLICY_VIOLATION, STORAGE_ERROR, ALTER_REASSIGNMENTS = 6, 29, 44, 56, 45
LEAP = 1 << 30
TOPICS = ('one', 'two', 'three')  # on different shards, if there are several
OLD, LOST = [b'old'], [b'lost 1', b'lost 2']


def at_node_3(cluster):
    return contextlib.closing(raw.Connection(cluster.address_of(3)))


def write(cluster, topic, value):
    def produce(c):
        error, offset = c.produce(topic, raw.batch([value]))
        check_code(error)
        return offset

    return at_leader(cluster, topic, 0, produce)


def read(cluster, topic):
    return at_leader(cluster, topic, 0, lambda c: read_all(c, topic, 0))


def place(cluster, topic, node=3):
    until(lambda: create_on(cluster, topic, [node], 10000) in (0, 36), f'topic {topic} is not made')


def move(cluster, topic, nodes):
    body = (
        b'\0'
        + struct.pack('>ibb', 10000, 2, len(topic) + 1)
        + topic.encode()
        + struct.pack(f'>bib{len(nodes)}i', 2, 0, len(nodes) + 1, *nodes)
        + b'\0\0\0'
    )

    def moved():
        with at_node_3(cluster) as c:
            c.request(ALTER_REASSIGNMENTS, 0, body)
        leader, replicas, in_sync = partitions(cluster, 1, topic)[0]
        return leader == nodes[0] and sorted(replicas) == sorted(in_sync) == sorted(nodes)

    until(moved, f'topic {topic} does not move')


def is_marked(cluster, name):
    return os.path.exists(cluster.path(3, f'data/{name}'))


def swap(cluster, aside, back):
    cluster.kill(3)
    os.rename(cluster.path(3, 'data'), f'{cluster.folder}/{aside}')
    os.rename(f'{cluster.folder}/{back}', cluster.path(3, 'data'))


def be_heard(cluster):
    """The others go by node 3's beats. They have had one after its last record once they show a later topic as whole, and a beat has passed."""
    create(cluster, f'beat{time.monotonic_ns()}', 1, 3)
    until(lambda: all(whole(cluster, n, [1, 2, 3]) for n in (1, 2)), 'the cluster is not whole')
    time.sleep(0.3)


@contextlib.contextmanager
def outdated(folder, *options, topics=TOPICS, meanwhile=None, at_last=None, earlier=()):
    """Node 3 is down. Its directory is the older copy, and the right one is aside. earlier: the nodes that run the last release."""
    if earlier:
        cluster = Mixed(folder, *options)
        cluster.earlier = set(earlier)
    else:
        cluster = Cluster(folder, relayed=False, options=[*OPTIONS, *KEY, *options])

    try:
        cluster.start_all()
        create(cluster, 'kept', PARTITIONS, -1)
        for topic in topics:
            place(cluster, topic)
            write(cluster, topic, *OLD)
        cluster.end(3, signal.SIGTERM)
        shutil.copytree(cluster.path(3, 'data'), f'{folder}/older')
        cluster.start_all()
        append(cluster, 0, 20)
        for topic in topics:
            for value in LOST:
                write(cluster, topic, value)
        if meanwhile:
            meanwhile(cluster)
        be_heard(cluster)
        if at_last:
            at_last(cluster)
        swap(cluster, 'right', 'older')
        yield cluster
    finally:
        cluster.close()


def are_halted(cluster):
    """Nothing is tried twice: the first request after the start must be refused."""
    with at_node_3(cluster) as c:
        for topic in TOPICS:
            answer = c.request(raw.PRODUCE, 8, raw.produce_body(topic, raw.batch([b'refused'])))
            assert struct.unpack_from('>h', answer, 14 + len(topic)) == (POLICY_VIOLATION,), answer
            assert b'has lost synced data' in answer and b'right data directory' in answer, answer
            assert c.fetch(topic, len(OLD + LOST))[0] == NOT_LEADER  # this version has no storage error
            assert c.end_offset(topic)[0] == STORAGE_ERROR
    until(
        lambda: all(partitions(cluster, n, t)[0][0] == 3 for n in (1, 2, 3) for t in TOPICS),
        'clients are not sent to node 3',
    )
    until(
        lambda: all('cluster recover --accept-loss' in command(cluster, n, 'status').stdout for n in (1, 3)),
        'the status is silent',
    )


def right_directory(folder, *options):
    with outdated(folder, *options) as cluster:
        cluster.start_all()
        are_halted(cluster)
        until(lambda: metric(cluster, 3, 'chronik_partitions_halted') == len(TOPICS), 'no metric shows it')
        append(cluster, 20, 150)  # the copy's log grows longer than the right one
        for nodes in ([3], [2, 3]):  # node 1 goes on knowing how long the right log is
            cluster.kill(*nodes)
            cluster.start_all()
            are_halted(cluster)
        swap(cluster, 'older', 'right')
        cluster.start_all()
        for topic in TOPICS:
            assert write(cluster, topic, b'new') == len(OLD + LOST)
            assert read(cluster, topic) == [*OLD, *LOST, b'new']
        check(cluster, 170)
        until(lambda: not is_marked(cluster, 'older'), 'node 3 stays in doubt')
        assert not is_marked(cluster, 'halted')


def test_the_right_directory_comes_back(folder):
    right_directory(folder)


def test_the_right_directory_comes_back_to_several_shards(folder):
    right_directory(folder, '--shards', '3')


def accepted(folder, *options):
    def later_topics(cluster):
        place(cluster, 'later')
        write(cluster, 'later', b'lost')
        place(cluster, 'moved', 1)
        write(cluster, 'moved', b'lost')
        move(cluster, 'moved', [3])

    with outdated(folder, *options, meanwhile=later_topics) as cluster:
        cluster.start_all()
        are_halted(cluster)
        cluster.kill(1, 2, 3)  # only the directory knows it now
        cluster.start_all()
        are_halted(cluster)
        assert 'no partition is halted on this node' in command(cluster, 1, 'recover', '--accept-loss').stderr
        assert command(cluster, 3, 'recover', '--yes').returncode == 0
        are_halted(cluster)
        done = command(cluster, 3, 'recover', '--accept-loss')
        assert done.returncode == 0, done.stderr
        for topic in TOPICS:
            assert write(cluster, topic, b'new') == len(OLD) + LEAP
            with at_node_3(cluster) as c:
                error, _, records = c.fetch(topic, len(OLD + LOST))
            assert error == 0 and b'new' in records, (error, records)
        until(
            lambda: not is_marked(cluster, 'halted') and 'has lost' not in command(cluster, 1, 'status').stdout,
            'the halt does not end',
        )
        assert write(cluster, 'later', b'new') == LEAP
        assert 'moved' in command(cluster, 3, 'recover').stdout
        assert command(cluster, 3, 'recover', '--empty', '--yes').returncode == 0
        assert write(cluster, 'moved', b'new') >= LEAP
        be_heard(cluster)
        cluster.kill(3)
        cluster.start_all()
        for topic in TOPICS:
            write(cluster, topic, b'newer')
            assert read(cluster, topic) == [*OLD, b'new', b'newer']


def test_the_loss_is_accepted(folder):
    accepted(folder)


def test_the_loss_is_accepted_on_several_shards(folder):
    accepted(folder, '--shards', '3')


@pytest.mark.parametrize('earlier', [(1, 2), (3,), (2,)], ids=['controller', 'halted', 'follower'])
def test_the_loss_is_accepted_beside_the_last_release(folder, earlier):
    with outdated(folder, earlier=earlier) as cluster:
        cluster.start_all()
        are_halted(cluster)
        assert command(cluster, 3, 'recover', '--accept-loss').returncode == 0

        assert [write(cluster, topic, b'new') for topic in TOPICS] == [len(OLD) + LEAP] * len(TOPICS)
        be_heard(cluster)  # all nodes have applied the recovery's change of the metadata


def test_a_transaction_that_has_lost_a_record_is_not_committed(folder):
    producers = []
    with outdated(
        folder,
        '--transaction-state-log-num-partitions',
        '1',
        topics=('open',),
        meanwhile=lambda cluster: producers.append(open_transaction(cluster)),
    ) as cluster:
        cluster.start_all()
        until(lambda: command(cluster, 3, 'recover', '--accept-loss').returncode == 0, 'the loss is not accepted')
        until(
            lambda: at_leader(cluster, 'open', 0, stable_and_end) == (len(OLD) + LEAP + 1,) * 2,
            'the transaction is not aborted',
        )
        is_fenced(cluster, *producers)
        commits_anew(cluster, *producers)


def test_a_recovery_goes_on_from_the_source_of_a_move(folder):
    """Node 1 has mostly had no time to delete its replica of `moved`. It is one of the two voters of `pair`."""

    def moves(cluster):
        for topic, nodes in ('pair', [1, 3]), ('moved', [3]):
            place(cluster, topic, 1)
            write(cluster, topic, b'copied')
            move(cluster, topic, nodes)

    with outdated(folder, at_last=moves) as cluster:
        cluster.kill(1)  # as the leader of `pair` it would give node 3 a new replica
        cluster.start(1)
        until(lambda: cluster.ready(1), 'node 1 does not get ready')
        cluster.start_all()
        are_halted(cluster)
        done = command(cluster, 2, 'recover', '--empty', '--yes')
        assert done.returncode == 0 and 'pair' in done.stdout and 'moved' not in done.stdout, done
        assert read(cluster, 'pair') == [b'copied']
        assert command(cluster, 3, 'recover', '--accept-loss').returncode == 0
        assert command(cluster, 2, 'recover', '--empty', '--yes').returncode == 0
        left = [b'copied'] * ('topic moved goes on from this node' in cluster.log(1))
        assert write(cluster, 'moved', b'new') >= LEAP and read(cluster, 'moved') == [*left, b'new']
        until(
            lambda: whole(cluster, 1, [1, 2, 3]) and partitions(cluster, 1, 'moved')[0][0] == 3,
            'node 3 does not get the partitions again',
        )
        assert read(cluster, 'moved') == [*left, b'new']


def test_only_an_administrator_accepts_the_loss(folder):
    def as_user(user):
        return contextlib.closing(security.connect(cluster.address_of(3), user))

    def accept(headers):
        node = types.SimpleNamespace(addresses={'http': f'127.0.0.1:{http_port(cluster, 3)}'})
        return secured.ask(node, 'POST /admin/recover?accept-loss', headers).status

    with outdated(folder, '--shards', '3') as cluster:
        cluster.start_all()
        are_halted(cluster)
        cluster.kill(1, 2, 3)
        cluster.options = [*cluster.options, *secured.RIGHTS]
        cluster.start_all()
        with as_user('alice') as alice, as_user('bob') as bob:
            assert bob.produce('one', raw.batch([b'refused']))[0] == TOPIC_AUTHORIZATION_FAILED
            until(lambda: security.allow(alice, 'bob', 'ALL', 'topic', '*') is None, 'bob gets no ACL')
            for operation in 'DESCRIBE', 'ALTER_CONFIGS':
                security.allow(alice, 'bob', operation, 'cluster')
            assert [accept(headers) for headers in ({}, secured.basic('bob', 'wrong'), secured.basic('bob'))] == [
                401,
                401,
                403,
            ]
            assert (
                bob.produce('one', raw.batch([b'refused']))[0] == POLICY_VIOLATION
                and bob.end_offset('one')[0] == STORAGE_ERROR
            )
            security.allow(alice, 'bob', 'ALTER', 'cluster')
            assert accept(secured.basic('bob')) == 202
            until(lambda: bob.produce('one', raw.batch([b'new']))[0] == 0, 'the partition stays halted')
            assert bob.read_all('one') == [*OLD, b'new']


def test_a_host_is_told_the_cause_and_ends_the_halt(folder):
    def host(node):
        return chronik.Node(
            cluster.path(node, 'data'),
            node_id=node,
            cluster_peers=cluster.peers(node),
            bind_addr='127.0.0.1',
            shards=3,
            authorizer_class_name=security.AUTHORIZER,
        )

    def values(node, topic):
        with node.consumer(topic) as consumer:
            return [record.value for record in consumer.records(chronik.UNTIL_END)]

    def poll(node, topic):
        with node.consumer() as consumer:
            consumer.subscribe(topic, 0, 0)
            next(consumer.records(10000))

    def are_refused(node):
        calls = (
            lambda node, topic: node.produce(topic, b'refused', partition=0),
            lambda node, topic: node.produce(topic, b'refused'),
            lambda node, topic: node.offset(topic, 0),
            values,
            poll,
        )
        for topic, call in itertools.product(TOPICS, calls):
            try:
                raise Failed(f'a call for {topic} gives {call(node, topic)}')
            except chronik.Error as e:
                assert e.name == 'ESTORAGE' and 'has lost synced data' in str(e) and 'cluster status' in str(e), (
                    calls.index(call),
                    e.name,
                    e,
                )

    with outdated(folder) as cluster, host(3) as halted:
        are_refused(halted)
        cluster.end(1, signal.SIGTERM)
        with host(1) as other:
            for node in halted, other:
                until(
                    lambda node=node: (
                        [
                            n['node_id']
                            for n in Admin(node).request('GET', '/admin/status').json()['nodes']
                            if n.get('halted')
                        ]
                        == [3]
                    ),
                    'the status is silent',
                )
            are_refused(other)
            path = '/admin/recover?accept-loss'
            assert (
                Admin(halted).request('POST', path, principal='User:bob').status == 403
                and Admin(other).request('POST', path).status == 409
            )
            assert Admin(halted).request('POST', path).status == 202
            for topic in TOPICS:
                assert (
                    until(lambda topic=topic: other.produce(topic, b'new', partition=0), transient=(chronik.Error,))
                    == len(OLD) + LEAP
                )
                assert values(halted, topic) == [*OLD, b'new']


def stored(folder, accepts):
    """The store has the lost records in segments, and in node 3's backup."""

    def backups():
        return set(store.glob(f'backup/{directory}/lists/*'))

    def upload(cluster, value=LOST[-1]):
        def segments():
            return [
                path
                for path in store.rglob('*')
                if path.is_file() and not path.is_relative_to(store / 'backup') and value in path.read_bytes()
            ]

        until(
            lambda: len(segments()) >= len(TOPICS) and metric(cluster, 3, 'chronik_store_evicted_bytes_total') > 0,
            'records stay on the disk',
        )
        assert chronikd(cluster, 'backup', 'now').returncode == 0

    def chronikd(cluster, *words):
        return subprocess.run(
            [CHRONIKD, *words, '--http-port', http_port(cluster, 3), *KEY],
            capture_output=True,
            text=True,
            env=clean_env(),
            check=False,
        )

    store = pathlib.Path(folder, 'store')
    store.mkdir()
    with outdated(
        folder,
        '--object-store-url',
        f'file://{store}',
        '--object-store-local-bytes',
        '1',
        '--wal-rotation-ms',
        '1000',
        meanwhile=upload,
    ) as cluster:
        with open(cluster.path(3, 'data/identity')) as f:
            directory = re.search(r'directory.id\W+([\w-]+)', f.read())[1]
        before = backups()
        cluster.start_all()
        are_halted(cluster)
        done = chronikd(cluster, 'backup', 'now')
        assert done.returncode != 0 and 'keeps the last backup' in done.stderr, done
        cluster.end(3, signal.SIGTERM)
        assert before and backups() == before
        cluster.start_all()
        if accepts:
            assert command(cluster, 3, 'recover', '--accept-loss').returncode == 0
        else:
            swap(cluster, 'older', 'right')
            cluster.start_all()
        for topic in TOPICS:
            assert write(cluster, topic, b'the new one') == len(OLD) + (LEAP if accepts else len(LOST))
        until(lambda: not is_marked(cluster, 'halted'), 'the halt does not end')
        upload(cluster, b'the new one')
        assert backups() - before
        for topic in TOPICS:
            assert read(cluster, topic) == [*OLD, *LOST * (not accepts), b'the new one']


def test_the_store_keeps_the_records_for_the_right_directory(folder):
    stored(folder, False)


def test_the_store_does_not_bring_accepted_losses_back(folder):
    stored(folder, True)


def test_only_one_node_knows_and_it_comes_late(folder):
    with outdated(folder) as cluster:
        cluster.pause(1)
        cluster.kill(2)
        cluster.start(2)
        cluster.start(3)
        until(lambda: cluster.ready(3), 'node 3 does not get ready')
        cluster.resume(1)
        cluster.said(3, 'are halted')
        until(lambda: metric(cluster, 3, 'chronik_partitions_halted') == len(TOPICS), 'not all partitions halt')
        are_halted(cluster)


def test_clients_over_http_are_told_of_the_halt(folder):
    def tells(node, request, body):
        answer = str(
            web.ask(
                f'127.0.0.1:{http_port(cluster, node)}',
                request,
                {'X-API-Key': KEY[1], 'Content-Type': 'application/json'},
                body,
            )
        )
        check_settled(
            'chronikd cluster status' in answer or 'has halted after a loss of data' in answer, (node, request, answer)
        )
        return True

    with outdated(folder, topics=['one']) as cluster:
        cluster.start_all()
        for node, (request, body) in itertools.product(
            (1, 3),
            [
                ('GET /_topics/one/records?from=start', None),
                ('GET /_topics/one/records?from=0:0', None),
                ('POST /_sql', {'query': 'SELECT count(*) FROM one'}),
                ('GET /one/_search', None),
                ('POST /_topics/one/records', {'n': 1}),
            ],
        ):
            until(lambda node=node, request=request, body=body: tells(node, request, body))


def test_a_partition_that_has_got_more_replicas_does_not_halt(folder):
    with outdated(folder, topics=['one'], meanwhile=lambda cluster: move(cluster, 'one', [1, 2, 3])) as cluster:
        cluster.start_all()
        cluster.said(3, 'has lost synced data')
        until(lambda: not is_marked(cluster, 'halted'), 'the halt does not end')
        assert write(cluster, 'one', b'new') == len(OLD + LOST)
        assert read(cluster, 'one') == [*OLD, *LOST, b'new']


def test_groups_and_new_topics_wait_too(folder):
    def at_any_node(cluster, what):
        def attempt(node):
            with contextlib.suppress(OSError), contextlib.closing(raw.Connection(cluster.address_of(node))) as c:
                return [what(c)]
            return None

        return until(lambda: attempt(1) or attempt(2) or attempt(3), 'no node coordinates the group')[0]

    def commit(cluster):
        for group in groups:
            at_any_node(cluster, lambda c, group=group: c.commit(group, 'one', 3))

    groups = [f'group {n}' for n in range(9)]
    with outdated(folder, '--default-replication-factor', '1', meanwhile=commit) as cluster:
        cluster.start_all()
        are_halted(cluster)
        with at_node_3(cluster) as c:
            for group in groups:
                with contextlib.suppress(OSError):
                    raise Failed(f'node 3 says that {group} is at {c.committed(group, "one")}')
        assert create_on(cluster, 'new', [3], 300) != 0
        cluster.end(3, signal.SIGTERM)
        cluster.start_all()
        are_halted(cluster)
        assert command(cluster, 3, 'recover', '--accept-loss').returncode == 0
        assert write(cluster, 'new', b'first') == 0
        commit(cluster)
        assert all(at_any_node(cluster, lambda c, group=group: c.committed(group, 'one')) == 3 for group in groups)


def test_a_crash_halts_nothing(folder):
    cluster = Cluster(folder, relayed=False, options=[*OPTIONS, *KEY])
    try:
        cluster.start_all()
        place(cluster, 'one')
        for n in range(4):
            assert write(cluster, 'one', b'kept') == n
            cluster.kill(3)
            cluster.start_all()
        assert read(cluster, 'one') == [b'kept'] * 4 and 'lost synced data' not in cluster.log(3)
    finally:
        cluster.close()
