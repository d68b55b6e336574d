"""Known bugs of HTTP, queues and schemas. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import contextlib
import json
import shutil
import time

import pytest

from lib import Daemon
from lib.registry import KEY, WITH_KEY, Registry, record
from lib.secured import RIGHTS, ask, basic, change_acl

RECORDS = '/_topics/t/records'
ALICE, BOB = basic('alice'), basic('bob')


def known(reason):
    return pytest.mark.xfail(strict=True, raises=AssertionError, reason=reason)


def succeed(broker, request, body=None, headers=KEY):
    """Returns the response's body. A refusal fails the test, and does not count as its bug."""
    response = ask(broker, request, headers, body)
    if response.status not in (200, 201):
        pytest.fail(f'{request}: {response}')
    return response.body


def write(broker, letters):
    for letter in letters:
        succeed(broker, f'POST {RECORDS}', letter)


@contextlib.contextmanager
def tenants(d):
    """Yields the broker, and the registry as the super user sees it. bob has only the topic t."""
    with Daemon(d, *RIGHTS, '--multi-tenant', 'true') as broker:
        change_acl(broker, 'add', 'bob', 'ALL', 't')
        yield broker, Registry(broker.addresses['http'], headers=ALICE)


@known('a cursor cannot tell that its offsets were used again')
def test_a_cursor_notices_an_older_directory(d):
    with Daemon(f'{d}/data', *WITH_KEY) as broker:
        write(broker, 'a')
        broker.stop()
        shutil.copytree(f'{d}/data', f'{d}/older')
        broker.start()
        write(broker, 'bc')
        cursor = succeed(broker, f'GET {RECORDS}?from=end')['next']

    shutil.rmtree(f'{d}/data')
    shutil.move(f'{d}/older', f'{d}/data')
    with Daemon(f'{d}/data', *WITH_KEY) as broker:
        write(broker, 'xyz')
        page = ask(broker, f'GET {RECORDS}?from={cursor}', KEY)
        assert page.status in (410, 416) or page.body['records'][0]['value'] == 'x'


@known('a retry goes to another partition, which does not know its Idempotency-Key')
@pytest.mark.parametrize(
    'change',
    [('PATCH /admin/topics/t', {'partitions': 11}), ('DELETE /registry/subjects/t-key',)],
    ids=['partitions', 'subject'],
)
def test_a_retry_whose_key_has_moved_is_stored_once(d, change):
    with Daemon(d, *WITH_KEY) as broker:
        succeed(broker, 'POST /admin/topics', {'topic': 't', 'partitions': 8})
        if 'subjects' in change[0]:
            Registry(broker.addresses['http']).add('t-key', '"int"')

        request = f'POST {RECORDS}?key=7', 'x', {**KEY, 'Idempotency-Key': 'once'}
        succeed(broker, *request)
        succeed(broker, *change)
        succeed(broker, *request)
        assert sum(p['end'] for p in succeed(broker, 'GET /admin/topics/t')['partitions']) == 1


@known('the preview of retention ignores retention.group')
def test_a_preview_leaves_out_unfinished_jobs(d):
    with Daemon(d, *WITH_KEY) as broker:
        succeed(broker, 'POST /admin/topics', {'topic': 't', 'config': {'retention.group': 'workers'}})
        an_hour_ago = int(time.time() - 3600) * 1000
        succeed(broker, f'POST {RECORDS}?envelope=true', {'value': 'job', 'timestamp': an_hour_ago})
        assert succeed(broker, 'GET /admin/topics/t/expiry?retention.ms=60000')['messages'] == 0


@known('referencedby lists schemas that the user may not read')
def test_referencedby_hides_other_tenants(d):
    with tenants(d) as (broker, registry):
        registry.add('t-value', record(('id', 'int')))
        registry.add('secret', ['Order'], references=[{'name': 'Order', 'subject': 't-value', 'version': 1}])
        ids = succeed(broker, 'GET /registry/subjects/t-value/versions/1/referencedby', headers=BOB)
        assert json.loads(ids) == []


@known('validation by RecordNameStrategy uses schemas that the producer may not read')
def test_validation_hides_other_tenants_fields(d):
    config = {
        'value.payload.validation': 'true',
        'confluent.value.subject.name.strategy': 'io.confluent.kafka.serializers.subject.RecordNameStrategy',
    }
    with tenants(d) as (broker, registry):
        schema_id = registry.add('Secret', record(('salary', 'int'), name='Secret'))
        succeed(broker, 'POST /admin/topics', {'topic': 't', 'config': config}, BOB)
        refusal = ask(broker, f'POST {RECORDS}?raw=true', BOB, schema_id.to_bytes(5, 'big'))
        assert 'salary' not in refusal.body['error']
