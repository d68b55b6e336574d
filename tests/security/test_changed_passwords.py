"""The last change of a password holds everywhere, or it fails and names sasl.users. sql/test_port_access.py has the PostgreSQL port."""

import contextlib
import subprocess
import types

from lib import NODES, Daemon, clean_env, raw, releases, security
from lib.ctl import CTL, ctl
from lib.messages import call
from lib.properties import Configured
from lib.secured import USERS, ask, basic, connect, until
from lib.security import set_password
from lib.tokens import accepted, delegate

AS_ALICE = '-Xsasl.username=alice', '-Xsasl.password=secret'
ALL = {'PLAIN', 'HTTP', 256, 512}


def last_release(d, *options):
    command = [releases.built(releases.LAST), 'start', '--data-dir', d, '--bind', '127.0.0.1', '--http-port', '0']
    return Daemon(d, *options, command=command)


def admits(b, user, password):
    """Returns the ways in which the password logs in."""

    def plain():
        with contextlib.closing(raw.Connection(b.kafka)) as c:
            return all(c.request(*request)[:2] == b'\0\0' for request in security.login_requests(user, password))

    def scram(bits):
        login = f'-Xsasl.mechanism=SCRAM-SHA-{bits}', f'-Xsasl.username={user}', f'-Xsasl.password={password}'
        argv = [CTL, 'topic', 'list', '-b', b.kafka, *login]
        r = subprocess.run(argv, capture_output=True, text=True, env=clean_env(), check=False)
        assert r.returncode == 0 or 'password' in r.stderr, r.stderr
        return r.returncode == 0

    http = ask(b, 'GET /admin/topics', basic(user, password)).status == 200
    return {way for way, opens in {'PLAIN': plain(), 'HTTP': http, 256: scram(256), 512: scram(512)}.items() if opens}


def test_the_newer_mechanism_counts(d):
    with Daemon(d, *USERS) as b:
        c = connect(b, 'alice')
        ctl(b.kafka, 'user', 'add', 'carol', *AS_ALICE, given=b'first\n')
        assert admits(b, 'carol', 'first') == ALL

        assert set_password(c, 'carol', 'second', 512) == 0
        assert (admits(b, 'carol', 'first'), admits(b, 'carol', 'second')) == ({256}, ALL - {256})

        for _ in range(2):  # the second time, the same salt gives the very key that was superseded
            assert set_password(c, 'carol', 'second', 512) == 0 and set_password(c, 'carol', 'third', 256) == 0
            assert (admits(b, 'carol', 'second'), admits(b, 'carol', 'third')) == ({512}, ALL - {512})


def test_the_order_survives_restarts_and_a_rollback(d):
    def newest(b):
        return {
            user: [p for p in ('old', 'new', 'newer') if ask(b, 'GET /admin/topics', basic(user, p)).status == 200]
            for user in ('carol', 'dave')
        }

    with Daemon(d, *USERS) as b:
        c = connect(b, 'alice')
        for user in 'carol', 'dave':
            assert set_password(c, user, 'old', 256) == 0 and set_password(c, user, 'new', 512) == 0
        b.kill()
        b.start()
        assert newest(b) == {'carol': ['new'], 'dave': ['new']} and b.stop() == 0

    with last_release(d, *USERS) as b:
        assert set_password(connect(b, 'alice'), 'dave', 'newer', 256) == 0
        assert admits(b, 'carol', 'new') == {512} and b.stop() == 0

    with Daemon(d, *USERS) as b:
        assert newest(b) == {'carol': ['new'], 'dave': ['newer']}


def test_every_node_follows_the_change(d):
    def works(password):
        return [ask(node, 'GET /admin/topics', basic('carol', password)).status == 200 for node in nodes]

    with contextlib.closing(Configured(d, options=['--shards', '2', *USERS])) as cluster:
        cluster.start_all()
        nodes = [types.SimpleNamespace(addresses={'http': cluster.at(n, 'http')}) for n in NODES]
        for n in NODES:
            c = security.connect(cluster.address_of(n), 'alice')
            assert set_password(c, 'carol', 'old', 256) == 0
            until(lambda: all(works('old')))

            assert set_password(c, 'carol', f'new{n}', 512) == 0
            until(lambda: all(works(f'new{n}')) and not any(works('old')))
        cluster.look()


def test_a_password_of_the_option_changes_only_there(d):
    with Daemon(d, *USERS) as b:
        ctl(b.kafka, 'user', 'add', 'bob', *AS_ALICE, given=b'new\n', code=1, words=['sasl.users'])
        assert (admits(b, 'bob', 'secret'), admits(b, 'bob', 'new')) == (ALL, set())
        ctl(b.kafka, 'user', 'add', 'bob', *AS_ALICE, given=b'secret\n')

    with Daemon(d, '--sasl-users', 'alice:secret,bob:new') as b:
        assert (admits(b, 'bob', 'secret'), admits(b, 'bob', 'new')) == (set(), ALL)


def test_a_password_that_the_last_release_stored_over_the_option(d):
    options = *USERS, '--delegation-token-secret-key', 'hush-hush'
    with last_release(d, *options) as b:
        assert set_password(connect(b, 'alice'), 'bob', 'new', 512) == 0
        token = call(connect(b, 'bob'), 'CreateDelegationToken', 3)
        assert b.stop() == 0

    with Daemon(d, *options) as b:
        assert (admits(b, 'bob', 'secret'), admits(b, 'bob', 'new')) == ({256}, ALL - {256})

        assert set_password(connect(b, 'alice'), 'bob', 'secret', 256) == 0
        assert (admits(b, 'bob', 'secret'), admits(b, 'bob', 'new')) == (ALL, set())
        assert accepted(delegate(b.kafka, token))
