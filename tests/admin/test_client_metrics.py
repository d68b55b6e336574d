"""Clients' metrics by hand: limits, restarts, three nodes, a collector that hangs; and the logger. tests/tools/test_tokens.py has real clients."""

import contextlib
import gzip
import socket
import struct

from lib import NODES, Cluster, Daemon, clean_env, raw
from lib.messages import call
from lib.secured import RIGHTS, ask, basic, connect, metric, until
from lib.tokens import LOGGER, SUBSCRIPTION, configure

POLICY_VIOLATION, INVALID_RECORD, THROTTLED, UNKNOWN_SUBSCRIPTION, TOO_LARGE = 44, 87, 89, 117, 118


def field(number, *parts):
    return bytes([number << 3 | 2]) + raw.uvarint(sum(map(len, parts))) + b''.join(parts)


def gauge(name, value, count=1, **labels):
    point = [
        b'\x21' + struct.pack('<d', value),
        *(field(7, field(1, k.encode()), field(2, field(1, v))) for k, v in labels.items()),
    ]
    return field(1, field(2, field(2, field(1, name), field(5, field(1, *point))) * count))


def subscribe(c):
    return call(c, 'GetTelemetrySubscriptions', 0)


def push(c, instance, data, **more):
    return call(
        c,
        'PushTelemetry',
        0,
        ClientInstanceId=instance['ClientInstanceId'],
        SubscriptionId=instance['SubscriptionId'],
        Metrics=data,
        **more,
    )['ErrorCode']


def is_listed(c):
    return {71, 72} <= {
        api['ApiKey']
        for api in call(c, 'ApiVersions', 3, ClientSoftwareName=b'hand', ClientSoftwareVersion=b'1.2')['ApiKeys']
    }


def test_the_last_push_is_shown(d):
    with Daemon(d, *RIGHTS, '--shards', '2') as b:
        alice, bob = connect(b, 'alice'), connect(b, 'bob')
        assert (
            not is_listed(bob)
            and configure(
                alice, SUBSCRIPTION, 's', metrics='a.', match=r'client_software_name=h.*,client_source_address=127\..*'
            )
            == 0
        )
        assert subscribe(alice)['RequestedMetrics'] == [] and (instance := subscribe(bob))['RequestedMetrics'] == [
            b'a.'
        ]
        b.kill()
        b.start()
        alice, bob = connect(b, 'alice'), connect(b, 'bob')
        assert (
            is_listed(alice) and is_listed(bob) and push(alice, instance, b'', Terminating=True) == 0
        )  # ends only her own instance
        data = gauge(b'a.x', 1.5, topic=b't"\xff', principal=b'User:alice') + gauge(b'a.y', float('nan'))
        assert (
            push(bob, instance, gzip.compress(data), CompressionType=1) == 0 and push(bob, instance, data) == THROTTLED
        )
        _, shown = ask(b, 'GET /admin/clients', basic('alice')).body['clients']
        assert (shown['principal'], shown['client_id'], shown['client_software_version']) == (
            'User:bob',
            'raw',
            '1.2',
        ), shown
        assert shown['metrics'] == [
            {'name': 'a.x', 'labels': {'topic': 't"?'}, 'value': 1.5},
            {'name': 'a.y', 'labels': {}, 'value': None},
        ], shown
        assert ask(b, 'GET /admin/clients', basic('bob')).status == 403
        assert (
            configure(alice, SUBSCRIPTION, 's', metrics=None, match=None) == 0
            and not is_listed(bob)
            and push(bob, instance, data) == UNKNOWN_SUBSCRIPTION
        )


def test_limits(d):
    with Daemon(d) as b:
        c = connect(b)
        assert [configure(c, SUBSCRIPTION, f's{n}', metrics='*') for n in range(101)] == [0] * 100 + [POLICY_VIOLATION]
        assert push(c, subscribe(c), gzip.compress(bytes(2**20 + 1)), CompressionType=1) == TOO_LARGE
        assert push(c, subscribe(c), field(1) * 100000) == TOO_LARGE  # with the labels of each resource
        assert (
            push(c, subscribe(c), gauge(b'x', 1)[:-1])
            == push(c, subscribe(c), field(1, field(2, b'\x10\x01')))
            == INVALID_RECORD
        )
        assert metric(b, 'chronik_client_pushes_total') == 0


def test_a_collector_that_hangs_holds_no_client_up(d):
    with (
        socket.create_server(('127.0.0.1', 0)) as deaf,
        Daemon(
            d,
            env=clean_env(
                no_proxy='127.0.0.1',
                OTEL_EXPORTER_OTLP_ENDPOINT=f'http://127.0.0.1:{deaf.getsockname()[1]}',
                OTEL_TRACES_EXPORTER='none',
            ),
        ) as b,
    ):
        c, data = connect(b), gauge(b'x' * 250, 1, 3600)
        assert configure(c, SUBSCRIPTION, 's', metrics='*') == 0 and all(
            push(c, subscribe(c), data) == 0 for _ in range(20)
        )
        assert metric(b, 'chronik_client_pushes_total') == 20 and metric(b, 'chronik_client_pushes_dropped_total') >= 4
        assert [len(i['metrics'] or ()) for i in ask(b, 'GET /admin/clients').body['clients']] == [3600] * 8 + [
            0
        ] * 12 and b.stop() == 0


def test_a_client_may_push_to_any_node(d):
    with contextlib.closing(Cluster(d, False)) as cluster:
        cluster.start_all()
        nodes = [raw.Connection(cluster.address_of(n)) for n in NODES]
        for n, c in enumerate(nodes):
            until(lambda n=n, c=c: configure(c, SUBSCRIPTION, f's{n}', metrics=f'm{n}') == 0)
        until(lambda: all(len(subscribe(c)['RequestedMetrics']) == 3 for c in nodes))
        instance = subscribe(nodes[0])
        assert [push(c, instance, gauge(b'm0', 1)) for c in nodes] == [0, 0, 0]


def test_the_logger_keeps_its_level_until_the_restart(d):
    with Daemon(d, '--log-level', 'error') as b:
        c = connect(b)
        assert configure(c, LOGGER, '1', root='DEBUG') == 0
        c.send(999, 0, b'')
        assert b.says('API 999') and b.stop() == 0
        b.start()
        answer = call(connect(b), 'DescribeConfigs', 4, Resources=[{'ResourceType': LOGGER, 'ResourceName': b'1'}])
        assert [(row['Name'], row['Value']) for row in answer['Results'][0]['Configs']] == [(b'root', b'ERROR')]
