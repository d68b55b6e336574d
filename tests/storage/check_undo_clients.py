"""Groups, queues, producers and idempotency keys, while their topic is deleted and restored."""

import time
import typing

import pytest

from lib import Daemon, consumer_groups, messages, raw, until
from lib.queues import ACCEPT, Member, Queue
from lib.queues import OPTIONS as QUEUES
from lib.routing import GROUP, NOT_YET, TRANSACTION, Routed
from lib.waiting import RETRIABLE_CODES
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
ILLEGAL_GENERATION, CONCURRENT_TRANSACTIONS, TRANSACTION_ABORTABLE = 22, 51, 120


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


def settled(request: typing.Callable[[], int]) -> int:
    """The first error code that clients do not retry."""
    return until(lambda: (code := request()) not in {*RETRIABLE_CODES, CONCURRENT_TRANSACTIONS} and [code])[0]


class Producer:
    """A transactional producer of the topic t and the group g."""

    def __init__(self, b: Daemon, name: str = 'id') -> None:
        self.b, self.who = b, {'TransactionalId': name, 'ProducerId': -1, 'ProducerEpoch': -1}
        assert self.call('InitProducerId', TransactionTimeoutMs=600000) == 0

    def call(self, api: str, **fields: object) -> int:
        def once() -> int:
            c = connect(self.b)
            c = c.aside(Routed(self.b.kafka).coordinator(c, TRANSACTION, self.who['TransactionalId']))
            response = messages.call(c, api, 5, **self.who, **fields)
            if response['ErrorCode'] == 0:
                self.who.update({name: response[name] for name in ('ProducerId', 'ProducerEpoch')})
            return response['ErrorCode']

        return settled(once)

    def end(self, commits: bool = True) -> int:
        return self.call('EndTxn', Committed=commits)

    def send(self) -> None:
        batch = raw.batch([b'x'], TRANSACTIONAL, (self.who['ProducerId'], self.who['ProducerEpoch'], 0))
        request = {'Acks': -1, 'TimeoutMs': 30000, 'TopicData': [{'Name': 't', 'PartitionData': [{'Records': batch}]}]}

        def once() -> bool:
            c = connect(self.b)
            c = c.aside(Routed(self.b.kafka).leader(c, 't', 0))
            response = messages.call(c, 'Produce', 12, TransactionalId=self.who['TransactionalId'], **request)
            return response['Responses'][0]['PartitionResponses'][0]['ErrorCode'] == 0

        until(once)

    def store(self, offset: int) -> None:
        request = {'GroupId': 'g', 'Topics': [{'Name': 't', 'Partitions': [{'CommittedOffset': offset}]}], **self.who}

        def once() -> bool:
            response = consumer_groups.ask(
                self.b.kafka, 'g', 'TxnOffsetCommit', 5, GenerationIdOrMemberEpoch=-1, **request
            )
            return response['Topics'][0]['Partitions'][0]['ErrorCode'] == 0

        until(once)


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


@pytest.mark.parametrize(
    ('first_commits', 'second_commits', 'kept'), [(True, True, 3), (True, False, 2), (False, False, 1)]
)
def test_open_transactions_on_a_deleted_topic_block_no_commit(
    d: str, first_commits: bool, second_commits: bool, kept: int
) -> None:
    """They still decide the deleted topic's offset."""
    with Daemon(d, *OPTIONS) as b:
        create(b)
        commit(b, 'g', 1)
        first, second = Producer(b, 'first'), Producer(b, 'second')
        first.store(2)
        second.store(3)
        old = delete(b)
        create(b)
        first.store(7)
        commit(b, 'g', 8)
        assert offset_of(b, 'g') == 8

        assert second.end(second_commits) == 0 == first.end(first_commits)
        assert second.end(False) == 0 == first.end(False)  # These wait for the markers.
        b.kill()
        b.start()
        until(lambda: offset_of(b, 'g') == 8)
        until(
            lambda: (
                not ask(b, 'POST /admin/deleted-topics/t/restore', KEY, {'id': old, 'replace': True, 'dry_run': True})[
                    1
                ].get('missing')
            )
        )
        restore(b, id=old, replace=True)
        until(lambda: offset_of(b, 'g') == kept, 'LOST')


@pytest.mark.parametrize('way', ['replace', 'two steps', 'restart'])
def test_a_restore_splits_no_transaction(d: str, way: str) -> None:
    with Daemon(d, *OPTIONS) as b:
        create(b)
        old = delete(b)
        create(b)
        for _ in range(3):  # Other deletions raise the epoch floor above this topic's epochs.
            assert connect(b).create_topic('other', replication=-1) == 0
            admin(b, 'DELETE /admin/topics/other')
        producer = Producer(b)
        producer.send()
        if way == 'two steps':
            admin(b, 'DELETE /admin/topics/t?purge=true')
        restore(b, id=old, replace=True)
        producer.send()
        producer.store(1)
        if way == 'restart':
            b.kill()
            b.start()
        assert producer.end() == TRANSACTION_ABORTABLE and producer.end(commits=False) == 0

        producer.send()
        restore(b, id=delete(b))  # No other topic has had the name meanwhile.
        assert producer.end() == 0


@pytest.mark.parametrize('recreated', [False, True])
def test_a_reader_that_began_since_the_deletion_cannot_overwrite_the_offset(d: str, recreated: bool) -> None:
    def call(client: str, api: str, **topic: object) -> typing.Any:
        c = raw.Connection(Routed(b.kafka).coordinator(connect(b), GROUP, 'g'), client_id=client)
        return messages.call(c, api, 5, GroupId='g', Topics=[{'Name': 't', **topic}])['Topics'][0]['Partitions'][0]

    def fetch(client: str) -> int:
        return call(client, 'OffsetFetch', PartitionIndexes=[0])['CommittedOffset']

    def store(client: str, offset: int) -> int:
        return settled(lambda: call(client, 'OffsetCommit', Partitions=[{'CommittedOffset': offset}])['ErrorCode'])

    with Daemon(d, *OPTIONS) as b:
        create(b)
        commit(b, 'g', 3)
        assert fetch('early') == 3
        old = delete(b)
        until(lambda: fetch('late') == -1)
        if recreated:
            create(b)
            assert store('late', 50) == 0
        restore(b, id=old, replace=True)
        until(lambda: fetch('monitor') == 3)
        assert store('late', 99) == ILLEGAL_GENERATION and fetch('monitor') == 3
        assert store('early', 4) == 0
        assert fetch('late') == 4 and store('late', 5) == 0


def test_a_group_with_only_deleted_topics_is_hidden(d: str) -> None:
    def shown(group: str) -> tuple[bool, bytes]:
        c = raw.Connection(Routed(b.kafka).coordinator(connect(b), GROUP, group))
        listed = messages.call(c, 'ListGroups', 0)
        state = messages.call(c, 'DescribeGroups', 0, Groups=[group])['Groups'][0]['GroupState']
        return group.encode() in [g['GroupId'] for g in listed['Groups']], state

    with Daemon(d, *OPTIONS, '--offsets-retention-check-interval-ms', '100') as b:
        create(b)
        assert connect(b).create_topic('live', replication=-1) == 0
        commit(b, 'g', 1)
        commit(b, 'both', 1)
        until(lambda: connect(b).commit('both', 'live', 1) is None)
        delete(b)
        until(lambda: shown('g') == (False, b'Dead'))
        assert shown('both') == (True, b'Empty')
        restore(b)
        until(lambda: shown('g') == (True, b'Empty') and offset_of(b, 'g') == 1)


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
        producer = Producer(b)
        producer.send()
        first = delete(b)
        assert producer.end() == 0
        create(b)
        for _ in range(3):
            producer.send()
            assert producer.end() == 0
        producer.send()  # it is accepted only once the last markers are written
        restore(b, id=first, replace=True)
        until(lambda: ends() == (2, 2), lambda: f'the restored topic has (last stable offset, end) {ends()}')
