"""A refused write creates no topic, registers no schema and changes no option."""

from lib import Daemon, queues, until
from lib.registry import WITH_KEY
from lib.web import ask

KEY = {'X-API-Key': 'the-key'}
LARGE = 'x' * 2000


def names(b):
    return {entry['topic'] for entry in ask(b, 'GET /admin/topics?partial=true', KEY)[1]['topics']} - {'_schemas'}


def proxied(b, path, kind, value, headers=KEY, **members):
    headers = {**headers, 'Content-Type': f'application/vnd.kafka.{kind}.v2+json'}
    return ask(b, f'POST /_rest/topics/{path}', headers, {'records': [{'value': value}], **members})


def bulk(b, path, *texts):
    body = ''.join(f'{{"index":{{}}}}\n{{"a":"{text}"}}\n' for text in texts).encode()
    return [item['index']['status'] for item in ask(b, f'POST /{path}/_bulk', KEY, body)[1]['items']]


def test_only_a_stored_record_creates_its_topic(d):
    with Daemon(d, *WITH_KEY, '--message-max-bytes', '1000', '--num-partitions', '3') as b:
        for path, body, status in (
            ('a/records?partition=3', 1, 400),
            ('b/records', LARGE, 413),
            ('c/records?envelope=true', b'{"value":1}\n{"value":1,"timestamp":9000000000000}', 400),
            ('__transaction_state/records', 1, 400),
        ):
            for headers in KEY, {**KEY, 'Idempotency-Key': '1'}:
                assert ask(b, f'POST /_topics/{path}', headers, body)[0] == status, path
        assert proxied(b, 'd', 'json', LARGE)[0] == 413
        assert proxied(b, 'e/partitions/3', 'avro', 1, value_schema='"int"')[0] == 404
        assert bulk(b, 'f', LARGE, LARGE) == bulk(b, '_documents/g', LARGE, LARGE) == [413, 413]
        assert names(b) == set() and ask(b, 'GET /admin/topics/__transaction_state', KEY)[0] == 404
        assert ask(b, 'GET /admin/topics/_schemas', KEY)[0] == 404

        assert ask(b, 'POST /_topics/a/records?partition=2', KEY, 1)[0] == 200
        assert proxied(b, 'e/partitions/2', 'avro', 1, value_schema='"int"')[0] == 200
        assert bulk(b, 'f', LARGE, 'x') == bulk(b, '_documents/g', LARGE, 'x') == [413, 201]
        until(lambda: names(b) == {'a', 'e', 'f', 'g'})


def test_late_refusals_register_no_schema(d):
    with Daemon(d, *WITH_KEY, '--http-idempotency-strict=true') as b:
        config = {'confluent.value.schema.validation': 'true', 'value.payload.validation': 'true'}
        assert ask(b, 'POST /admin/topics', KEY, {'topic': 'a.b', 'config': config})[0] == 201
        status, body = proxied(b, 'a.b', 'jsonschema', 'text', value_schema='{"type":"integer"}')
        assert status == 400 and 'record 0' in body['message'], body
        assert proxied(b, 'a_b', 'avro', 1, value_schema='"int"')[0] == 400, 'the names collide'

        for key, lines, status in ('1', b'{"value":1}', 422), ('2', b'{"value":1}\n{"value":2}', 409):
            once = {**KEY, 'Idempotency-Key': key}
            assert ask(b, 'POST /_topics/t/records?envelope=true', once, lines)[0] == 200
            assert proxied(b, 't', 'avro', 7, once, value_schema='"int"')[0] == status
        assert ask(b, 'GET /registry/subjects', KEY)[1] == []

        status, body = proxied(b, 'a.b', 'jsonschema', 1, value_schema='{"type":"integer"}')
        assert status == 200 and 'warning' not in body, body


def test_a_take_changes_the_dead_letter_topic_only_with_a_warning(d):
    def take(letters):
        status, body = ask(b, f'POST /_queues/g/take?topic=dlq.a_b&dead.letters={letters}', KEY)
        return status, body.get('warning', '')

    with Daemon(d, *WITH_KEY, *queues.OPTIONS) as b:
        assert ask(b, 'POST /admin/topics', KEY, {'topic': 'dlq.a_b'})[0] == 201
        assert take('dlq.one') == (200, '')
        assert take('dlq.a.b') == take('no.prefix') == (400, '')
        assert ask(b, 'GET /_page/groups/g?partial=true', KEY)[1]['dead_letter_topic'] == 'dlq.one'
        assert 'no.prefix' not in names(b)

        assert 'has replaced' in take('dlq.two')[1]
        assert take('dlq.two') == (200, '')
        status, warning = take('dlq.one')  # Another shard has no worker yet, and changes the option back.
        in_force = ask(b, 'GET /_page/groups/g?partial=true', KEY)[1]['dead_letter_topic']
        assert status == 200 and {'dlq.one': 'has replaced', 'dlq.two': 'not in force'}[in_force] in warning
