"""Records are scheduled, listed and cancelled with chronik-ctl and over HTTP."""

import calendar
import json
import re
import subprocess
import time
from urllib.parse import quote

import pytest

from lib import Daemon, manual, raw, secured, security, until
from lib.ctl import OtherOutcome, ctl, listed, typed
from lib.web import ask

KEY = {'X-API-Key': 'key'}
ADMIN = {'CHRONIK_ADMIN_API_KEY': 'key'}
YEAR = time.gmtime().tm_year + 2
NOON_MS = calendar.timegm((YEAR, 3, 1, 12, 0, 0)) * 1000


@pytest.fixture
def b(d):
    with Daemon(d, '--admin-api-key', 'key') as broker:
        ctl(broker.kafka, 'topic', 'create', 'orders', '-p', '1')
        yield broker


def post(b, query, body=b'later', topic='orders', **headers):
    return ask(b, f'POST /_topics/{topic}/records?{query}', KEY | headers, body)


def waiting(b):
    return {
        record['key']: record['due_ms'] for record in listed(b.kafka, 'schedule', 'list', 'orders', **ADMIN)['records']
    }


def topics(b):
    return {topic['topic'] for topic in listed(b.kafka, 'topic', 'list')}


def arrived(b):
    return ask(b, 'GET /_topics/orders/records', KEY)[1]['records']


def with_next_year(command):
    return command.replace('2031', str(YEAR))


def test_the_manuals_commands(b):
    (commands,) = manual.examples('chronik-ctl.1', 'Scheduled records')
    soon, new_year, show, get, cancel = with_next_year(commands).splitlines()
    assert 'scheduled 1 record for topic orders, due at' in typed(b.kafka, soon)[0]
    assert f'due at {YEAR - 1}-12-31T23:00:00Z' in typed(b.kafka, new_year)[0]

    seen, _ = typed(b.kafka, show)
    assert '2 records wait in orders.scheduled for topic orders' in seen and re.search(
        r' 8\dm +waiting .* cart-7', seen
    )
    assert 'remind anna' in typed(b.kafka, get)[0]
    assert typed(b.kafka, f'{cancel} --admin-api-key key', 'y\n')[1] == 0 and list(waiting(b)) == [None]

    ctl(b.kafka, 'schedule', 'cancel', 'orders.scheduled', '--offset', '1', '-y', **ADMIN)
    ctl(
        b.kafka,
        'schedule',
        'cancel',
        'orders',
        '--offset',
        '1',
        '-y',
        code=1,
        words=['no record with this offset waits'],
        **ADMIN,
    )
    ctl(b.kafka, 'schedule', 'cancel', 'orders', '-y', code=2, words=['key or by --offset'])
    assert waiting(b) == {} and arrived(b) == []


def test_commands_tell_of_waiting_records(b):
    assert post(b, 'in=1h&key=cart-7')[0] == 200
    ctl(b.kafka, 'schedule', 'cancel', 'orders', 'cart7', '-y', code=1, words=['no record with key cart7'], **ADMIN)
    ctl(b.kafka, 'topic', 'trim', 'orders.scheduled', '--to', 'end', '-y', code=1, words=['only its scheduler'])
    ctl(b.kafka, 'topic', 'delete', 'orders', '-y', words=['orders.scheduled keeps 1 waiting record'], **ADMIN)


def test_the_manuals_requests(b):
    (commands,) = manual.examples('chronik-http.7', 'Records for later')
    for command in with_next_year(commands).replace('localhost:6092', b.addresses['http']).splitlines():
        answer = json.loads(subprocess.check_output(f'{command} -sS --noproxy "*" -H "X-API-Key: key"', shell=True))
        assert answer['topic'] == 'orders.scheduled' and answer['due_ms'] in waiting(b).values()
    assert len(waiting(b)) == 2


def test_records_arrive_when_they_are_due(b):
    began_ms = time.time() * 1000 - 1
    assert post(b, 'in=300ms&key=http&header=h:1')[0] == 200
    assert post(b, 'in=300ms&envelope=true', b'{"key":"old","value":1,"timestamp":1500000000000}')[0] == 200
    ctl(
        b.kafka,
        'produce',
        'orders.scheduled',
        '--in',
        '0.3s',
        '--json',
        given=b'{"key":"ctl","value":"1","timestamp":5}',
    )

    until(lambda: len(arrived(b)) == 3)
    assert {record['key'] for record in arrived(b)} == {'http', 'old', 'ctl'}
    assert all(record['timestamp'] >= began_ms + 300 for record in arrived(b))

    assert 'in the past' in post(b, 'at=2020-01-01T00:00Z')[1]['warning']
    ctl(b.kafka, 'produce', 'orders', 'late', '--at', '2020-01-01T00:00Z', code=2, words=['in the past', '--yes'])
    ctl(b.kafka, 'produce', 'orders', 'late', '--at', '2020-01-01T00:00Z', '--yes')
    until(lambda: len(arrived(b)) == 5)


def test_times_as_people_type_them(b):
    for text in 'T12:00Z', ' 12:00:00 UTC', 'T13:00:00.000+01:00', ' 07:00 -0500':
        assert post(b, f'at={quote(f"{YEAR}-03-01{text}")}')[1]['due_ms'] == NOON_MS, text
    for number in NOON_MS, NOON_MS // 1000:
        assert post(b, f'at={number}')[1]['due_ms'] == NOON_MS

    for text, seconds in {'0': 0, '90s': 90, '1h30m': 5400, '1.5h': 5400, '2 Days 5 min': 173100, '1w': 604800}.items():
        before = time.time()
        due = post(b, f'in={quote(text)}')[1]['due_ms'] / 1000
        assert before - 0.002 <= due - seconds <= time.time(), text


def test_unclear_times_are_refused(b):
    for option, text, words in (
        ('at', f'{YEAR}-03-01T12:00', 'no time zone'),
        ('at', f'{YEAR}-03-01', 'no time zone'),
        ('at', f'{YEAR}-02-30T12:00Z', 'is no time'),
        ('at', '01-03-29T12:00Z', 'is no time'),
        ('at', 'tomorrow', 'is no time'),
        ('at', '9:00', 'is no time'),
        ('at', f'{YEAR}0301', 'is no time'),
        ('at', '', 'is no time'),
        ('at', f'{YEAR + 20}-03-01T12:00Z', 'ten years'),
        ('in', '10', 'is no delay'),
        ('in', '1h30', 'is no delay'),
        ('in', '3M', 'is no delay'),
        ('in', '1,5h', 'is no delay'),
        ('in', '-5m', 'is no delay'),
        ('in', '', 'is no delay'),
        ('in', '999999999999w', 'ten years'),
    ):
        status, answer = post(b, f'{option}={quote(text)}')
        assert status == 400 and words in answer['error'], (text, answer)
        ctl(b.kafka, 'produce', 'orders', 'x', f'--{option}={text}', code=2, words=[words])

    assert '%2B' in post(b, f'at={YEAR}-03-01T12:00+01:00')[1]['error']
    ctl(b.kafka, 'produce', 'orders', 'x', '--at', '5m', code=2, words=['use --in'])
    assert topics(b) == {'orders'}


def test_records_that_would_never_arrive_are_refused(b):
    lines = {'Content-Type': 'application/x-ndjson'}
    ctl(b.kafka, 'topic', 'create', 'table', '-c', 'cleanup.policy=compact')
    for (status, answer), wanted, words in (
        (post(b, 'in=1h', topic='typo'), 404, "no topic 'typo'"),
        (post(b, 'in=1h', topic='table'), 400, 'needs a key'),
        (post(b, 'in=1h', topic='orders.scheduled'), 404, 'schedule.target=orders'),
        (post(b, 'in=1h&partition=0'), 400, 'partition'),
        (post(b, f'in=1h&at={NOON_MS}'), 400, 'not both'),
        (post(b, 'in=1h&key=k', b'1\n2\n', **lines), 400, 'replaces'),
    ):
        assert status == wanted and words in answer['error'], answer

    ctl(b.kafka, 'produce', 'typo', 'x', '--in', '1h', code=1, words=['no topic typo'])
    ctl(b.kafka, 'produce', 'orders', 'x', 'y', '-k', 'k', '--in', '1h', code=2, words=['replaces'])
    ctl(b.kafka, 'schedule', 'cancel', 'orders', 'k', '-y', code=1, words=['nothing is scheduled'])
    assert topics(b) == {'orders', 'table'}

    ctl(b.kafka, 'produce', 'table', '-k', 'k', '--in', '1h', given=b'x\ny\n', code=1, words=['line 2 would replace'])
    ctl(b.kafka, 'topic', 'create', 'orders.scheduled')
    ctl(b.kafka, 'produce', 'orders', 'x', '--in', '1m', code=1, words=['lacks schedule.target=orders'])
    for topic in 'orders', 'orders.scheduled':
        status, answer = post(b, 'in=1m', topic=topic)
        assert status == 409 and 'lacks schedule.target=orders' in answer['error']
    assert raw.Connection(b.kafka).read_all('orders.scheduled') == []


def test_commands_go_by_the_target_and_the_key(b):
    def run(line, code=0, words=()):
        ctl(b.kafka, *line.split(), code=code, words=list(words), **ADMIN)

    run('topic create mails sms -p 1')
    run('topic create reminders -c schedule.target=orders')
    run('topic create mails.scheduled -c schedule.target=sms')
    for topic in 'orders', 'reminders', 'mails.scheduled':
        run(f'produce {topic} for-{topic} --key cart --in 1h')

    run('schedule list orders', words=['1 record waits in orders.scheduled', '1 record waits in reminders'])
    run('schedule get orders cart', words=['waiting', 'for-orders', 'for-reminders'])
    run('schedule cancel orders --offset 0 -y', 2, ['orders.scheduled, reminders'])
    run('schedule cancel mails cart -y', 1, ['nothing is scheduled'])
    run('schedule cancel orders cart -y')
    run('schedule get orders cart', 1, ['no record with key cart'])
    run('schedule get sms cart', words=['for-mails.scheduled'])

    run('produce orders binary --key 7 --key-type long --in 1h')
    run('schedule list orders', words=[r'\x00' * 7 + r'\x07'])
    run('schedule cancel orders 7 --key-type long -y')
    run('produce orders a:1 :2 -K : --in 1h', 2, ['empty key'])
    run(
        'produce reminders -K : --in 1h a:1 ' + ' '.join(f'k{n % 150}:v' for n in range(152)),
        words=['replaced 2 records'],
    )
    run('schedule list reminders -n 1000', words=['151 records wait', 'k149', 'k1\n'])
    run('topic delete orders -y', words=['reminders keeps 151 waiting records'])


def test_a_deleted_scheduling_topic_leaves_the_answer_open(d):
    def run(line, code=0, words=()):
        ctl(b.kafka, *line.split(), code=code, words=list(words), **ADMIN)

    with Daemon(d, '--admin-api-key', 'key', '--undo-ms', '3600000') as b:
        run('topic create z -p 1')
        run('topic create z.later -c schedule.target=z')
        for topic in 'z', 'z.later':
            run(f'produce {topic} x --key far --in 1h')
        run('topic delete z.scheduled -y')

        for command in 'list z', 'get z far', 'cancel z far -y', 'cancel z far -y', 'get z far':
            run(f'schedule {command}', 1, ['is incomplete', '1 more scheduling topic'])
        run('schedule list z.later', words=['0 records wait'])
        for body in {'key': 'far'}, {'offset': 0}:
            assert ask(b, 'POST /admin/topics/z.scheduled/schedule/cancel', KEY, body)[0] == 409

        run('topic restore z.scheduled -y')
        run('schedule cancel z far -y')


def test_chronik_ctl_replaces_and_cancels_across_key_schemas(b):
    def register(subject, schema):
        until(lambda: ask(b, f'POST /registry/subjects/{subject}/versions', KEY, {'schema': schema})[0] == 200)

    register('orders-value', '"string"')
    register('orders-key', '"int"')
    ctl(b.kafka, 'produce', 'orders', '1:"old"', '2:"old"', '-K', ':', '--in', '1h', '--encode', **ADMIN)
    register('orders-key', '"long"')
    ctl(b.kafka, 'produce', 'orders', '1:"new"', '-K', ':', '--in', '1h', '--encode', **ADMIN)
    ctl(b.kafka, 'schedule', 'cancel', 'orders', '2', '-y', **ADMIN)
    assert list(waiting(b)) == ['\0\0\0\0\3\2']


def test_a_refused_replacement_leaves_the_waiting_record(b):
    def produce(*lines, **outcome):
        ctl(b.kafka, 'produce', 'u', *lines, '-K', ':', '--in', '1h', '--encode', **outcome, **ADMIN)

    def values():
        records = ask(b, 'GET /admin/topics/u.scheduled/schedule?values=true', KEY)[1]['records']
        return sorted(record['value'][-4:] for record in records)

    ctl(b.kafka, 'topic', 'create', 'u', '-c', 'max.message.bytes=1000')
    until(lambda: ask(b, 'POST /registry/subjects/u-value/versions', KEY, {'schema': '"string"'})[0] == 200)

    for schema in '"int"', '"long"':
        assert ask(b, 'POST /registry/subjects/u-key/versions', KEY, {'schema': schema})[0] == 200
        if schema == '"int"':
            produce('1:old1', '2:old2')
        produce('1:' + 'x' * 850, code=1, words=['config set u max.message.bytes'])
        assert values() == ['old1', 'old2']

    produce('1:new1', 'two:new2', code=1, words=['line 2'])
    assert values() == ['new1', 'old2']
    for query in 'in=1h&kept.encoding=1', 'raw=true&kept.encoding=1':
        assert post(b, query)[0] == 400


def test_a_retry_with_a_delay_is_a_duplicate(b):
    first = post(b, 'in=1h', **{'Idempotency-Key': 'k'})[1]
    until(lambda: time.time() * 1000 + 3600000 > first['due_ms'] + 2)

    again = post(b, 'in=1h', **{'Idempotency-Key': 'k'})[1]
    assert again['duplicate'] and not {'warning', 'due_ms'} & set(again) and waiting(b) == {None: first['due_ms']}


def test_a_used_idempotency_key_takes_no_other_delay(d):
    def send(query, once='k'):
        return post(b, f'{query}&key={once}&header=h:1', **{'Idempotency-Key': once})

    def check():
        for query in 'in=1h', 'in=60m':
            status, answer = send(query)
            assert status == 200 and answer['duplicate'] and 'warning' not in answer, answer
        for query in 'in=5d', 'in=3600001ms', f'at={NOON_MS}':
            assert send(query)[0] == 422, query
        assert waiting(b)['k'] == due_ms

    with Daemon(d, '--admin-api-key', 'key') as b:
        ctl(b.kafka, 'topic', 'create', 'orders', '-p', '1')
        due_ms = send('in=1h')[1]['due_ms']
        check()

    with Daemon(d, '--admin-api-key', 'key') as b:
        check()
        assert send(f'at={NOON_MS}', 'fixed')[0] == send('in=0', 'now')[0] == 200 and send('in=1h', 'fixed')[0] == 422
        (copy,) = until(lambda: arrived(b))
        assert 'chronik.schedule.due' in str(copy) and 'chronik.schedule.request' not in str(copy)

        assert ask(b, 'POST /admin/topics/orders.scheduled/schedule/trim', KEY)[0] == 200
        assert send('in=0', 'now')[1]['duplicate'] and send('in=1h', 'now')[0] == 422


def test_the_targets_schema_encodes_the_records(b):
    schema = {'type': 'record', 'name': 'Order', 'fields': [{'name': 'id', 'type': 'int'}]}
    headers = KEY | {'Content-Type': 'application/json'}
    until(
        lambda: (
            ask(b, 'POST /registry/subjects/orders-value/versions', headers, {'schema': json.dumps(schema)})[0] == 200
        )
    )
    until(lambda: post(b, 'in=1h', b'{"id":"seven"}')[0] == 422)

    for topic in 'orders', 'orders.scheduled':
        assert post(b, 'in=0', b'{"id":7}', topic)[0] == 200
        ctl(b.kafka, 'produce', topic, '{"id":7}', '--in', '0', '--encode', **ADMIN)
    until(lambda: raw.Connection(b.kafka).read_all('orders') == [b'\0\0\0\0\1\x0e'] * 4)


def test_chronik_ctl_replaces_a_record_whose_key_lacks_a_new_field(b):
    def register(subject, schema):
        body = {'schema': json.dumps(schema)}
        until(lambda: ask(b, f'POST /registry/subjects/{subject}/versions', KEY, body)[0] == 200)

    def produce(key):
        ctl(b.kafka, 'produce', 'orders', '7', '--key', key, '--in', '1h', '--encode', **ADMIN)

    fields = [{'name': 'id', 'type': 'long'}, {'name': 'r', 'type': 'string', 'default': 'eu'}]
    register('orders-value', 'int')
    register('orders-key', {'type': 'record', 'name': 'K', 'fields': fields[:1]})
    produce('{"id":1}')
    produce('{"id":2}')

    register('orders-key', {'type': 'record', 'name': 'K', 'fields': fields})
    produce('{"id":1,"r":"eu"}')
    produce('{"id":2,"r":"us"}')
    assert [key[4:] for key in waiting(b)] == ['\2\4', '\3\2\4eu', '\3\4\4us']


def test_a_mere_producer_schedules_once_the_topic_exists(d):
    def as_user(user, *argv, **more):
        login = (
            'security.protocol=SASL_PLAINTEXT',
            'sasl.mechanism=PLAIN',
            f'sasl.username={user}',
            'sasl.password=secret',
        )
        return ctl(b.kafka, *argv, *(word for pair in login for word in ('-X', pair)), **more)

    def status():
        return secured.ask(b, 'POST /_topics/orders/records?in=1h', secured.basic('bob'), b'x').status

    with Daemon(d, *secured.RIGHTS) as b:
        alice, produce = secured.connect(b, 'alice'), ('produce', 'orders', 'x', '--in', '1h')
        as_user('alice', 'topic', 'create', 'orders')
        security.allow(alice, 'bob', 'WRITE', 'topic', 'orders')
        as_user('alice', *produce)
        assert status() == 403
        as_user('bob', *produce, code=1, words=['WRITE on topic orders.scheduled'])

        security.allow(alice, 'bob', 'WRITE', 'topic', 'orders.scheduled')
        until(lambda: status() == 200)
        until(lambda: as_user('bob', *produce) == '', transient=OtherOutcome)
        as_user('bob', 'schedule', 'list', 'orders', '-n', '0', words=['3 records wait'])
        as_user('bob', 'schedule', 'list', 'orders', code=1, words=['READ'])
        as_user('bob', 'schedule', 'list', 'orders.scheduled', code=1, words=["READ on the topic 'orders.scheduled'"])

        as_user('alice', 'topic', 'create', 'hidden', '-c', 'schedule.target=orders')
        as_user('alice', 'produce', 'hidden', 'x', '--key', 'k', '--in', '1h')
        as_user('bob', 'schedule', 'cancel', 'orders', 'k', '-y', code=1, words=['the cancel is incomplete'])

        secured.change_acl(b, 'add', 'bob', 'all', 'orders', prefixed=True)
        secured.change_acl(b, 'add', 'bob', 'write', 'orders', deny=True)
        as_user('bob', *produce, code=1, words=['on its target orders'])
        as_user(
            'bob', 'schedule', 'cancel', 'orders.scheduled', 'k', '-y', code=1, words=["WRITE on the topic 'orders',"]
        )
        secured.change_acl(b, 'add', 'bob', 'all', 'orders', deny=True)
        as_user('bob', *produce, code=1, words=['WRITE on topic orders,'])
