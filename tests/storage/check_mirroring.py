"""What MirrorMaker needs of topics' options, so that a copy keeps its old records."""

import os
import re
import struct

from lib import Daemon, manual, raw, until
from lib.options import alter, rows
from lib.programs import CHRONIKD

TOPIC, INCREMENTAL_ALTER_CONFIGS, INVALID_CONFIG = 2, 44, 40
STATIC_BROKER_CONFIG, DEFAULT_CONFIG = 4, 5
IGNORED = [
    ('message.format.version', '3.0'),
    ('message.downconversion.enable', 'false'),
    ('message.timestamp.difference.max.ms', '5'),
    ('confluent.placement.constraints', ''),
]
# tests/diff/test_verdicts.py asks Kafka 4.4 itself.
OF_KAFKA = """cleanup.policy compression.gzip.level compression.lz4.level compression.type compression.zstd.level
delete.retention.ms errors.deadletterqueue.group.enable file.delete.delay.ms flush.messages flush.ms
follower.replication.throttled.replicas index.interval.bytes leader.replication.throttled.replicas local.retention.bytes
local.retention.ms max.compaction.lag.ms max.decompressed.message.bytes max.message.bytes message.timestamp.after.max.ms
message.timestamp.before.max.ms message.timestamp.type min.cleanable.dirty.ratio min.compaction.lag.ms min.insync.replicas
preallocate remote.copy.lag.bytes remote.copy.lag.ms remote.log.copy.disable remote.log.delete.on.disable
remote.storage.enable retention.bytes retention.ms segment.bytes segment.index.bytes segment.jitter.ms segment.ms
unclean.leader.election.enable"""


def alone(d, *options):
    """A single node in every set-up."""
    return Daemon(
        d, *options, command=[CHRONIKD, 'start', '--data-dir', f'{d}/data', '--bind', '127.0.0.1', '--http-port', '0']
    )


def copied(c, topic):
    """The options that MirrorMaker would copy."""
    r = raw.Reader(
        c.request(raw.DESCRIBE_CONFIGS, 1, struct.pack('>ib', 1, TOPIC) + raw.string(topic) + struct.pack('>ib', -1, 0))
    )
    assert r.numbers('iih')[1:] == (1, 0)
    r.string(), r.numbers('b'), r.string()
    found = r.array(lambda: (r.string(), r.string(), *r.numbers('?b?i')))
    return {
        name: value
        for name, value, read_only, source, *_ in found
        if not read_only and source not in (STATIC_BROKER_CONFIG, DEFAULT_CONFIG) and name != 'min.insync.replicas'
    }


def test_options_of_other_brokers_are_accepted(d):
    kept = {'retention.ms': '-1', 'segment.bytes': '1000', 'errors.deadletterqueue.group.enable': 'true'}
    with Daemon(d) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('old', configs=[*IGNORED, *kept.items()]) == 0, (
            'LOST: the copy would get the default retention'
        )
        changes = b''.join(
            raw.string(name) + b'\0' + raw.string(value) for name, value in [*IGNORED, ('retention.bytes', '5000000')]
        )
        body = struct.pack('>ib', 1, TOPIC) + raw.string('old') + struct.pack('>i', len(IGNORED) + 1) + changes + b'\0'
        assert c.request(INCREMENTAL_ALTER_CONFIGS, 0, body)[8:10] == b'\0\0'
        assert copied(c, 'old') == {**kept, 'retention.bytes': '5000000'}


def test_the_log_warns_of_a_topic_that_comes_after_its_refusal(d):
    with alone(d) as b:
        c = raw.Connection(b.kafka)
        for name in 'mended', 'refused':
            assert c.create_topic(name, configs=[('no.such.option', '1')]) == INVALID_CONFIG
        assert c.create_topic('mended') == 0
        c.metadata('mended', 'other', 'refused')
        assert b.says(
            'topic refused gets the default options, since its creation was refused (invalid configuration)'
        ), b.logged()
        assert b.logged().count('gets the default options') == 1, b.logged()


def test_no_unset_option_is_copied_that_kafka_refuses(d):
    with Daemon(d) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', replication=-1) == 0
        described = until(lambda: rows(c, TOPIC, 't'))
        assert {name for name, row in described.items() if not row['ReadOnly']} == set(OF_KAFKA.split())

        assert alter(c, TOPIC, 't', {'searchable': 'true', 'sql.reader.schema': 'latest'})[0] == 0
        until(lambda: not rows(c, TOPIC, 't')['searchable']['ReadOnly'])
        assert rows(c, TOPIC, 't')['sql.reader.schema']['ReadOnly'], 'the filters of earlier releases would pass it'


def test_the_recipe_passes_only_options_of_kafka(d):
    recipe = re.sub(r'\\\n\s*', '', manual.examples('chronik-moving.7', r'\d\. Configure.*')[0])
    excluded = re.search(r'config.properties.exclude=(.*)', recipe)[1]

    with Daemon(d) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', replication=-1) == 0
        passed = {name for name in until(lambda: rows(c, TOPIC, 't')) if not re.fullmatch(excluded, name)}
        assert {'retention.ms', 'retention.bytes', 'cleanup.policy'} <= passed <= set(OF_KAFKA.split())


def test_for_ever_is_copied(d):
    os.mkdir(f'{d}/store')
    with alone(d, '--object-store-url', f'file://{d}/store') as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('stored') == 0
        assert copied(c, 'stored') == {'retention.ms': '-1'}, 'LOST: the copy would get the default retention'
