"""Strings, epochs, offsets, times and options at the ends of their ranges. long_extremes tries all fields; these cases have exact answers."""

import gzip
import json
import struct
import time
import urllib.request

from lib import NODES, Cluster, Daemon, raw, until
from lib.messages import call

LONG_MAX = 2**63 - 1
QUICK = (
    '--group-initial-rebalance-delay-ms',
    '0',
    '--offsets-topic-num-partitions',
    '1',
    '--transaction-state-log-num-partitions',
    '1',
)
JOIN = {
    'SessionTimeoutMs': 60000,
    'RebalanceTimeoutMs': 60000,
    'ProtocolType': 'consumer',
    'Protocols': [{'Name': 'range'}],
}


def with_topic(b, **configs):
    c = raw.Connection(b.kafka)
    assert c.create_topic('t', configs=[(name.replace('_', '.'), str(value)) for name, value in configs.items()]) == 0
    return c


def leader(c):
    assert c.end_offset('t')[0] == 0
    return raw.Connection(str(c.address))


def restarted(b):
    assert b.stop() == 0
    b.start()
    return raw.Connection(b.kafka)


def http(b, path, body=None):
    request = urllib.request.Request(
        f'http://{b.addresses["http"]}{path}', body and json.dumps(body).encode(), {'Content-Type': 'application/json'}
    )
    with urllib.request.urlopen(request) as answer:
        return json.load(answer)


def batch(count=1, timestamp=None):
    """One record. With produce.trust.compressed the broker believes the header, so the batch can span many offsets, like a compacted one."""
    ms = int(time.time() * 1000) if timestamp is None else timestamp
    tail = struct.pack('>hiqqqhii', 1, count - 1, ms, ms, -1, -1, -1, count) + gzip.compress(raw.batch([b'word'])[61:])
    return struct.pack('>qiibI', 0, len(tail) + 9, -1, 2, raw.crc32c(tail)) + tail


def test_a_string_ends_at_32767_bytes(d):
    with Daemon(d, *QUICK) as b:
        c = with_topic(b)
        until(lambda: c.commit('g' * 32767, 't', 5) is None)
        offsets = [{'Name': 't', 'Partitions': [{}]}]
        for api, version, request in (
            ('OffsetCommit', 8, {'GroupId': 'g' * 32768, 'Topics': offsets}),
            ('JoinGroup', 6, {'GroupId': 'g' * 32768, **JOIN}),
            ('InitProducerId', 2, {'TransactionalId': 'x' * 32768, 'TransactionTimeoutMs': 1000}),
        ):
            try:
                answer = call(raw.Connection(str(c.address)), api, version, **request)
            except ConnectionError:
                continue
            raise AssertionError(answer)
        c = restarted(b)
        assert until(lambda: c.committed('g' * 32767, 't')) == 5


def test_a_member_with_the_longest_name(d):
    with Daemon(d, *QUICK) as b:
        c = with_topic(b)
        until(lambda: c.commit('g', 't', 5) is None)
        joined = call(c, 'JoinGroup', 5, GroupId='g', GroupInstanceId='i' * 32767, **JOIN)
        member = {'GroupId': 'g', 'MemberId': joined['MemberId'], 'GenerationId': joined['GenerationId']}
        assert call(c, 'SyncGroup', 3, **member)['ErrorCode'] == 0
        c = restarted(b)
        assert until(lambda: c.committed('g', 't')) == 5 and call(c, 'Heartbeat', 3, **member)['ErrorCode'] == 0


def mark(c, **marker):
    return mark_at(leader(c), **marker)


def mark_at(c, **marker):
    answer = call(c, 'WriteTxnMarkers', 1, Markers=[{**marker, 'Topics': [{'Name': 't', 'PartitionIndexes': [0]}]}])
    return answer['Markers'][0]['Topics'][0]['Partitions'][0]['ErrorCode']


def test_a_marker_without_a_producer_is_refused(d):
    with Daemon(d) as b:
        c = with_topic(b)
        assert c.produce('t', raw.batch([b'x'])) == (0, 0)
        errors = [mark(c, ProducerId=7, ProducerEpoch=-1), mark(c, ProducerId=-1)]
        assert restarted(b).read_all('t') == [b'x'] and errors == [47, 47], errors


def test_every_node_reports_a_refused_marker(d):
    cluster = Cluster(d, relayed=False)
    try:
        cluster.start_all()
        nodes = [raw.Connection(cluster.address_of(n)) for n in NODES]
        until(lambda: nodes[0].create_topic('t', replication=3) in (0, 36))
        for c in nodes:
            until(lambda c=c: mark_at(c, ProducerId=7, ProducerEpoch=5) == 0)
        errors = [mark_at(c, ProducerId=7, ProducerEpoch=epoch) for c in nodes for epoch in (4, -1)]
        assert set(errors) == {47}, errors
    finally:
        cluster.close()


def test_a_marker_without_a_coordinator_fences_none(d):
    with Daemon(d) as b:
        c = with_topic(b)
        assert [mark(c, ProducerId=7, CoordinatorEpoch=epoch) for epoch in (-1, 1, 2**31 - 1)] == [0, 0, 0]
        assert mark(restarted(b), ProducerId=7, CoordinatorEpoch=2**31 - 2) == 52


def test_an_offset_that_is_kept_for_ever(d):
    with Daemon(d, *QUICK) as b:
        c = with_topic(b)
        until(lambda: c.commit('g', 't', 5) is None)
        call(
            c,
            'OffsetCommit',
            2,
            GroupId='g',
            RetentionTimeMs=LONG_MAX,
            Topics=[{'Name': 't', 'Partitions': [{'CommittedOffset': 6}]}],
        )
        assert c.fetch('__consumer_offsets', 0)[2].endswith(
            struct.pack('>qb', LONG_MAX, 0)
        )  # the expiry ends the record's value


def test_offsets_beyond_32_bits(d):
    with Daemon(d, *QUICK, '--wal-rotation-size', '100KB', '--produce-trust-compressed=true') as b:
        c = with_topic(b, searchable='true')
        bases = [c.produce('t', batch(count))[1] for count in (2**31 - 1, 1, 1, 2**31 - 2, 1, 1, 1)]
        assert bases == [0, 2**31 - 1, 2**31, 2**31 + 1, 2**32 - 1, 2**32, 2**32 + 1]
        assert c.create_topic('filler') == 0
        for _ in range(6):  # the log's first files become packs
            assert c.produce('filler', raw.batch([bytes(50000)]))[0] == 0
        until(lambda: c.commit('g', 't', 2**32) is None)
        c = restarted(b)
        assert [struct.unpack_from('>q', c.fetch('t', base)[2])[0] for base in bases] == bases
        assert c.end_offset('t') == (0, 2**32 + 2) and until(lambda: c.committed('g', 't')) == 2**32
        call(
            leader(c),
            'DeleteRecords',
            0,
            Topics=[{'Name': 't', 'Partitions': [{'Offset': 2**32 - 1}]}],
            TimeoutMs=30000,
        )
        assert c.end_offset('t', at=-2) == (0, 2**32 - 1)
        assert sorted(hit['_source']['offset'] for hit in http(b, '/t/_search?q=word')['hits']['hits']) == bases[4:]


def test_times_and_positions_at_their_ends(d):
    with Daemon(d, *QUICK) as b:
        c = with_topic(
            b,
            message_timestamp_after_max_ms=LONG_MAX,
            retention_ms=LONG_MAX,
            retention_bytes=LONG_MAX,
            searchable='true',
        )
        times = [-LONG_MAX + 2**42, -1, 0, LONG_MAX - 1, LONG_MAX]
        assert [c.produce('t', batch(timestamp=ms)) for ms in times] == [(0, n) for n in range(5)]
        c = restarted(b)
        assert c.end_offset('t', at=LONG_MAX) == (0, 4) and c.end_offset('t', at=-2) == (0, 0)
        found = http(
            b,
            '/t/_search',
            {
                'sort': [{'timestamp': 'asc'}],
                'aggs': {
                    'h': {'date_histogram': {'field': 'timestamp', 'calendar_interval': 'month', 'min_doc_count': 1}}
                },
            },
        )
        assert [hit['_source']['offset'] for hit in found['hits']['hits']] == [0, 1, 2, 3, 4], found
        for offset in -(2**63), 0, 4, LONG_MAX:
            until(lambda: c.commit('g', 't', offset) is None)
            assert c.committed('g', 't') == offset
            assert all(
                http(b, path)
                for path in ('/admin/groups/g', '/_page/groups/g', '/_page/groups?topic=t', '/_page/topics')
            )
        assert 'runtime error' not in b.logged(), b.logged()


def test_fetch_max_bytes(d):
    with Daemon(d, '--fetch-max-bytes', '2500') as b:
        c = with_topic(b)
        batches = [raw.batch([bytes(size)]) for size in (5000, 1000, 1000, 1000)]
        assert not any(c.produce('t', one)[0] for one in batches)
        assert len(c.fetch('t', 0)[2]) == len(batches[0]) and 1000 < len(c.fetch('t', 1)[2]) <= 2500


def test_a_choice_counts_in_any_case(d):
    with Daemon(
        d,
        '--compression-type',
        'GZIP',
        '--log-message-timestamp-type',
        'logappendtime',
        '--log-cleanup-policy',
        'Compact',
    ) as b:
        c = with_topic(b, cleanup_policy='delete')
        assert c.produce('t', raw.batch([b'x'])) == (0, 0)
        assert c.fetch('t', 0)[2][22] == 1 | 8  # the attributes: gzip, and the broker's time
        assert c.create_topic('keyed') == 0 and c.produce('keyed', raw.batch([b'no key']))[0] != 0


def test_the_longest_pause_of_compaction(d):
    """A deadline that wraps lies in the past, and the shard does nothing else."""

    def ticks():
        with open(f'/proc/{b.process.pid}/stat') as f:
            return sum(map(int, f.read().split()[13:15]))

    def rests():
        before = ticks()
        time.sleep(0.3)
        return ticks() - before <= 1

    def pause(c, ms):
        resource = {'ResourceType': 4, 'Configs': [{'Name': 'log.cleaner.backoff.ms', 'Value': str(ms)}]}
        assert call(c, 'IncrementalAlterConfigs', 0, Resources=[resource])['Responses'][0]['ErrorCode'] == 0

    with Daemon(d, *QUICK, '--wal-rotation-ms', '1000') as b:
        pause(with_topic(b), LONG_MAX)
        c = restarted(b)
        for offset in range(20):
            until(lambda: c.commit('g', 't', offset) is None)
        until(rests, 'the broker is busy without clients')
        size = len(c.fetch('__consumer_offsets', 0)[2])
        pause(c, 10)
        until(lambda: len(c.fetch('__consumer_offsets', 0)[2]) < size, 'the shorter pause does not count')
