"""Scheduling topics, in every set-up: copies, keys, the routes, the guards of the option, the limit, passes and undo."""

import struct

import pytest

from lib import Daemon, options, raw, scheduled, until
from lib.links import KEY
from lib.record_batches import GZIP
from lib.scheduled import AT_ONCE, HOUR_MS, Job, drained, now_ms, send, status, values
from lib.web import ask

INVALID_TIMESTAMP, INVALID_PARTITIONS, INVALID_CONFIG, POLICY_VIOLATION, INVALID_RECORD = 32, 37, 40, 44, 87
TOPIC, ROUTE, ADMIN = 'orders.scheduled', '/admin/topics/orders.scheduled', {'X-API-Key': KEY}


@pytest.fixture
def broker(d):
    with Daemon(d, '--admin-api-key', KEY) as b:
        yield b


@pytest.fixture
def c(broker):
    return raw.Connection(broker.kafka)


def listed(broker, limit=20):
    return status(broker, limit=limit, headers=ADMIN)


def test_records_arrive_at_their_times_in_their_keys_partitions(broker, c):
    scheduled.create(c, partitions=7)
    start = now_ms()
    murmur2 = {b'21': -973932308, b'foobar': -790332482, b'abc': 479470107}  # from Kafka's own test
    headers = ((b'trace', b'x'), (b'empty', None))
    jobs = [Job(start + 900 - 300 * n, b'v' + key, key, headers) for n, key in enumerate(murmur2)]
    jobs += [Job(-1, b'no time'), Job(start, None, None, ((b'chronik.schedule.due', b'%d' % (start - HOUR_MS)),))]
    send(c, *jobs, Job(start + 9 * 365 * 24 * HOUR_MS, b'far'), attributes=GZIP)
    drained(broker, 1, headers=ADMIN)

    copies = {r.value: r for p in range(7) for r in scheduled.read(c, 'orders', p)}
    assert len(copies) == len(jobs)
    for offset, job in enumerate(jobs):
        copy = copies[job.value]
        own = [
            (b'chronik.schedule.due', b'%d' % max(job.due_ms, 0)),
            (b'chronik.schedule.origin', b'orders.scheduled:%d' % offset),
        ]
        assert (copy.key, copy.headers) == (job.key, [*(headers if job.key else ()), *own])
        assert max(job.due_ms, start) <= copy.timestamp <= now_ms()
        assert job.key is None or copy.partition == (murmur2[job.key] & 0x7FFFFFFF) % 7

    assert c.produce(TOPIC, scheduled.batch([Job(start + 11 * 365 * 24 * HOUR_MS, b'x')]))[0] == INVALID_TIMESTAMP


def test_a_key_replaces_and_cancels_and_the_routes_list_and_cancel(broker, c):
    scheduled.create(c)
    later = now_ms() + HOUR_MS
    send(
        c, Job(later, b'old', b'a'), Job(later, b'gone', b'b'), Job(later + 2, b'keyless'), Job(later + 1, b'', b'\xff')
    )
    send(c, Job(now_ms(), None, b'b'), Job(later + 3, b'new', b'a'))

    answer = listed(broker)
    assert (answer['target'], answer['waiting'], answer['late_ms'], answer['blocked']) == ('orders', 3, 0, None)
    rows = [(r['offset'], r['due_ms'] - later, r['key'], r.get('key_base64')) for r in answer['records']]
    assert rows == [(3, 1, None, '/w=='), (2, 2, None, None), (5, 3, 'a', None)]
    assert len(listed(broker, 1)['records']) == 1

    assert ask(broker, f'POST {ROUTE}/schedule/cancel', ADMIN, {'offset': 2}) == (200, {})
    assert ask(broker, f'POST {ROUTE}/schedule/cancel', ADMIN, {'offset': 2})[0] == 404
    assert ask(broker, 'GET /admin/topics/orders/schedule', ADMIN)[0] == 400
    assert ask(broker, 'GET /admin/topics/nothing/schedule', ADMIN)[0] == 404

    send(c, Job(now_ms(), b'now', b'a'))
    drained(broker, 1, headers=ADMIN)
    assert values(c) == [b'now']


def test_a_pass_frees_the_log_and_keeps_the_offsets_through_a_kill(broker, c):
    scheduled.create(c)
    later = now_ms() + HOUR_MS
    send(c, *(Job(later + n if n % 2 else AT_ONCE, b'%d' % n, b'key %d' % n) for n in range(200)), attributes=GZIP)
    drained(broker, 100, headers=ADMIN)
    before = listed(broker, 100)

    assert ask(broker, f'POST {ROUTE}/trim', ADMIN, {'offsets': [{'partition': 0, 'offset': 1}]})[0] == 400
    assert ask(broker, f'POST {ROUTE}/schedule/trim', ADMIN) == (200, {})
    kept = scheduled.read(c, TOPIC)
    assert [r.value for r in kept[:-1]] == [b'%d' % n for n in range(1, 200, 2)] and kept[-1].kind == scheduled.PASSED

    broker.kill()
    broker.start()
    rows = [
        [(r['offset'], r['key'], r['due_ms']) for r in a['records']]
        for a in (before, until(lambda: listed(broker, 100)))
    ]
    assert rows[0] == rows[1]

    c = raw.Connection(broker.kafka)
    until(lambda: send(c, Job(AT_ONCE, b'again', b'key 1')))
    drained(broker, 99, headers=ADMIN)
    assert values(c) == [*(b'%d' % n for n in range(0, 200, 2)), b'again']
    assert 'schedule-loss' not in str(ask(broker, 'GET /admin/check', ADMIN))


def test_the_option_is_set_at_the_creation_and_protects_the_records(c):
    scheduled.create(c)
    for partitions, configs, error in (
        (2, {}, INVALID_PARTITIONS),
        (1, {'retention.ms': '1000'}, INVALID_CONFIG),
        (1, {'cleanup.policy': 'compact'}, INVALID_CONFIG),
        (1, {'message.timestamp.type': 'LogAppendTime'}, INVALID_CONFIG),
        (1, {'schedule.owner': '* User:admin'}, INVALID_CONFIG),
        *(
            (1, {'schedule.target': t}, INVALID_CONFIG)
            for t in ('x', 'a b', 'a\0b', TOPIC, '__consumer_offsets', '_schemas')
        ),
    ):
        assert c.create_topic('x', partitions, -1, list({'schedule.target': 'orders', **configs}.items())) == error

    for topic, change in (
        ('orders', {'schedule.target': 'x'}),
        (TOPIC, {'schedule.target': 'x'}),
        (TOPIC, {'schedule.target': None}),
        (TOPIC, {'retention.bytes': '1'}),
    ):
        assert options.alter(c, options.TOPIC, topic, change)[0] == INVALID_CONFIG
    assert options.alter(c, options.TOPIC, TOPIC, {'schedule.target': 'orders', 'retention.ms': '-1'})[0] == 0

    shown = options.values(c, options.TOPIC, TOPIC)
    assert (shown['schedule.target'], shown['retention.ms']) == ('orders', '-1') and 'schedule.owner' not in shown
    assert all(options.rows(c, options.TOPIC, t)['schedule.target']['ReadOnly'] for t in ('orders', TOPIC))


def test_a_client_cannot_write_the_schedulers_records(broker, c):
    scheduled.create(c)
    number = send(c, Job(now_ms() + HOUR_MS, b'waits'))
    cancel = Job(AT_ONCE, scheduled.command(bytes(16), jobs=[(0, number)]))

    for codec in ('producer', 'gzip'):  # the second converts every other batch
        assert options.alter(c, options.TOPIC, TOPIC, {'compression.type': codec})[0] == 0
        for attributes in (0, GZIP):
            for kind in range(8):
                forged = scheduled.batch([cancel], attributes, producer=(-1, scheduled.MARK, kind))
                assert c.produce(TOPIC, forged)[0] == INVALID_RECORD

    moved = Job(AT_ONCE, b'moved', None, ((b'chronik.schedule.number', struct.pack('>q', number)),))
    send(c, cancel, moved, producer=(-2, scheduled.MARK, scheduled.CANCEL))
    drained(broker, 1, headers=ADMIN)
    assert values(c) == [cancel.value, b'moved'] and listed(broker)['records'][0]['offset'] == number


def test_a_time_in_seconds_is_refused(broker, c):
    scheduled.create(c)
    later, seconds = Job(now_ms() + HOUR_MS, b'later'), Job(now_ms() // 1000 + 86400, b'tomorrow')
    for attributes in (0, GZIP):
        for jobs in [seconds], [later, seconds, later], [Job(0, None)], [seconds._replace(value=bytes(1000))] * 900:
            assert c.produce(TOPIC, scheduled.batch(jobs, attributes))[0] == INVALID_TIMESTAMP
    assert c.produce(TOPIC, scheduled.batch([seconds._replace(value=bytes(2 << 20))], GZIP))[0] == INVALID_TIMESTAMP

    code, answer = ask(broker, f'POST {ROUTE}/records', ADMIN, {'records': [{'value': 'x', 'timestamp': 86400}]})
    assert code == 400 and 'milliseconds' in answer['error']

    send(c, Job(seconds.due_ms, None, b'tombstone'), Job(AT_ONCE, b'at once'))
    drained(broker, headers=ADMIN)
    assert values(c) == [b'at once']


def test_the_limit_refuses_new_records_but_no_cancel_and_no_retry(broker, c):
    scheduled.create(c)
    assert options.alter(c, options.TOPIC, TOPIC, {'schedule.records.max': '2'})[0] == 0
    later = now_ms() + HOUR_MS
    stored = scheduled.batch([Job(later, b'a', b'a'), Job(later, b'b', b'b')], producer=(77, 0, 0))
    assert c.produce(TOPIC, stored) == (0, 0)

    assert c.produce(TOPIC, scheduled.batch([Job(later, b'c')]))[0] == POLICY_VIOLATION
    code, answer = ask(broker, f'POST {ROUTE}/records', ADMIN, {'records': [{'value': 'c'}]})
    assert code >= 400 and 'schedule.records.max' in answer['error']
    assert c.produce(TOPIC, stored) == (0, 0)

    send(c, Job(later, None, b'a'), attributes=GZIP)
    assert listed(broker)['waiting'] == 1
    send(c, Job(later, b'c'))


def test_the_limit_refuses_no_replacement(broker, c):
    scheduled.create(c)
    assert options.alter(c, options.TOPIC, TOPIC, {'schedule.records.max': '2'})[0] == 0
    later = now_ms() + HOUR_MS
    send(c, Job(later, b'old', b'a'), Job(later, b'old', b'b'))
    assert listed(broker)['waiting'] == 2

    for _ in range(3):
        send(c, Job(later, b'new', b'a'), Job(later, None, b'none'), Job(later, b'new', b'b'), attributes=GZIP)
    for key in b'c', None:
        mixed = [Job(later, b'refused', b'a'), Job(later, b'refused', key)]
        assert c.produce(TOPIC, scheduled.batch(mixed))[0] == POLICY_VIOLATION

    send(c, Job(AT_ONCE, b'newest', b'a'))
    drained(broker, 1, headers=ADMIN)
    assert values(c) == [b'newest']


def test_refused_records_wait_and_hold_up_no_others(broker, c):
    scheduled.create(c)
    due_ms = now_ms() + 3000
    good = [Job(due_ms, b'%d' % n, b'%d' % n) for n in range(30)]
    send(c, *good[:5], Job(due_ms, bytes(3000), b'large'), *good[5:20], Job(due_ms, b'keyless'), *good[20:])
    assert ask(broker, f'DELETE {ROUTE}', ADMIN)[0] == 200  # so nothing is copied before the change
    assert options.alter(c, options.TOPIC, 'orders', {'max.message.bytes': '2000', 'cleanup.policy': 'compact'})[0] == 0
    assert ask(broker, f'POST /admin/deleted-topics/{TOPIC}/restore', ADMIN, {})[0] == 200
    drained(broker, 2, headers=ADMIN)
    until(lambda: [(r['offset'], r['state']) for r in listed(broker)['records']] == [(5, 'refused'), (21, 'refused')])
    assert sorted(values(c)) == sorted(job.value for job in good)
    until(lambda: 'first the one at offset 5' in str(ask(broker, 'GET /admin/check', ADMIN)))

    assert options.alter(c, options.TOPIC, 'orders', {'max.message.bytes': '9000', 'cleanup.policy': 'delete'})[0] == 0
    drained(broker, headers=ADMIN)
    assert sorted(values(c)[30:]) == [bytes(3000), b'keyless']


def test_records_wait_for_a_deleted_target_and_in_a_deleted_topic(broker, c):
    def restore(topic):
        assert ask(broker, f'POST /admin/deleted-topics/{topic}/restore', ADMIN, {})[0] == 200

    scheduled.create(c)
    send(c, Job(AT_ONCE, b'first'))
    drained(broker, headers=ADMIN)

    send(c, Job(now_ms() + 3000, b'second'))
    assert ask(broker, 'DELETE /admin/topics/orders', ADMIN)[0] == 200
    until(lambda: 'topic orders does not exist' in str(listed(broker)['blocked']))

    assert ask(broker, f'DELETE {ROUTE}', ADMIN)[0] == 200
    restore('orders')
    assert until(lambda: values(c)) == [b'first']
    restore(TOPIC)
    drained(broker, headers=ADMIN)
    assert values(c) == [b'first', b'second']
