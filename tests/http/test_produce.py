"""Producing over HTTP where it meets other features: schemas, large bodies, logins, ACLs, quotas and browsers."""

import base64
import gzip
import json
import socket

from curl import curl
from stored import stored, values

from lib import Daemon, orders, raw, reserve, secured, security, until
from lib.registry import WITH_KEY, Registry, record

LINES = '-H', 'Content-Type: application/x-ndjson'
KEY = '-H', 'X-API-Key: the-key'
PROXIED = '-H', 'X-Forwarded-For: 192.0.2.1'
T = '/_topics/t/records'


def refused(answer, status, *words):
    assert answer.status == status and all(word in answer.body['error'] for word in words), answer


def test_json_is_encoded_by_the_topics_schemas(d):
    with Daemon(d, *WITH_KEY) as b:
        c, registry, some = raw.Connection(b.kafka), Registry(b.addresses['http']), list(orders.orders(300))
        assert curl(b, T, *KEY, data='before').status == 200
        value_id, key_id = registry.add('t-value', orders.avro_schema()), registry.add('t-key', '"string"')
        answer = curl(b, T + '?key=order-1', *KEY, *LINES, data=b'\n'.join(map(orders.as_json, some))).body
        assert (answer['key_schema_id'], answer['value_schema_id']) == (key_id, value_id), answer
        wrong = {**some[0], 'user': {'number': 'one', 'city': 'Lyon'}}
        refused(
            curl(b, T, *KEY, *LINES, data=orders.as_json(some[0]) + b'\n' + orders.as_json(wrong)),
            422,
            'line 2',
            'user.number',
        )
        refused(curl(b, T, *KEY, data=b'\0\1'), 422, 'raw=true')
        refused(curl(b, T + '?schema=99', *KEY, data='{}'), 422, '99')
        assert curl(b, T + '?raw=true&key=k', *KEY, data='as it is').status == 200
        envelopes = [
            {'key': '7', 'value': some[1]},
            {'key_base64': 'AA==', 'value': None},
            {'value': json.dumps(some[2])},
            {'value_base64': 'AQ=='},
        ]
        assert curl(b, T + '?envelope=true', *KEY, data='\n'.join(map(json.dumps, envelopes))).status == 200
        proto_id = registry.add('other', orders.PROTO, schemaType='PROTOBUF')
        short = {name: some[1][name] for name in ('id', 'state', 'cents')}
        assert curl(b, f'{T}?schema={proto_id}&message=Order', *KEY, data=short).status == 200
        avro = [orders.framed(value_id, orders.as_avro(o)) for o in some]
        assert [r[2:4] for r in stored(c, 't')] == [
            (None, b'before'),
            *((orders.framed(key_id, orders.string('order-1')), value) for value in avro),
            (b'k', b'as it is'),
            (orders.framed(key_id, orders.string('7')), avro[1]),
            (b'\0', None),
            (None, avro[2]),
            (None, b'\1'),
            (None, orders.framed(proto_id, b'\2\2' + orders.as_protobuf(some[1]))),
        ]

        assert c.create_topic('bare', replication=-1, configs=[('value.schema', 'later')]) == 0
        until(lambda: curl(b, '/admin/topics/bare', *KEY).status == 200)
        refused(curl(b, '/_topics/bare/records', *KEY, data={'n': 1}), 422, "'later'")
        registry.add('later', record(('n', 'int')))
        assert curl(b, '/_topics/bare/records', *KEY, data={'n': 1}).status == 200
        assert values(c, 'bare') == [b'\2']


def test_an_unreadable_registry_stores_nothing(d):
    with reserve() as closed, Daemon(d, '--schema-registry-url', f'http://127.0.0.1:{closed.getsockname()[1]}') as b:
        answer = curl(b, T, data={'id': 7})
        refused(answer, 503, 'schema.registry.url')
        assert answer.headers['retry-after'] == '1'
        assert curl(b, T + '?raw=true', data='bytes').status == 200
        assert values(raw.Connection(b.kafka), 't') == [b'bytes']


def test_a_large_body_keeps_its_order(d):
    with Daemon(d) as b:
        lines = [b'"%01000d"' % i for i in range(12000)]
        answer = curl(
            b,
            T,
            *LINES,
            '-H',
            'Content-Encoding: gzip',
            '-H',
            'Transfer-Encoding: chunked',
            data=gzip.compress(b'\n'.join(lines), 1),
        )
        assert answer.status == 200 and sum(p['count'] for p in answer.body['partitions']) == len(lines), answer
        assert curl(b, T, *LINES, data=b'\n'.join(lines * 2)).status == 413
        refused(curl(b, f'{T}?header=a:{"x" * 1000}', *LINES, data='1\n' * 100000), 413, '64 MiB')
        assert values(raw.Connection(b.kafka), 't') == lines


def test_records_outlive_their_client(d):
    with Daemon(d) as b:
        host, port = b.addresses['http'].rsplit(':', 1)
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', replication=-1) == 0
        for i in range(50):
            with socket.create_connection((host, int(port))) as s:
                s.sendall(
                    b'POST %s?copy.header=X-N HTTP/1.1\r\nHost: localhost\r\nUser-Agent: t\r\nX-N: %02d\r\nContent-Length: 2\r\n\r\n%02d'
                    % (T.encode(), i, i)
                )
        until(lambda: len(values(c, 't')) == 50)
        assert sorted((r.value, r.headers) for r in stored(c, 't')) == [
            (b'%02d' % i, [('X-N', b'%02d' % i)]) for i in range(50)
        ]
        assert b.stop() == 0


def test_a_repeated_header_is_copied_each_time(d):
    with Daemon(d) as b:
        assert (
            curl(
                b,
                T + '?copy.header=X-A&header=b:c&copy.header=X-No',
                '-H',
                'X-A: 1',
                '-H',
                'X-A;',
                '-H',
                'x-a: 3',
                data='x',
            ).status
            == 200
        )
        assert stored(raw.Connection(b.kafka), 't')[0].headers == [
            ('X-A', b'1'),
            ('X-A', b''),
            ('X-A', b'3'),
            ('b', b'c'),
        ]


def test_json_on_several_lines_gets_a_hint(d):
    with Daemon(d) as b:
        for query in '?envelope=true', '':
            refused(curl(b, T + query, *LINES, data=json.dumps({'value': {'id': 7}}, indent=2)), 400, 'line 1', 'jq -c')


def test_only_a_login_writes_to_the_registrys_topic(d):
    with Daemon(d, '--http-open-write=true') as b:
        for name in '_schemas', '%5Fschemas':
            refused(curl(b, f'/_topics/{name}/records?key=k', data='x'), 401, 'admin key')
            assert (
                curl(
                    b,
                    f'/_rest/topics/{name}',
                    '-H',
                    'Content-Type: application/vnd.kafka.json.v2+json',
                    data={'records': [{'value': 1}]},
                ).status
                == 401
            )
        with open(f'{d}/admin.key') as f:
            assert (
                curl(b, '/_topics/_schemas/records?key=k', '-H', f'X-API-Key: {f.read().strip()}', data='y').status
                == 200
            )
        assert values(raw.Connection(b.kafka), '_schemas') == [b'y']


def test_a_login_may_come_in_latin_1(d):
    with Daemon(d, *WITH_KEY) as b:
        for user in 'carol', 'jörg':
            assert curl(b, '/admin/users', *KEY, data={'user': user, 'password': 'pä:ß'}).status == 201
            for password, encoding, status in (
                ('pä:ß', 'utf-8', 200),
                ('pä:ß', 'latin-1', 200),
                ('pö:ß', 'latin-1', 401),
            ):
                pair = base64.b64encode(f'{user}:{password}'.encode(encoding)).decode()
                assert curl(b, T, '-H', f'Authorization: Basic {pair}', data='x').status == status, (
                    user,
                    password,
                    encoding,
                )


def test_strangers(d):
    tls, _ = security.certificate(d)
    certified = [*tls, '--tls-ca-cert', f'{d}/cert.pem', '--ssl-client-auth', 'required']
    for n, (options, local, other) in enumerate(
        (
            ([], 200, 403),
            (['--http-open=true'], 200, 403),
            (['--http-open-write=true'], 200, 200),
            (['--http-open-write=true', *WITH_KEY], 401, 401),
            (['--http-open-write=true', *secured.USERS], 401, 401),
            (certified, 401, 401),
        )
    ):
        with Daemon(f'{d}/{n}', *options) as b:
            assert (curl(b, T, data='x').status, curl(b, T, *PROXIED, data='x').status) == (local, other), options
            assert curl(b, T, '--http1.0', data='x').status == other, options  # as nginx passes it on by default
            assert curl(b, '/admin/topics/t/records', data={'records': [{'value': 'x'}]}).status == 401


def test_rights_quotas_and_the_audit_log(d):
    with Daemon(f'{d}/data', *secured.RIGHTS, '--audit-log', f'{d}/audit') as b:
        c, alice, bob = secured.connect(b, 'alice'), ('-u', 'alice:secret'), ('-u', 'bob:secret')
        once = '-H', 'Idempotency-Key: 1'
        for login in (), ('-u', 'bob:wrong'):
            assert 'Basic' in curl(b, T, *login, data='x').headers['www-authenticate']
        refused(curl(b, T, *bob, data='x'), 403, 'User:bob', 'WRITE')
        security.allow(c, 'bob', 'WRITE', 'topic', 't')
        refused(curl(b, T, *bob, data='x'), 403, 'no topic', 'CREATE')
        security.allow(c, 'bob', 'CREATE', 'topic', 't')
        until(lambda: curl(b, T, *bob, *once, data='of bob').status == 200)
        assert 'duplicate' not in curl(b, T, *alice, *once, data='of alice').body
        assert (
            curl(b, '/admin/quotas', *alice, '-X', 'PATCH', data={'user': 'bob', 'producer_byte_rate': 1000}).status
            == 200
        )
        assert curl(b, T, *bob, data='y' * 200000).status == 200
        over = curl(b, T, *bob, data='z')
        refused(over, 429, 'producer_byte_rate')
        assert int(over.headers['retry-after']) > 60
        assert values(c, 't') == [b'of bob', b'of alice', b'y' * 200000]
        assert b.stop() == 0
    with open(f'{d}/audit') as f:
        told = [set(map(str, json.loads(line).values())) for line in f]
    for wanted in (
        {'refused', 'User:ANONYMOUS', T},
        {'refused', 'User:bob', 'WRITE', 't'},
        {'changed', 'User:bob', 'CreateTopics', 't', '127.0.0.1'},
    ):
        assert any(wanted <= line for line in told), (wanted, told)


def test_pages_of_other_origins(d):
    shop = 'https://shop.example'
    preflight = '-X', 'OPTIONS', '-H', 'Access-Control-Request-Method: POST'

    def of(origin):
        return '-H', f'Origin: {origin}', '-H', 'Sec-Fetch-Site: cross-site'

    for n, (options, status) in enumerate(
        (
            ([], 403),
            (['--http-open-write=true'], 200),
            (['--http-open-write=true', '--console-read-only=true'], 403),
            (WITH_KEY, 401),
        )
    ):
        with Daemon(f'{d}/{n}', '--http-cors-origins', f'https://a.example, {shop}', *options) as b:
            for answer, wanted in (
                (curl(b, T, *of(shop), *preflight), 204),
                (curl(b, T, *of(shop), data='x'), status),
                (curl(b, T, *of(shop), '-H', 'Content-Encoding: br', data='x'), 415),
            ):
                assert (answer.status, answer.headers['access-control-allow-origin']) == (wanted, shop), (
                    options,
                    answer,
                )
                assert 'access-control-allow-credentials' not in answer.headers
            assert 'Authorization' in curl(b, T, *of(shop), *preflight).headers['access-control-allow-headers']
            for answer in (
                curl(b, T, *KEY, *of(f'{shop}.evil'), data='x'),
                curl(b, T, *of('null'), *preflight),
                curl(b, T, *KEY, '-H', 'Sec-Fetch-Site: same-site', data='x'),
                curl(b, '/admin/topics', *KEY, *of(shop)),
            ):
                assert answer.status in (403, 405) and 'access-control-allow-origin' not in answer.headers, (
                    options,
                    answer,
                )
