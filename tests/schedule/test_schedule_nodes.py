"""Lookups, cancels and due times on several nodes: beside the last release, with ACLs, and with wrong clocks."""

import contextlib

from lib import NODES, Cluster, Daemon, leaders, members, raw, scheduled, secured, until
from lib.clock import Clock
from lib.messages import call
from lib.mixed import Mixed
from lib.scheduled import AT_ONCE, HOUR_MS, Job, drained, now_ms, send, status, values
from lib.web import ask

TOPIC, ROUTE, ADMIN = 'orders.scheduled', '/admin/topics/orders.scheduled/schedule', {'X-API-Key': members.KEY[1]}
DAY_MS = 24 * HOUR_MS


def http(cluster, node):
    return f'127.0.0.1:{members.http_port(cluster, node)}'


def create_at(cluster, node):
    """Both topics have their only replica on this node."""
    c = raw.Connection(cluster.address_of(node))
    for name, options in ('orders', []), (TOPIC, [{'Name': 'schedule.target', 'Value': 'orders'}]):
        places = [{'PartitionIndex': 0, 'BrokerIds': [node]}]
        topic = {'Name': name, 'NumPartitions': -1, 'ReplicationFactor': -1, 'Assignments': places, 'Configs': options}
        until(
            lambda topic=topic: (
                call(c, 'CreateTopics', 4, Topics=[topic], timeoutMs=10000)['Topics'][0]['ErrorCode']
                in (0, leaders.TOPIC_EXISTS)
            )
        )

    for other in NODES:
        until(lambda other=other: status(http(cluster, other), headers=ADMIN))
    return c


def test_any_node_asks_the_leader_and_the_last_release_refuses_clearly(d):
    def at(node, query):
        return ask(http(cluster, node), f'GET {ROUTE}?{query}', ADMIN)

    def cancel(node, **body):
        return ask(http(cluster, node), f'POST {ROUTE}/cancel', ADMIN, body)

    with contextlib.closing(Mixed(d)) as cluster:
        cluster.earlier.remove(1)
        cluster.start_all()
        send(create_at(cluster, 2), *(Job(now_ms() + HOUR_MS + n, b'v%d' % n, b'k%d' % n) for n in range(6)))

        first = at(1, 'limit=2&values=true')[1]
        assert [r['value'] for r in first['records']] == ['v0', 'v1'] and cancel(1, offset=5) == (200, {})
        for code, answer in at(1, 'key=k0'), at(1, f'after={first["next"]}'), cancel(1, key='k0'):
            assert code == 501 and '0.1.6' in answer['error']
        assert at(1, 'limit=0')[1]['waiting'] == 5

        cluster.upgrade(2)
        assert until(lambda: at(1, 'key=k3')[1].get('records'))[0]['value'] == 'v3'
        assert [r['key'] for r in at(1, f'after={first["next"]}')[1]['records']] == ['k2', 'k3', 'k4']
        assert [cancel(1, key='k3')[1], cancel(1, key='k3')[1]] == [{'cancelled': True}, {'cancelled': False}]
        assert cancel(3, offset=4) == (200, {}) and [r['key'] for r in at(3, '')[1]['records']] == ['k0', 'k1', 'k2']


def test_a_lookup_needs_read_and_a_cancel_needs_write(d):
    def outcomes():
        bob = secured.basic('bob')
        return ask(b, f'GET {ROUTE}?key=k', bob)[0], ask(b, f'POST {ROUTE}/cancel', bob, {'key': 'other'})[0]

    with Daemon(d, *secured.RIGHTS) as b:
        admin = secured.connect(b, 'alice')
        scheduled.create(admin)
        send(admin, Job(now_ms() + HOUR_MS, b'secret', b'k'))
        assert outcomes() == (403, 403)

        for operation, expected in ('write', (403, 200)), ('read', (200, 403)):
            secured.change_acl(b, 'add', 'bob', operation, TOPIC)
            assert outcomes() == expected
            secured.change_acl(b, 'remove', 'bob', operation, TOPIC)


def test_the_majoritys_time_counts_in_both_directions(d):
    clock = Clock(d)
    clock.set(hours=-1)

    with contextlib.closing(Cluster(d, False, members.KEY)) as cluster:
        for node in NODES:
            cluster.env = clock.env if node == 3 else None
            cluster.start(node)
        cluster.start_all()
        c, wrong = create_at(cluster, 3), http(cluster, 3)

        for hours in -1, 2:
            clock.set(hours=hours)
            began = now_ms()
            due_ms = ask(wrong, f'POST /_topics/{TOPIC}/records?in=30m', ADMIN, b'later')[1]['due_ms']
            assert abs(due_ms - began - HOUR_MS // 2) < 60_000

            send(c, Job(now_ms(), b'now'))
            drained(wrong, 1 if hours < 0 else 2, headers=ADMIN)
        assert values(c) == [b'now', b'now']


def test_a_jump_of_many_days_sends_nothing_early_until_a_restart(d):
    def only_a_due_record_comes(value):
        send(c, Job(AT_ONCE, value))
        until(lambda: values(c)[-1:] == [value])
        drained(b, 2)
        return status(b)['blocked']

    clock = Clock(d)
    with Daemon(f'{d}/data', *members.KEY, env=clock.env) as b:
        c = raw.Connection(b.kafka)
        scheduled.create(c)
        send(c, Job(now_ms() + 30 * DAY_MS, b'in a month'), Job(now_ms() + 300 * DAY_MS, b'in ten months'))

        clock.set(days=400)
        assert 'the clock has jumped' in only_a_due_record_comes(b'ahead')
        clock.set(days=-400)
        assert only_a_due_record_comes(b'behind') is None
        clock.set()
        assert only_a_due_record_comes(b'right') is None
        clock.set(days=40)
        assert 'the clock has jumped' in only_a_due_record_comes(b'ahead again')

        b.kill()
        b.start()
        drained(b, 1)
        assert values(raw.Connection(b.kafka))[-1] == b'in a month'
