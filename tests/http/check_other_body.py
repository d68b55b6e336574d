"""Another body under an old idempotency key gets a warning, or 422 with http.idempotency.strict."""

import json
import time

import pytest

from lib import Daemon
from lib.registry import WITH_KEY
from lib.web import ask

KEY = {'X-API-Key': 'the-key'}


def post(b, key, *lines, **headers):
    body = '\n'.join(map(json.dumps, lines)).encode()
    return ask(
        b,
        'POST /_topics/t/records?envelope=true&copy.header=Signature',
        {**KEY, 'Idempotency-Key': key, **headers},
        body,
    )


@pytest.mark.parametrize(('strict', 'codec'), [('false', 'producer'), ('true', 'gzip')])
def test_another_body_is_reported(d, strict, codec):
    expected, member = (422, 'error') if strict == 'true' else (200, 'warning')
    with Daemon(d, *WITH_KEY, f'--http-idempotency-strict={strict}') as b:
        config = {'max.message.bytes': '500', 'compression.type': codec}
        assert ask(b, 'POST /admin/topics', KEY, {'topic': 't', 'config': config})[0] == 201
        line = {'key': 'k', 'value': '', 'headers': [['h', '1']], 'timestamp': int(time.time() - 60) * 1000}
        plain = {'value': 1}
        assert post(b, 'a', plain, line)[0] == 200

        status, body = post(b, 'a', plain, line, Signature='only in the retry')
        assert status == 200 and body['duplicate'] and 'warning' not in body, body
        for change in (
            {'value': 'other'},
            {'value': None},
            {'value': 'too large' * 99},
            {'key': 'l'},
            {'headers': []},
            {'headers': [['h', '2']]},
            {'timestamp': line['timestamp'] + 1},
        ):
            status, body = post(b, 'a', plain, {**line, **change})
            assert status == expected and 'different records' in body[member], (change, body)
            assert [batch['differs'] for batch in body['partitions']] == [True]

        x, y = {'value': 'x' * 300}, {'value': 'y' * 300}
        assert post(b, 'b', x, x, x)[0] == 200
        later = 'not stored' if strict == 'true' else 'stored'
        assert [(batch['state'], batch.get('differs')) for batch in post(b, 'b', x, y, x)[1]['partitions']] == [
            ('stored', None),
            (later, True),
            (later, None),
        ]

        proxied = {**KEY, 'Idempotency-Key': 'c', 'Content-Type': 'application/vnd.kafka.json.v2+json'}
        first, same, other = (ask(b, 'POST /_rest/topics/t', proxied, {'records': [one]}) for one in (x, x, y))
        assert first == same and first[1]['offsets'][0]['offset'] == 5, 'no other body was stored'
        assert other[0] == expected and 'different records' in other[1]['message' if strict == 'true' else 'warning']

        assert ask(b, 'POST /admin/topics/t/trim', KEY, {'offsets': [{'partition': 0, 'offset': 2}]})[0] == 200
        status, body = post(b, 'a', plain, line)
        assert status == 200 and 'warning' not in body and post(b, 'a', plain, {**line, 'key': 'l'})[0] == expected

        b.stop()  # the body's hash is only in memory
        b.start()
        status, body = post(b, 'a', plain, line)
        assert status == 200 and 'cannot be compared' in body['warning'] and body['partitions'][0]['differs'] is None
