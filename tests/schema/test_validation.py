"""Topics refuse records that break their schema, at every door. It runs in every set-up."""

import contextlib
import gzip
import http.server
import json
import os
import struct
import threading
import uuid
import zlib

from lib import Cluster, Daemon, messages, raw
from lib.embedded import Embedded, chronik
from lib.orders import framed, string
from lib.registry import KEY, WITH_KEY, Registry, record
from lib.secured import ask, metric, until
from lib.unpacked import SMALL, unpack

INVALID_RECORD, INVALID_CONFIG, RETRIABLE = 87, 40, 19
IDS, KEY_IDS, PAYLOAD = (
    (name, 'true')
    for name in ('confluent.value.schema.validation', 'confluent.key.schema.validation', 'value.payload.validation')
)
ORDER, GOOD = record(('id', 'long'), ('note', 'string'), namespace='shop'), b'\2' + string('fine')
JSON = {'title': 'Order', 'properties': {'user': {'properties': {'age': {'minimum': 0}}}}}
YOUNG, UNBORN = {'user': {'age': 1}}, {'user': {'age': -1}}
PROTO = 'syntax = "proto3"; package shop; message First {} message Order { int64 id = 1; string note = 2; }'


@contextlib.contextmanager
def broker(d, *options):
    with Daemon(f'{d}/data', *WITH_KEY, '--transaction-state-log-num-partitions', '1', *options) as b:
        yield b, raw.Connection(b.kafka), Registry(b.addresses['http'])
        assert b.stop() == 0, b.logged()


def make(c, topic, *configs):
    assert c.create_topic(topic, 1, -1, configs) == 0


def strategy(name):
    return 'confluent.value.subject.name.strategy', f'io.confluent.kafka.serializers.subject.{name}NameStrategy'


def sealed(head, records):
    return (
        head[:8]
        + struct.pack('>i', len(records) + 49)
        + head[12:17]
        + struct.pack('>I', raw.crc32c(head[21:61] + records))
        + head[21:61]
        + records
    )


def zipped(values, attributes=0, **more):
    plain = raw.batch(values, attributes | 1, **more)
    return sealed(plain, gzip.compress(plain[61:]))


def faults(c, topic, data, **more):
    """The index of each refused record → its sentence."""
    data = raw.batch(data, **more) if isinstance(data, list) else data
    answer = messages.call(
        c,
        'Produce',
        8,
        TransactionalId=None,
        Acks=-1,
        TimeoutMs=30000,
        TopicData=[{'Name': topic, 'PartitionData': [{'Records': data}]}],
    )
    part = answer['Responses'][0]['PartitionResponses'][0]
    found = {e['BatchIndex']: e['BatchIndexErrorMessage'].decode() for e in part['RecordErrors']}
    assert part['ErrorCode'] == (INVALID_RECORD if found else 0), part
    return found


def alter(c, topic, name, value):
    change = {'ResourceType': 2, 'ResourceName': topic, 'Configs': [{'Name': name, 'Value': value}]}
    return messages.call(c, 'IncrementalAlterConfigs', 0, Resources=[change])['Responses'][0]['ErrorCode']


def test_ids(d):
    with broker(d) as (b, c, registry):
        make(c, 't', IDS)
        assert 'not registered' in faults(c, 't', [framed(1, GOOD)])[0]
        own, other = registry.add('t-value', ORDER), registry.add('u-value', '"long"')
        good, stored = framed(own, b'any payload'), 0
        guid = b'\1' + uuid.UUID(registry('GET /subjects/t-value/versions/1')['guid']).bytes
        for pack in raw.batch, zipped, raw.batch:  # from the second on, the id is known
            found = faults(
                c, 't', pack([good, b'plain text', good, framed(other, b''), framed(99, b''), b'', good[:4]])
            )
            assert list(found) == [1, 3, 4, 5, 6] and 'no schema id' in found[1] and 'subject t-value' in found[3], (
                found
            )
            assert not faults(c, 't', pack([good, good])) and not faults(
                c, 't', pack([GOOD], headers={b'__value_schema_id': guid})
            )
            assert faults(c, 't', pack([good], headers={b'__value_schema_id': framed(other, b'')}))
            assert list(faults(c, 't', pack([good, framed(other, b'')]))) == [1]
            stored += 3
        tombstone = sealed(raw.batch([b'']), b'\x0e\0\0\0\2k\1\0')
        assert not faults(c, 't', tombstone) and c.produce('t', raw.batch([b'text']))[0] == INVALID_RECORD
        assert c.end_offset('t') == (0, stored + 1)
        for value, code in (good, 0), (b'text', INVALID_RECORD):
            old = struct.pack('>bbii', 0, 0, -1, len(value)) + value  # a message set of format 0
            answer = c.request(
                raw.PRODUCE, 2, raw.produce_body('t', struct.pack('>qiI', 0, len(old) + 4, zlib.crc32(old)) + old)[2:]
            )
            assert struct.unpack_from('>h', answer, 15)[0] == code
        if 'CNK_TEST_SETUP' not in os.environ:
            assert metric(b, 'chronik_schema_refused_records_total') == 24

        assert alter(c, 't', *KEY_IDS) == 0 and faults(c, 't', [good], key=good)[0].startswith('the key has schema')
        assert not faults(c, 't', [good]) and not faults(
            c, 't', [good], key=framed(registry.add('t-key', '"long"'), b'\2')
        )
        assert alter(c, 't', IDS[0], 'false') == 0 and not faults(c, 't', [b'text'])


def test_one_context_counts(d):
    with broker(d) as (_, c, registry):
        make(c, 't', PAYLOAD)
        make(c, 'u', IDS)
        own, stray = registry.add('t-value', ORDER), registry.add(':.x:t-value', '"bytes"')
        assert list(faults(c, 't', [framed(own, GOOD), framed(stray, b'\4ok')])) == [1]
        first, second = registry.add(':.a:u-value', ORDER), registry.add(':.b:u-value', ORDER)
        assert list(faults(c, 'u', [framed(first, GOOD), framed(second, GOOD)])) == [1]


def test_a_header_must_name_the_schema(d):
    with broker(d) as (_, c, registry):
        make(c, 't', IDS)
        good = framed(registry.add('t-value', ORDER), GOOD)
        assert not faults(c, 't', [good], headers={b'__key_schema_id': b'12'}) and not faults(
            c, 't', [GOOD], headers={b'__value_schema_id': good[:5]}
        )
        for value in b'12', b'', b'\1short':
            assert 'malformed' in faults(c, 't', [good], headers={b'__value_schema_id': value})[0]


def test_strategies(d):
    with broker(d) as (_, c, registry):
        make(c, 'r', IDS, strategy('Record'))
        make(c, 'tr', IDS, strategy('TopicRecord'), ('compression.type', 'lz4'))
        for name, schema, kind in (
            ('shop.Order', ORDER, 'AVRO'),
            ('Order', JSON, 'JSON'),
            ('shop.First', PROTO, 'PROTOBUF'),
        ):
            value = framed(registry.add(f'r-value{kind}', schema, schemaType=kind), b'')
            for topic, subject in ('r', name), ('tr', f'tr-{name}'):
                assert faults(c, topic, [value])
                registry.add(subject, schema, schemaType=kind)
                assert not faults(c, topic, [value])


def test_payloads(d):
    with broker(d) as (_, c, registry):
        for kind, schema, good, bad, words in (
            ('AVRO', ORDER, GOOD, b'\2\2\xff', 'note: the string is not UTF-8'),
            ('PROTOBUF', PROTO, b'\2\2\x08\1', b'\2\2\x10\1', 'note: the data has the wire type 0'),
            ('JSON', JSON, b'{}', json.dumps(UNBORN).encode(), 'user.age: the value breaks "minimum": 0'),
        ):
            make(c, kind, PAYLOAD)
            number = registry.add(f'{kind}-value', schema, schemaType=kind)
            good, bad = framed(number, good), framed(number, bad)
            for pack in raw.batch, zipped:
                found = faults(c, kind, pack([good, bad, good + b'\7']))
                assert list(found) == [1, 2] and words in found[1] and not faults(c, kind, pack([good])), found
            assert c.read_all(kind)[0] == good and c.end_offset(kind) == (0, 2)


def test_http(d):
    with broker(d) as (b, c, registry):
        make(c, 'docs', PAYLOAD, ('value.schema', 'doc'))
        registry.add('doc', JSON, schemaType='JSON')
        lines = {**KEY, 'Content-Type': 'application/x-ndjson'}
        answer = ask(
            b,
            'POST /docs/_bulk',
            lines,
            ''.join('{"index":{}}\n' + json.dumps(doc) + '\n' for doc in (UNBORN, YOUNG, UNBORN, YOUNG)),
        ).body
        items = [item['index'] for item in answer['items']]
        assert [i['status'] for i in items] == [400, 201, 400, 201] and 'user.age' in items[2]['error']['reason'], (
            answer
        )
        assert (
            ask(b, 'POST /docs/_bulk', lines, '{"index":{}}\n' + json.dumps(UNBORN) + '\n').body['items'][0]['index'][
                'status'
            ]
            == 400
        )
        for path, headers, body in (
            ('/_topics/docs/records', lines, f'{json.dumps(YOUNG)}\n{json.dumps(UNBORN)}\n'),
            (
                '/_rest/topics/docs',
                {**KEY, 'Content-Type': 'application/vnd.kafka.json.v2+json'},
                {'records': [{'value': YOUNG}, {'value': UNBORN}]},
            ),
        ):
            answer = ask(b, f'POST {path}', headers, body)
            assert answer.status == 400 and 'record 1,' in str(answer.body) and 'user.age' in str(answer.body), answer
        assert list(map(json.loads, c.read_all('docs'))) == [YOUNG, YOUNG]
        registry('PUT /config/doc', {'compatibility': 'NONE'})
        registry.add('doc', {}, schemaType='JSON')
        assert not faults(c, 'docs', [json.dumps(UNBORN).encode()])  # at once, whatever the cache has


def test_the_c_api(d):
    node = Embedded(f'{d}/data')
    try:
        assert (
            node.ask(
                'POST', '/registry/subjects/doc/versions', KEY, {'schema': json.dumps(JSON), 'schemaType': 'JSON'}
            )[0]
            == 200
        )
        node.create_topic('docs', 1, value_payload_validation='true', value_schema='doc')
        for partition in -1, 0:
            try:
                node.produce('docs', b'{}', json.dumps(UNBORN).encode(), partition=partition)
                raise AssertionError('it is stored')
            except chronik.Error as e:
                assert 'Record 1 ' in str(e) and 'user.age' in str(e), e
        assert node.produce('docs', b'{}') == 0
    finally:
        assert node.stop() == 0


def test_a_stored_cluster_of_a_low_level_validates(d):
    unpack('directory-15.txt', d)
    with contextlib.closing(Cluster(d, False, SMALL)) as cluster:
        cluster.start_all()
        until(lambda: alter(raw.Connection(cluster.address_of(1)), 'kept', *PAYLOAD) == 0, 'the option is refused')


def test_options(d):
    with broker(d) as (_, c, _):
        make(c, 't', IDS, ('confluent.placement.constraints', ''), ('confluent.tier.enable', 'true'))
        for option in (
            ('confluent.placement.constraints', '{"version":1}'),
            ('confluent.schema.validation.context.name', '.other'),
            strategy('Own'),
            ('errors.deadletterqueue.group.enable', 'true'),
        ):
            assert c.create_topic('u', 1, -1, [IDS, option]) == alter(c, 't', *option) == INVALID_CONFIG, option


def pipeline(c, topic, batches, transaction=None):
    for data in batches:
        c.send(raw.PRODUCE, 4, raw.produce_body(topic, data, transaction=transaction))
    return [struct.unpack_from('>h', c.answer(), 4 + 2 + len(topic) + 8)[0] for _ in batches]


def producer(c, transaction=None):
    def init():
        a = messages.call(c, 'InitProducerId', 1, TransactionalId=transaction, TransactionTimeoutMs=60000)
        return a['ErrorCode'] == 0 and (a['ProducerId'], a['ProducerEpoch'])

    if transaction:
        messages.call(c, 'FindCoordinator', 1, Key=transaction, KeyType=1)
    return until(init, 'no producer id')


def test_transactions_keep_their_order(d):
    """Each transaction's first batch waits for the coordinator, while larger ones are still being checked."""
    with broker(d) as (_, c, registry):
        make(c, 't', PAYLOAD)
        value = framed(registry.add('t-value', {'items': {'pattern': 'a+$'}}, schemaType='JSON'), b'')
        values = [value + json.dumps(['a' * 50] * n).encode() for n in (0, 4000, 1, 2000, 2)]
        who = producer(c, 'x')
        named = {'TransactionalId': 'x', 'ProducerId': who[0], 'ProducerEpoch': who[1]}
        add = {
            **{f'V3AndBelow{name}': v for name, v in named.items()},
            'V3AndBelowTopics': [{'Name': 't', 'Partitions': [0]}],
        }
        for turn in range(3):
            until(
                lambda: (
                    messages.call(c, 'AddPartitionsToTxn', 1, **add)['ResultsByTopicV3AndBelow'][0][
                        'ResultsByPartition'
                    ][0]['PartitionErrorCode']
                    == 0
                ),
                'not added',
            )
            assert (
                pipeline(c, 't', [zipped([v], 16, producer=(*who, 5 * turn + i)) for i, v in enumerate(values)], 'x')
                == [0] * 5
            )
            assert messages.call(c, 'EndTxn', 1, **named, Committed=True)['ErrorCode'] == 0


class Outside(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.open.wait()
        subjects = [{'subject': s, 'version': 1} for s in self.server.subjects]
        path = self.path.split('?')[0]
        known = {'/schemas/ids/7/versions': subjects, '/schemas/ids/7': {'schema': json.dumps(ORDER)}}
        self.send_response(401 if self.server.down else 200 if path in known else 404)
        self.end_headers()
        self.wfile.write(json.dumps(known.get(path, {'error_code': 40403})).encode())

    def log_message(self, *_):
        pass


def test_an_outside_registry(d):
    server = http.server.HTTPServer(('127.0.0.1', 0), Outside)
    server.subjects, server.down, server.open = ['other'], True, threading.Event()
    server.open.set()
    threading.Thread(target=server.serve_forever, daemon=True).start()
    with broker(d, '--schema-registry-url', f'http://127.0.0.1:{server.server_port}') as (b, c, _):
        for topic in 't', 'u':
            make(c, topic, IDS)
        make(c, 'p', PAYLOAD)
        who, values = producer(c), [framed(7, b'%d' % i) for i in range(4)]
        batches = [raw.batch([v], producer=(*who, i)) for i, v in enumerate(values)]
        assert pipeline(c, 't', batches) == [RETRIABLE] * 4
        answer = ask(b, 'POST /_topics/t/records', {**KEY, 'Content-Type': 'application/octet-stream'}, values[0])
        assert answer.status == 503, answer
        server.down = False
        until(lambda: c.produce('u', raw.batch([values[0]]))[0] == INVALID_RECORD, 'the registry is not asked again')
        server.subjects += 't-value', 'u-value', 'p-value'
        server.open.clear()
        threading.Timer(0.2, server.open.set).start()
        until(lambda: pipeline(c, 't', batches) == [0] * 4, 'the batches are not stored')
        assert c.read_all('t') == values and list(faults(c, 'u', [values[0], framed(8, b'')])) == [1]
        until(lambda: c.produce('p', raw.batch([framed(7, GOOD)]))[0] == 0, 'the payload does not pass')
        assert 'note' in faults(c, 'p', [framed(7, GOOD[:-1])])[0]
        server.down = True
        assert not faults(c, 'u', [values[0]]) and c.produce('u', raw.batch([framed(9, b'')]))[0] == RETRIABLE
