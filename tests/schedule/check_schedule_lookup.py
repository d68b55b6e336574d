"""Scheduled records by their ids, in every set-up: lookups, cancels, pages, keys with schemas, and open transactions."""

import json
import struct
from urllib.parse import quote

import pytest

from lib import Daemon, raw, scheduled, until
from lib.links import KEY
from lib.messages import call
from lib.record_batches import GZIP, TRANSACTIONAL
from lib.scheduled import AT_ONCE, HOUR_MS, Job, drained, now_ms, send, values
from lib.web import ask

TOPIC, ROUTE, ADMIN = 'orders.scheduled', '/admin/topics/orders.scheduled/schedule', {'X-API-Key': KEY}
INVALID_RECORD = 87


@pytest.fixture
def broker(d):
    with Daemon(d, '--admin-api-key', KEY) as b:
        yield b


@pytest.fixture
def c(broker):
    connection = raw.Connection(broker.kafka)
    scheduled.create(connection)
    return connection


def page(broker, query=''):
    status, answer = ask(broker, f'GET {ROUTE}?{query}', ADMIN)
    assert status == 200, answer
    return answer


def found(broker, query):
    return [(r['state'], r['due_ms'], r['value'] or r['value_base64']) for r in page(broker, query)['records']]


def cancel(broker, query='', **body):
    return ask(broker, f'POST {ROUTE}/cancel{query}', ADMIN, body)


def post(broker, query, body, headers=None):
    return ask(broker, f'POST /_topics/orders/records?{query}', ADMIN | (headers or {}), body)


def test_a_lookup_and_a_cancel_go_by_the_key(broker, c):
    later = now_ms() + HOUR_MS
    send(c, Job(later, b'old', b'a'), Job(later, b'\xfe', b'\xff'), Job(AT_ONCE, b'sent', b'b'), attributes=GZIP)
    send(c, Job(later + 1, b'new', b'a'))
    drained(broker, 2, headers=ADMIN)

    for _ in 'before', 'after a pass':
        assert found(broker, 'key=a') == [('waiting', later + 1, 'new')]
        assert found(broker, 'key_base64=/w==') == [('waiting', later, '/g==')]
        assert found(broker, 'key=b') == found(broker, 'key=never') == []
        assert ask(broker, f'POST {ROUTE}/trim', ADMIN)[0] == 200

    assert [cancel(broker, key=key)[1]['cancelled'] for key in ('a', 'a', 'b', 'never')] == [True, False, False, False]
    assert cancel(broker, key_base64='/w==') == (200, {'cancelled': True})
    assert page(broker)['waiting'] == 0 and values(c) == [b'sent']

    for body in {}, {'key': ''}, {'key': 'a', 'offset': 0}, {'key': 'a', 'key_base64': 'YQ=='}, {'key_base64': '?'}:
        assert cancel(broker, **body)[0] == 400, body
    for query in 'key=', 'key=a&limit=0', 'after=7', 'after=-1-2', 'after=1-2x', f'after={10**19}-1':
        assert ask(broker, f'GET {ROUTE}?{query}', ADMIN)[0] == 400, query
    assert TOPIC in ask(broker, 'GET /admin/topics/orders/schedule', ADMIN)[1]['error']


def test_pages_have_each_record_once_in_order(broker, c):
    later = now_ms() + HOUR_MS
    jobs = [Job(later + n * 37 % 50, b'v%d' % n, b'%d' % n) for n in range(250)]
    send(c, *jobs)

    rows, sizes, after = [], [], ''
    while after is not None:
        answer = page(broker, 'limit=50&values=true' + (after and f'&after={after}'))
        rows += [(r['due_ms'], r['offset'], r['value']) for r in answer['records']]
        sizes, after = [*sizes, len(answer['records'])], answer['next']
        assert cancel(broker, offset=rows[-1][1])[0] == 200  # a cursor outlasts its record

    assert rows == sorted((job.due_ms, n, job.value.decode()) for n, job in enumerate(jobs)) and sizes == [50] * 5
    assert 'value' not in page(broker)['records'][0]


def test_a_page_of_large_values_ends_early(broker, c):
    for n in range(7):
        send(c, Job(now_ms() + HOUR_MS + n, b'x' * 900_000))

    first = page(broker, 'values=true')
    second = page(broker, f'values=true&after={first["next"]}')
    assert [len(p['records']) for p in (first, second)] == [5, 2] and second['next'] is None


def test_a_change_by_offset_names_the_topics_id(broker, c):
    old = page(broker)['id']
    assert ask(broker, f'DELETE /admin/topics/{TOPIC}?purge=true', ADMIN)[0] == 200
    assert c.create_topic(TOPIC, -1, -1, [('schedule.target', 'orders')]) == 0
    offset = send(c, Job(now_ms() + HOUR_MS, b'of the new topic'))

    assert cancel(broker, f'?id={old}', offset=offset)[0] == ask(broker, f'POST {ROUTE}/trim?id={old}', ADMIN)[0] == 409
    assert cancel(broker, f'?id={page(broker)["id"]}', offset=offset) == (200, {})


def test_an_open_transaction_is_named_and_denies_no_record(broker, c):
    def init():
        call(c, 'FindCoordinator', 1, Key='tx', KeyType=1)
        answer = call(c, 'InitProducerId', 1, TransactionalId='tx', TransactionTimeoutMs=600000)
        return answer['ErrorCode'] == 0 and answer

    later = now_ms() + HOUR_MS
    send(c, Job(later, b'before', b'a'), Job(later, b'replaced', b'b'), Job(later, b'cancelled', b'c'))
    producer = until(init)
    who = {'TransactionalId': 'tx', **{name: producer[name] for name in ('ProducerId', 'ProducerEpoch')}}
    added = {f'V3AndBelow{name}': value for name, value in who.items()}
    call(c, 'AddPartitionsToTxn', 1, **added, V3AndBelowTopics=[{'Name': TOPIC, 'Partitions': [0]}])
    data = scheduled.batch([Job(later, b'aborted')], TRANSACTIONAL, (who['ProducerId'], who['ProducerEpoch'], 0))
    answer = c.request(raw.PRODUCE, 4, raw.produce_body(TOPIC, data, transaction='tx'))
    assert struct.unpack_from('>h', answer, 14 + len(TOPIC)) == (0,)

    behind = send(c, Job(now_ms() - 5000, b'due'), Job(later + 1, b'new', b'b'), Job(later, None, b'c'))
    held = page(broker, 'values=true')
    assert [r['value'] for r in held['records']] == ['due', 'before', 'new'] and held['waiting'] == 3
    assert (
        held['late_ms'] >= 5000 and f'offset 3 on, by the producer with the id {who["ProducerId"]}.' in held['blocked']
    )

    refused = cancel(broker, offset=behind), cancel(broker, key='b'), ask(broker, f'GET {ROUTE}?key=b', ADMIN)
    assert all(status == 503 and 'transaction' in answer['error'] for status, answer in refused)
    assert cancel(broker, offset=0) == (200, {}) and page(broker)['waiting'] == 2

    assert call(c, 'EndTxn', 1, **who, Committed=False)['ErrorCode'] == 0
    drained(broker, 1, headers=ADMIN)
    assert values(c) == [b'due'] and page(broker)['blocked'] is None and found(broker, 'key=b')[0][2] == 'new'


def test_a_key_names_its_record_under_every_key_schema(broker, c):
    def write(cart, value, headers=None):
        line = json.dumps({'key': {'id': cart}, 'value': value}, separators=(',', ':')).encode()
        return post(broker, 'envelope=true&in=1h', line, headers)[1]

    def register(kind):
        body = {'schema': json.dumps({'type': 'record', 'name': 'Cart', 'fields': [{'name': 'id', 'type': kind}]})}
        until(lambda: ask(broker, 'POST /registry/subjects/orders-key/versions', ADMIN, body)[0] == 200)

    def waiting():
        return sorted(r['value'] for r in page(broker, 'values=true')['records'])

    write(1, 'plain')
    register('int')
    until(lambda: 'key_schema_id' in write(9, None))
    for cart in range(2, 6):
        write(cart, f'int {cart}', {'Idempotency-Key': str(cart)})

    register('long')
    assert write(4, 'int 4', {'Idempotency-Key': '4'})['duplicate']
    for cart, value in (1, 'long 1'), (2, 'long 2'), (3, None):
        assert write(cart, value)['key_schema_id'] == 2
    assert waiting() == ['int 4', 'int 5', 'long 1', 'long 2']
    assert found(broker, 'key=%7B%22id%22:5%7D')[0][2] == 'int 5' and cancel(broker, key='{"id":5}')[1]['cancelled']

    assert ask(broker, 'DELETE /registry/subjects/orders-key', ADMIN)[0] == 200
    assert 'key_schema_id' not in write(4, 'plain 4') and cancel(broker, key='{"id":1}')[1]['cancelled']
    assert waiting() == ['long 2', 'plain 4']


def avro_key(*more):
    inner = {'type': 'record', 'name': 'In', 'fields': [{'name': 'n', 'type': 'int', 'default': 0}, *more]}
    fields = [{'name': 'id', 'type': 'long'}, {'name': 'in', 'type': inner, 'default': {'n': 0}}, *more]
    return {'schema': json.dumps({'type': 'record', 'name': 'K', 'fields': fields})}


def proto_key(more=''):
    text = f'syntax="proto3"; message K {{ int64 id=1; In in=2; int32 z=3; {more} }} message In {{ int32 n=1; {more} }}'
    return {'schemaType': 'PROTOBUF', 'schema': text}


@pytest.mark.parametrize(
    'first, second, default',
    [
        (avro_key(), avro_key({'name': 'r', 'type': 'string', 'default': 'eu'}), 'eu'),
        (avro_key(), avro_key({'name': 'r', 'type': ['null', 'string'], 'default': None}), None),
        (proto_key(), proto_key('string r=4;'), ''),
    ],
    ids=['avro', 'union', 'protobuf'],
)
def test_a_key_whose_new_fields_have_their_defaults_names_the_earlier_record(broker, c, first, second, default):
    def key(cart, outer=default, inner=default):
        return json.dumps({'id': cart, 'in': {'n': 7, 'r': inner}, 'r': outer})

    def write(text, value):
        status, answer = post(broker, f'in=1h&key={quote(text)}', value)
        assert status == 200, answer
        return answer

    until(lambda: ask(broker, 'POST /registry/subjects/orders-key/versions', ADMIN, first)[0] == 200)
    until(lambda: 'key_schema_id' in post(broker, 'in=1h&envelope=true', b'{"key":{"id":9},"value":null}')[1])
    for cart in 1, 2, 3:
        write(json.dumps({'id': cart, 'in': {'n': 7}}), b'old %d' % cart)
    assert ask(broker, 'POST /registry/subjects/orders-key/versions', ADMIN, second)[0] == 200

    for other in key(1, outer='us'), key(1, inner='us'):
        assert found(broker, f'key={quote(other)}') == [] and not cancel(broker, key=other)[1]['cancelled']
        write(other, b'other')

    assert found(broker, f'key={quote(key(1))}')[0][2] == 'old 1' and cancel(broker, key=key(2))[1]['cancelled']
    write(key(3), b'new 3')
    assert sorted(r['value'] for r in page(broker, 'values=true')['records']) == ['new 3', 'old 1', 'other', 'other']


def test_no_record_is_replaced_by_accident(broker, c):
    def lines(*pairs):
        return '\n'.join(json.dumps({'key': key, 'value': value}) for key, value in pairs).encode()

    assert post(broker, 'in=1h&key=', b'x')[0] == 400
    status, answer = post(broker, 'in=1h&envelope=true', lines(('a', '1'), ('', '2')))
    assert status == 400 and answer['error'].startswith('line 2:')
    assert c.produce(TOPIC, scheduled.batch([Job(now_ms() + HOUR_MS, b'x', b'')]))[0] == INVALID_RECORD
    assert page(broker)['waiting'] == 0

    pairs = ('a', '1'), ('b', '2'), ('a', '3'), ('b', None), ('b', '4'), (None, '5'), (None, '6')
    assert post(broker, 'in=1h&envelope=true', lines(*pairs))[1]['replaced'] == 2
    assert 'replaced' not in post(broker, 'in=1h&key=a', b'7')[1]
    assert sorted(r['value'] for r in page(broker, 'values=true')['records']) == ['4', '5', '6', '7']


def test_a_copy_goes_to_the_partition_of_its_document(broker):
    def places():
        records = (r for p in range(5) for r in scheduled.read(c, 'docs', p))
        return [(r.key, r.partition) for r in records]

    c = raw.Connection(broker.kafka)
    assert ask(broker, 'PUT /docs', ADMIN, {'settings': {'number_of_shards': 2}})[0] == 200
    assert ask(broker, 'PATCH /admin/topics/docs', ADMIN, {'partitions': 5})[0] == 200

    for n in range(8):
        for query in '', '&in=0':
            assert ask(broker, f'POST /_topics/docs/records?key=d{n}{query}', ADMIN, b'{}')[0] == 200
    until(lambda: len(places()) == 16)
    assert len(set(places())) == 8
