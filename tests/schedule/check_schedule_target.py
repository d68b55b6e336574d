"""A scheduling topic answers for its target, in every set-up: its rules, its name, its deletion and its readers."""

import json
import struct

import pytest

from lib import Daemon, options, raw, scheduled, until
from lib.consumer_groups import Member, describe
from lib.ctl import ctl
from lib.links import KEY
from lib.messages import call
from lib.record_batches import GZIP
from lib.scheduled import AT_ONCE, HOUR_MS, Job, drained, now_ms, send, values
from lib.web import ask

TOO_LARGE, INVALID_TOPIC, INVALID_TIMESTAMP, POLICY_VIOLATION, INVALID_RECORD = 10, 17, 32, 44, 87
TOPIC, ROUTE, ADMIN = 'orders.scheduled', '/admin/topics/orders.scheduled', {'X-API-Key': KEY}
TARGET = [('schedule.target', 'orders')]
FILLER = [Job(AT_ONCE, bytes(50_000), b'filler %d' % n) for n in range(30)]  # only a job opens so much


@pytest.fixture
def broker(d):
    with Daemon(d, '--admin-api-key', KEY) as b:
        yield b


@pytest.fixture
def c(broker):
    return raw.Connection(broker.kafka)


def outcome(c, *jobs, attributes=0, topic=TOPIC):
    return c.produce(topic, scheduled.batch(jobs, attributes))[0]


def assert_refused(c, job, error):
    assert outcome(c, job) == outcome(c, job, attributes=GZIP) == error
    assert outcome(c, *FILLER[:10], job, *FILLER[10:], attributes=GZIP) == error


# ---- the target's rules ----


@pytest.mark.parametrize('codec', ['producer', 'gzip'])
def test_each_accepted_size_arrives(broker, c, codec):
    scheduled.create(c, options=[('max.message.bytes', '2000'), ('compression.type', codec)])
    outcomes = {
        size: outcome(c, Job(AT_ONCE, bytes(size), b'%d' % size, ((b'a', b'b'),))) for size in range(1600, 2000, 9)
    }
    accepted = [size for size, error in outcomes.items() if error == 0]
    assert set(outcomes.values()) == {0, TOO_LARGE} and max(accepted) > 1650

    drained(broker, headers=ADMIN)
    if codec == 'producer':
        assert sorted(map(len, values(c))) == accepted


def test_a_record_that_the_target_would_refuse_is_refused_at_once(broker, c):
    scheduled.create(c, options=[('cleanup.policy', 'compact')])
    assert_refused(c, Job(AT_ONCE, b'keyless'), INVALID_RECORD)
    assert outcome(c, Job(AT_ONCE, bytes(3_000_000), b'unpacks too large'), attributes=GZIP) == TOO_LARGE

    code, answer = ask(broker, f'POST {ROUTE}/records', ADMIN, {'records': [{'value': 'keyless'}]})
    assert code == 400 and 'compacted' in answer['error']

    send(c, *FILLER, attributes=GZIP)
    drained(broker, headers=ADMIN)
    assert len(values(c)) == len(FILLER)


def test_the_targets_schemas_are_asked_at_once(broker, c):
    scheduled.create(c, options=[('confluent.value.schema.validation', 'true')])
    body = {'schema': json.dumps('string')}
    schema = until(lambda: ask(broker, 'POST /registry/subjects/orders-value/versions', ADMIN, body)[1].get('id'))
    valid = struct.pack('>bi', 0, schema) + b'\2x'

    until(lambda: outcome(c, Job(AT_ONCE, b'no schema')) == INVALID_RECORD)
    send(c, Job(AT_ONCE, valid), Job(AT_ONCE, None, b'a cancel'))
    drained(broker, headers=ADMIN)
    assert values(c) == [valid]


def test_a_new_scheduling_topic_takes_what_its_target_takes(broker, c):
    scheduled.create(c, options=[('max.message.bytes', '3000000')])
    send(c, Job(AT_ONCE, bytes(2_000_000)))
    drained(broker, headers=ADMIN)
    assert values(c) == [bytes(2_000_000)]

    assert c.create_topic('small', 1, -1, [*TARGET, ('max.message.bytes', '500')]) == 0
    assert options.values(c, options.TOPIC, 'small')['max.message.bytes'] == '500'


def test_only_cancels_pass_while_the_target_is_missing(broker, c):
    scheduled.create(c)
    send(c, Job(now_ms() + HOUR_MS, b'waits', b'k'))
    assert ask(broker, 'DELETE /admin/topics/orders', ADMIN)[0] == 200

    until(lambda: outcome(c, Job(now_ms() + HOUR_MS, b'late', b'k')) == POLICY_VIOLATION)
    code, answer = ask(broker, f'POST {ROUTE}/records', ADMIN, {'records': [{'value': 'late'}]})
    assert code >= 400 and 'does not exist. Create or restore it' in answer['error']

    send(c, Job(AT_ONCE, None, b'k'))
    drained(broker, headers=ADMIN)


# ---- mistyped times ----


def test_a_mistyped_time_sends_nothing_early(broker, c):
    scheduled.create(c)
    later = now_ms() + HOUR_MS
    assert_refused(c, Job(later // 1000, b'seconds'), INVALID_TIMESTAMP)
    for name, text in (
        ('due', later),
        ('due', later // 1000),
        ('due', '2031-01-01T00:00Z'),
        ('due', ''),
        ('delay', '5m'),
    ):
        assert_refused(
            c,
            Job(AT_ONCE, b'header', None, ((f'chronik.schedule.{name}'.encode(), str(text).encode()),)),
            INVALID_RECORD,
        )

    for zone, status in ('%2B25:00', 400), ('%2B01:60', 400), ('-9900', 400), ('%2B14:00', 200), ('-03:30', 200):
        assert ask(broker, f'POST /_topics/orders/records?at=2033-01-01T10:00{zone}', ADMIN, {})[0] == status
    assert values(c) == []


def test_a_copy_can_be_scheduled_again(broker, c):
    scheduled.create(c)
    send(c, Job(AT_ONCE, b'no time'), Job(now_ms(), b'now'))
    drained(broker, 0, headers=ADMIN)

    send(c, *(Job(AT_ONCE, r.value, r.key, tuple(r.headers)) for r in scheduled.read(c)))
    drained(broker, 0, headers=ADMIN)
    assert sorted(values(c)) == [b'no time', b'no time', b'now', b'now']


# ---- its name ----


def use(c, topic):
    """Asks as a producer does, and returns the error."""
    return call(c, 'Metadata', 4, Topics=[{'Name': topic}], AllowAutoTopicCreation=True)['Topics'][0]['ErrorCode']


def test_no_ordinary_topic_is_created_automatically_in_its_place(broker, c):
    scheduled.create(c, name='reminders')
    assert ask(broker, 'DELETE /admin/topics/reminders?purge=true', ADMIN)[0] == 200

    for topic in TOPIC, 'reminders':
        until(lambda topic=topic: use(c, topic) == INVALID_TOPIC)
        code, answer = ask(broker, f'POST /_topics/{topic}/records', ADMIN, {})
        assert code == 400 and 'schedule.target=orders' in answer['error']
        assert c.create_topic(topic, 1, -1) == 0 and options.values(c, options.TOPIC, topic)['schedule.target'] == ''
    until(lambda: 'reminders, which is not created automatically' in str(ask(broker, 'GET /admin/check', ADMIN)))

    until(lambda: use(c, 'visit.scheduled') == 0)  # an event's name, without a topic `visit`


def test_no_successor_takes_the_cancels_of_a_restorable_topic(broker, c):
    cancel = 'POST /_topics/orders/records?in=0&envelope=true', ADMIN, {'key': 'k', 'value': None}
    scheduled.create(c)
    send(c, Job(now_ms() + HOUR_MS, b'waits', b'k'))
    assert ask(broker, f'DELETE {ROUTE}', ADMIN)[0] == 200

    code, answer = until(lambda: (r := ask(broker, *cancel))[0] not in (404, 503) and r)
    assert code >= 400 and 'topic restore' in answer['error']
    assert c.create_topic(TOPIC, 1, -1, TARGET) == POLICY_VIOLATION

    assert ask(broker, f'POST /admin/deleted-topics/{TOPIC}/restore', ADMIN, {})[0] == 200
    until(lambda: ask(broker, *cancel)[0] == 200)
    drained(broker, headers=ADMIN)

    assert ask(broker, f'DELETE {ROUTE}?purge=true', ADMIN)[0] == 200
    assert c.create_topic(TOPIC, 1, -1, TARGET) == 0


def test_an_erasure_names_the_records_of_a_purged_target(broker, c):
    def erase():
        until(lambda: ask(broker, 'POST /admin/erase', ADMIN)[0] < 300)
        until(lambda: ask(broker, 'GET /admin/erase', ADMIN)[1]['state'] == 'done')
        return [
            remain for remain in ask(broker, 'GET /admin/erase', ADMIN)[1]['remains'] if remain['kind'] == 'scheduled'
        ]

    scheduled.create(c, name='reminders')
    send(c, Job(now_ms() + HOUR_MS, b'a secret'), topic='reminders')
    assert ask(broker, 'GET /admin/topics/orders', ADMIN)[1]['scheduling_topics'] == ['reminders']
    assert erase() == []

    assert ask(broker, 'DELETE /admin/topics/orders?purge=true', ADMIN)[0] == 200
    assert 'topic delete reminders --purge' in str(erase())
    assert ask(broker, 'DELETE /admin/topics/reminders?purge=true', ADMIN)[0] == 200
    assert erase() == []


def test_an_erasure_names_a_waiting_record_with_an_erased_key(broker, c):
    def erase(key):
        until(lambda: ask(broker, 'POST /admin/erase', ADMIN, {'keys': [key]})[0] < 300)
        until(lambda: ask(broker, 'GET /admin/erase', ADMIN)[1]['state'] == 'done')
        return 'scheduled records with a named key' in str(ask(broker, 'GET /admin/erase', ADMIN)[1]['remains'])

    scheduled.create(c)
    send(c, Job(now_ms() + HOUR_MS, b'her address', b'alice'), Job(now_ms() + HOUR_MS, b'stays', b'bob'))
    assert erase('alice') and not erase('carol')

    assert ask(broker, f'POST {ROUTE}/schedule/cancel', ADMIN, {'key': 'alice'})[1] == {'cancelled': True}
    assert ask(broker, f'POST {ROUTE}/schedule/trim', ADMIN)[0] == 200
    assert not erase('alice')


# ---- its readers ----


def listing(broker, software, client_id='raw'):
    c = raw.Connection(broker.kafka, client_id=client_id)
    call(c, 'ApiVersions', 3, ClientSoftwareName=software, ClientSoftwareVersion='1')
    return {t['Name'].decode(): t['IsInternal'] for t in call(c, 'Metadata', 4, Topics=None)['Topics']}


def test_no_tool_takes_the_log_for_the_waiting_records(broker, c):
    scheduled.create(c)
    send(c, Job(now_ms() + HOUR_MS, b'{"a":1}', b'k'), Job(AT_ONCE, None, b'k'))

    for command in ('consume', TOPIC), ('get', TOPIC, 'k'):
        ctl(broker.kafka, *command, code=1, words=['schedule list'])
    code, answer = ask(broker, 'POST /_sql', ADMIN, {'query': f'SELECT count(*) FROM "{TOPIC}"'})
    assert code == 400 and 'schedule list' in str(answer)

    assert 'scheduled records are not searched' in str(ask(broker, 'GET /_search', ADMIN)[1])
    assert 'not searched' not in str(ask(broker, 'GET /orders/_search', ADMIN)[1])


def test_no_pattern_reads_a_scheduling_topic(broker, c):
    scheduled.create(c)
    send(c, Job(AT_ONCE, b'due'), Job(now_ms() + HOUR_MS, b'tomorrow'))
    drained(broker, 1, headers=ADMIN)

    assert TOPIC not in listing(broker, 'librdkafka') and use(c, TOPIC) == 0
    assert listing(broker, 'apache-kafka-java')[TOPIC] and not listing(broker, 'any', 'chronik-link')[TOPIC]

    assert ctl(broker.kafka, 'consume', 'orders*') == 'due\n' and TOPIC in ctl(broker.kafka, 'topic', 'list')
    hits = ask(broker, 'GET /orders*/_search', ADMIN)[1]['hits']['hits']
    assert [hit['_index'] for hit in hits] == ['orders']

    member = Member(broker.kafka, 'g', 'a', SubscribedTopicRegex='orders.*')
    assert until(member.partitions) == [0]
    assigned = describe(broker.kafka, 'g')['Members'][0]['Assignment']['TopicPartitions']
    assert [topic['TopicName'] for topic in assigned] == [b'orders']
