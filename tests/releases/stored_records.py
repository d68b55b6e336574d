"""Topics, their options and their records; producers and transactions."""

import hashlib

from stored_client import CODECS, COMMITTED, EARLIEST, EARLIEST_LOCAL, codec_of, plain
from stored_site import CENTURY_MS, LONG_MS, MINUTE_MS, WRITTEN_MS

from lib import options, until
from lib.record_batches import GZIP, TRANSACTIONAL
from lib.routing import TRANSACTION
from lib.scheduled import Job, batch

SINCE = '0.1.0-first'
FOREVER = {'retention.ms': -1}
TOPICS = {
    'plain': (3, {**FOREVER, 'max.message.bytes': 500000, 'remote.storage.enable': 'false'}),
    'defaults': (1, {}),
    'idempotent': (1, FOREVER),
    'trimmed': (1, FOREVER),
    'compacted': (1, {'cleanup.policy': 'compact', 'delete.retention.ms': CENTURY_MS}),
    **{codec: (1, {**FOREVER, 'compression.type': codec}) for codec in CODECS[1:]},
}
TIERED = {**FOREVER, 'remote.storage.enable': 'true', 'local.retention.ms': 1}
CHANGING = ('alarms', 'alarms.scheduled')  # a record comes due while the nodes are down
OWN_SOURCE = {options.TOPIC: 1, options.BROKER: 3, options.GROUP: 8}  # in DescribeConfigs; 3 is that of all brokers
TRIMMED_TO = 2
SHOWN_BYTES_MAX = 400


def records(topic, turn):
    at, tag = WRITTEN_MS - (10 - turn) * MINUTE_MS, f'{topic} {turn}'.encode()
    return [
        Job(at, tag + b' without a key'),
        Job(at + 7, tag + ' Köln'.encode() * 20, b'key %d' % turn),
        Job(at - 3, tag + b' \0\xff', b'\xfe', ((b'trace', b'abc'), (b'trace', b''), (b'none', None))),
        Job(at + 9, b'', b''),
        Job(at + 9, None, b'gone'),
    ]


def keyed(turn):
    """Only the first turn overwrites keys, so a later compaction finds nothing to remove."""
    pairs = [('a', 'old'), ('b', 'old'), ('a', 'new'), ('b', None)] if turn == 0 else [(f'gone {turn}', None)]
    return [Job(WRITTEN_MS, v and v.encode(), k.encode()) for k, v in [*pairs, (f'last {turn}', 'stays')]]


def large(turn):
    return [Job(WRITTEN_MS, b'%d' % turn + b'0123456789' * 15000)]


def send(site, topic, jobs, partition=0, **form):
    """Checks that a consumer gets the records as they were sent."""
    c = site.client
    form.setdefault('producer', (*c.new_producer(), 0))
    first = c.produce(topic, batch(jobs, **form), partition)['BaseOffset']
    found = [Job(r.timestamp, r.value, r.key, tuple(r.headers)) for r in c.read(topic, partition) if r.offset >= first]
    assert found == jobs, topic
    return first


def alter(site, kind, name, changes):
    configs = [{'Name': option, 'Value': str(value)} for option, value in changes.items()]
    resource = {'ResourceType': kind, 'ResourceName': name, 'Configs': configs}
    site.client.anywhere('IncrementalAlterConfigs', 0, Resources=[resource])


def create(site):
    c = site.client
    for topic, (partitions, given) in TOPICS.items():
        c.create(topic, partitions, given)
    c.create('large', options=FOREVER)
    alter(site, options.TOPIC, 'plain', {'segment.ms': 7200000})
    c.anywhere('CreatePartitions', 1, Topics=[{'Name': 'plain', 'Count': 4, 'Assignments': None}], TimeoutMs=30000)
    site.notes['producer'] = c.new_producer()

    if site.has('0.1.0'):
        c.create('transactions', 2, FOREVER)
        alter(site, options.BROKER, '', {'log.cleaner.backoff.ms': 14000, 'message.max.bytes': 2000000})
    if site.cluster:
        c.create('tiered', options=TIERED)


def add(site, turn):
    c, anonymous = site.client, {'producer': (-1, -1, -1)} if turn < 2 else {}
    for topic in 'plain', 'defaults', 'trimmed', *CODECS[1:]:
        first = send(site, topic, records(topic, turn), **anonymous)
        assert codec_of(c.fetch(topic, 0, first)[0][0]) == (topic if topic in CODECS else 'none')
    send(site, 'plain', records('plain', turn), 1, attributes=GZIP, **anonymous)
    send(site, 'plain', records('plain', turn), 3)
    send(site, 'compacted', keyed(turn), **anonymous)
    send(site, 'idempotent', records('idempotent', turn), producer=(*site.notes['producer'], 5 * turn))

    if turn == 0:
        partitions = [{'PartitionIndex': 0, 'Offset': TRIMMED_TO}]
        trim = {'Topics': [{'Name': 'trimmed', 'Partitions': partitions}], 'TimeoutMs': 30000}
        c.at_leader('trimmed', 0, 'DeleteRecords', 1, **trim)
    if site.cluster:
        send(site, 'tiered', records('tiered', turn))
    if site.has('0.1.0'):
        transact(site, turn)


def fill_wal(site):
    """Makes each node seal the file with the first turn."""
    for turn in range(4):
        send(site, 'large', large(turn))


def check_packed(site):
    c = site.client
    assert c.offset('trimmed', at=EARLIEST) == TRIMMED_TO
    if site.has('0.1.0'):
        until(lambda: c.values('compacted') == [b'new', None, b'stays'], 'nothing is compacted')
    if site.cluster:
        until(lambda: c.offset('tiered', at=EARLIEST_LOCAL) == 5, 'the tiered records stay on the disk')


# ---- transactions


def at_coordinator(site, name, api, **fields):
    return site.client.at_coordinator(name, api, 1, kind=TRANSACTION, TransactionalId=name, **fields)


def begin(site, name, outcome, turn):
    """Writes a record to each partition, and commits the turn as an offset of the group with this name."""
    started = at_coordinator(site, name, 'InitProducerId', TransactionTimeoutMs=LONG_MS)
    producer = {field: started[field] for field in ('ProducerId', 'ProducerEpoch')}
    own = {f'V3AndBelow{field}': value for field, value in {**producer, 'TransactionalId': name}.items()}
    topics = [{'Name': 'transactions', 'Partitions': [0, 1]}]
    at_coordinator(site, name, 'AddPartitionsToTxn', V3AndBelowTopics=topics, **own)

    for partition in 0, 1:
        data = batch([Job(WRITTEN_MS, f'{outcome} {turn}'.encode())], TRANSACTIONAL, (*producer.values(), 0))
        site.client.produce('transactions', data, partition, name)

    at_coordinator(site, name, 'AddOffsetsToTxn', GroupId=name, **producer)
    offsets = [{'Name': 'plain', 'Partitions': [{'CommittedOffset': turn, 'CommittedMetadata': outcome}]}]
    site.client.at_coordinator(
        name, 'TxnOffsetCommit', 2, TransactionalId=name, GroupId=name, Topics=offsets, **producer
    )
    return producer


def end(site, name, producer, commits):
    at_coordinator(site, name, 'EndTxn', Committed=commits, **producer)
    until(lambda: describe(site, name)['TransactionState'].startswith('Complete'), 'the transaction does not end')


def describe(site, name):
    response = site.client.at_coordinator(name, 'DescribeTransactions', 0, kind=TRANSACTION, TransactionalIds=[name])
    return plain(response['TransactionStates'][0])


def transact(site, turn):
    """The second turn leaves two transactions open."""
    for outcome in 'committed', 'aborted':
        end(site, 'billing', begin(site, 'billing', outcome, turn), outcome == 'committed')
    if turn == 1:
        site.notes['open'] = begin(site, 'open', 'open', turn)
        begin(site, 'abandoned', 'abandoned', turn)

    wanted = [b'committed 0', b'committed 1', b'open 1', b'committed 2'][: (1, 2, 4)[turn]]
    for partition in 0, 1:
        until(lambda p=partition: site.client.values('transactions', p, COMMITTED) == wanted, f'not just {wanted}')


# ---- after the kill


def resume(site):
    c = site.client
    retry = batch(records('idempotent', 1), producer=(*site.notes['producer'], 5))
    response = c.produce('idempotent', retry)
    assert (response['BaseOffset'], c.offset('idempotent')) == (5, 10)
    assert c.new_producer()[0] != site.notes['producer'][0]

    if site.has('0.1.0'):
        end(site, 'open', site.notes['open'], True)
        at_coordinator(site, 'abandoned', 'InitProducerId', TransactionTimeoutMs=LONG_MS)


def shown(data):
    if data and len(data) > SHOWN_BYTES_MAX:
        return f'{len(data)} bytes, SHA-256 {hashlib.sha256(data).hexdigest()}'
    return data


def set_options(site, kind, name):
    resource = {'ResourceType': kind, 'ResourceName': name, 'ConfigurationKeys': None}
    rows = site.client.anywhere('DescribeConfigs', 3, Resources=[resource])['Results'][0]['Configs']
    return dict(sorted(plain([row['Name'], row['Value']]) for row in rows if row['ConfigSource'] == OWN_SOURCE[kind]))


def observe(site):
    """A record is [offset, timestamp, key, value, headers]. `offsets` has a partition's start, last stable offset and end."""
    c, topics = site.client, site.client.topics()
    seen = {'topics': {}, 'records': {}, 'committed records': {}, 'offsets': {}}
    for topic, listed in topics.items():
        count, given = len(listed['Partitions']), set_options(site, options.TOPIC, topic)
        seen['topics'][topic] = {'id': listed['TopicId'].hex(), 'partitions': count, 'options': given}
        for p in range(0 if topic in CHANGING else count):
            name = f'{topic}/{p}'
            seen['records'][name] = plain(
                [[r.offset, r.timestamp, r.key, shown(r.value), r.headers] for r in c.read(topic, p)]
            )
            seen['offsets'][name] = [
                c.offset(topic, p, EARLIEST),
                c.offset(topic, p, isolation=COMMITTED),
                c.offset(topic, p),
            ]
            if topic == 'transactions':
                seen['committed records'][name] = [r.offset for r in c.read(topic, p, COMMITTED)]

    if site.has('0.1.0'):
        seen['broker options'] = set_options(site, options.BROKER, '')
        seen['transactions'] = {name: describe(site, name) for name in ('billing', 'open', 'abandoned')}
    return seen
