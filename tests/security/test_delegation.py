#!/usr/bin/env python3
"""Delegation tokens on one node and on three. tests/diff/Tokens.java compares the answers with Kafka's.

`test_delegation.py --make DIR` makes the directory that tests/unit/dump_directory has written as delegation-directory.txt."""

import base64
import concurrent.futures
import contextlib
import hmac
import os
import pathlib
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(f'{HERE}/..')
import functools
import operator

from lib import NODES, OPTIONS, Cluster, Daemon, main, raw, security
from lib.messages import call
from lib.secured import RIGHTS, USERS, connect, metric, until
from lib.tokens import SUBSCRIPTION, accepted, configure, delegate, is_closed
from lib.unpacked import SMALL, unpack

SECRET = ['--delegation-token-secret-key', 'hush-hush', '--metrics-open']
UNSUPPORTED_VERSION, INVALID_REQUEST, POLICY_VIOLATION, DISABLED, OWNER_MISMATCH, NOT_ALLOWED = 35, 42, 44, 61, 63, 64
APIS = [verb + 'DelegationToken' for verb in ('Create', 'Renew', 'Expire', 'Describe')]


def create(c, **request):
    return call(c, 'CreateDelegationToken', 3, **request)


def expire(c, token, ms=-1):
    return call(c, 'ExpireDelegationToken', 2, Hmac=token['Hmac'], ExpiryTimePeriodMs=ms)['ErrorCode']


def described(c):
    return call(c, 'DescribeDelegationToken', 3, Owners=None)['Tokens']


def test_a_token_logs_in_as_its_owner_until_it_ends(d):
    with Daemon(f'{d}/data', *RIGHTS, *SECRET, '--shards', '3', '--audit-log', f'{d}/audit') as b:
        alice = connect(b, 'alice')
        assert alice.create_topic('t') == alice.create_topic('u') == 0
        security.allow(alice, 'bob', 'WRITE', 'topic', 't')
        token, other = create(alice, OwnerPrincipalType=b'User', OwnerPrincipalName=b'bob'), create(alice)
        assert token['Hmac'] == hmac.digest(b'hush-hush', token['TokenId'], 'sha512')
        for end in b.kill, b.stop:
            end()
            b.start()
            sessions = [raw.Connection(b.kafka) for _ in range(3)]
            assert all(86000000 < delegate(c, token, bits) <= 86400000 for c, bits in zip(sessions, (256, 512, 256)))
        assert [sessions[0].produce(topic, raw.batch([b'x']))[0] for topic in 'tu'] == [0, 29]
        assert 'Invalid' in delegate(b.kafka, {**token, 'Hmac': other['Hmac']})
        assert expire(connect(b, 'bob'), token) == 0 and all(map(is_closed, sessions))
        assert 'Invalid' in delegate(b.kafka, token) and accepted(delegate(b.kafka, other)) and b.stop() == 0
        files = b''.join(p.read_bytes()[: 1 << 20] for p in pathlib.Path(d).rglob('*') if p.is_file())
        assert b'with the token ' + token['TokenId'] in files
        assert not any(secret in files for secret in (other['Hmac'], base64.b64encode(other['Hmac']), b'hush-hush'))


def test_only_a_real_login_gets_tokens(d):
    with Daemon(d, *USERS, *SECRET) as b:
        c = raw.Connection(b.kafka)
        assert accepted(delegate(c, create(connect(b, 'bob'))))
        assert [call(c, api, 0)['ErrorCode'] for api in APIS] == [NOT_ALLOWED] * 4, 'a token gets another token'
    with Daemon(d, *SECRET) as b:
        assert [call(connect(b), api, 0)['ErrorCode'] for api in APIS] == [NOT_ALLOWED] * 4


def test_another_secret_or_none(d):
    with Daemon(d, *USERS, *SECRET) as b:
        token = create(connect(b, 'bob'))
    for secret, why in ('other', 'made with another'), ('', 'has no'):
        with Daemon(d, *USERS, SECRET[0], secret) as b:
            assert 'Invalid' in delegate(b.kafka, token) and b.says(f'{why} delegation.token.secret.key')
            assert 'Invalid' in delegate(
                b.kafka, {**token, 'Hmac': hmac.digest(secret.encode(), token['TokenId'], 'sha512')}
            )
            c = connect(b, 'bob')
            assert secret or [call(c, api, 1)['ErrorCode'] for api in APIS] == [DISABLED] * 4
    with Daemon(d, *USERS, SECRET[0], 'other') as b:
        (shown,) = described(connect(b, 'bob'))
        assert (
            'Invalid' in delegate(b.kafka, shown)
            and expire(connect(b, 'alice'), shown) != 0
            and expire(connect(b, 'bob'), shown) == 0
        )
    with Daemon(d, *USERS, *SECRET) as b:
        assert 'Invalid' in delegate(b.kafka, token), 'the token is back with its secret'


def test_limits_and_the_sweep(d):
    with (
        Daemon(d, *USERS, *SECRET, '--delegation-token-expiry-check-interval-ms', '100') as b,
        concurrent.futures.ThreadPoolExecutor(8) as pool,
    ):
        made = functools.reduce(
            operator.iadd,
            pool.map(lambda c: [create(c) for _ in range(126)], [connect(b, 'bob') for _ in range(8)]),
            [],
        )
        assert sorted(t['ErrorCode'] for t in made) == [0] * 1000 + [POLICY_VIOLATION] * 8
        alice, bob = connect(b, 'alice'), connect(b, 'bob')
        assert len(described(bob)) == 1000 and create(alice, MaxLifetimeMs=1)['ErrorCode'] == 0
        for names, code in (
            ([b'x' * 256], INVALID_REQUEST),
            ([b'a\0'], INVALID_REQUEST),
            ([b'x' * 255] * 4, POLICY_VIOLATION),
        ):
            assert (
                create(alice, Renewers=[{'PrincipalType': b'User', 'PrincipalName': name} for name in names])[
                    'ErrorCode'
                ]
                == code
            )
        assert expire(bob, made[0], 0) == 0 and 'Invalid' in delegate(b.kafka, made[0])
        until(lambda: metric(b, 'chronik_delegation_tokens') == 999)
        assert create(bob)['ErrorCode'] == 0


def at(cluster, node, user='alice'):
    return security.connect(cluster.address_of(node), user)


def created(cluster, node):
    return until(lambda: (token := create(at(cluster, node)))['ErrorCode'] == 0 and token)


def test_a_node_that_lags_refuses_no_new_token(d):
    with contextlib.closing(Cluster(d, True, [*OPTIONS, *USERS, *SECRET])) as cluster:
        cluster.start_all()
        cluster.relay.set([(1, 3), (2, 3), (3, 1), (3, 2)], shut=True)
        until(lambda: call(at(cluster, 1), 'Metadata', 1)['ControllerId'] in (1, 2))
        token = created(cluster, 1)
        assert delegate(cluster.address_of(3), token) == 'closed', 'old metadata refuses a new token'
        cluster.relay.heal()
        assert accepted(until(lambda: (result := delegate(cluster.address_of(3), token)) != 'closed' and result))


def test_any_node_serves_after_the_upgrade(d):
    unpack('directory-16.txt', d)
    with contextlib.closing(Cluster(d, False, [*SMALL, *USERS, *SECRET, '--debug-lossy-disk'])) as cluster:
        cluster.start_all()
        tokens = {n: created(cluster, n) for n in NODES}
        cluster.kill(*NODES)
        cluster.start_all()
        for n, token in tokens.items():
            sessions = [raw.Connection(cluster.address_of(m)) for m in NODES]
            assert all(accepted(delegate(c, token)) for c in sessions)
            until(
                lambda n=n, token=token: (
                    expire(at(cluster, n, 'bob'), token) == OWNER_MISMATCH and expire(at(cluster, n), token) == 0
                )
            )
            until(lambda sessions=sessions: all(map(is_closed, sessions)))


def make(d):
    """One token is in a checkpoint, and one in the log."""
    with Daemon(
        d,
        *SMALL,
        *USERS,
        *SECRET,
        '--delegation-token-expiry-time-ms',
        '36500d',
        '--delegation-token-max-lifetime-ms',
        '36500d',
    ) as b:
        create(connect(b, 'alice'), Renewers=[{'PrincipalType': b'User', 'PrincipalName': b'bob'}])
        configure(connect(b, 'alice'), SUBSCRIPTION, 's', metrics='a.', match='client_id=raw')
        b.stop()
        b.start()
        create(connect(b, 'bob'))
        b.kill()


def test_the_stored_format(d):
    unpack('delegation-directory.txt', d)
    with Daemon(d, *SMALL, *USERS, *SECRET) as b:
        c = connect(b, 'bob')
        assert sorted(
            (t['PrincipalName'], len(t['Renewers']), accepted(delegate(b.kafka, t))) for t in described(c)
        ) == [(b'alice', 1, True), (b'bob', 0, True)]
        assert call(c, 'GetTelemetrySubscriptions', 0)['RequestedMetrics'] == [b'a.']


if __name__ == '__main__':
    sys.exit(make(sys.argv[2]) if '--make' in sys.argv else main(globals()))
