"""Permissions and quotas hold for each resource that a request names, and for the work that a node does later."""

import contextlib
import json

import pytest

from lib import Daemon, options, queues, raw, security, views
from lib.ctl import ctl
from lib.messages import call
from lib.registry import Registry, body, record
from lib.secured import RIGHTS, ask, basic, change_acl, connect, until
from lib.tokens import accepted, delegate, is_closed

ALICE, BOB, TENANTS = basic('alice'), basic('bob'), ('--multi-tenant', 'true')
TOPIC, GROUP, TOPIC_AUTHORIZATION_FAILED, OWNER_MISMATCH = 2, 32, 29, 63
LETTERS = 'errors.deadletterqueue.topic.name'
SECRET = record(('salary', 'int'), name='Secret')


@contextlib.contextmanager
def node(d, *more):
    """bob may do everything with the topics and groups whose names begin with bob."""
    with Daemon(d, *RIGHTS, *views.WITH_KEY, *queues.OPTIONS, *more) as b:
        for resource in 'topic', 'group':
            change_acl(b, 'add', 'bob', 'ALL', 'bob', resource, prefixed=True)
        yield b


def fill(b, topic, *values):
    c = connect(b, 'alice')
    c.create_topic(topic, replication=-1)
    assert c.produce(topic, raw.batch(values))[0] == 0


def registries(b):
    return (Registry(b.addresses['http'], headers=user) for user in (ALICE, BOB))


def refers(subject, name='Secret', version=1):
    return {'references': [{'name': name, 'subject': subject, 'version': version}]}


def sql(b, query, user=BOB):
    return ask(b, 'POST /_sql', user, {'query': query})


def test_a_new_reference_needs_describe(d):
    with node(d) as b:
        alice, bob = registries(b)
        alice.add('secret-value', SECRET)
        bob.add('bob-value', '"int"')
        for path in '/subjects/bob2/versions', '/subjects/bob-value', '/compatibility/subjects/bob-value/versions':
            for subject, version in ('secret-value', 1), (':.:secret-value', -1), ('missing', 1):
                bob.refuses(40301, f'POST {path}', body(['Secret'], **refers(subject, version=version)), 'DESCRIBE')
        bob.refuses(40301, 'GET /subjects/secret-value/versions/1')
        assert bob.schema(1) == SECRET

        change_acl(b, 'add', 'bob', 'DESCRIBE', 'secret')
        stored = bob.add('bob2', ['Secret'], **refers('secret-value'))
        change_acl(b, 'remove', 'bob', 'DESCRIBE', 'secret')
        assert bob.add('bob2', ['Secret'], **refers('secret-value')) == stored
        assert bob.add('bob2', ['Secret', 'null'], **refers('secret-value')) == stored + 1
        assert bob('GET /subjects/secret-value/versions/1')['id'] == 1


def test_a_readable_version_can_be_referenced(d):
    with node(d) as b:
        alice, bob = registries(b)
        alice.add('secret', SECRET)
        alice.add('shared', ['Secret'], **refers('secret'))
        alice.add('secret', record(name='Secret'))

        assert bob.add('bob', ['Secret', 'null'], **refers('secret')) == 4
        for version in 2, -1:
            bob.refuses(40301, 'POST /subjects/bob2/versions', body(['Secret'], **refers('secret', version=version)))


def test_a_tenant_gets_only_its_own_schemas_and_their_references(d):
    with node(d, *TENANTS) as b:
        alice, bob = registries(b)
        alice.add('secret', SECRET)
        alice.add('middle', record(('s', 'Secret'), name='Middle'), **refers('secret'))
        guid = alice('GET /schemas/ids/1')['guid']
        for path in 'ids/1', 'ids/1/schema', 'ids/1?subject=bob', f'guids/{guid}', f'guids/{guid}/ids':
            bob.refuses(40301, f'GET /schemas/{path}')
        bob.refuses(40301, 'GET /subjects/secret/versions/1')
        bob.refuses(40301, 'POST /subjects/bob3/versions', body(['Secret'], **refers('secret')))

        alice.add('bob', ['Middle'], **refers('middle', 'Middle'))
        assert [bob(f'GET /subjects/{s}/versions/1')['id'] for s in ('secret', 'middle')] == [1, 2]
        assert bob.add('bob2', SECRET) == 1 and bob.schema(1) == SECRET
        assert bob.add('bob3', ['Secret'], **refers('secret')) == 4


def uses_of_schema_1(b, user):
    """Whether each API decodes or encodes with it."""
    value, line = {'salary': 7}, {'value': '{"salary":7}', 'value_schema': {'id': 1}}
    proxy = {**user, 'Content-Type': 'application/vnd.kafka.avro.v2+json'}
    reads = (
        ask(b, 'GET /bob/_search', user),
        ask(b, 'GET /_topics/bob/records', user),
        sql(b, 'SELECT * FROM bob', user),
    )
    writes = (
        ask(b, 'POST /admin/topics/bob/encode', user, {'id': 1, 'json': json.dumps(value)}),
        ask(b, 'POST /_rest/topics/bob', proxy, {'value_schema_id': 1, 'records': [{'value': value}]}),
        ask(b, 'POST /_topics/bob/records?envelope=true', {**user, 'Content-Type': 'application/x-ndjson'}, line),
    )
    assert all(a.status == 200 for a in reads) and all(a.status in (200, 422) for a in writes), (reads, writes)
    found = ask(b, 'GET /bob/_count?q=salary:7', user).body['count']
    return [found > 0, *('salary' in str(a.body) for a in reads), *(a.status == 200 for a in writes)]


@pytest.mark.parametrize('outside', [False, True])
def test_a_record_opens_no_foreign_schema(d, outside):
    with contextlib.ExitStack() as stack:
        more = []
        if outside:
            other = stack.enter_context(Daemon(f'{d}/registry', '--schema-registry-port', '0'))
            more = ['--schema-registry-url', f'http://{other.addresses["registry"]}']
        b = stack.enter_context(node(f'{d}/data', *TENANTS, *more))
        registry = Registry(other.addresses['registry'], '', {}) if outside else next(registries(b))
        assert registry.add('secret-value', SECRET) == 1
        assert connect(b, 'alice').create_topic('bob', replication=-1, configs=[('searchable', 'true')]) == 0
        fill(b, 'bob', b'\0\0\0\0\1\x0e')

        assert uses_of_schema_1(b, ALICE) == [True] * 7
        assert uses_of_schema_1(b, BOB) == [False] * 7
        views.create(b, 'bob_view', 'SELECT _offset AS n, salary FROM bob', who=BOB)
        assert 'no known schema' in views.reason(b, 'bob_view') and not views.rows(b, 'bob_view')

        change_acl(b, 'add', 'bob', 'DESCRIBE', 'secret')
        assert uses_of_schema_1(b, BOB) == [True] * 7


def test_a_tenants_value_schema_needs_describe(d):
    with node(d, *TENANTS) as b:
        c, foreign = connect(b, 'bob'), {'value.schema': 'secret-value'}
        change_acl(b, 'add', 'bob', 'DESCRIBE', '*')
        change_acl(b, 'add', 'bob', 'DESCRIBE', 'secret', deny=True)
        fill(b, 'bob', b'{"v":1}')
        views.create(b, 'bob_view', 'SELECT v FROM bob', who=BOB)

        for value in 'secret', ' secret-key ', 'secret-value:a.B', ':.::.eu:secret-value:':
            assert options.alter(c, TOPIC, 'bob', {'value.schema': value})[0] == TOPIC_AUTHORIZATION_FAILED
        assert c.create_topic('bob2', replication=-1, configs=list(foreign.items())) == TOPIC_AUTHORIZATION_FAILED
        for answer in (
            ask(b, 'POST /admin/topics', BOB, {'topic': 'bob2', 'config': foreign}),
            ask(b, 'PATCH /admin/topics/bob', BOB, {'config': foreign}),
            sql(b, """ALTER MATERIALIZED VIEW bob_view SET ("value.schema"='secret')"""),
            sql(b, """CREATE MATERIALIZED VIEW bob2 WITH ("value.schema"='secret') AS SELECT v FROM bob"""),
        ):
            assert answer.status == 403 and "DESCRIBE on the topic 'secret'" in str(answer.body), answer
        assert '1023 bytes' in options.alter(c, TOPIC, 'bob', {'value.schema': ':.:' * 339 + 'secrets'})[1]
        assert options.values(c, TOPIC, 'bob')['value.schema'] == ''

        assert options.alter(c, TOPIC, 'bob', {'value.schema': 'other'})[0] == 0
        assert options.alter(connect(b, 'alice'), TOPIC, 'bob', foreign)[0] == 0
        assert options.alter(c, TOPIC, 'bob', foreign)[0] == 0


def test_a_view_writes_as_its_owner(d):
    create = 'CREATE MATERIALIZED VIEW {} AS SELECT v FROM bob'.format
    with node(d) as b:
        change_acl(b, 'add', 'bob', 'CREATE', '*')
        fill(b, 'bob', b'{"v":1}')
        assert sql(b, create('v')).status == 200
        views.expect(b, 'v', [{'v': 1}])

        change_acl(b, 'add', 'bob', 'WRITE', '*', deny=True)
        fill(b, 'bob', b'{"v":2}')
        assert sql(b, create('w')).status == 403
        assert 'WRITE' in views.reason(b, 'v') and views.rows(b, 'v') == [{'v': 1}]
        change_acl(b, 'remove', 'bob', 'WRITE', '*', deny=True)
        views.sql(b, 'ALTER MATERIALIZED VIEW v RESUME')
        views.expect(b, 'v', [{'v': 1}, {'v': 2}])

    with node(d, *TENANTS) as b:
        assert 'WRITE' in views.reason(b, 'v') and sql(b, create('w')).status == 403
        fill(b, 'bob', b'{"v":3}')
        change_acl(b, 'add', 'bob', 'WRITE', 'v')
        views.sql(b, 'ALTER MATERIALIZED VIEW v RESUME')
        views.expect(b, 'v', [{'v': 1}, {'v': 2}, {'v': 3}])


def test_a_view_waits_for_its_owners_quota(d):
    for quota in 'producer_byte_rate', 'consumer_byte_rate':
        waits_for(f'{d}/{quota}', quota)


def waits_for(d, quota):
    large = {'v': 'x' * 50000}
    with node(d) as b:
        fill(b, 'bob', json.dumps(large).encode())
        assert ask(b, 'PATCH /admin/quotas', ALICE, {'user': 'bob', quota: 100})[:2] == (200, {})
        views.create(b, 'bob_view', 'SELECT v FROM bob', who=BOB)
        views.expect(b, 'bob_view', [large])

        fill(b, 'bob', b'{"v":"y"}')
        assert b.says('bob_view waits, because its owner') and views.rows(b, 'bob_view') == [large]
        assert 'bob_view waits' in str(sql(b, 'SHOW VIEWS', ALICE).body['warnings'])
        assert ask(b, 'PATCH /admin/quotas', ALICE, {'user': 'bob', quota: None}).status == 200
        views.expect(b, 'bob_view', [large, {'v': 'y'}])


def test_a_view_tells_no_hidden_names(d):
    def shown():
        paths = '/admin/topics/bob_view', '/admin/topics/bob_view/options', '/_rest/topics/bob_view'
        lists = [options.values(connect(b, 'bob'), TOPIC, 'bob_view'), *(ask(b, f'GET {p}', BOB).body for p in paths)]
        assert all('view.query' in str(found) for found in lists)
        return ['salary' in str(found) for found in lists]

    with node(d) as b:
        fill(b, 'staff', b'{"name":"a","salary":1}')
        replace = 'CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT name FROM staff'
        before = sql(b, replace)
        assert sql(b, replace, ALICE).status == 200 and sql(b, replace)[:2] == (403, before.body)

        views.create(b, 'bob_view', 'SELECT name FROM staff')
        assert shown() == [False] * 4
        change_acl(b, 'add', 'bob', 'DESCRIBE', 'staff')
        assert shown() == [True] * 4


@pytest.mark.parametrize('more', [(), TENANTS], ids=['default', 'tenants'])
def test_dead_letters_after_a_revocation(d, more):
    def trouble():
        return str(ask(b, 'GET /admin/groups/bob', ALICE).body)

    def letters():
        return connect(b, 'alice').read_all('dlq.bob')

    with node(d, *more) as b:
        fill(b, 'bob', b'job')
        change_acl(b, 'add', 'bob', 'ALL', '*')
        take = 'POST /_queues/bob/take?topic=bob&wait=1s&dead.letters=dlq.bob'
        (job,) = until(lambda: ask(b, take, BOB).body.get('jobs'))
        assert 'owner' not in trouble()

        c = connect(b, 'bob')
        change_acl(b, 'add', 'bob', 'WRITE', 'dlq.', prefixed=True, deny=True)
        assert options.alter(c, GROUP, 'bob', {LETTERS: ' dlq.other'})[0] == TOPIC_AUTHORIZATION_FAILED
        assert options.alter(c, GROUP, 'bob', {'errors.deadletterqueue.owner': None})[0] == 0
        assert ask(b, 'POST /_queues/bob/ack?outcome=reject', BOB, json.dumps([job['receipt']])).status == 200
        until(lambda: 'their owner User:bob lacks the permission WRITE' in trouble(), trouble)
        if more:
            until(lambda: 'dead letters wait' in trouble(), trouble)
            assert letters() == []
        else:
            until(letters)

        assert options.alter(connect(b, 'alice'), GROUP, 'bob', {LETTERS: 'dlq.bob'})[0] == 0
        until(lambda: letters() == [b'job'] and 'owner' not in trouble(), trouble)


def test_rules_that_match_nobody(d):
    login = 'security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN', 'sasl.username=alice', 'sasl.password=secret'
    with node(d) as b:
        for principal in 'user:bob', 'Group:staff', 'User:User:bob', 'User:b*':
            acl = {'principal': principal, 'operation': 'READ', 'resource': 'topic', 'name': 't'}
            assert 'matches nobody' in ask(b, 'PATCH /admin/acls', ALICE, {'add': [acl]}).body['warning']
            assert ask(b, 'PATCH /admin/acls', ALICE, {'remove': [acl]}).body == {}
        change_acl(b, 'add', '*', 'READ', 't')

        for host, is_wrong in ('localhost', True), ('127.0.0.*', True), ('::2', False), ('127.0.0.2', False):
            added = ask(b, 'PATCH /admin/acls', ALICE, {'add': [{**acl, 'principal': 'User:bob', 'host': host}]})
            assert ('its host' in added.body.get('warning', '')) == is_wrong
        ask(b, 'GET /admin/topics', {**BOB, 'X-Forwarded-For': '127.0.0.2'})
        assert b.says("instead of the client's address")

        for user in 'User:bob', '*':
            quota = {'user': user, 'producer_byte_rate': 1}
            assert 'matches nobody' in ask(b, 'PATCH /admin/quotas', ALICE, quota).body['warning']
            assert ask(b, 'PATCH /admin/quotas', ALICE, {**quota, 'producer_byte_rate': None}).body == {}
        assert b.says('an ACL matches nobody') and b.says('a quota probably matches nobody')

        for command in 'acl add user:bob read --topic t', 'quota set --user User:bob producer_byte_rate=1':
            words = [*command.split(), *(word for option in login for word in ('-X', option))]
            ctl(b.kafka, *words, words=['matches nobody'])


def test_a_denial_that_cannot_apply_is_refused(d):
    login = 'security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN', 'sasl.username=alice', 'sasl.password=secret'
    options = [word for option in login for word in ('-X', option)]
    with node(d) as b:
        for principal, name, host in (
            ('User:bob', '*-pay', '*'),
            ('User:bob', 'eu-pay,us-pay', '*'),
            ('User:bob', 't', '::ffff:127.0.0.1'),
            ('User:bob', 't', '127.0.0.*'),
            ('user:bob', 't', '*'),
        ):
            acl = {'principal': principal, 'operation': 'READ', 'resource': 'topic', 'name': name, 'host': host}
            assert ask(b, 'PATCH /admin/acls', ALICE, {'add': [{**acl, 'deny': True}]}).status == 400, acl
            assert ask(b, 'PATCH /admin/acls', ALICE, {'remove': [{**acl, 'deny': True}]}).status == 200, acl
            ctl(b.kafka, 'acl', 'add', principal, 'read', '--deny', '--topic', name, '--host', host, *options, code=2)
        assert not any(acl['deny'] for acl in ask(b, 'GET /admin/acls', ALICE).body['acls'])

        for name in '*', 'eu-*', 'eu.pay_1':
            ctl(b.kafka, 'acl', 'add', 'bob', 'read', '--deny', '--topic', name, '--host', '10.0.0.0/8', *options)


def test_a_deleted_user_loses_its_idle_connections_and_tokens(d):
    def set_password(text):
        assert ask(b, 'POST /admin/users', ALICE, {'user': 'carol', 'password': text}).status == 201

    def expire(user):
        return call(connect(b, user), 'ExpireDelegationToken', 2, Hmac=token['Hmac'], ExpiryTimePeriodMs=-1)

    with node(d, '--delegation-token-secret-key', 'hush-hush') as b:
        set_password(security.PASSWORD)
        idle = connect(b, 'carol')
        token = call(idle, 'CreateDelegationToken', 3)
        set_password('another')
        assert not is_closed(idle)

        assert ask(b, 'DELETE /admin/users/carol', ALICE).status == 200
        set_password(security.PASSWORD)
        assert is_closed(idle) and 'Invalid' in delegate(b.kafka, token)

        token = call(connect(b, 'carol'), 'CreateDelegationToken', 3)
        assert expire('bob')['ErrorCode'] == OWNER_MISMATCH and accepted(delegate(b.kafka, token))
        assert expire('alice')['ErrorCode'] == 0 and 'Invalid' in delegate(b.kafka, token)
