"""Transactions in the process, through the Python binding: kills, timeouts, rebalances, the position's group, a consumer's settings."""

import asyncio
import concurrent.futures
import contextlib
import itertools
import os
import random
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, '../../bindings/python/src'))
from lib import BUILD, PATIENCE_S, SEED, clean_env, messages, raw, until

os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
from chronik import END, START, UNTIL_END, Error, Node, Record
from chronik_producer import DELETE_POSITION, NO_POSITION, ConflictError, Producer, produce_at

GROUP_AUTHORIZATION_FAILED = 30
PATIENCE_MS = int(PATIENCE_S * 1000)


def opened(d, **options):
    return Node(
        f'{d}/data',
        kafka_enable=True,
        kafka_port=0,
        bind_addr='127.0.0.1',
        group_initial_rebalance_delay_ms=0,
        offsets_topic_num_partitions=2,
        transaction_state_log_num_partitions=2,
        shards=3,
        **options,
    )


def values(node, topic, **settings):
    with node.consumer(topic, **settings) as consumer:
        return [r.value for r in consumer.records(UNTIL_END)]


def error_of(function, *arguments, **more):
    try:
        function(*arguments, **more)
    except Error as e:
        return e.name
    return None


def with_disk_faults(d, **variables):
    subprocess.run(
        ['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', f'{d}/faults.so', f'{HERE}/../lib/disk_faults.c'], check=True
    )
    return clean_env(LD_PRELOAD=f'{d}/faults.so', DISK_FAULTS=f'{d}/disk', **variables)


def test_outbox_after_50_kills(d):
    """A kill takes all that was not synced. Every fifth comes during the start."""
    rng, lines, acknowledged = random.Random(SEED), [b'%09d' % i for i in range(500_000)], 0
    with open(f'{d}/outbox', 'wb') as f:
        f.write(b'\n'.join(lines))
    argv = [
        f'{BUILD}/examples/outbox',
        f'{d}/data',
        f'{d}/outbox',
        'out',
        'num.partitions',
        '3',
        'debug.lossy.disk',
        'true',
    ]
    for kill in range(50):
        with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True, env=clean_env()) as p:
            said = p.stdout.readline() if kill % 5 else ''
            time.sleep(rng.random() / 30)
            p.kill()
            positions = [int(word) for word in (said + p.stdout.read()).split()[1::2]]
        assert p.returncode == -9, f'it ended by itself, with {p.returncode}'
        assert all(position > acknowledged for position in positions), f'LOST the position {acknowledged}'
        acknowledged = max([acknowledged, *positions])
    count = acknowledged // 10 + 55
    os.truncate(f'{d}/outbox', count * 10 + 3)  # the last line is unfinished
    subprocess.run(argv, stdout=subprocess.DEVNULL, env=clean_env(), check=True, timeout=PATIENCE_S)
    with Node(f'{d}/data') as node:
        assert sorted(values(node, 'out')) == lines[:count], 'LOST or DOUBLED lines'
        assert len(values(node, 'out', isolation_level='read_uncommitted')) > count, (
            'no kill has hit an open transaction'
        )


def test_outbox_on_a_full_disk(d):
    lines = [b'%0999d' % i for i in range(2000)]
    with open(f'{d}/outbox', 'wb') as f:
        f.write(b'\n'.join([*lines, b'']))
    argv = [f'{BUILD}/examples/outbox', f'{d}/data', f'{d}/outbox', 'out']
    with subprocess.Popen(argv, stdout=subprocess.PIPE, env=with_disk_faults(d)) as p:
        try:
            p.stdout.readline()
            open(f'{d}/disk.full', 'w').close()
            time.sleep(1)
            os.unlink(f'{d}/disk.full')
            assert p.wait(PATIENCE_S) == 0
        finally:
            p.kill()
    with Node(f'{d}/data') as node:
        assert values(node, 'out') == lines, 'LOST or DOUBLED lines'


def test_a_stop_ends_a_commit_on_a_full_disk(d):
    """The position waits until its partition is added to the transaction, which cannot be written."""
    code = """import asyncio, chronik, chronik_producer
async def work():
    try:
        with chronik.Node('data', shutdown_timeout_ms=100) as node:
            p = chronik_producer.Producer(node, 'id')
            p.start()
            open('disk.full', 'w').close()
            commit = asyncio.ensure_future(p.commit_async(1))
            await asyncio.sleep(0.1)
    except chronik.Error as error:
        assert 'not everything could be synced' in str(error)
        await commit
asyncio.run(work())"""
    env = with_disk_faults(d, PYTHONPATH=f'{HERE}/../../bindings/python/src', LIBCHRONIK=os.environ['LIBCHRONIK'])
    said = subprocess.run(
        [sys.executable, '-Bc', code], cwd=d, env=env, capture_output=True, text=True, timeout=PATIENCE_S, check=False
    ).stderr
    assert said.endswith('chronik.Error: shutting down\n'), said


def program(d, code):
    """Starts the code with the Python package. Its `node` logs warnings to the same pipe as it prints to."""
    env = clean_env(PYTHONPATH=f'{HERE}/../../bindings/python/src', LIBCHRONIK=os.environ['LIBCHRONIK'])
    head = """import itertools, os, time
from chronik import *
from chronik.sql import sql
node = Node('data', shards=3, group_initial_rebalance_delay_ms=0)
"""
    return subprocess.Popen(
        [sys.executable, '-Buc', head + code],
        cwd=d,
        env=env,
        text=True,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )


def test_a_start_ends_what_a_kill_has_left(d):
    """The first kill hits an open transaction, and the others any moment of a commit."""
    rng, wanted = random.Random(SEED), []
    for kill in range(12):
        with program(
            d,
            f"""p = Producer(node, 'id{kill}', transaction_timeout_ms=900000)
p.start()
for i in itertools.count():
    with p.transaction(position=i):
        p.send('t', b'x')
        print('sent')
        {'pass' if kill else 'input()'}""",
        ) as p:
            for _ in iter(p.stdout.readline, 'sent\n'):
                assert p.poll() is None
            time.sleep(rng.random() / 50)
            p.kill()
        with Node(f'{d}/data', shards=3) as node:
            first = values(node, 't')
            node.produce('t', b'plain')
            second = values(node, 't')
            with Producer(node, f'id{kill}') as successor:
                position = successor.start()
            wanted += [b'x'] * (0 if position == NO_POSITION else position + 1) + [b'plain']
            assert (first, second) == (wanted[:-1], wanted), f'after kill {kill}'


def test_the_log_says_why_readers_get_nothing(d):
    unseen = [
        "a consumer has made the topic 'typo'",
        "a worker has made the topic 'jobs'",
        "hides the newest records of 't'",
        "the group 'g' waits for its member idle-",
        "the open transaction of 'slow' hides",
    ]
    with program(
        d,
        f"""list(node.consumer('typo').records(UNTIL_END))
list(Worker(node, 'w', 'jobs').jobs(UNTIL_END))
p = Producer(node, 'slow', transaction_timeout_ms=900000)
p.start()
node.produce('t', b'plain')
assert not sql(node, 'SELECT count(*) FROM t').warnings
p.send('t', b'open')
print(*sql(node, 'SELECT count(*) FROM t').warnings)
idle = node.consumer('t', group='g', client_id='idle')
list(idle.records(UNTIL_END))
list(node.consumer('t', group='g').records({PATIENCE_MS} + 10000))""",
    ) as p:
        said = ''
        while unseen and (line := p.stdout.readline()):
            said += line
            unseen = [words for words in unseen if words not in line]
        p.kill()
    assert not unseen, (unseen, said)


def test_binding(d):
    async def work(p):
        assert await p.start_async() == 3
        await p.send_async('t', b'aborted')
        await p.abort_async()
        await asyncio.gather(*(p.send_async('keyed', r) for r in keyed), p.commit_async(4))

    keyed = [Record(b'v', b'%d' % i, [('h', b'%d' % i)], int(time.time() * 1000) - i) for i in range(200)]
    with opened(d, num_partitions=4) as node:
        node.create_topic('t', 1, compression_type='zstd')
        assert produce_at(node, 't', 0, 0, b'a', b'b') == 2
        try:
            raise AssertionError(produce_at(node, 't', 0, 0, b'a', b'b'))
        except ConflictError as e:
            assert (e.name, e.end) == ('ECONFLICT', 2)
        p = Producer(node, 'id')
        assert p.start() == NO_POSITION
        with p.transaction(3):
            assert p.send('t', b'c') == 2
        with contextlib.suppress(KeyError), p.transaction(9):
            p.send('t', b'aborted')
            raise KeyError
        asyncio.run(work(p))
        node.produce('plain', *keyed)
        placed = [
            sorted(r._replace(topic='') for r in node.consumer(topic).records(UNTIL_END))
            for topic in ('keyed', 'plain')
        ]
        assert placed[0] == placed[1] and p.start() == 4
        p.send('t', b'aborted by close')
    assert error_of(p.commit) == 'ESHUTDOWN'
    with opened(d) as node:
        node.produce('t', b'd')
        assert values(node, 't') == [b'a', b'b', b'c', b'd']


def test_a_transaction_times_out(d):
    with opened(d) as node, Producer(node, 'id', transaction_timeout_ms=2000) as p:
        p.start()
        for turn, position in enumerate((NO_POSITION, 1)):
            p.send('t', b'late')
            until(lambda: node.offset('t', 0) == 2 * turn + 2, 'the transaction is not aborted')
            assert error_of(p.commit, position) == 'ETXNABORTABLE'
            p.abort()
        with p.transaction():
            p.send('t', b'in time')
        assert values(node, 't') == [b'in time'] and p.start() == NO_POSITION


def test_clients_cannot_change_a_position(d):
    with opened(d) as node, Producer(node, 'id') as p, contextlib.closing(raw.Connection(node.address())) as c:
        p.start()
        p.commit(7)
        topics = [{'Name': '__consumer_offsets', 'Partitions': [{'PartitionIndex': 0}]}]
        for group in '__producer.id', '__view.id':
            codes = [
                messages.call(c, 'OffsetCommit', 7, GroupId=group, Topics=topics)['Topics'][0]['Partitions'][0],
                messages.call(c, 'TxnOffsetCommit', 2, GroupId=group, TransactionalId='id', Topics=topics)['Topics'][0][
                    'Partitions'
                ][0],
                messages.call(c, 'OffsetDelete', 0, GroupId=group, Topics=topics),
                messages.call(c, 'DeleteGroups', 1, GroupsNames=[group])['Results'][0],
                messages.call(
                    c,
                    'JoinGroup',
                    3,
                    GroupId=group,
                    SessionTimeoutMs=10000,
                    ProtocolType='consumer',
                    Protocols=[{'Name': 'range', 'Metadata': b''}],
                ),
            ]
            assert {code['ErrorCode'] for code in codes} == {GROUP_AUTHORIZATION_FAILED}, codes
            assert error_of(node.consumer, group=group) == 'EINVALIDGROUP'
        assert p.start() == 7 and node.group('__producer.id')[0].offset == 7 and node.groups() == {}


def test_a_position_outlives_its_id_and_other_offsets(d):
    with opened(d, offsets_retention_check_interval_ms=20) as node, Producer(node, 'id') as p:
        p.start()
        p.commit(7)
        stored = values(node, '__consumer_offsets')[-1]
        assert stored[:2] == b'\0\1' and stored[-8:] == (2**63 - 1).to_bytes(8, 'big'), (
            'the record has a time of expiry'
        )
        node.delete_topic('__transaction_state')  # as if the id had expired
        Producer(node, 'makes the topic').start()
        assert (error_of(p.commit, 8), error_of(p.abort)) == ('ETXNABORTABLE', 'EPRODUCERMAPPING')
        assert p.start() == 7
        p.commit(DELETE_POSITION)
        until(
            lambda: error_of(node.group, '__producer.id') == 'EGROUPNOTFOUND', 'the group of a deleted position stays'
        )


def test_a_rebalance_fails_the_transaction(d):
    with opened(d) as node, node.consumer('in', group='g') as c, Producer(node, 'id', c) as p:
        node.produce('in', b'a')
        p.start()
        p.send('out', next(c.records(PATIENCE_MS)))
        c.subscribe('other')  # it joins again, and reads the record again
        p.send('out', next(c.records(PATIENCE_MS)))
        assert error_of(p.commit) == 'ETXNABORTABLE'
        p.abort()
        with p.transaction():
            p.send('out', next(c.records(PATIENCE_MS)))
        assert values(node, 'out') == [b'a'] and node.group('g')[0].offset == 1


def test_an_expelled_member_commits_nothing(d):
    with (
        opened(d) as node,
        node.consumer('in', group='g', max_poll_interval_ms=1000) as c,
        Producer(node, 'id', c) as p,
    ):
        node.produce('in', b'a')
        p.start()
        p.send('out', next(c.records(PATIENCE_MS)))
        until(lambda: node.groups()['g'] == 'Empty', 'the member stays')
        assert error_of(p.commit) == 'ETXNABORTABLE'


def test_a_consumer_waits_for_undecided_offsets(d):
    with (
        opened(d) as node,
        contextlib.closing(raw.Connection(node.address())) as c,
        node.consumer(group='g') as consumer,
    ):
        node.produce('t', b'a', b'b')
        Producer(node, 'makes the topics').start()
        given = messages.call(c, 'InitProducerId', 1, TransactionalId='id', TransactionTimeoutMs=600000)
        txn = {'TransactionalId': 'id', 'ProducerId': given['ProducerId'], 'ProducerEpoch': given['ProducerEpoch']}
        assert messages.call(c, 'AddOffsetsToTxn', 1, GroupId='g', **txn)['ErrorCode'] == 0
        messages.call(
            c,
            'TxnOffsetCommit',
            2,
            GroupId='g',
            Topics=[{'Name': 't', 'Partitions': [{'PartitionIndex': 0, 'CommittedOffset': 1}]}],
            **txn,
        )
        consumer.subscribe('t', 0)
        assert list(consumer.records(300)) == []
        assert messages.call(c, 'EndTxn', 1, Committed=True, **txn)['ErrorCode'] == 0
        assert [r.value for r in consumer.records(UNTIL_END)] == [b'b']


def take(consumer, count):
    return [r.value for r in itertools.islice(consumer.records(PATIENCE_MS), count)]


def test_no_commit_holds_for_the_next_topic_of_that_name(d):
    new = [b'new %d' % i for i in range(5)]
    with opened(d) as node:
        for topic in 'plain', 'txn':
            with node.consumer(topic, group=topic) as c, Producer(node, topic, c) as p:
                p.start()
                node.produce(topic, b'a', b'b', b'c')
                assert len(take(c, 3)) == 3
                node.delete_topic(topic)
                node.produce(topic, *new)
                until(lambda commit=p.commit if topic == 'txn' else c.commit: commit() is None, transient=(Error,))
            assert values(node, topic, group=topic) == new, 'LOST records'


def test_a_waiting_member_follows_its_topic(d):
    with opened(d) as node, node.consumer('t', group='g') as c, concurrent.futures.ThreadPoolExecutor() as pool:
        assert not list(c.records(UNTIL_END))
        waiting = pool.submit(take, c, 1)
        time.sleep(0.1)
        node.delete_topic('t')
        node.produce('t', b'new')
        assert waiting.result() == [b'new']


def test_later_partitions_are_read_from_their_start(d):
    with opened(d) as node:
        for topic, group, offset in ('alone', None, END), ('shared', 'g', END), ('number', None, 1):
            node.produce(topic, b'old')
            with node.consumer(topic, group=group, offset=offset) as c:
                assert not list(c.records(UNTIL_END))
                node.alter_topic(topic, 2)
                node.produce(topic, b'a', b'b', partition=1)
                assert take(c, 2) == [b'a', b'b']
                node.delete_topic(topic)
                node.produce(topic, b'c', b'd')
                assert take(c, 2) == [b'c', b'd']
        with node.consumer() as c:
            c.subscribe('later', 0, END)
            assert error_of(take, c, 1) == 'EUNKNOWNTOPIC'
            node.produce('later', b'a')
            assert take(c, 1) == [b'a']


def test_a_rebalance_does_not_move_to_the_end_again(d):
    with opened(d) as node, node.consumer('t', group='g', offset=END) as c:
        node.produce('t', b'old')
        for value in b'a', b'b':
            assert not list(c.records(UNTIL_END))
            node.produce('t', value)
            c.subscribe(value.decode())  # it joins again
            assert take(c, 1) == [value]


def test_nothing_commits_a_part_of_a_transaction(d):
    def nested():
        with p.transaction():
            p.send('out', b'half')
            with p.transaction():
                pass

    def commit_first():
        with p.transaction():
            c.commit()

    with opened(d) as node, node.consumer('in', group='g') as c, Producer(node, 'id', c) as p:
        node.produce('in', b'a')
        p.start()
        for misuse in nested, commit_first:
            assert take(c, 1) == [b'a'] and error_of(misuse) == 'ETXNSTATE'
        p.send('out', *take(c, 1))
        assert error_of(c.commit) == 'ETXNSTATE'
        p.abort()
        assert take(c, 1) == [b'a'] and values(node, 'out') == []
        c.commit()
        assert node.group('g')[0].offset == 1


def test_each_loop_finds_the_end_anew(d):
    with opened(d) as node, node.consumer('t', max_poll_records=1) as c:
        node.produce('t', b'a', b'b')
        assert next(c.records(UNTIL_END)).value == b'a'
        node.produce('t', b'c')
        assert [(r.value, node.produce('t', b'too late'))[0] for r in c.records(UNTIL_END)] == [b'b', b'c']


def test_settings_of_consumers(d):
    with opened(d) as node, contextlib.closing(raw.Connection(node.address())) as c:
        node.produce('t', b'deleted', b'a')
        messages.call(
            c,
            'DeleteRecords',
            1,
            Topics=[{'Name': 't', 'Partitions': [{'PartitionIndex': 0, 'Offset': 1}]}],
            TimeoutMs=PATIENCE_MS,
        )
        for offset in START, END, 0, 9:
            assert (
                next(node.consumer('t', offset=offset, auto_offset_reset='earliest').records(PATIENCE_MS)).value == b'a'
            )
            assert values(node, 't', offset=offset, auto_offset_reset='latest') == []
        assert error_of(values, node, 't', offset=0, auto_offset_reset='none') == 'EOFFSETRANGE'
        for wrong in {'auto_offset_reset': 'first'}, {'isolation_level': 'all'}, {'client_id': 'c' * 256}:
            assert error_of(node.consumer, **wrong) == 'EINVAL'
        with node.consumer('t', group='g', client_id='mine') as member:
            next(member.records(PATIENCE_MS))
            assert messages.call(c, 'DescribeGroups', 1, Groups=['g'])['Groups'][0]['Members'][0]['ClientId'] == b'mine'
