"""Each family of routes gets the server's own refusals in its own form. A client that closes its side still gets its answer."""

import json
import socket

from plain import Client, request

from lib import Daemon, raw, reserve

PRODUCT = 'x-elastic-product'


def is_own(answer, body):
    return isinstance(body['error'], str) and PRODUCT not in answer.headers


def is_of_confluent(media_type):
    return lambda answer, body: (
        body['error_code'] == answer.status and body['message'] and answer.headers['content-type'] == media_type
    )


def is_of_elasticsearch(answer, body):
    return body['status'] == answer.status and body['error']['reason'] and answer.headers[PRODUCT] == 'Elasticsearch'


def test_refusals(d):
    registry, proxy = (
        is_of_confluent('application/vnd.schemaregistry.v1+json'),
        is_of_confluent('application/vnd.kafka.v2+json'),
    )
    with reserve() as first, reserve() as second:
        registry_port, proxy_port = (str(s.getsockname()[1]) for s in (first, second))
        with Daemon(d, '--schema-registry-port', registry_port, '--rest-proxy-port', proxy_port) as b:
            http = b.addresses['http']
            for address, path, fits in (
                (f'127.0.0.1:{registry_port}', '/subjects/s/versions', registry),
                (http, '/registry/subjects/_s/versions', registry),
                (f'127.0.0.1:{proxy_port}', '/topics/t', proxy),
                (http, '/_rest/topics/t', proxy),
                (http, '/t/_search', is_of_elasticsearch),
                (http, '/_documents/t/_doc', is_of_elasticsearch),
                (http, '/_bulk', is_of_elasticsearch),
                (http, '/_topics/t/records', is_own),
                (http, '/admin/topics/_t/trim', is_own),
                (http, '/_sql', is_own),
            ):
                with open(f'{d}/admin.key') as f:
                    line, key = f'POST {path}', {'X_API_Key': f.read().strip()}
                for status, sent in (
                    (413, request(line, Content_Length=1 << 30, **key)),
                    (415, request(line, b'x', Content_Encoding='br')),
                    (400, request(line, b'x', Content_Encoding='gzip', **key)),
                    (400, request(line, Content_Length='x')),
                    (400, request(f'{line}?dry_run')),
                    (414, request(f'{line}?{"x" * 3000}')),
                    (431, request(line, Cookie='x' * 30000)),
                ):
                    with Client(address) as c:
                        answer = c.send(sent).answer()
                    assert answer.status == status and fits(answer, json.loads(answer.text)), (
                        address,
                        sent[:100],
                        answer,
                    )


def test_each_answer_of_elasticsearch_names_the_product(d):
    with Daemon(d) as b, Client(b.addresses['http']) as c:
        assert raw.Connection(b.kafka).create_topic('t') == 0
        for line in (
            'GET /',
            'GET /t',
            'GET /t/_count',
            'POST /_documents/t/_search',
            'GET /_cluster/health',
            'GET /_cat/indices',
            'DELETE /t',
            'GET /no/_doc/1',
        ):
            assert c.ask(line).headers.get(PRODUCT) == 'Elasticsearch', line


def test_a_producer_that_closes_its_side_gets_its_answer(d):
    with Daemon(d) as b:
        for offset in range(3):
            with Client(b.addresses['http']) as c:
                c.send(request('POST /_topics/t/records?partition=0', b'x')).socket.shutdown(socket.SHUT_WR)
                assert json.loads(c.answer().text)['partitions'][0]['offset'] == offset
