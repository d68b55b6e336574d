"""Elasticsearch's _bulk, asked by curl: the answer for each item, and what searches and consumers find afterwards."""

import base64
import concurrent.futures
import contextlib
import gzip
import json
import zlib

from curl import curl
from stored import stored

from lib import NODES, Cluster, Daemon, messages, raw, secured, security, until
from lib.members import KEY, http_port

ADMIN = ('-H', f'X-API-Key: {KEY[1]}')


def lines(*values):
    return ''.join((v if isinstance(v, str) else json.dumps(v)) + '\n' for v in values)


def bulk(where, path, body, options=ADMIN):
    """The items of the answer, without their actions."""
    a = curl(where, path, *options, data=body)
    assert a.status == 200, a
    items = [item for wrapped in a.body['items'] for item in wrapped.values()]
    assert a.body['errors'] == any('error' in item for item in items), a
    return items


def statuses(items):
    return [item['status'] for item in items]


def documents(where, index):
    found = curl(where, f'/_documents/{index}/_search?size=1000', *ADMIN).body
    return {hit['_id']: hit['_source'] for hit in found['hits']['hits']}


def test_documents_are_stored_as_by_put(d):
    with Daemon(d, *KEY) as broker:
        for index in 'singly', 'bulked':
            assert (
                curl(broker, f'/{index}', '-X', 'PUT', *ADMIN, data={'settings': {'number_of_shards': 4}}).status == 200
            )
        books = [(f'book{n % 12}', f'{{"title":  "Dune {n}", "ö": [1.50]}}') for n in range(20)]
        singles = [curl(broker, f'/singly/_doc/{key}', '-X', 'PUT', *ADMIN, data=text).body for key, text in books]
        items = bulk(
            broker,
            '/bulked/_bulk?refresh=true',
            lines(*(line for key, text in books for line in ({'index': {'_id': key}}, text))),
        )
        assert items == [{**single, '_index': 'bulked', 'status': 201} for single in singles], items
        c = raw.Connection(broker.kafka)
        assert all([r[2:] for r in stored(c, 'singly', p)] == [r[2:] for r in stored(c, 'bulked', p)] for p in range(4))
        assert (
            documents(broker, 'bulked') == documents(broker, 'singly') == {key: json.loads(text) for key, text in books}
        )
        assert curl(broker, '/_documents/bulked/_search?q=title:19', *ADMIN).body['hits']['hits'][0]['_id'] == 'book7'


def test_each_id_of_the_answer_finds_its_document(d):
    with Daemon(d, *KEY) as broker:
        assert raw.Connection(broker.kafka).create_topic('logs', 3, -1) == 0
        actions = [
            {'create': {'_index': 'logs'}},
            {'index': {'_index': 'made'}},
            {'create': {'_index': 'made', '_id': None, '_type': '_doc'}},
            {'index': {'_index': 'logs', 'routing': None}},
            {'index': {'_index': 'made', '_id': 7}},
        ]
        body = (
            lines(*(line for n, action in enumerate(actions) for line in (action, {'n': n})))
            .replace('\n', '\r\n')
            .rstrip()
        )
        items = bulk(
            broker,
            '/_documents/_bulk',
            gzip.compress(body.encode()),
            (*ADMIN, '-X', 'PUT', '-H', 'Content-Encoding: gzip'),
        )
        assert statuses(items) == [201] * 5 and items[4]['_id'] == '7', items
        for n, item in enumerate(items):
            assert curl(broker, f'/_documents/{item["_index"]}/_doc/{item["_id"]}', *ADMIN).body['_source'] == {
                'n': n
            }, item
        assert (
            '_chronik' not in curl(broker, '/made', '-X', 'DELETE', *ADMIN).body
        )  # it is an index, as one that PUT makes


def test_a_bad_item_fails_alone(d):
    with Daemon(d, *KEY, '--auto-create-topics-enable', 'false') as broker:
        assert curl(broker, '/books', '-X', 'PUT', *ADMIN).status == 200
        cases = [
            ({'index': {'_id': 'a'}}, {'v': 1}, 201, None),
            ({'create': {'_id': 'a'}}, {'v': 2}, 400, "'create' with an _id"),
            ({'update': {'_id': 'a'}}, {'doc': {'v': 3}}, 400, "'update'"),
            ({'delete': {'_id': 'a'}}, None, 400, "'delete'"),
            ({'index': {'_id': 'a', 'if_seq_no': 5}}, {'v': 4}, 400, "'if_seq_no'"),
            ({'index': {'_id': 'a'}}, '{"v":', 400, 'JSON object'),
            ({'index': {'_id': 'a'}}, '', 400, 'JSON object'),
            ({'index': {'_id': '0-0'}}, {}, 400, 'put a letter in front'),
            ({'index': {'_id': 'x' * 513}}, {}, 400, '512 bytes'),
            ({'index': {'_id': ''}}, {}, 400, '_id must be'),
            ({'index': {'_index': ''}}, {}, 400, '_index must be'),
            ({'index': {'_index': '<logs-{now/d}>'}}, {}, 400, 'date math'),
            ({'index': {'_id': 'a', 'op_type': 'create'}}, {}, 400, "'create' with an _id"),
            ({'index': {'pipeline': 'p'}}, {}, 400, "'pipeline'"),
            ({'index': {'require_alias': True}}, {}, 400, "'require_alias'"),
            ({'index': {}}, '{"v":NaN}', 400, 'byte 5, near: {"v":NaN}'),
            ({'index': {'_index': 'absent'}}, {}, 404, "no topic 'absent'"),
            ({'index': {'_id': 'a'}}, {'v': 'x' * 2000000}, 413, 'max.message.bytes'),
            ({'index': {'_id': 'b'}}, {'v': 5}, 201, None),
        ]
        a = curl(
            broker,
            '/books/_bulk',
            *ADMIN,
            data=lines(*(line for case in cases for line in case[:2] if line is not None)),
        )
        assert a.body['errors'] and len(a.body['items']) == len(cases), a
        for (action, _, status, why), wrapped in zip(cases, a.body['items']):
            [(name, item)] = wrapped.items()
            assert name == action.get('index', {}).get('op_type', next(iter(action)))
            assert item['status'] == status and (why in item['error']['reason'] if why else 'error' not in item), (
                action,
                item,
            )
        assert documents(broker, 'books') == {'a': {'v': 1}, 'b': {'v': 5}}
        until(
            lambda: f'_bulk has refused {len(cases) - 2} of {len(cases)} items' in broker.logged(),
            'the log lacks the refusals',
        )
        assert statuses(
            bulk(broker, '/_documents/_bulk', lines({'index': {'_index': 'no name'}}, {}, {'index': {}}, {}))
        ) == [400, 400]
        c = raw.Connection(broker.kafka)
        messages.call(c, 'FindCoordinator', 0, Key=b'group')
        until(lambda: '__consumer_offsets' in c.metadata()[1], 'there is no topic of offsets')
        assert statuses(bulk(broker, '/__consumer_offsets/_bulk', lines({'index': {'_id': 'a'}}, {})))[0] in (400, 403)


def test_a_bad_request_stores_nothing(d):
    good = lines({'index': {}}, {'v': 1})
    with Daemon(d, *KEY) as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t', 1, -1) == 0
        for query, options, body, status, why in [
            ('', (), '', 400, 'no action'),
            ('', (), good.replace('\n', ''), 400, '--data-binary'),
            ('', (), good + lines({'v': 2}), 400, 'line 3'),
            ('', (), good + lines({'upsert': {}}, {}), 400, "'upsert'"),
            ('', (), good + lines({'index': {}}), 400, 'line 3 has no document'),
            ('', (), good * 100001, 413, '100000 actions'),
            ('?pipeline=p', (), good, 400, "'pipeline'"),
            ('?require_alias=true', (), good, 400, "'require_alias'"),
            ('', ('-H', 'Content-Encoding: deflate'), good, 400, 'zlib'),
            ('', ('-H', 'Idempotency-Key: k'), good, 400, 'Idempotency-Key'),
        ]:
            a = curl(broker, f'/t/_bulk{query}', *ADMIN, *options, data=body)
            assert a.status == status and why in a.body['error']['reason'], (why, a)
        assert c.read_all('t') == []


def test_the_habits_of_clients_are_taken(d):
    good = lines({'index': {}}, {'v': 1})
    idle = {'_type': '_doc', 'pipeline': '', 'require_alias': False, 'op_type': 'create', 'routing': 1}
    cases = [
        ('/t/_doc/_bulk', (), good),
        ('/_documents/t/_doc/_bulk', ('-X', 'PUT'), good),
        ('/t/_bulk/', (), good),
        ('/t/_bulk', (), '\ufeff' + good),
        ('/t/_bulk?routing=1&wait_for_active_shards=1&_source=false&require_alias=false&pipeline=', (), good),
        ('/t/_bulk', (), lines({'index': idle}, {'v': 1})),
        ('/t/_bulk', ('-H', 'Content-Encoding: deflate'), zlib.compress(good.encode())),
        ('/', ('--request-target', 'http://x/t/_bulk'), good),
    ]
    with Daemon(d, *KEY) as broker:
        for path, options, body in cases:
            assert statuses(bulk(broker, path, body, (*ADMIN, *options))) == [201], path
        assert raw.Connection(broker.kafka).read_all('t') == [b'{"v": 1}'] * len(cases)
        assert (
            curl(
                broker, '/t/_bulk', *ADMIN, '-H', 'Content-Encoding: deflate', data=zlib.compress(bytes(17 << 20))
            ).status
            == 413
        )
        assert curl(broker, '/', *ADMIN, '--request-target', 'http://x').body['cluster_name'] == 'chronik'


def test_a_daily_index_is_a_topic_that_expires(d):
    with Daemon(d, *KEY, '--default-searchable', 'true') as broker:
        items = bulk(
            broker,
            '/_bulk',
            lines(
                *(line for day in (30, 31, 30) for line in ({'index': {'_index': f'logs-2026.12.{day}'}}, {'day': day}))
            ),
        )
        assert [item['_id'] for item in items] == ['0-0', '0-0', '0-1'], items
        assert documents(broker, 'logs-2026.12.30') == {'0-0': {'day': 30}, '0-1': {'day': 30}}
        assert [r.key for r in stored(raw.Connection(broker.kafka), 'logs-2026.12.30', 0)] == [
            None
        ] * 2  # a compacted topic takes no such records


def test_the_largest_request_gets_its_whole_answer(d):
    name = 'n' * 200
    with Daemon(d, *KEY) as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic(name, 1, -1) == 0
        values = [b'{"n":%d}' % n for n in range(100000)]
        items = bulk(broker, f'/{name}/_bulk', b''.join(b'{"create":{}}\n%s\n' % v for v in values))
        assert [item['_id'] for item in items] == [f'0-{n}' for n in range(len(values))]
        assert c.read_all(name) == values


def test_it_needs_the_key_or_rights(d):
    body = lines(
        {'index': {'_index': 'mine'}}, {}, {'index': {'_index': 'theirs'}}, {}, {'index': {'_index': 'new'}}, {}
    )
    with Daemon(f'{d}/open', '--http-open-write', 'true') as broker, open(f'{d}/open/admin.key') as f:
        key = f.read().strip()
        for options in (
            (),
            ('-u', 'any:wrong'),
            ('-u', f'{key}:'),
            ('-u', f'any:{key}x'),
            ('-H', 'Authorization: Basic !'),
        ):
            assert curl(broker, '/_documents/_bulk', *options, data=body).status == 401, options
        for name in 'any', '':
            assert statuses(bulk(broker, '/_documents/_bulk', body, ('-u', f'{name}:{key}'))) == [201] * 3
        for shown, status in (
            (key, 200),
            (base64.b64encode(f'id:{key}'.encode()).decode(), 200),
            (f'{key}x', 401),
            (base64.b64encode(b'id:no').decode(), 401),
        ):
            assert curl(broker, '/_bulk', '-H', f'Authorization: ApiKey {shown}', data=body).status == status, shown
        assert curl(broker, '/mine/_doc', '-u', f'any:{key}', data={}).status == 201
        with open(f'{d}/open/admin.key', 'w') as new:
            new.write('a:new:key\n')
        until(lambda: curl(broker, '/_bulk', '-u', 'any:a:new:key', data=body).status == 200, 'a new key is not read')
        assert curl(broker, '/_bulk', '-u', f'any:{key}', data=body).status == 401
    with Daemon(f'{d}/users', *KEY, *secured.RIGHTS) as broker:
        c = secured.connect(broker, 'alice')
        assert c.create_topic('mine') == c.create_topic('theirs') == 0
        security.allow(c, 'bob', 'WRITE', 'topic', 'mine', 'new')
        assert statuses(bulk(broker, '/_documents/_bulk', body, ('-u', 'bob:secret'))) == [201, 403, 403]
        assert statuses(bulk(broker, '/_bulk', body, ('-u', 'bob:secret'))) == [201, 403, 403]
        assert c.read_all('theirs') == [] and sorted(c.metadata()[1]) == ['mine', 'theirs']
        assert statuses(bulk(broker, '/_bulk', body, ('-u', f'any:{KEY[1]}'))) == [201] * 3
        assert curl(broker, '/_bulk', '-u', f'bob:{KEY[1]}', data=body).status == 401


def test_clients_of_all_nodes_make_one_index(d):
    with contextlib.closing(Cluster(d, relayed=False, options=[*KEY, '--shards', '2'])) as c:
        c.start_all()
        nodes = [f'127.0.0.1:{http_port(c, n)}' for n in NODES]
        with concurrent.futures.ThreadPoolExecutor(9) as pool:
            answers = list(
                pool.map(
                    lambda n: bulk(nodes[n % 3], '/_documents/new/_bulk', lines({'index': {}}, {'n': n})), range(9)
                )
            )
        assert [statuses(items) for items in answers] == [[201]] * 9, answers
        until(
            lambda: documents(nodes[0], 'new') == {items[0]['_id']: {'n': n} for n, items in enumerate(answers)},
            'a search lacks documents',
        )
        with concurrent.futures.ThreadPoolExecutor(9) as pool:
            answers = list(
                pool.map(lambda n: bulk(nodes[n % 3], '/daily/_bulk', lines({'index': {}}, {'n': n})), range(9))
            )
        assert [statuses(items) for items in answers] == [[201]] * 9, answers
