"""A link follows Apache Kafka 3.9 and 4.4: one broker with logins and ACLs, and three that fail over."""

import os

import pytest

from lib import client_python, until

client_python.need()
import kafkas
from following import Admin, Follower, alike, flags, has, numbered, producer, read, send, transact, values

CLEANS_AT_ONCE = {
    'cleanup.policy': 'compact',
    'segment.ms': 100,
    'min.cleanable.dirty.ratio': 0,
    'delete.retention.ms': 100,
}
CODECS = ('none', 'gzip', 'snappy', 'lz4', 'zstd')


def clean(kafka, topic, *unwanted):
    """Rolls segments until the cleaner has removed the records with these values. None is a tombstone's."""
    p = producer(kafka.address)

    def cleaned():
        send(p, topic, [b'roll'], keys=[os.urandom(8)])
        return not set(unwanted) & set(values(kafka.address, topic, 'read_uncommitted'))

    until(cleaned, f'Kafka does not clean {topic}')


def check_kinds_of_topics(kafka, copy):
    there, p = Admin(kafka.address), producer(kafka.address, transactional_id='x')
    topics = {
        'k-packed': {},
        'k-aborted': {},
        'k-stamped': {'message.timestamp.type': 'LogAppendTime'},
        'k-trimmed': {},
        'k-emptied': {},
        'k-compacted': CLEANS_AT_ONCE,
        'k-horizon': {**CLEANS_AT_ONCE, 'delete.retention.ms': 86400000},
    }
    for topic, options in topics.items():
        kafka.create(topic, 1, options)
        send(kafka.address, topic, numbered(50))
    for codec in CODECS:
        send(producer(kafka.address, compression_type=codec), 'k-packed', numbered(200, codec * 20))
    for topic in ('k-aborted', 'k-compacted'):
        transact(p, topic, numbered(20, 'kept'))
        transact(p, topic, numbered(30, 'aborted'), commit=False)
    send(kafka.address, 'k-compacted', [None], keys=['k7'])
    clean(kafka, 'k-compacted', b'v0', b'aborted0', b'kept7', None)
    there.set('k-compacted', {'delete.retention.ms': 86400000})
    for prefix, commit in (('replaced', True), ('aborted', False), ('kept', True)):
        transact(p, 'k-horizon', numbered(20, prefix), commit)
    send(kafka.address, 'k-horizon', [None], keys=['k7'])
    clean(kafka, 'k-horizon', b'replaced0', b'aborted0', b'kept7')
    send(kafka.address, 'k-horizon', [b'again'], keys=['k8'])
    clean(kafka, 'k-horizon', b'kept8')  # the second pass gives the markers of empty transactions a delete horizon
    there.trim('k-trimmed', 17)
    there.trim('k-emptied', 50)
    copy.set(follow='k-*')
    for topic in topics:
        alike(kafka.address, copy, topic)
    assert (
        len(values(copy.kafka, 'k-aborted')) == 70 and len(values(copy.kafka, 'k-aborted', 'read_uncommitted')) == 100
    )
    assert Admin(copy.kafka).options('k-stamped')['message.timestamp.type'] == 'LogAppendTime'
    assert not copy.status()['notes'], copy.status()['notes']
    kafka.kill()
    kafka.start(1)
    for topic, start in (('k-trimmed', 33), ('k-emptied', 50)):  # a kill may move Kafka's starts back
        until(lambda: there.trim(topic, start) is None, 'Kafka deletes no records')
    until(lambda: read(copy.kafka, 'k-trimmed')[1][0][1] == 33, 'the trim does not arrive')
    for topic in topics:
        send(kafka.address, topic, [b'later'], keys=['later'])
        alike(kafka.address, copy, topic)


def check_stops(kafka, copy):
    there = Admin(kafka.address)
    kafka.create('k-table', 1, CLEANS_AT_ONCE)
    send(kafka.address, 'k-table', [b'deleted'])
    has(copy, 'k-table', [b'deleted'])
    send(producer(kafka.address, linger_ms=500), 'k-horizon', [b'thinned', None], keys=['x', 'y'])
    until(lambda: b'thinned' in values(copy.kafka, 'k-horizon'), 'the copy lags')
    with copy.paused('k-table'):
        copy.reaches('k-horizon', 'paused')
        send(kafka.address, 'k-horizon', [b'newer'], keys=['x'])
        clean(kafka, 'k-horizon', b'thinned')
        copy.reaches('k-emptied', 'paused')
        send(kafka.address, 'k-table', [None])
        clean(kafka, 'k-table', b'deleted', None)
        send(kafka.address, 'k-emptied', numbered(9))
        there.trim('k-emptied', 60)
    copy.reaches('k-horizon', 'following')  # The cleaner has changed the copy's last batch at the source.
    assert 'without comparing' not in copy.logged()
    copy.reaches('k-table', 'diverged', 'delete.retention.ms')
    assert 'may keep deleted keys' in copy.skip('k-table')
    has(copy, 'k-table', [b'deleted', *values(kafka.address, 'k-table')])
    copy.reaches('k-emptied', 'overtaken', 'offsets 51 to 59')
    until(lambda: 'Leaves out the offsets 51 to 59' in copy.skip('k-emptied'), 'the skip is not taken')
    has(copy, 'k-emptied', [])  # The trim follows the skip.
    alike(kafka.address, copy, 'k-emptied')
    there.delete('k-packed')
    copy.reaches('k-packed', 'gone', 'has deleted the topic.')
    assert 'k-packed' not in there.topics()
    kafka.create('k-packed')
    copy.reaches('k-packed', 'gone', 'made another')
    assert len(values(copy.kafka, 'k-packed')) == 1051


def check_logins(kafka, copy, logins):
    for link in logins:
        kafka.create(f'login-{link}')
        send(kafka.address, f'login-{link}', numbered(3))
    copy.notes('needs Read and DescribeConfigs', 'plain')
    kafka.allow('link', 'DESCRIBE', 'topic', 'login-', prefixed=True)
    copy.notes('needs DescribeConfigs on the topic login-plain', 'plain')
    kafka.allow('link', 'DESCRIBE_CONFIGS', 'topic', 'login-', prefixed=True)
    copy.reaches('login-plain', 'denied', 'needs Read on the topic login-plain', 'plain')
    kafka.allow('link', 'READ', 'topic', 'login-', prefixed=True)
    for link in logins.keys() - {'wrong'}:
        alike(kafka.address, copy, f'login-{link}')
    copy.notes('password', 'wrong')


def check_one_broker(d, version):
    with kafkas.Kafka(d, version, secure=True) as kafka:
        logins = {kind.lower().replace('-', ''): kafka.login(kind) for kind in kafkas.LOGINS}
        logins.update(
            clear=kafka.login('SCRAM-SHA-256', tls=False), wrong={**kafka.login(), 'sasl.password': 'mistyped'}
        )
        more = [
            word
            for link, login in logins.items()
            for word in flags({**login, 'follow': f'login-{link}', 'accept': 'open:*'}, link)
        ]
        with Follower(d, kafka.address, *more) as copy:
            check_logins(kafka, copy, logins)
        with Follower(d, kafka.address, sync='retention', accept='open:*') as copy:
            check_kinds_of_topics(kafka, copy)
            check_stops(kafka, copy)


def check_three_brokers(d, version):
    with kafkas.Kafka(d, version, nodes=3) as kafka, Follower(d, kafka.address, follow='t') as copy:
        kafka.create('t', 6)
        p = producer(kafka.address, transactional_id='x')
        for commit in (True, False):
            transact(p, 't', numbered(60), commit, partitions=6)
        p = producer(kafka.address)
        alike(kafka.address, copy, 't')
        for turn in range(2):
            kafka.wait_in_sync()
            victim = kafka.leader('t')
            for i, value in enumerate(numbered(600, f'during{turn}-')):
                p.produce('t', value, partition=i % 6)
            kafka.kill(victim)
            send(p, 't', numbered(60), partitions=6)
            alike(kafka.address, copy, 't')
            if turn == 0:
                copy.kill()
                copy.start()
                kafka.start(victim)
        copy.reaches('t', 'following')
        assert len(values(copy.kafka, 't')) == 60 + 2 * 660


def test_one_broker_of_3_9(d):
    check_one_broker(d, '3.9')


def test_one_broker_of_4_4(d):
    check_one_broker(d, '4.4')


def test_three_brokers_of_3_9(d):
    check_three_brokers(d, '3.9')


def test_three_brokers_of_4_4(d):
    check_three_brokers(d, '4.4')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    kafkas.need()
