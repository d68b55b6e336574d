#!/usr/bin/env python3
"""The PostgreSQL port has the users, the key, the tokens, the TLS, the rights and the quotas of /_sql, on any node."""

import contextlib
import os
import re
import shutil
import struct
import subprocess
import sys
import time
import types

import pytest

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), '..'))
from port import PORT, Session, dial, fill_shop, message, refusal

from lib import NODES, Cluster, Daemon, main, raw, security, until
from lib.asking import batch, fill, need_sql, sql
from lib.ctl import ctl
from lib.messages import call
from lib.secured import RIGHTS, USERS, basic, connect
from lib.security import allow, certificate
from lib.tokens import Provider, configure

KEY = 'the-key-of-this-node-is-long'
SCRAM, PASSWORD = [10], [3]
ELSEWHERE = '192.0.2.1'  # only in a network namespace of the test's own


def set_password(c, user, password, bits=256):
    assert security.set_password(c, user, password, bits) == 0


def who(s):
    return s.asked, s.rows('SELECT current_user')[0][0]


def test_logins(d):
    with Daemon(f'{d}/data', *PORT, *USERS, '--admin-api-key', KEY) as b:
        set_password(connect(b, 'alice'), 'wide', 'secret', 512)
        assert who(Session(b, 'bob')) == (SCRAM, 'bob') and who(Session(b, 'key', KEY)) == (PASSWORD, 'key')
        assert who(Session(b, 'wide', options='-c login=password')) == (PASSWORD, 'wide')
        reasons = [
            refusal(b, user, password)[1].replace(user, '', 1)
            for user, password in (('bob', 'wrong'), ('nobody', 'secret'), ('wide', 'secret'))
        ]
        assert len(set(reasons)) == 1, reasons
        for user, password in (
            ('bob', 'wrong'),
            ('bob', KEY),
            ('bob', ''),
            ('nobody', 'secret'),
            ('bob:secret', ''),
            ('key', KEY + 'x'),
            ('key', f'x\r\nX-API-Key: {KEY}'),
        ):
            assert refusal(b, user, password, options='-c login=password')[0] in ('28P01', '28000'), (user, password)
        with dial(b.addresses['sql']) as s:
            s.sendall(message('', struct.pack('>i', 3 << 16) + b'user\0bob\0\0') + message('Q', b'SELECT 1\0'))
            assert b'08P01' in s.makefile('rb').read()
    for mechanisms, asked in ('PLAIN', PASSWORD), ('SCRAM-SHA-256', SCRAM):
        with Daemon(f'{d}/{mechanisms}', *PORT, *USERS, '--sasl-enabled-mechanisms', mechanisms) as b:
            assert Session(b, 'bob').asked == asked
            assert asked == PASSWORD or 'PLAIN' in refusal(b, 'bob', options='-c login=password')[1]


def test_an_added_user_only_reads(d):
    with Daemon(d, *PORT, *USERS) as b:
        c = connect(b, 'alice')
        set_password(c, 'carol', 'secret')
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch([b'{"n":1}']))[0] == 0
        carol = Session(b, 'carol')
        assert carol.ask('DROP TABLE t').error and len(carol.rows('SELECT n FROM t')) == 1


def test_only_the_newest_password_counts(d):
    with Daemon(d, *PORT, *USERS) as b:
        c = connect(b, 'alice')
        set_password(c, 'carol', 'old')
        before = Session(b, 'carol', 'old')

        set_password(c, 'carol', 'new', 512)
        assert before.ask('SELECT 1').error[0] == '28000'
        assert 'user add' in refusal(b, 'carol', 'old')[1]
        assert refusal(b, 'carol', 'old', options='-c login=password')[0] == '28P01'
        assert who(Session(b, 'carol', 'new', options='-c login=password')) == (PASSWORD, 'carol')

        login = '-Xsasl.username=alice', '-Xsasl.password=secret'
        ctl(b.kafka, 'user', 'add', 'carol', *login, given=b'third\n')
        last = Session(b, 'carol', 'third')
        assert who(last) == (SCRAM, 'carol')

        ctl(b.kafka, 'user', 'delete', 'carol', '-y', *login)
        ctl(b.kafka, 'user', 'add', 'carol', *login, given=b'third\n')
        assert last.ask('SELECT 1').error[0] == '28000'


def test_a_session_ends_with_its_login(d):
    def ends(s):
        until(lambda: s.ask('SELECT 1').error == ('28000', 'the login of this session no longer holds. Connect again'))
        assert s.file.read() == b''

    with Daemon(f'{d}/open', *PORT) as b:
        stranger, c = Session(b), raw.Connection(b.kafka)
        assert not stranger.asked and stranger.rows('SELECT 1')
        set_password(c, 'carol', 'secret')
        ends(stranger)
    with Daemon(f'{d}/data', *PORT, *USERS) as b:
        c = connect(b, 'alice')
        set_password(c, 'carol', 'secret')
        with open(f'{d}/data/admin.key') as f:
            key = f.read().strip()
        by_scram, by_password, by_key = (
            Session(b, 'carol'),
            Session(b, 'carol', options='-c login=password'),
            Session(b, 'key', key),
        )
        assert by_scram.rows('SELECT 1') == by_password.rows('SELECT 1') == by_key.rows('SELECT 1')
        set_password(c, 'carol', 'another')
        with open(f'{d}/data/admin.key', 'w') as f:
            f.write(KEY)
        for s in by_scram, by_password, by_key:
            ends(s)
        assert Session(b, 'key', KEY).rows('SELECT 1')
    with (
        Provider(d) as provider,
        Daemon(f'{d}/tokens', *PORT, *provider.options, '--sasl-oauthbearer-clock-skew-seconds', '0') as b,
    ):
        assert who(Session(b, 'token', provider.token('dave'))) == (PASSWORD, 'dave')
        assert (
            'expired' in refusal(b, 'token', provider.token(seconds=-100))[1]
            and refusal(b, 'token', provider.token(key='two'))[0] == '28P01'
        )
        ends(Session(b, 'token', provider.token(seconds=4)))


def test_rights_and_quotas(d):
    with Daemon(f'{d}/data', *PORT, *RIGHTS, '--admin-api-key', KEY) as b:
        c, bob = connect(b, 'alice'), Session(b, 'bob')
        fill_shop(c)
        fill(c, 'hidden', [{'secret': 1}])
        fill(c, 'listed', [{'secret': 1}], **{'sql.columns': 'secret bigint'})
        allow(c, 'bob', 'READ', 'topic', 'page-views')
        allow(c, 'bob', 'DESCRIBE', 'topic', 'listed')
        assert [bob.ask(f'SELECT * FROM {topic}').error[0] for topic in ('listed', 'hidden')] == ['42501', '42P01']
        for names in (
            'relname FROM pg_class',
            'tablename FROM pg_tables',
            'table_name FROM information_schema.tables',
            'DISTINCT table_name FROM information_schema.columns',
        ):
            assert bob.rows(f'SELECT {names} ORDER BY 1') == [('listed',), ('page-views',)]
        secrets = "SELECT count(*), to_regclass('hidden') IS NULL FROM pg_attribute WHERE attname = 'secret'"
        assert bob.rows(secrets) == [('0', 't')] and Session(b, 'alice').rows(secrets) == Session(b, 'key', KEY).rows(
            secrets
        ) == [('2', 'f')]
        allow(c, 'bob', 'READ', 'topic', 'listed')
        assert bob.rows('SELECT secret FROM listed') == [('1',)]
        call(
            c,
            'AlterClientQuotas',
            0,
            Entries=[
                {
                    'Entity': [{'EntityType': 'user', 'EntityName': 'bob'}],
                    'Ops': [{'Key': 'consumer_byte_rate', 'Value': 10}],
                }
            ],
        )
        slowed = bob.ask('SET statement_timeout = 2000; SELECT pad FROM "page-views"')
        assert slowed.error[0] == '57014' and len(slowed.rows) < 1500
        assert (
            bob.ask('SET statement_timeout = 100; SELECT 1').error[0] == '57014'
            and sql(b, 'SELECT 1', basic('bob')).status == 429
        )


def test_tls(d):
    options, tls = certificate(d)
    with Daemon(f'{d}/data', *PORT, *USERS, *options) as b:
        fill_shop(connect(b, 'alice', tls))
        s = Session(b, 'bob', tls=tls)
        assert len(s.rows('SELECT * FROM "page-views" a, orders b')) == 9000
        with dial(b.addresses['sql']) as early:  # what comes before the handshake must not count as encrypted
            early.sendall(
                message('', struct.pack('>i', 80877103)) + message('', struct.pack('>i', 3 << 16) + b'user\0bob\0\0')
            )
            assert early.makefile('rb').read() == b'S'
        with dial(b.addresses['sql']) as shaking:
            shaking.sendall(message('', struct.pack('>i', 80877103)))
            assert shaking.recv(1) == b'S' and b.stop() == 0 and s.read().error[0] == '57P01'


def from_another_address(d):
    options, tls = certificate(d)
    with Daemon(f'{d}/secure', *PORT, *USERS, *options, '--admin-api-key', KEY) as b:
        assert (
            'needs TLS' in refusal(b, 'bob', source=ELSEWHERE)[1]
            and 'needs TLS' in refusal(b, 'key', KEY, source=ELSEWHERE)[1]
        )
        assert (
            Session(b, 'bob', tls=tls, source=ELSEWHERE).asked == SCRAM
            and Session(b, 'key', KEY, tls, ELSEWHERE).asked == PASSWORD
        )
    with Daemon(f'{d}/users', *PORT, *USERS, '--admin-api-key', KEY) as b:
        assert (
            Session(b, 'bob', source=ELSEWHERE, options='-c login=password').asked == SCRAM
            and refusal(b, 'key', KEY, source=ELSEWHERE)[0] == '28P01'
        )
    with Daemon(f'{d}/plain', *PORT) as b:
        assert 'http.open' in refusal(b, source=ELSEWHERE)[1]
    with Daemon(f'{d}/plain', *PORT, '--http-open') as b:
        assert Session(b, source=ELSEWHERE).rows('SELECT 1')


def test_other_machines(d):
    """In a network namespace, whose loopback device has a second address."""
    inside = ['unshare', '-n', 'sh', '-c', f'ip link set lo up && ip address add {ELSEWHERE} dev lo && exec "$@"', '-']
    if (
        not shutil.which('unshare')
        or subprocess.run([*inside, 'openssl', 'version'], capture_output=True, check=False).returncode
    ):
        pytest.skip('a network namespace is not allowed, or ip or openssl is missing')
    assert subprocess.run([*inside, sys.executable, __file__, '--inside', d], check=False).returncode == 0


def test_any_node_of_three(d):
    with contextlib.closing(Cluster(d, relayed=False, options=[*PORT, *RIGHTS, '--shards', '2'])) as cluster:
        cluster.start_all()
        nodes = {}
        for n in NODES:
            with open(cluster.path(n, 'ready')) as f:
                addresses = dict(re.findall(r'(\w+)=(\S+)', f.read()))
            nodes[n] = types.SimpleNamespace(addresses=addresses, kafka=addresses['kafka'])
        c = {n: connect(nodes[n], 'alice') for n in NODES}
        until(lambda: len(c[1].metadata()[0]) == 3)
        assert c[1].create_topic('t', 3, 1) == c[1].create_topic('hidden', 1, 1) == 0
        for p in range(3):
            records = batch(
                [(None, {'n': 500 * p + n, 'pad': 'x' * 200}, int(time.time() * 1000)) for n in range(500)], packed=True
            )
            until(lambda: c[c[1].metadata('t')[1]['t'][p][0]].produce('t', records, p)[0] == 0)
        set_password(c[2], 'carol', 'secret')
        allow(c[2], 'carol', 'READ', 'topic', 't')
        assert configure(c[3], 2, 't', sql_columns='n numeric, pad text') == 0
        oids = set()
        for node in nodes.values():
            until(lambda: Session(node, 'alice').ask('SELECT n FROM t LIMIT 1').types == ['numeric'])
            s = Session(node, 'carol')
            assert [int(row[4]) for row in s.rows('SELECT * FROM t')] == list(range(1500))
            oids.update(s.rows('SELECT oid, relname FROM pg_class'))
        assert [name for _, name in oids] == ['t']
        assert c[1].create_topic('spread', 3, 1) == 0
        asked = c[1].metadata('hidden')[1]['hidden'][0][0]
        s = Session(nodes[asked], 'alice')
        until(lambda: s.rows("SELECT 1 FROM pg_class WHERE relname = 'spread'"))
        cluster.kill(asked % 3 + 1)
        for columns in (
            "information_schema.columns WHERE table_name = 'hidden'",
            "pg_class c JOIN pg_attribute ON attrelid = c.oid WHERE relname LIKE 'h%'",
        ):
            until(lambda: s.ask(f'SELECT count(*) FROM {columns}').rows == [('5',)])  # It reads no other topic.
        assert 'spread' in s.ask('SELECT count(*) FROM pg_attribute').error[1]


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()


if __name__ == '__main__':
    sys.exit(from_another_address(sys.argv[2]) if '--inside' in sys.argv else main(globals()))
