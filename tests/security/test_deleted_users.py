"""Every credential that derives from a user ends with that user, and a later user of its name inherits none."""

import contextlib
import types

from lib import NODES, Daemon, raw
from lib.messages import call
from lib.properties import Configured
from lib.secured import USERS, ask, basic, connect, until
from lib.security import connect as connect_to
from lib.tokens import accepted, delegate, is_closed

ALICE, SECRET = basic('alice'), ('--delegation-token-secret-key', 'hush-hush')


def create_token(c, **fields):
    token = call(c, 'CreateDelegationToken', 3, **fields)
    assert token['ErrorCode'] == 0, token
    return token


def session(address, token):
    c = raw.Connection(address)
    assert accepted(delegate(c, token))
    return c


def owners(c):
    return sorted(t['PrincipalName'].decode() for t in call(c, 'DescribeDelegationToken', 3, Owners=None)['Tokens'])


def set_password(b, user, password='secret'):
    assert ask(b, 'POST /admin/users', ALICE, {'user': user, 'password': password}).status == 201


def delete_credential(c, user, mechanism):
    deletions = [{'Name': user.encode(), 'Mechanism': mechanism}]
    assert call(c, 'AlterUserScramCredentials', 0, Deletions=deletions, Upsertions=[])['Results'][0]['ErrorCode'] == 0


def test_tokens_go_with_the_last_credential(d):
    with Daemon(d, *USERS, *SECRET, '--super-users', 'User:carol') as b:
        set_password(b, 'carol')
        alice, carol = connect(b, 'alice'), connect(b, 'carol')
        ending = [
            create_token(carol),
            create_token(carol, OwnerPrincipalType=b'User', OwnerPrincipalName=b'dave'),
            create_token(alice, OwnerPrincipalType=b'User', OwnerPrincipalName=b'carol'),
        ]
        staying = create_token(alice, Renewers=[{'PrincipalType': b'User', 'PrincipalName': b'carol'}])
        sessions = [session(b.kafka, token) for token in ending]

        set_password(b, 'carol', 'another')
        delete_credential(alice, 'carol', 1)
        assert not any(map(is_closed, sessions))

        delete_credential(alice, 'carol', 2)
        set_password(b, 'carol')
        assert all(map(is_closed, sessions)) and owners(alice) == ['alice']

    with Daemon(d, *USERS, *SECRET) as b:
        assert all('Invalid' in delegate(b.kafka, token) for token in ending) and accepted(delegate(b.kafka, staying))


def test_tokens_go_with_a_name_in_the_option(d):
    with Daemon(d, *USERS, *SECRET) as b:
        token = create_token(connect(b, 'bob'))
        foreign = create_token(connect(b, 'alice'), OwnerPrincipalType=b'User', OwnerPrincipalName=b'jwt')

    with Daemon(d, '--sasl-users', 'alice:secret,bob:another', *SECRET) as b:
        assert accepted(delegate(b.kafka, token))

    with Daemon(d, '--sasl-users', 'alice:secret', *SECRET) as b:
        assert 'Invalid' in delegate(b.kafka, token)
        until(lambda: owners(connect(b, 'alice')) == ['jwt'])

    with Daemon(d, *USERS, *SECRET) as b:
        assert 'Invalid' in delegate(b.kafka, token) and accepted(delegate(b.kafka, foreign))


def test_tokens_end_on_every_node(d):
    def restart(n, users):
        cluster.kill(n)
        cluster.lines[n] = [f'sasl.users={users}']
        cluster.start_all()

    def as_alice(n):
        return connect_to(cluster.address_of(n), 'alice')

    with contextlib.closing(Configured(d, options=['--shards', '2', *SECRET])) as cluster:
        for n in NODES:
            cluster.lines[n] = ['sasl.users=alice:secret,bob:secret']
        cluster.start_all()
        first = types.SimpleNamespace(addresses={'http': cluster.at(1, 'http')})
        set_password(first, 'carol')
        carols, bobs = (create_token(connect_to(cluster.address_of(1), user)) for user in ('carol', 'bob'))

        sessions = [session(cluster.address_of(n), carols) for n in NODES for _ in range(2)]
        assert ask(first, 'DELETE /admin/users/carol', ALICE).status == 200
        set_password(first, 'carol')
        until(lambda: all(map(is_closed, sessions)), "a deleted user's token keeps a session")
        assert all('Invalid' in delegate(cluster.address_of(n), carols) for n in NODES)

        for n in 1, 2:
            restart(n, 'alice:secret')
        until(lambda: accepted(delegate(cluster.address_of(1), bobs)), 'the token ends while a node names its owner')
        last = session(cluster.address_of(1), bobs)

        restart(3, 'alice:secret')
        until(lambda: is_closed(last) and all(owners(as_alice(n)) == [] for n in NODES))
        cluster.look()
