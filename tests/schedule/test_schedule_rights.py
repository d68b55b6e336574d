"""The ACLs of a target hold for its scheduling topics."""

import urllib.parse

import pytest

from lib import Daemon, options, scheduled, secured, security
from lib.messages import call
from lib.scheduled import AT_ONCE, HOUR_MS, Job, drained, now_ms, send, values
from lib.web import ask

TOPIC, TARGET = 'orders.scheduled', [('schedule.target', 'orders')]
DENIED = 29
ALICE, BOB = secured.basic('alice'), secured.basic('bob')
RIGHTS = [
    *('--sasl-users', 'alice:secret,bob:secret,carol:secret'),
    *('--super-users', 'User:alice', '--authorizer-class-name', security.AUTHORIZER),
]


@pytest.fixture
def b(d):
    with Daemon(d, *RIGHTS) as broker:
        yield broker


def write(c, value):
    return c.produce(TOPIC, scheduled.batch([Job(AT_ONCE, value)]))[0]


def reason(b, user, operation):
    question = {'principal': f'User:{user}', 'operation': operation, 'resource': 'topic', 'name': TOPIC}
    verdict = ask(b, f'GET /admin/acls/check?{urllib.parse.urlencode(question)}', ALICE)[1]
    assert not verdict['allowed']
    return verdict['reason']


def assert_locked_out(b, c):
    assert write(c, b'by bob') == DENIED and c.fetch(TOPIC, 0)[0] == DENIED
    assert c.produce(TOPIC, scheduled.batch([Job(AT_ONCE, None, b'k')]))[0] == DENIED
    for request, body in (
        (f'GET /admin/topics/{TOPIC}/schedule', None),
        (f'POST /admin/topics/{TOPIC}/schedule/cancel', {'offset': 0}),
        (f'GET /_topics/{TOPIC}/records', None),
        (f'DELETE /admin/topics/{TOPIC}', None),
    ):
        assert ask(b, request, BOB, body)[0] == 403, request
    assert 'target' in reason(b, 'bob', 'write')


@pytest.mark.parametrize('grant', ['star', 'prefix', 'none'])
def test_a_grant_that_misses_the_target_opens_no_scheduling_topic(d, grant):
    with Daemon(d, *RIGHTS, *(['--allow-everyone-if-no-acl-found=true'] if grant == 'none' else [])) as b:
        admin, c = secured.connect(b, 'alice'), secured.connect(b, 'bob')
        scheduled.create(admin)
        send(admin, Job(now_ms() + HOUR_MS, b'secret', b'k'))
        if grant == 'star':
            secured.change_acl(b, 'add', 'bob', 'all', '*')
            secured.change_acl(b, 'add', 'bob', 'all', 'orders', deny=True)
        elif grant == 'prefix':
            secured.change_acl(b, 'add', 'bob', 'all', 'orders.', prefixed=True)
        else:
            secured.change_acl(b, 'add', 'carol', 'all', 'orders')
        assert_locked_out(b, c)

        secured.change_acl(b, 'add', 'bob', 'write', TOPIC)
        if grant == 'star':  # a denial beats even the grant by name
            assert_locked_out(b, c)
            secured.change_acl(b, 'remove', 'bob', 'all', '*')
            secured.change_acl(b, 'remove', 'bob', 'all', 'orders', deny=True)
        assert write(c, b'named') == 0 and c.fetch(TOPIC, 0)[0] == DENIED
        drained(b, 1, headers=ALICE)
        assert values(admin) == [b'named']


@pytest.mark.parametrize('denied', ['orders', TOPIC])
def test_a_refusal_names_the_topic_that_lacks_the_right(b, denied):
    scheduled.create(secured.connect(b, 'alice'))
    secured.change_acl(b, 'add', 'bob', 'all', '*')
    for operation in 'read', 'write', 'delete':
        secured.change_acl(b, 'add', 'bob', operation, denied, deny=True)

    for right, request, body in (
        ('READ', f'GET /admin/topics/{TOPIC}/schedule', None),
        ('READ', f'GET /_topics/{TOPIC}/records', None),
        ('READ', f'POST /{TOPIC}/_search', {}),
        ('WRITE', f'POST /_topics/{TOPIC}/records?in=1h', {}),
        ('WRITE', f'POST /admin/topics/{TOPIC}/schedule/cancel', {'offset': 0}),
        ('DELETE', f'DELETE /admin/topics/{TOPIC}', None),
    ):
        status, answer = ask(b, request, BOB, body)
        assert status == 403 and f"{right} on the topic '{denied}'" in str(answer).replace('\\', ''), (request, answer)


def test_the_owners_departure_stops_no_writer_of_the_target(b):
    admin, c = secured.connect(b, 'alice'), secured.connect(b, 'carol')
    assert admin.create_topic('orders', 1, -1) == 0
    for user in 'bob', 'carol':
        secured.change_acl(b, 'add', user, 'all', 'orders', prefixed=True)
    assert ask(b, 'POST /_topics/orders/records?in=2s', BOB, {})[0] == 200

    secured.change_acl(b, 'remove', 'bob', 'all', 'orders', prefixed=True)
    assert write(c, b'by carol') == 0
    drained(b, headers=ALICE)
    assert sorted(values(admin)) == [b'by carol', b'{}']


def test_a_grant_by_name_lends_no_more_than_the_owner_has(b):
    admin, c = secured.connect(b, 'alice'), secured.connect(b, 'bob')
    assert admin.create_topic('orders', 1, -1) == 0
    for operation in 'create', 'write', 'alter_configs':
        secured.change_acl(b, 'add', 'bob', operation, TOPIC)

    for operation, topic in ('read', TOPIC), ('write', 'orders'):
        for target in 'orders', ' orders', '\0orders':
            assert c.create_topic(TOPIC, 1, -1, [('schedule.target', target)]) == DENIED
        secured.change_acl(b, 'add', 'bob', operation, topic)
    assert c.create_topic(TOPIC, 1, -1, TARGET) == 0 and write(c, b'allowed') == 0

    secured.change_acl(b, 'remove', 'bob', 'write', 'orders')
    for change in dict(TARGET), {'schedule.owner': None}:
        assert options.alter(c, options.TOPIC, TOPIC, change)[0] == 0
    call(c, 'AlterConfigs', 1, Resources=[{'ResourceType': options.TOPIC, 'ResourceName': TOPIC, 'Configs': []}])
    assert write(c, b'refused') == DENIED and 'nor the owner' in reason(b, 'bob', 'write')

    secured.change_acl(b, 'remove', 'bob', 'read', TOPIC)
    drained(b, headers=BOB)
    assert ask(b, f'GET /admin/topics/{TOPIC}/schedule', BOB)[0] == 403
    assert ask(b, f'POST /admin/topics/{TOPIC}/schedule/trim', BOB)[0] == 403

    assert options.alter(admin, options.TOPIC, TOPIC, dict(TARGET))[0] == 0
    assert write(c, b'lent') == 0
    drained(b, headers=ALICE)
    assert values(admin) == [b'allowed', b'lent']


def test_the_next_user_of_a_name_gets_no_waiting_records(b):
    admin, c = secured.connect(b, 'alice'), secured.connect(b, 'bob')
    scheduled.create(admin)
    send(admin, Job(now_ms() + HOUR_MS, b'secret'))
    assert ask(b, 'DELETE /admin/topics/orders?purge=true', ALICE)[0] == 200

    secured.change_acl(b, 'add', 'bob', 'all', 'orders')
    assert c.create_topic('orders', 1, -1) == DENIED
    assert c.metadata('orders') and ask(b, 'GET /admin/topics/orders', ALICE)[0] == 404

    assert ask(b, f'DELETE /admin/topics/{TOPIC}', ALICE)[0] == 200
    assert c.create_topic('orders', 1, -1) == 0
