"""Search, the index, SQL, views and consume --decode see Avro and Protobuf as fields. It runs in every set-up."""

import base64
import contextlib
import glob
import http.server
import json
import os
import shutil
import ssl
import struct
import subprocess
import threading
import urllib.parse
import uuid

import pytest

from lib import BUILD, PATIENCE_S, Daemon, clean_env, raw, run, setups
from lib.asking import need_sql
from lib.embedded import Embedded
from lib.orders import PROTO, USER, as_avro, as_json, as_protobuf, avro_schema, framed, orders, register, string
from lib.secured import ask, basic, metric, until
from lib.security import certificate
from lib.views import KEY, WITH_KEY, create, expect, rows, sql
from lib.waiting import check_status

ORDERS = list(orders(300))
WORDS = [
    'kiosk',
    'München',
    'москва',
    'order-107',
    'declined',
    'state:DECLINED',
    'state:DECL*',
    'true',
    'gift:true',
    'cents:>80000',
    str(ORDERS[5]['cents']),
    f'weight:{ORDERS[5]["weight"]}',
    'user.city:Köln AND NOT tags:sale',
    'at:"2023-11-14T22:13:25.250Z"',
    '250z',
    '_exists_:note',
    'kiosk OR declined',
]
TYPED = ['weight', 'city:Lyon', 'note:null', 'tags:[]', 'cents>88000 paid', '"state":"DECLINED"']
BODIES = [
    *({'query': {'query_string': {'query': q}}, 'sort': [{'offset': 'desc'}]} for q in WORDS),
    *({'query': {'plain': q}, 'sort': [{'offset': 'desc'}]} for q in TYPED),
    {
        'sort': [{'cents': 'desc'}],
        'aggs': {'s': {'terms': {'field': 'state'}, 'aggs': {'n': {'stats': {'field': 'user.number'}}}}},
    },
    {
        'query': {'match': {'note': 'kiosk parcel'}},
        'sort': ['_score'],
        'highlight': {'fields': {'note': {}}},
        'fields': ['user.*'],
    },
]
SELECTS = [
    'SELECT state, count(*), sum(cents), max("user.number") FROM {} GROUP BY 1',
    "SELECT id, at::timestamptz, tags FROM {} WHERE state = 'DECLINED'",
    'SELECT cents FROM {} WHERE "user.city" = \'Köln\' AND gift',
    "SELECT _decoded_value FROM {} WHERE _decoded_value MATCH 'declined'",
]
WINDOWS = "SELECT window_end, state, sum(cents) AS s FROM tumble({}, at, '1m') GROUP BY 1, 2"


@contextlib.contextmanager
def broker(d, *options):
    with Daemon(f'{d}/data', *WITH_KEY, '--offsets-topic-num-partitions', '1', *options) as b:
        yield b
        assert b.stop() == 0, b.logged()


def fill(b, topic, values, *configs, **more):
    c = raw.Connection(b.kafka)
    c.create_topic(topic, 1, -1, [('max.message.bytes', '9000000'), *configs])
    assert c.produce(topic, raw.batch(list(values), **more))[0] == 0
    c.close()


def search(b, topic, body):
    if isinstance(body, str):
        body = {'query': {'query_string': {'query': body}}, 'sort': [{'offset': 'asc'}]}
    answer = ask(b, f'POST /{topic}/_search', KEY, {'track_total_hits': True, 'timeout': '60s', **body})
    check_status(answer.status, 200, answer.body)
    return answer.body


def count(b, topic, words):
    return search(b, topic, words)['hits']['total']['value']


def content(answer):
    assert answer['hits']['total']['value'] > 0 and answer['_shards']['failed'] == 0, answer
    hits = [
        (h['_id'], h['_score'], h.get('highlight'), h.get('fields'), [h['_source'][name] for name in ORDERS[0]])
        for h in answer['hits']['hits']
    ]
    return answer['hits']['total'], hits, answer.get('aggregations')


def compare(b, topic, twin):
    for body in BODIES:
        assert content(search(b, topic, body)) == content(search(b, twin, body)), body
    for select in SELECTS:
        assert sql(b, select.format(topic)) == sql(b, select.format(twin)) != [], select


def ctl(b, *words):
    done = subprocess.run(
        [f'{BUILD}/bin/chronik-ctl', '-b', b.kafka, *words],
        capture_output=True,
        timeout=PATIENCE_S,
        env=clean_env(CHRONIK_ADMIN_API_KEY=WITH_KEY[1], CHRONIK_HTTP_PORT=b.addresses['http'].rsplit(':', 1)[1]),
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


def test_a_host_program_sees_fields(d):
    node = Embedded(d)
    try:
        assert register(node, 'avro-value', avro_schema()) == 1
        fill(node, 'avro', [framed(1, as_avro(o)) for o in ORDERS])
        fill(node, 'twin', map(as_json, ORDERS))
        compare(node, 'avro', 'twin')
    finally:
        assert node.stop() == 0


def test_avro_answers_as_json_does(d):
    with broker(d) as b:
        values = [framed(1, as_avro(o)) for o in ORDERS]
        assert register(b, 'avro-value', avro_schema()) == 1
        fill(b, 'avro', values)
        fill(b, 'twin', map(as_json, ORDERS))
        compare(b, 'avro', 'twin')
        assert ask(b, 'GET /avro/_mapping', KEY).body['avro'] == ask(b, 'GET /twin/_mapping', KEY).body['twin']
        assert list(sql(b, 'SELECT * FROM avro LIMIT 1')[0]) == list(sql(b, 'SELECT * FROM twin LIMIT 1')[0])
        hit = ask(b, 'GET /avro/_doc/0-1', KEY).body
        assert hit['_decoded'] == {'value': {'format': 'AVRO', 'id': 1, 'text': as_json(ORDERS[1]).decode()}}
        assert (
            base64.b64decode(hit['_source']['value_base64'])
            == ask(b, 'GET /avro/_doc/0-1/value', KEY).body
            == values[1]
        )
        assert sql(b, 'SELECT hex(_value) AS v FROM avro WHERE _offset = 1') == [{'v': values[1].hex().upper()}]
        assert ask(b, 'GET /avro/_doc/0-1/value?decode', KEY).body == as_json(ORDERS[1])
        cut = search(b, 'avro', {'query': {'plain': 'kiosk'}, '_chronik': {'value_bytes': 40}})['hits']['hits'][0][
            '_decoded'
        ]['value']
        assert 'kiosk' in cut['text'] and 0 < cut['from'] <= cut['size'] - 40
        create(b, 'sums', WINDOWS.format('avro'))
        expect(b, 'sums', sql(b, WINDOWS.format('twin')))
        assert ctl(b, 'consume', 'avro', '--decode') == list(map(as_json, ORDERS))
        line = json.loads(ctl(b, 'consume', 'avro', '--decode', '--json', '-n', '1', '--from', '1')[0])
        assert json.loads(line['decoded_value']) == ORDERS[1] and base64.b64decode(line['value_base64']) == values[1]


def test_protobuf_keys_and_headers(d):
    with broker(d) as b:
        proto, text = register(b, 'shop', PROTO, 'PROTOBUF'), register(b, 'text', '"string"')
        key, data = framed(text, string('ada')), list(map(as_protobuf, ORDERS))
        guid = json.loads(ask(b, 'GET /registry/subjects/shop/versions/1', {**KEY, 'Accept': '*/*'}).body)['guid']
        fill(b, 'framed', [framed(proto, b'\2\2' + v) for v in data], key=key)
        fill(b, 'bare', data, ('value.schema', 'shop:Order'))
        fill(
            b,
            'guid',
            data,
            key=string('ada'),
            headers={
                b'__value_schema_id': b'\1' + uuid.UUID(guid).bytes + b'\2\2',
                b'__key_schema_id': framed(text, b''),
            },
        )
        for topic in 'framed', 'bare', 'guid':
            assert (
                count(b, topic, 'declined') == 6
                and count(b, topic, 'state:NEW') == 98
                and count(b, topic, 'id:"order-7"') == 1
            )
            assert sql(b, f'SELECT sum(cents) AS s FROM {topic}') == [{'s': sum(o['cents'] for o in ORDERS)}]
        decoded = ask(b, 'GET /guid/_doc/0-0', KEY).body['_decoded']
        assert (decoded['value']['guid'], decoded['value']['message'], decoded['key']['text']) == (
            guid,
            'shop.Order',
            'ada',
        )
        by_key = "SELECT count(*) AS n FROM framed WHERE _decoded_key = 'ada'"
        assert 'have a schema id' in ask(b, 'POST /_sql', KEY, {'query': by_key}).body['error']
        register(b, 'framed-key', '"string"')
        assert sql(b, by_key) == [{'n': 300}]
        assert ask(b, f'GET /framed/_doc/{urllib.parse.quote(key)}', KEY).body['_source']['id'] == 'order-299'


def test_symbols_are_found_wherever_they_stand(d):
    """Each record has one symbol of its own: in the first field, in an array, or in a record of its own type. `rare*` names more than a scan lists."""
    kind = {'type': 'enum', 'name': 'Kind', 'symbols': ['PLAIN', *(f'RARE{c}' for c in 'ABCDEFGHIJKL')]}
    types = {'first': kind, 'list': {'type': 'array', 'items': 'Kind'}, 'inner': ['null', 'Event'], 'last': 'int'}
    forms = b'%b\0\0\0', b'\0\4\0%b\0\0\0', b'\0\0\2%b\0\0\0\0'
    with broker(d) as b:
        event = register(
            b,
            't-key',
            json.dumps(
                {'type': 'record', 'name': 'Event', 'fields': [{'name': n, 'type': t} for n, t in types.items()]}
            ),
        )
        values = [framed(event, forms[i % 3] % raw.varint(i)) for i in range(13)]
        fill(b, 't', values)
        assert [count(b, 't', symbol) for symbol in kind['symbols'][1:]] == [1] * 12
        assert [
            count(b, 't', q) for q in ('rare*', 'rarea OR rareb', 'NOT rarea', 'inner.first:RAREB', 'first:RAREB')
        ] == [12, 2, 12, 1, 0]
        fill(b, 't', values[:1], key=values[2])
        assert count(b, 't', 'rareb') == 2


def test_decoded_splits_come_from_the_store(d):
    os.mkdir(f'{d}/store')
    batch = raw.batch([framed(1, as_avro({**o, 'note': 'uncharacteristically ' * 240})) for o in ORDERS[:100]])
    with broker(
        d, f'--object-store-url=file://{d}/store', '--object-store-local-bytes=1', '--wal-rotation-ms=1000'
    ) as b:
        assert register(b, 'order', avro_schema()) == 1
        c = raw.Connection(b.kafka)
        assert c.create_topic('avro', 1, -1, [('searchable', 'true')]) == 0
        assert all(c.produce('avro', batch)[0] == 0 for _ in range(160))  # 80 MB: only large splits are uploaded
        until(lambda: glob.glob(f'{d}/store/segments/avro/0/index/*.index'), 'no split is uploaded')
        b.kill()
        for path in set(glob.glob(f'{d}/**/index', recursive=True)) - {f'{d}/store/segments/avro/0/index'}:
            shutil.rmtree(path)
        b.start()
        until(
            lambda: search(b, 'avro', 'state:DECLINED')['_chronik'].get('counted_by_index', 0) > 200, 'no split is used'
        )
        assert count(b, 'avro', 'state:DECLINED') == 320
        assert (
            setups.IS_CLUSTER or metric(b, 'chronik_search_index_store_reads_total', KEY) > 0
        )  # in a cluster, another node reads them


def test_records_that_stay_bytes(d):
    with broker(d) as b:
        order, nulls = register(b, 'order', avro_schema()), register(b, 'nulls', '{"type":"array","items":"null"}')
        data = as_avro(ORDERS[1])
        fill(
            b,
            't',
            [
                framed(99, data),
                framed(order, data + b'\0'),
                framed(nulls, raw.varint(1 << 62)),
                framed(order, data),
                framed(98, b'{"cents":1}'),
            ],
        )
        answer = search(b, 't', 'offset:<9 OR cents:>0')
        errors = [h.get('_decoded', {}).get('value', {}).get('error', '-')[:16] for h in answer['hits']['hits']]
        assert errors == ['the registry has', 'the bytes do not', 'the decoded reco', '-', '-'], errors
        note = 'Some records of t with the schema 99 are not decoded: the registry has no such schema.'
        assert (
            note in answer['_chronik']['notes']
            and answer['_chronik']['unreadable_records'] == 3
            and count(b, 't', 'kiosk') == 3
        )
        assert 'offset 0' in ask(b, 'POST /_sql', KEY, {'query': 'SELECT count(cents) FROM t'}).body['error']
        answer = ask(b, 'POST /_sql', KEY, {'query': 'SELECT count(cents) AS n FROM readable(t)'}).body
        assert (
            answer['rows'] == [{'n': 2}]
            and answer['warnings'][0] == note
            and metric(b, 'chronik_schema_undecoded_total', KEY) >= 3
        )
        fill(b, 'numbers', [struct.pack('>q', 1700000000000)])
        assert 'not decoded' not in str(search(b, 'numbers', '*'))
        fill(b, 'huge', [framed(nulls, raw.varint(999000) + b'\0')] * 5000)
        assert (
            'took more than'
            in ask(b, 'POST /_sql', KEY, {'query': 'SELECT count(x) FROM huge', 'timeout_secs': 0.2}).body['error']
        )


def test_the_index_follows_the_schemas(d):
    """Each step makes the splits wrong. Answers are right at once, and come from the index again soon."""
    many = [{**o, 'note': o['note'] and o['note'] + ' ' + 'ü' * 1000} for o in orders(900)]

    def settles(topic, declined):
        def is_indexed():
            answer = search(b, topic, 'state:DECLINED')
            assert answer['hits']['total']['value'] == declined, 'LOST hits'
            return answer['_chronik'].get('counted_by_index', 0) > 0 if declined else answer['_chronik']['bytes'] == 0

        until(is_indexed, lambda: f'{topic} gets no index: {search(b, topic, "state:DECLINED")["_chronik"]}')

    with broker(d) as b:
        fill(b, 'avro', [framed(2, as_avro(o)) for o in many], ('searchable', 'true'))
        fill(b, 'bare', map(as_avro, many), ('searchable', 'true'), ('value.schema', 'order'))
        fill(b, 'twin', map(as_json, many))
        settles('avro', 0)
        assert register(b, 'other', '"long"') == 1
        settles('avro', 0)
        settles('bare', 0)
        assert 'schema 2' in search(b, 'avro', 'nothing')['_chronik']['notes'][0]
        assert register(b, 'order', avro_schema()) == 2
        assert sql(b, "SELECT count(*) AS n FROM bare WHERE state = 'DECLINED'") == [{'n': 18}]
        settles('avro', 18)
        settles('bare', 18)
        b.kill()
        b.start()
        until(lambda: search(b, 'avro,bare,twin', 'kiosk')['_shards']['failed'] == 0)
        settles('avro', 18)
        compare(b, 'avro', 'twin')
        for path in 'order', 'order?permanent=true':
            assert ask(b, f'DELETE /registry/subjects/{path}', KEY).status == 200
        assert count(b, 'avro,bare', 'state:DECLINED') == 0


def test_a_topic_gets_the_schemas_of_its_context(d):
    """Each context has the id 1. The records of _schemas are those of Confluent's registry."""
    with broker(d) as b:
        for subject, name in ('users-value', 'age'), (':.shop:orders-value', 'cents'), (':.keys:orders-key', 'order'):
            place = {'subject': subject, 'version': 1}
            schema = json.dumps({'type': 'record', 'name': 'R', 'fields': [{'name': name, 'type': 'int'}]})
            fill(
                b,
                '_schemas',
                [json.dumps({**place, 'id': 1, 'schema': schema}).encode()],
                ('cleanup.policy', 'compact'),
                key=json.dumps({'keytype': 'SCHEMA', **place, 'magic': 1}).encode(),
            )
        fill(b, 'users', [framed(1, b'\2')])
        fill(b, 'orders', [framed(1, b'\4')], key=framed(1, b'\6'))
        assert sql(b, 'SELECT age FROM users') == [{'age': 1}]
        assert sql(b, 'SELECT cents, _decoded_key AS k FROM orders') == [{'cents': 2, 'k': '{"order":3}'}]
        assert ask(
            b, 'POST /admin/topics/orders/encode', KEY, {'json': '{"order":3}', 'id': 1, 'part': 'key'}
        ).body == {'base64': 'AAAAAAEG', 'id': 1}


class Registry(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.asked.append(self.path)
        order = {'schema': avro_schema('User'), 'references': [{'name': 'User', 'subject': '../a user', 'version': 3}]}
        found = {
            '/sr/schemas/ids/7': order,
            '/sr/schemas/ids/8': order,
            '/sr/subjects/order/versions/latest': order,
            '/sr/schemas/ids/9': {'schema': '{'},
            '/sr/subjects/%2E%2E%2Fa%20user/versions/3?deleted=true': {'schema': json.dumps(USER)},
        }.get(self.path.split('?subject=')[0])
        allowed = self.headers['Authorization'] == basic('reader', 'hush/hush')['Authorization']
        self.send_response(503 if self.server.down else 401 if not allowed else 200 if found else 404)
        self.end_headers()
        self.wfile.write(json.dumps(found or {'error_code': 40403}).encode())

    def log_message(self, *_):
        pass


def outside_registry(tls=None):
    server = http.server.HTTPServer(('127.0.0.1', 0), Registry)
    server.asked, server.down = [], False
    if tls:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def test_an_outside_registry_needs_a_trusted_certificate(d):
    _, cert, _, key = certificate(d)[0]
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(cert, key)
    server = outside_registry(tls)
    url = f'--schema-registry-url=https://reader:hush%2Fhush@127.0.0.1:{server.server_port}/sr'
    with broker(d, url) as b:
        fill(b, 'avro', [framed(7, as_avro(o)) for o in ORDERS])
        assert (
            'certificate' in ask(b, 'POST /_sql', KEY, {'query': 'SELECT sum(cents) FROM avro'}).body['error']
            and not server.asked
        )
    os.mkdir(f'{d}/trusting')
    with broker(f'{d}/trusting', url, '--schema-registry-ssl-ca-location', cert) as b:
        fill(b, 'avro', [framed(7, as_avro(o)) for o in ORDERS])
        assert count(b, 'avro', 'declined') == 6


def test_an_outside_registry(d):
    server = outside_registry()
    assert (
        'must be one address'
        in run(
            'start',
            '--data-dir',
            f'{d}/none',
            '--kafka-port',
            '0',
            '--http-port',
            '0',
            '--bind',
            '127.0.0.1',
            '--schema-registry-url',
            'file:x',
        ).stderr
    )
    with broker(d, '--schema-registry-url', f'http://reader:hush%2Fhush@127.0.0.1:{server.server_port}/sr/') as b:
        for topic, number in ('avro', 7), ('later', 8), ('invalid', 9):
            fill(b, topic, [framed(number, as_avro(o)) for o in ORDERS])
        fill(b, 'twin', map(as_json, ORDERS))
        assert count(b, 'twin', 'declined') == 6 and not server.asked
        compare(b, 'avro', 'twin')
        assert server.asked.count('/sr/schemas/ids/7?subject=avro-value') <= 2  # here, and at the leader
        fill(b, 'bare', map(as_avro, ORDERS), ('value.schema', 'order'))
        assert (
            count(b, 'bare', 'declined') == 6
            and 'is invalid' in search(b, 'invalid', 'declined')['_chronik']['notes'][0]
        )
        fill(b, 'noise', [framed(1000 + i, b' noise') for i in range(400)])
        assert count(b, 'noise', 'noise') == 400 and len(server.asked) < 2 * 280  # with the subject, and without

        server.down = True
        answer = search(b, 'avro,later', 'declined')
        assert answer['hits']['total'] == {'value': 6, 'relation': 'gte'} and [
            f['index'] for f in answer['_shards']['failures']
        ] == ['later']
        refused = ask(b, 'POST /_sql', KEY, {'query': 'SELECT sum(cents) FROM later'})
        assert (
            refused.status == 503
            and 'status 503' in refused.body['error']
            and 'hush' not in f'{answer} {refused} {b.logged()}'
        )
        assert raw.Connection(b.kafka).create_topic('fresh', 1, -1) == 0
        create(b, 'sums', WINDOWS.format('fresh'))
        create(b, 'copy', 'SELECT cents FROM fresh')
        asked = len(server.asked)
        fill(b, 'fresh', [framed(8, as_avro(o)) for o in ORDERS])
        until(lambda: len(server.asked) > asked, 'no view asks the registry')
        assert rows(b, 'sums') == rows(b, 'copy') == []
        server.down = False
        expect(b, 'sums', sql(b, WINDOWS.format('twin')))
        expect(b, 'copy', sql(b, 'SELECT cents FROM twin'))


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
