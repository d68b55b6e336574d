"""Consumer groups, streams groups and delegation tokens on a full disk. They go on while producers are refused. While nothing can be
written, no change is acknowledged. Every acknowledged change outlives kill -9."""

import concurrent.futures
import os
import pathlib

from lib import Daemon, raw, until
from lib.consumer_groups import Member, ask
from lib.messages import call
from lib.programs import faulty_disk
from lib.secured import USERS, connect
from lib.tokens import accepted, delegate

OPTIONS = [
    '--wal-rotation-size=1MB',
    '--wal-budget-bytes=64MB',
    '--offsets-topic-num-partitions=1',
    '--group-streams-initial-rebalance-delay-ms=0',
]
FILLER = raw.batch([b'x' * 100000])


def changes(d, broker, c, change):
    """The answers to change('a') with room, 'b' while producers are refused, and 'c' begun while nothing can be written."""
    assert c.create_topic('t', 3) == 0
    answers = [change('a')]
    pathlib.Path(f'{d}/disk.filled').touch()
    until(lambda: c.produce('t', FILLER, timeout_ms=1000)[0] != 0, 'the disk takes everything')
    answers.append(change('b'))
    os.rename(f'{d}/disk.filled', f'{d}/disk.full')
    with concurrent.futures.ThreadPoolExecutor() as threads:
        last = threads.submit(change, 'c')
        early = concurrent.futures.wait([last], timeout=1).done
        os.unlink(f'{d}/disk.full')
    answers.append(last.result())
    assert not early, 'LOST: an answer without a commit'
    assert [answer['ErrorCode'] for answer in answers] == [0, 0, 0]
    broker.kill()
    broker.start()
    return answers


def members(broker, api):
    return sorted(m['MemberId'] for m in ask(broker.kafka, 'g', api, 1, GroupIds=['g'])['Members'])


def test_a_consumer_group(d):
    with Daemon(f'{d}/data', *OPTIONS, env=faulty_disk(d)) as b:
        changes(d, b, raw.Connection(b.kafka), lambda name: Member(b.kafka, 'g', name, 't').heartbeat())
        assert members(b, 'ConsumerGroupDescribe') == [b'a', b'b', b'c'], 'LOST'


def test_a_streams_group(d):
    def join(name):
        return ask(
            b.kafka,
            'g',
            'StreamsGroupHeartbeat',
            1,
            GroupId='g',
            MemberId=name,
            ProcessId=name,
            RebalanceTimeoutMs=300000,
            ActiveTasks=[],
            StandbyTasks=[],
            WarmupTasks=[],
            Topology={'Subtopologies': [{'SubtopologyId': '0', 'SourceTopics': ['t']}]},
        )

    with Daemon(f'{d}/data', *OPTIONS, env=faulty_disk(d)) as b:
        changes(d, b, raw.Connection(b.kafka), join)
        assert members(b, 'StreamsGroupDescribe') == [b'a', b'b', b'c'], 'LOST'


def test_delegation_tokens(d):
    with Daemon(f'{d}/data', *OPTIONS, *USERS, '--delegation-token-secret-key=hush', env=faulty_disk(d)) as b:
        c = connect(b, 'bob')
        tokens = changes(d, b, c, lambda _: call(c, 'CreateDelegationToken', 3))
        assert all(accepted(delegate(b.kafka, token)) for token in tokens), 'LOST'
