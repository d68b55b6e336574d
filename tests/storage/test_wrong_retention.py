"""A retention or a compaction that nobody meant deletes nothing: not one that is taken back, and not the default of a new node."""

import contextlib
import json
import re
import signal
import time

from lib import NODES, Cluster, Daemon, until
from lib.ctl import ctl
from lib.members import KEY, change, command, status, whole

COUNT, MONTH_MS = 30, 30 * 86400000
SEALS = ('--wal-rotation-ms=1000', '--log-cleaner-backoff-ms=100')


def fill(address, topic, *options, partitions=1):
    """Each partition gets records of one key that are a month old."""
    ctl(
        address,
        'topic',
        'create',
        topic,
        '-p',
        str(partitions),
        *(word for option in options for word in ('-c', option)),
    )
    line = json.dumps({'key': 'k', 'value': 'v', 'timestamp': int(time.time() * 1000) - MONTH_MS}).encode() + b'\n'
    for partition in range(partitions):
        ctl(address, 'produce', topic, '--json', '--partition', str(partition), given=line * COUNT)


def count(address, topic):
    return len(ctl(address, 'consume', topic, '--json').splitlines())


def test_a_retention_is_taken_back_as_the_log_says(d):
    with Daemon(d) as b:
        for topic, kept, wrong in (
            ('unset', 'retention.ms=-1', ['unset retention.ms']),
            ('both', 'cleanup.policy=compact', ['set cleanup.policy=compact,delete']),
            ('reset', 'cleanup.policy=compact', ['unset cleanup.policy']),
            ('policy', 'cleanup.policy=compact', ['set cleanup.policy=delete']),
        ):
            fill(b.kafka, topic, kept, 'min.compaction.lag.ms=365d')
            for verb, *words in map(str.split, wrong):
                ctl(b.kafka, 'config', verb, topic, *words, '-y')
            assert b.says(f'{COUNT} offsets of topic {topic} in 5 minutes'), b.logged()
            assert count(b.kafka, topic) == COUNT, f'LOST at once: {topic}'
            back = re.findall(f'To keep them: chronik-ctl (config set {topic} .*) ;', b.logged())[-1]
            assert kept in back, back
            ctl(b.kafka, *back.split(), '-y')
            assert count(b.kafka, topic) == COUNT, f'LOST: {topic}'


def test_a_retention_that_is_asked_for_applies_at_once(d):
    with Daemon(d) as b:
        for topic, kept, changes in (
            ('age', 'retention.ms=-1', ['set retention.ms=1d']),
            ('size', 'retention.ms=-1', ['set retention.bytes=0']),
            ('graced', 'retention.ms=-1', ['unset retention.ms', 'set retention.ms=1h']),
            ('policy', 'cleanup.policy=compact', ['set cleanup.policy=delete retention.ms=1d']),
        ):
            fill(b.kafka, topic, kept, 'min.compaction.lag.ms=365d')
            for verb, *words in map(str.split, changes):
                ctl(b.kafka, 'config', verb, topic, *words, '-y')
            until(lambda topic=topic: count(b.kafka, topic) == 0, f'{topic} is not emptied')


def test_a_retention_applies_after_its_grace(d):
    with Daemon(d, '--log-retention-check-interval-ms=2000') as b:
        fill(b.kafka, 't', 'retention.ms=-1')
        began = time.monotonic()
        ctl(b.kafka, 'config', 'unset', 't', 'retention.ms', '-y')
        assert b.says(f'retention deletes {COUNT} offsets') and time.monotonic() - began >= 2, b.logged()
        until(lambda: count(b.kafka, 't') == 0, 'old records stay')


def test_compaction_waits(d):
    with Daemon(d, *SEALS) as b:
        fill(b.kafka, 'wrong', 'retention.ms=-1')
        ctl(b.kafka, 'config', 'set', 'wrong', 'cleanup.policy=compact', '-y')
        assert b.says('chronik-ctl config set wrong cleanup.policy=delete'), b.logged()
        for later in 'one', 'two':
            fill(b.kafka, later, 'cleanup.policy=compact', 'segment.ms=100')
            until(lambda later=later: count(b.kafka, later) == 1, 'a topic that was always compacted waits')
        assert count(b.kafka, 'wrong') == COUNT, 'LOST to a compaction that was just turned on'
        ctl(b.kafka, 'config', 'set', 'wrong', 'segment.ms=1000', '-y')
        until(lambda: count(b.kafka, 'wrong') == 1, 'segment.ms does not end the grace')


def test_new_nodes_keep_what_the_first_keeps(d):
    for_ever = '--log-retention-hours=-1'
    options = [*KEY, '--shards=2', '--log-retention-check-interval-ms=100', for_ever]
    with contextlib.closing(Cluster(d, relayed=False, options=options)) as cluster:

        def start(node, **how):
            cluster.start(node, **how)
            until(lambda: cluster.ready(node), f'node {node} does not get ready')

        def kept_at(node, witness):
            """Retention is at work, since a topic with an option of its own loses its records."""
            address = cluster.address_of(node)
            fill(address, witness, 'retention.ms=-1', partitions=6)
            ctl(address, 'config', 'set', witness, 'retention.ms=1d', '-y')
            until(lambda: count(address, witness) == 0, "a topic's own retention does not apply")
            return count(address, 'old')

        start(1, alone=True)
        fill(cluster.address_of(1), 'old', partitions=6)
        for n in 2, 3:
            cluster.start(n, without=[for_ever])
        for address in cluster.peers(1).split(',')[1:]:
            change(cluster, 1, 'add-node', address)
        cluster.start_all()
        until(
            lambda: whole(cluster, 1, list(NODES)) and all(n['leads'] for n in status(cluster, 1)['nodes']),
            'the new nodes lead nothing',
        )
        assert kept_at(2, 'a') == 6 * COUNT, 'LOST to the default of a new node'
        difference = 'node 1 differs from this node in log.retention.ms (-1 there, unset here)'
        cluster.said(2, difference)
        assert (
            difference in status(cluster, 2)['retention_warnings'][0]
            and difference in command(cluster, 2, 'status').stdout
        )

        until(
            lambda: all(len(p['isr']) == 3 for p in status(cluster, 1)['partitions']),
            'not all partitions get three replicas',
        )
        cluster.end(1, signal.SIGTERM)
        for n in 2, 3:
            cluster.end(n, signal.SIGTERM)
        for n in 2, 3:
            cluster.start(n, without=[for_ever])
        until(lambda: cluster.ready(2) and cluster.ready(3), 'two nodes do not get ready')
        cluster.said(2, 'node 1 has not told its retention')
        until(lambda: all(p['leader'] in (2, 3) for p in status(cluster, 2)['partitions']), 'partitions have no leader')
        time.sleep(1)  # ten rounds of retention
        assert count(cluster.address_of(2), 'old') == 6 * COUNT, 'LOST while the node that keeps them is down'

        start(1, alone=True, without=[for_ever])
        cluster.said(2, 'after a start with other options, retention will delete')
        assert kept_at(2, 'b') == 6 * COUNT, 'LOST as soon as all nodes agree'
        ctl(cluster.address_of(3), 'config', 'set', 'old', 'retention.ms=7d', '-y')
        until(lambda: count(cluster.address_of(2), 'old') == 0, 'records stay though the retention is confirmed')
        assert status(cluster, 2)['retention_warnings'] == []


def test_nodes_with_two_policies_follow_neither(d):
    compact = '--log-cleanup-policy=compact'
    with contextlib.closing(
        Cluster(d, relayed=False, options=[*SEALS, '--log-retention-check-interval-ms=100', compact])
    ) as cluster:
        for n in NODES:
            cluster.start(n, without=[compact] if n == 3 else [])
        cluster.start_all()
        address = cluster.address_of(1)
        fill(address, 'inherits', 'segment.ms=100', partitions=3)
        for later in 'one', 'two':
            fill(address, later, 'cleanup.policy=compact', 'segment.ms=100', partitions=3)
            until(lambda later=later: count(address, later) == 3, "a topic's own policy does not apply")
        cluster.said(3, 'log.cleanup.policy (compact there, delete here)')
        assert count(address, 'inherits') == 3 * COUNT, 'LOST to the policy of some nodes'
