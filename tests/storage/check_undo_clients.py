"""Groups, queues, producers and idempotency keys, while their topic is deleted and restored."""

import time
import typing

from lib import Daemon, consumer_groups, messages, raw, until
from lib.queues import ACCEPT, Member, Queue
from lib.queues import OPTIONS as QUEUES
from lib.routing import NOT_YET, TRANSACTION, Routed
from lib.web import ask

OPTIONS = [
    *QUEUES,
    '--undo-ms',
    '3600000',
    '--transaction-state-log-num-partitions',
    '1',
    '--admin-api-key',
    'a-key-for-this-test',
]
KEY = {'X-API-Key': OPTIONS[-1]}
TRANSACTIONAL = 16


def admin(b: Daemon, request: str, body: object = None) -> typing.Any:
    status, answer = ask(b, request, KEY, body)
    assert status == 200, answer
    return answer


def connect(b: Daemon) -> raw.Connection:
    return raw.Connection(Routed(b.kafka))


def create(b: Daemon) -> None:
    assert connect(b).create_topic('t', replication=-1) == 0


def delete(b: Daemon) -> str:
    answer = admin(b, 'DELETE /admin/topics/t')
    assert 'restorable_until_ms' in answer, answer
    return answer['id']


def restore(b: Daemon, **body: object) -> typing.Any:
    return admin(b, 'POST /admin/deleted-topics/t/restore', body)


def produce(b: Daemon, batch: bytes) -> tuple[int, int]:
    return until(lambda: (answer := connect(b).produce('t', batch))[0] not in NOT_YET and answer)


def read(b: Daemon) -> list[bytes]:
    return until(lambda: connect(b).read_all('t'))


def offset_of(b: Daemon, group: str) -> int:
    answer = consumer_groups.ask(
        b.kafka,
        group,
        'OffsetFetch',
        8,
        Groups=[{'GroupId': group, 'Topics': [{'Name': 't', 'PartitionIndexes': [0]}]}],
    )
    return answer['Topics'][0]['Partitions'][0]['CommittedOffset']


def commit(b: Daemon, group: str, offset: int, retention_ms: int = -1) -> None:
    topics = [{'Name': 't', 'Partitions': [{'CommittedOffset': offset}]}]
    until(
        lambda: (
            consumer_groups.ask(
                b.kafka,
                group,
                'OffsetCommit',
                2,
                GroupId=group,
                GenerationIdOrMemberEpoch=-1,
                RetentionTimeMs=retention_ms,
                Topics=topics,
            )['Topics'][0]['Partitions'][0]['ErrorCode']
            == 0
        )
    )


def test_offsets_are_hidden_and_come_back(d: str) -> None:
    """The group `old` has stored no topic id, before undo.ms was set. The group `moved` commits on the new topic."""
    with Daemon(d, *OPTIONS) as b:
        assert connect(b).create_topic('t', replication=-1, configs=[('undo.ms', '0')]) == 0
        commit(b, 'old', 2, retention_ms=86400000)
        resource = {'ResourceType': 2, 'ResourceName': 't', 'Configs': [{'Name': 'undo.ms', 'Value': '3600000'}]}
        assert (
            messages.call(connect(b), 'IncrementalAlterConfigs', 1, Resources=[resource])['Responses'][0]['ErrorCode']
            == 0
        )
        commit(b, 'kept', 1, retention_ms=86400000)
        commit(b, 'moved', 3)
        first = delete(b)
        for group in 'kept', 'old', 'moved':
            until(lambda group=group: offset_of(b, group) == -1, 'an offset of a deleted topic is shown')
        assert (
            consumer_groups.ask(b.kafka, 'kept', 'OffsetFetch', 8, Groups=[{'GroupId': 'kept', 'Topics': None}])[
                'Topics'
            ]
            == []
        )
        b.kill()
        b.start()
        until(lambda: connect(b).create_topic('t', replication=-1) in (0, 36))
        assert [offset_of(b, group) for group in ('kept', 'old', 'moved')] == [-1, -1, -1]
        commit(b, 'moved', 7)
        answer = restore(b, id=first, replace=True)
        assert sorted(answer['groups_to_restart']) == ['kept', 'moved', 'old'], answer
        assert [offset_of(b, group) for group in ('kept', 'old', 'moved')] == [1, 2, 3], 'LOST'
        admin(b, 'DELETE /admin/deleted-topics/t')
        assert [offset_of(b, group) for group in ('kept', 'old', 'moved')] == [1, 2, 3], (
            'LOST: the purge of another topic has taken them'
        )


def test_a_group_keeps_an_offset_for_each_topic_of_a_name(d: str) -> None:
    def listed() -> list[tuple[bytes, list[int]]]:
        topics = consumer_groups.ask(b.kafka, 'g', 'OffsetFetch', 8, Groups=[{'GroupId': 'g', 'Topics': None}])[
            'Topics'
        ]
        return [(t['Name'], [p['CommittedOffset'] for p in t['Partitions']]) for t in topics]

    def expect(offset: int) -> None:
        until(
            lambda: offset_of(b, 'g') == offset and listed() == [(b't', [offset])] * (offset >= 0),
            lambda: f'{listed()}, not {offset}',
        )

    with Daemon(d, *OPTIONS) as b:
        ids = []
        for offset in 1, 2, 3:
            until(lambda: connect(b).create_topic('t', replication=-1) in (0, 36))
            commit(b, 'g', offset)
            expect(offset)
            ids.append(delete(b))
        b.kill()
        b.start()
        expect(-1)
        for which, offset, then in (0, 1, 11), (1, 2, None), (2, 3, None), (0, 11, None), (1, 2, 12):
            restore(b, id=ids[which], replace=True)
            expect(offset)
            if then:
                commit(b, 'g', then)
        for which in 1, 0:  # The first has an outdated offset that is parked, and the second has only a parked one.
            consumer_groups.ask(
                b.kafka, 'g', 'OffsetDelete', 0, GroupId='g', Topics=[{'Name': 't', 'Partitions': [{}]}]
            )
            expect(-1)
            restore(b, id=ids[which - 1], replace=True)
            expect(11 if which else 3)


def test_a_transaction_decides_the_offset_of_a_deleted_topic(d: str) -> None:
    """Other commits on the new topic wait for it. Its own commit there keeps its offset of the old topic."""

    def coordinator(api: str, **fields: object) -> typing.Any:
        c = connect(b)
        return until(
            lambda: (
                (
                    a := messages.call(
                        c.aside(Routed(b.kafka).coordinator(c, TRANSACTION, 'id')),
                        api,
                        5,
                        TransactionalId='id',
                        **fields,
                    )
                )['ErrorCode']
                == 0
                and a
            )
        )

    def store(api: str, offset: int, **fields: object) -> int:
        topics = [{'Name': 't', 'Partitions': [{'CommittedOffset': offset}]}]
        answer = consumer_groups.ask(
            b.kafka, 'g', api, 5, GroupId='g', GenerationIdOrMemberEpoch=-1, Topics=topics, **fields
        )
        return int(answer['Topics'][0]['Partitions'][0]['ErrorCode'])

    with Daemon(d, *OPTIONS) as b:
        create(b)
        commit(b, 'g', 1)
        answer = coordinator('InitProducerId', TransactionTimeoutMs=600000, ProducerId=-1, ProducerEpoch=-1)
        who = {name: answer[name] for name in ('ProducerId', 'ProducerEpoch')}
        until(lambda: store('TxnOffsetCommit', 2, TransactionalId='id', **who) == 0)
        first = delete(b)
        create(b)
        until(lambda: store('TxnOffsetCommit', 7, TransactionalId='id', **who) == 0)
        assert store('OffsetCommit', 8) != 0
        coordinator('EndTxn', Committed=True, **who)
        commit(b, 'g', 8)
        restore(b, id=first, replace=True)
        until(lambda: offset_of(b, 'g') == 2, 'LOST')


def test_a_queue_keeps_its_state(d: str) -> None:
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka, 't')
        q.add(3)
        m = Member(q)
        assert sorted(m.take(3)) == [0, 1, 2] and m.ack((0, 1, ACCEPT)) == 0
        delete(b)
        until(
            lambda: (
                q.at_coordinator('DescribeShareGroupOffsets', 1, Groups=[{'GroupId': 't', 'Topics': None}])['Groups'][
                    0
                ]['Topics']
                == []
            )
        )
        b.kill()
        b.start()
        until(lambda: ask(b, 'POST /admin/deleted-topics/t/restore', KEY, {})[0] in (200, 404))
        q.connect(b.kafka)
        assert until(q.progress) == (2, 1)
        assert list(Member(q).take(1)) == [2]


def test_jobs_and_keys_over_http(d: str) -> None:
    def post(name: str) -> tuple[int, typing.Any]:
        return ask(
            b, 'POST /_topics/t/records', {**KEY, 'Idempotency-Key': name, 'Content-Type': 'text/plain'}, name.encode()
        )

    def take() -> typing.Any:
        return until(
            lambda: (answer := ask(b, 'POST /_queues/g/take?topic=t&wait=1s', KEY, b''))[0] == 200 and answer[1]['jobs']
        )[0]

    with Daemon(d, *OPTIONS, '--auto-create-topics-enable', 'false') as b:
        create(b)
        until(lambda: post('a')[0] == 200)
        job = take()
        assert ask(b, 'POST /_queues/g/ack', KEY, job['receipt'].encode())[0] == 200
        delete(b)
        assert post('a')[0] == ask(b, 'POST /_queues/g/take?topic=t', KEY, b'')[0] == 404
        restore(b)
        assert until(lambda: (answer := post('a'))[0] == 200 and answer)[1]['duplicate'], 'DOUBLED'
        assert post('b')[0] == 200 and take()['value'] == 'b'


def test_a_retry_is_a_duplicate_and_a_new_start_is_not(d: str) -> None:
    def batch(value: bytes, producer: int, sequence: int) -> bytes:
        time.sleep(0.002)  # each has a timestamp of its own
        return raw.batch([value], producer=(producer, 0, sequence))

    with Daemon(d, *OPTIONS) as b:
        create(b)
        retried = batch(b'a', 1, 0)
        assert [produce(b, x) for x in (retried, batch(b'b', 2, 0), batch(b'c', 2, 1))] == [(0, 0), (0, 1), (0, 2)]
        delete(b)
        restore(b)
        assert produce(b, retried) == (0, 0), 'DOUBLED'
        again = batch(b'd', 2, 0)
        assert [produce(b, x) for x in (again, again, batch(b'e', 2, 1))] == [(0, 3), (0, 3), (0, 4)], 'LOST'
        first = delete(b)
        create(b)
        assert produce(b, batch(b'x', 1, 1))[0] == 0
        restore(b, id=first, replace=True)
        until(
            lambda: produce(b, batch(b'f', 1, 2)) == (0, 5),
            'a producer cannot come back from another topic of the name',
        )
        assert read(b) == [b'a', b'b', b'c', b'd', b'e', b'f']


def test_markers_reach_a_deleted_topic_only_where_needed(d: str) -> None:
    def coordinator(api: str, **fields: object) -> typing.Any:
        c = connect(b)
        return until(
            lambda: (
                (
                    a := messages.call(
                        c.aside(Routed(b.kafka).coordinator(c, TRANSACTION, 'id')),
                        api,
                        5,
                        TransactionalId='id',
                        **fields,
                    )
                )['ErrorCode']
                == 0
                and a
            )
        )

    def send(who: typing.Any) -> None:
        c = connect(b)
        data = [
            {
                'Name': 't',
                'PartitionData': [
                    {'Records': raw.batch([b'x'], TRANSACTIONAL, (who['ProducerId'], who['ProducerEpoch'], 0))}
                ],
            }
        ]
        until(
            lambda: (
                messages.call(
                    c.aside(Routed(b.kafka).leader(c, 't', 0)),
                    'Produce',
                    12,
                    Acks=-1,
                    TimeoutMs=30000,
                    TopicData=data,
                    TransactionalId='id',
                )['Responses'][0]['PartitionResponses'][0]['ErrorCode']
                == 0
            )
        )

    def end(who: typing.Any) -> typing.Any:
        return coordinator('EndTxn', ProducerId=who['ProducerId'], ProducerEpoch=who['ProducerEpoch'], Committed=True)

    def ends() -> tuple[int, int] | None:
        c = connect(b)
        a = messages.call(
            c.aside(Routed(b.kafka).leader(c, 't', 0)),
            'Fetch',
            11,
            IsolationLevel=1,
            Topics=[{'Topic': 't', 'Partitions': [{}]}],
        )
        p = a['Responses'][0]['Partitions'][0]
        return None if p['ErrorCode'] else (p['LastStableOffset'], p['HighWatermark'])

    with Daemon(d, *OPTIONS) as b:
        create(b)
        who = coordinator('InitProducerId', TransactionTimeoutMs=600000, ProducerId=-1, ProducerEpoch=-1)
        send(who)
        first = delete(b)
        who = end(who)
        create(b)
        for _ in range(3):
            send(who)
            who = end(who)
        send(who)  # it is accepted only once the last markers are written
        restore(b, id=first, replace=True)
        until(lambda: ends() == (2, 2), lambda: f'the restored topic has (last stable offset, end) {ends()}')
