"""Credentials that an option only hides, and options that guard but differ between nodes or between starts."""

import contextlib
import pathlib
import types

from lib import NODES, Daemon, raw, security
from lib.messages import call
from lib.properties import Configured
from lib.registry import Registry, record
from lib.routing import Routed
from lib.secured import RIGHTS, USERS, ask, basic, change_acl, connect, metric, until

ALICE, BOB = basic('alice'), basic('bob')
TOPIC_AUTHORIZATION_FAILED, CLUSTER_AUTHORIZATION_FAILED, UNACCEPTABLE_CREDENTIAL = 29, 31, 93
GUARDS = {
    'sasl.users': 'alice:secret,bob:secret',
    'super.users': 'User:alice',
    'authorizer.class.name': security.AUTHORIZER,
}


def warnings(node):
    return ' '.join(ask(node, 'GET /admin/status', ALICE).body['security_warnings'])


def set_password(node, who, user, password='secret'):
    return ask(node, 'POST /admin/users', who, {'user': user, 'password': password})


def delete_by_kafka(node, asker, user):
    return call(
        connect(node, asker),
        'AlterUserScramCredentials',
        0,
        Deletions=[{'Name': user.encode(), 'Mechanism': 2}],
        Upsertions=[],
    )['Results'][0]


@contextlib.contextmanager
def three(d):
    """Gives the nodes, and a function that restarts the third with other options."""
    with contextlib.closing(Configured(d, options=['--shards', '2', '--metrics-open'])) as cluster:

        def restart(changes):
            cluster.kill(3)
            cluster.lines[3] = [f'{name}={value}' for name, value in {**GUARDS, **changes}.items()]
            cluster.start_all()
            until(lambda: [n['up'] for n in ask(nodes[2], 'GET /admin/status', ALICE).body['nodes']] == [True] * 3)

        for n in NODES:
            cluster.lines[n] = [f'{name}={value}' for name, value in GUARDS.items()]
        cluster.start_all()
        nodes = [
            types.SimpleNamespace(
                kafka=cluster.address_of(n), addresses={'http': cluster.at(n, 'http')}, log=lambda n=n: cluster.log(n)
            )
            for n in NODES
        ]
        yield nodes, restart
        cluster.look()


def test_a_hidden_password_is_told_and_deleted(d):
    with Daemon(d, *USERS) as b:
        assert [set_password(b, ALICE, user, 'leaked').status for user in ('carol', 'dave', 'bob')] == [201, 201, 409]
    with Daemon(d, '--sasl-users', 'alice:secret,carol:secret,dave:secret') as b:
        until(lambda: b.says("hides a stored password of the user 'carol'"))
        assert "'dave'" in warnings(b) and metric(b, 'chronik_passwords_hidden', ALICE) == 2
        by_kafka, by_http = delete_by_kafka(b, 'alice', 'carol'), ask(b, 'DELETE /admin/users/dave', ALICE)
        assert by_kafka['ErrorCode'] == UNACCEPTABLE_CREDENTIAL and b'is deleted' in by_kafka['ErrorMessage'], by_kafka
        assert by_http.status == 409 and 'is deleted' in by_http.body['error'], by_http
        assert b'deleted' not in delete_by_kafka(b, 'alice', 'carol')['ErrorMessage'] and warnings(b) == ''
    with Daemon(d, *USERS) as b:
        assert [ask(b, 'GET /admin/topics', basic(user, 'leaked')).status for user in ('carol', 'dave')] == [401, 401]


def test_a_replaced_admin_key_stays_invalid(d):
    with Daemon(d, *USERS):
        old = pathlib.Path(d, 'admin.key').read_text().strip()
    for option, status in (old, 200), ('', 200), ('k' * 32, 401), ('', 401):
        with Daemon(d, *USERS, '--admin-api-key', option) as b:
            assert ask(b, 'GET /admin/topics', {'X-API-Key': old}).status == status, option


def test_a_dropped_authorizer_is_told(d):
    with Daemon(d, *RIGHTS) as b:
        security.allow(connect(b, 'alice'), 'bob', 'READ', 'topic', 't')
        assert warnings(b) == ''
    with Daemon(d, *USERS) as b:
        until(lambda: b.says('there are ACLs, but this node does not check them'))
        assert b'there are ACLs' in ask(b, 'GET /admin/status', {**ALICE, 'Accept': 'text/plain'}).body
        assert metric(b, 'chronik_acls_ignored', ALICE) == 1 and set_password(b, BOB, 'carol').status == 201


def test_a_tenant_who_sees_all_names_is_told(d):
    with Daemon(d, *RIGHTS, '--multi-tenant', 'true') as b:
        alice = connect(b, 'alice')
        assert alice.create_topic('hers') == 0
        security.allow(alice, 'bob', 'DESCRIBE', 'cluster', 'kafka-cluster')

        for who in ALICE, BOB, BOB:
            assert 'hers' in [p['topic'] for p in ask(b, 'GET /admin/status', who).body['partitions']]
        assert b.stop() == 0
        assert b.logged().count('has shown') == b.logged().count("has shown User:bob the names of other users'") == 1


def test_passwords_that_only_http_accepts_are_told(d):
    for option, status in (
        ('--listener.name.sasl_plaintext.sasl.enabled.mechanisms', 200),
        ('--sasl-enabled-mechanisms', 401),
    ):
        with Daemon(f'{d}/{status}', *USERS, f'{option}=SCRAM-SHA-512') as b:
            assert ask(b, 'GET /admin/topics', ALICE).status == status
            assert status == 401 or b.says('the HTTP port still accepts passwords')


def test_a_weaker_node_changes_nothing_for_the_cluster(d):
    with three(d) as ((first, _, weak), restart):
        security.allow(connect(first, 'alice'), 'bob', 'CREATE', 'topic', 'own0', 'own1', 'own2')
        assert ask(first, 'POST /admin/topics', ALICE, {'topic': 't'}).status == 201 and warnings(first) == ''
        for i, (option, value) in enumerate(
            (
                ('authorizer.class.name', ''),
                ('super.users', 'User:bob; User:alice'),
                ('allow.everyone.if.no.acl.found', 'true'),
            )
        ):
            restart({option: value})
            until(lambda: f'node 3 differs from this node in {option}' in warnings(first))
            assert (
                f'node 3 differs from this node in {option}' in first.log()
                and f'node 1 differs from this node in {option}' in weak.log()
            )
            assert metric(weak, 'chronik_nodes_guarded_differently') == 2
            assert set_password(weak, BOB, 'ops').status == ask(weak, 'DELETE /admin/topics/t', BOB).status == 403
            for _ in range(4):  # so that each shard gets a connection
                assert delete_by_kafka(weak, 'bob', 'ops')['ErrorCode'] == CLUSTER_AUTHORIZATION_FAILED
                deleted = call(connect(weak, 'bob'), 'DeleteTopics', 1, TopicNames=[b't'], TimeoutMs=30000)
                assert deleted['Responses'][0]['ErrorCode'] == TOPIC_AUTHORIZATION_FAILED
            until(lambda: set_password(weak, ALICE, 'ops').status == 201)
            until(lambda: ask(weak, 'POST /admin/topics', BOB, {'topic': f'own{i}'}).status in (201, 409))
        restart({'super.users': ' User:alice;'})
        until(lambda: warnings(first) == warnings(weak) == '')


def refusals(address):
    """Returns the error codes of bob's requests to this node."""
    c = security.connect(address, 'bob')
    codes = {'fetch': c.fetch('t', 0)[0], 'produce': c.produce('t', raw.batch([b'x']))[0]}
    codes['create'] = call(c, 'Metadata', 4, Topics=[{'Name': b'new'}], AllowAutoTopicCreation=True)['Topics'][0][
        'ErrorCode'
    ]
    codes['group'] = call(c, 'Heartbeat', 0, GroupId=b'g', GenerationId=1, MemberId=b'm')['ErrorCode']
    codes['transaction'] = call(c, 'InitProducerId', 0, TransactionalId=b'x', TransactionTimeoutMs=1000)['ErrorCode']
    return codes


REFUSED = {'fetch': 29, 'produce': 29, 'create': 29, 'group': 30, 'transaction': 53}


def test_a_node_without_the_authorizer_enforces_the_acls(d):
    """First there is no ACL, so only the other members' options refuse bob."""
    with three(d) as ((first, _, weak), restart):
        assert ask(first, 'POST /admin/topics', ALICE, {'topic': 't'}).status == 201
        restart({'authorizer.class.name': '', 'super.users': ''})
        for _ in range(4):  # so that each shard gets a connection
            assert refusals(weak.kafka) == REFUSED
        assert connect(weak, 'alice').fetch('t', 0)[0] != TOPIC_AUTHORIZATION_FAILED
        assert ask(weak, 'GET /t/_search', BOB).status == 403

        bob = connect(weak, 'bob')
        change_acl(first, 'add', 'bob', 'READ', 't')
        until(lambda: bob.fetch('t', 0)[0] != TOPIC_AUTHORIZATION_FAILED)
        assert bob.produce('t', raw.batch([b'x']))[0] == TOPIC_AUTHORIZATION_FAILED
        assert metric(weak, 'chronik_acls_ignored') == 0


def test_a_member_that_is_down_or_unheard_keeps_the_acls_in_force(d):
    weak = [f'sasl.users={GUARDS["sasl.users"]}']
    with contextlib.closing(Configured(d, options=['--shards', '2'])) as cluster:
        cluster.lines.update({1: [f'{name}={value}' for name, value in GUARDS.items()], 2: weak, 3: weak})
        cluster.start_all()
        alice = security.connect(cluster.address_of(1), 'alice')
        assert alice.create_topic('t', replication=-1) == 0
        security.allow(alice, 'carol', 'READ', 'topic', 't')
        bob = security.connect(cluster.address_of(2), 'bob')

        cluster.kill(1)
        cluster.kill(3)
        cluster.start(3)
        assert until(lambda: refusals(cluster.address_of(3)), transient=(OSError, EOFError)) == REFUSED
        assert refusals(cluster.address_of(2)) == REFUSED and bob.fetch('t', 0)[0] == TOPIC_AUTHORIZATION_FAILED

        cluster.lines[1] = weak
        cluster.start_all()
        until(lambda: bob.fetch('t', 0)[0] != TOPIC_AUTHORIZATION_FAILED, 'the ACLs outlast the last authorizer')
        cluster.look()


def test_a_user_of_one_node_is_not_changed_through_another(d):
    with three(d) as ((first, _, third), restart):
        assert set_password(first, ALICE, 'svc', 'leaked').status == 201
        restart({'sasl.users': GUARDS['sasl.users'] + ',svc:secret', 'delegation.token.secret.key': 'hush'})
        until(lambda: 'the names in sasl.users, delegation.token.secret.key' in warnings(first))
        assert "hides a stored password of the user 'svc'" in third.log()
        until(
            lambda: (
                'is deleted' in ask(first, 'DELETE /admin/users/svc', ALICE).body['error']
                or ask(first, 'GET /admin/users', ALICE).body == {'users': []}
            )
        )
        for answer in set_password(first, ALICE, 'svc'), ask(first, 'DELETE /admin/users/svc', ALICE):
            assert answer.status == 409 and 'sasl.users of node 3' in answer.body['error'], answer
        assert delete_by_kafka(first, 'alice', 'svc')['ErrorCode'] == UNACCEPTABLE_CREDENTIAL
        assert ask(first, 'GET /admin/topics', basic('svc', 'leaked')).status == 401


def test_one_node_with_multi_tenant_makes_all_strict(d):
    """The topic has one replica, so two nodes ask the third to search it."""

    def gets_schema(node):
        hits = ask(node, 'GET /t/_search', BOB).body['hits']['hits']
        return len(hits), 'salary' in str(hits), ask(node, 'GET /registry/schemas/ids/1', BOB).status

    with three(d) as (nodes, restart):
        registry = Registry(nodes[0].addresses['http'], headers=ALICE)
        assert until(lambda: registry.add('secret', record(('salary', 'int')))) == 1
        c = security.connect(Routed(nodes[0].kafka), 'alice')
        assert c.create_topic('t', replication=1) == 0 and c.produce('t', raw.batch([b'\0\0\0\0\1\x0e']))[0] == 0
        change_acl(nodes[0], 'add', 'bob', 'READ', 't')
        assert [gets_schema(node) for node in nodes] == [(1, True, 200)] * 3

        restart({'multi.tenant': 'true'})
        until(lambda: all('multi.tenant' in warnings(node) for node in nodes))
        until(lambda: all(gets_schema(node)[0] for node in nodes))
        assert [gets_schema(node) for node in nodes] == [(1, False, 403)] * 3
