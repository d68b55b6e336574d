"""Server-sent events of GET /_topics/TOPIC/records (N17), and the rights of readers, with curl. It runs in each set-up."""

import concurrent.futures
import contextlib
import time

import pytest
from curl import curl
from reading import ACCEPT, KEY, SHOW_KEY, WITH_KEY, Stream, drain, path_of, places, poll, put, values

from lib import Daemon, raw, security, setups, until
from lib.secured import RIGHTS, ask
from lib.tokens import Provider
from lib.web import metric

OPEN = [*WITH_KEY, '--metrics-open']
OWN_USERS = 'the test has its own users'


def admin(broker, request, body=None):
    answer = ask(broker, request, KEY, body)
    assert answer.status < 300, answer


def streams(broker, count):
    until(lambda: metric(broker, 'chronik_http_event_streams') == count, f'there are not {count} streams')


def test_each_id_resumes_behind_its_event(d):
    with Daemon(d, *OPEN) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', 2, -1) == 0
        put(c, 't', 'old')
        with Stream(b, 't', 'end') as s:
            events = [s.expect('position')]
            assert events[0].data == {'next': events[0].id}
            put(c, 't', 'a\n\nid: 7', 'b')
            put(c, 't', 'c', 'd', partition=1)
            events += [s.expect('message') for _ in range(4)]
            admin(b, 'PATCH /admin/topics/t', {'partitions': 3})
            until(lambda: put(c, 't', 'added', partition=2) is None)
            events.append(s.expect('message'))
            assert sorted(values(e.data for e in events[1:])) == ['a\n\nid: 7', 'added', 'b', 'c', 'd']
            streams(b, 1)
        streams(b, 0)
        for i, event in enumerate(events):
            later = sorted(places(e.data for e in events[i + 1 :]))
            assert sorted(places(drain(b, 't', event.id)[0])) == later
            with Stream(b, 't', 'start', (*SHOW_KEY, '-H', f'Last-Event-ID: {event.id}')) as s:
                again = [s.next() for _ in range(len(later) + 1)]
                assert sorted(places(e.data for e in again if e.type == 'message')) == later
        assert metric(b, 'chronik_http_read_records_total') == 5 + 2 * 15

        admin(b, 'POST /admin/topics/t/trim', {'offsets': [{'partition': 0, 'offset': 2}]})
        with Stream(b, 't', events[0].id, partition='0') as s:
            skipped = s.expect('skipped')
            assert skipped.data == {'partition': 0, 'from': 1, 'to': 2} and s.expect('position').id == skipped.id
            assert s.expect('message').data['value'] == 'b'
            assert values(drain(b, 't', skipped.id)[0]) == ['b']


def test_a_stream_goes_on_when_others_of_its_topic_leave(d):
    with Daemon(d, *OPEN) as b, contextlib.ExitStack() as stack:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', 2, -1) == 0
        left = [stack.enter_context(Stream(b, 't')) for _ in range(9)]
        for s in left:
            s.expect('position')
        while left:
            put(c, 't', len(left), partition=len(left) % 2)
            assert values(s.expect('message').data for s in left) == [str(len(left))] * len(left)
            left.pop(0).process.kill()
            streams(b, len(left))
        assert b.stop() == 0


def test_refusals_and_ends(d):
    with Daemon(d, *OPEN) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', 1, -1) == 0 and c.create_topic('u', 1, -1) == 0
        for status, path in (
            (404, path_of('missing')),
            (416, path_of('t', '0:1')),
            (400, path_of('t', wait='1s')),
            (400, path_of('t', 'cursor')),
        ):
            assert curl(b, path, *SHOW_KEY, *ACCEPT).status == status, path
        with Stream(b, 't') as deleted, Stream(b, 'u') as stopped:
            cursor = deleted.expect('position').id
            stopped.expect('position')
            admin(b, 'DELETE /admin/topics/t')
            assert 'deleted' in deleted.ends_with(410)
            assert curl(b, path_of('t'), *SHOW_KEY, *ACCEPT, '-H', f'Last-Event-ID: {cursor}').status == 410
            assert b.stop() == 0 and stopped.process.wait() != 0


def test_a_slow_reader_holds_the_stream_back(d):
    with Daemon(d, *OPEN) as b:
        c, count = raw.Connection(b.kafka), 4000
        assert c.create_topic('t', 1, -1) == 0
        batch = raw.batch([b'x' * 10000] * 50)
        for _ in range(count // 50):
            assert c.produce('t', batch)[0] == 0
        with Stream(b, 't', paused=True) as s:
            until(lambda: metric(b, 'chronik_http_read_records_total') > 0)
            time.sleep(1)
            assert metric(b, 'chronik_http_read_records_total') < count / 2, (
                'the node reads on, though its client does not'
            )
            admin(b, 'POST /admin/topics/t/trim', {'offsets': [{'partition': 0, 'offset': count - 100}]})
            s.thread.start()
            offset, skips = 0, 0
            while offset < count:
                event = s.next()
                if event.type == 'skipped':
                    assert event.data['from'] == offset
                    offset, skips = event.data['to'], skips + 1
                elif event.type != 'position':
                    assert event.data['offset'] == offset
                    offset += 1
            assert skips == 1


def test_rights_and_logins_end(d):
    if setups.NAME == 'secure':
        pytest.skip(OWN_USERS)
    with Daemon(d, *OPEN, *RIGHTS) as b, concurrent.futures.ThreadPoolExecutor() as pool:
        c, carol = security.connect(b.kafka, 'alice'), ('-u', 'carol:first')
        acl = {'principal': 'User:carol', 'operation': 'READ', 'resource': 'topic', 'name': 't'}
        assert c.create_topic('t', 1, -1) == 0
        admin(b, 'POST /admin/users', {'user': 'carol', 'password': 'first'})
        poll(b, 't', status=401, options=())
        for topic in 't', 'missing':
            assert 'needs the permission READ' in poll(b, topic, status=403, options=carol)['error']
        admin(b, 'PATCH /admin/acls', {'add': [acl]})
        with Stream(b, 't', options=carol) as s:
            s.expect('position')
            put(c, 't', 'allowed')
            cursor = s.expect('message').id
            admin(b, 'PATCH /admin/acls', {'remove': [acl]})
            put(c, 't', 'secret')
            assert 'READ' in s.ends_with(403)
        admin(b, 'PATCH /admin/acls', {'add': [acl]})
        records, cursor = drain(b, 't', cursor, options=carol)
        assert values(records) == ['secret']
        waiting = pool.submit(poll, b, 't', cursor, 401, carol, wait='5m')
        with Stream(b, 't', cursor, carol) as s:
            s.expect('position')
            admin(b, 'POST /admin/users', {'user': 'carol', 'password': 'second'})
            put(c, 't', 'for the new password')
            s.ends_with(401)
            waiting.result()


def test_a_token_expires_in_an_idle_stream(d):
    if setups.NAME != 'single':
        pytest.skip('it takes 15 seconds, and no set-up changes it')
    with (
        Provider(d) as p,
        Daemon(f'{d}/data', *WITH_KEY, *p.options, '--sasl-oauthbearer-clock-skew-seconds', '0') as b,
    ):
        admin(b, 'POST /admin/topics', {'topic': 't'})
        with (
            Stream(b, 't', options=('-H', f'Authorization: Bearer {p.token(seconds=12)}')) as expiring,
            Stream(b, 't') as lasting,
        ):
            expiring.expect('position')
            lasting.expect('position')
            assert 'expired' in expiring.ends_with(401) and lasting.next(skip=None).type == ':'


def test_a_quota_refuses_polls_and_slows_streams(d):
    if setups.NAME == 'secure':
        pytest.skip(OWN_USERS)
    with Daemon(d, *OPEN, *RIGHTS) as b:
        c, alice = security.connect(b.kafka, 'alice'), ('-u', 'alice:secret')
        assert c.create_topic('t', 1, -1) == 0
        put(c, 't', *['x' * 10000] * 60)
        admin(b, 'PATCH /admin/quotas', {'user': 'alice', 'consumer_byte_rate': 40000})
        began = time.monotonic()
        with Stream(b, 't', options=alice) as s:
            offsets = [e.data['offset'] for e in (s.next() for _ in range(61)) if e.type == 'message']
        assert offsets == list(range(60)) and time.monotonic() - began > 2
        admin(b, 'PATCH /admin/quotas', {'user': 'alice', 'consumer_byte_rate': 10})
        refusal = until(lambda: (answer := curl(b, path_of('t'), *alice)).status == 429 and answer)
        assert 'consumer_byte_rate' in refusal.body['error'] and int(refusal.headers['retry-after']) > 0
        with Stream(b, 't', options=alice) as s:
            s.expect('position')
            admin(b, 'PATCH /admin/quotas', {'user': 'alice', 'consumer_byte_rate': None})
            assert s.expect('message').data['offset'] == 0
