"""Without an authorizer, a user who is added at run time may do what applications need, and administers nothing.

alice is in sasl.users, and carol and dave are added. http/test_added_user.py tries every route, and tools/ci_streams and
tools/ci_connect run as such a user."""

import contextlib
import functools
import json
import pathlib
import signal
import subprocess
import types

import pytest

from lib import CHRONIKD, NODES, PATIENCE_S, Cluster, Daemon, clean_env, options, raw, security, until
from lib.consumer_groups import ask as ask_coordinator
from lib.ctl import ctl
from lib.embedded import Embedded
from lib.members import http_port
from lib.messages import call
from lib.properties import Configured
from lib.routing import GROUP, Routed
from lib.secured import USERS, ask, basic
from lib.tokens import accepted, delegate

ALICE, CAROL = basic('alice'), basic('carol')
OPTIONS = *USERS, '--delegation-token-secret-key', 'hush-hush', '--offsets-topic-num-partitions', '3'
OPTIONS += '--group-initial-rebalance-delay-ms', '0', '--shards', '2'
UNKNOWN_TOPIC, TOPIC_DENIED, GROUP_DENIED, CLUSTER_DENIED, TOKEN_DENIED = 3, 29, 30, 31, 65
REMEDY = 'super.users'


def add(b, *users):
    for user in users:
        assert ask(b, 'POST /admin/users', ALICE, {'user': user, 'password': 'secret'}).status == 201


def administers(b, user):
    status = ask(b, 'PATCH /admin/quotas', basic(user), {'user': 'x', 'producer_byte_rate': 10**6}).status
    code, _ = options.alter(security.connect(b.kafka, user), options.BROKER, '', {'log.retention.ms': '-1'})
    assert (status, code) in ((200, 0), (403, CLUSTER_DENIED))
    return code == 0


def errors(answer, field='ErrorCode'):
    """The values of a field at all levels of a response, unless they are 0 or null."""
    if isinstance(answer, list):
        return set().union(*(errors(item, field) for item in answer))
    if isinstance(answer, dict):
        return {answer.get(field)} - {0, None} | errors(list(answer.values()), field)
    return set()


def names_remedy(answer):
    messages = errors(answer, 'ErrorMessage')
    return bool(messages) and all(REMEDY.encode() in message for message in messages)


class User:
    """It sends each request to the node that serves it, and the others to `node`."""

    def __init__(self, node, name):
        self.address, self.name = node.kafka, name
        self.c = until(lambda: security.connect(Routed(node.kafka), name), transient=AssertionError)
        self.call = functools.partial(call, self.c.aside(node.kafka))

    def create(self, topic):
        assert (
            self.c.create_topic(topic, replication=-1) == 0 and self.c.produce(topic, raw.batch([b'1', b'2']))[0] == 0
        )

    def changes_of_topic(self, topic):
        """The responses to an alteration, a trim, more partitions, and the deletion."""
        leader = self.c.aside(Routed(self.address).leader(self.c, topic, 0))
        resource = {'ResourceType': options.TOPIC, 'ResourceName': topic, 'Configs': []}
        return [
            self.call('AlterConfigs', 2, Resources=[resource]),
            call(leader, 'DeleteRecords', 2, Topics=[{'Name': topic, 'Partitions': [{'Offset': 1}]}], TimeoutMs=30000),
            self.call(
                'CreatePartitions', 3, Topics=[{'Name': topic, 'Count': 2, 'Assignments': None}], TimeoutMs=30000
            ),
            self.call('DeleteTopics', 5, TopicNames=[topic], TimeoutMs=30000),
        ]

    def at_group(self, group, api, version, **request):
        return ask_coordinator(self.address, group, api, version, self.name, GroupId=group, **request)

    def commit(self, group, offset, **member):
        topics = [{'Name': 'orders', 'Partitions': [{'CommittedOffset': offset}]}]
        return errors(self.at_group(group, 'OffsetCommit', 5, Topics=topics, **member))

    def consume(self, group, offset):
        """Joins the group, commits and leaves."""
        protocols = [{'Name': 'range', 'Metadata': b''}]
        joined = self.at_group(
            group, 'JoinGroup', 0, SessionTimeoutMs=30000, ProtocolType='consumer', Protocols=protocols
        )
        member, generation = joined['MemberId'], joined['GenerationId']
        assert not errors(self.at_group(group, 'SyncGroup', 0, MemberId=member, GenerationId=generation))
        assert not self.commit(group, offset, MemberId=member, GenerationIdOrMemberEpoch=generation)
        assert not errors(self.at_group(group, 'LeaveGroup', 0, MemberId=member))

    def visit_queue(self, group):
        for epoch in 0, -1:
            member = {'MemberId': 'm', 'MemberEpoch': epoch, 'SubscribedTopicNames': ['orders']}
            assert not errors(self.at_group(group, 'ShareGroupHeartbeat', 1, **member))

    def configure(self, group, timeout_ms=50000):
        configs = [{'Name': 'consumer.session.timeout.ms', 'Value': str(timeout_ms)}]
        resource = {'ResourceType': options.GROUP, 'ResourceName': group, 'Configs': configs}
        return self.call('IncrementalAlterConfigs', 1, Resources=[resource])

    def changes_of_group(self, group):
        """The responses to an alteration, a reset, and the deletions of an offset and of the group."""
        offset = {'Name': 'orders', 'Partitions': [{'CommittedOffset': 0}]}
        return [
            self.configure(group),
            self.at_group(group, 'OffsetCommit', 5, Topics=[offset]),
            self.at_group(group, 'OffsetDelete', 0, Topics=[offset]),
            self.at_group(group, 'DeleteGroups', 3, GroupsNames=[group]),
        ]

    def changes_of_queue(self, group):
        offset = {'TopicName': 'orders', 'Partitions': [{'StartOffset': 1}]}
        return [
            self.configure(group),
            self.at_group(group, 'AlterShareGroupOffsets', 0, Topics=[offset]),
            self.at_group(group, 'DeleteShareGroupOffsets', 0, Topics=[offset]),
            self.at_group(group, 'DeleteGroups', 3, GroupsNames=[group]),
        ]


def fill(node):
    """Each user gets a topic, a group and a queue."""
    add(node, 'carol', 'dave')
    User(node, 'alice').create('orders')
    for name in 'alice', 'carol', 'dave':
        user = User(node, name)
        user.create(name)
        assert not user.commit(f'{name}.group', 1)
        user.visit_queue(f'{name}.queue')


def check_others_are_safe(node):
    carol = User(node, 'carol')
    for other in 'alice', 'dave':
        of_topic = carol.changes_of_topic(other)
        of_groups = carol.changes_of_group(f'{other}.group') + carol.changes_of_queue(f'{other}.queue')
        assert [errors(a) for a in of_topic] == [{TOPIC_DENIED}] * 4 and names_remedy(of_topic)
        assert [errors(a) for a in of_groups] == [{GROUP_DENIED}] * 8 and names_remedy(of_groups)
        assert carol.c.read_all(other) == [b'1', b'2'] and carol.c.committed(f'{other}.group', 'orders') == 1

        reset = {'offsets': [{'topic': 'orders', 'partition': 0, 'offset': 0}]}
        for request, body in (
            (f'POST /admin/groups/{other}.group/offsets', reset),
            (f'POST /admin/groups/{other}.queue/offsets', reset),
            (f'DELETE /admin/groups/{other}.group', None),
            (f'DELETE /admin/topics/{other}', None),
        ):
            refused = ask(node, request, CAROL, body)
            assert refused.status == 403 and REMEDY in refused.body['error'], request
    assert not administers(node, 'carol')


def check_own_may_change(node, name):
    user = User(node, name)
    changes = user.changes_of_group(f'{name}.group') + user.changes_of_queue(f'{name}.queue')
    assert not errors(changes + user.changes_of_topic(name))


def test_one_node(d):
    with Daemon(d, *OPTIONS) as b:
        fill(b)
        check_others_are_safe(b)
        check_own_may_change(b, 'carol')
        assert errors(User(b, 'carol').call('DeleteTopics', 5, TopicNames=['none'], TimeoutMs=30000)) == {UNKNOWN_TOPIC}

        for _ in 'from a checkpoint', 'again':
            assert b.stop() == 0
            b.start()
        check_others_are_safe(b)
        check_own_may_change(b, 'dave')


def test_three_nodes(d):
    def node(n):
        return types.SimpleNamespace(
            kafka=cluster.address_of(n), addresses={'http': f'127.0.0.1:{http_port(cluster, n)}'}
        )

    with contextlib.closing(Cluster(d, relayed=False, options=list(OPTIONS))) as cluster:
        cluster.start_all()
        fill(node(1))
        for n in NODES:
            until(lambda n=n: 'dave' in User(node(n), 'alice').c.aside(node(n).kafka).metadata('dave', create=False)[1])
            check_others_are_safe(node(n))

        # A node stops while it asks for a group's owner.
        coordinator = Routed(node(1).kafka).coordinator(User(node(1), 'carol').c, GROUP, 'alice.group')
        paused, asked, _ = sorted(NODES, key=lambda n: cluster.address_of(n) != coordinator)
        c = security.connect(node(asked).kafka, 'carol')
        cluster.pause(paused)
        c.socket.settimeout(0.2)
        with contextlib.suppress(TimeoutError):
            assert options.alter(c, options.GROUP, 'alice.group', {'consumer.session.timeout.ms': '50000'})[0] != 0
        cluster.end(asked, signal.SIGTERM)

        cluster.kill(*cluster.processes)
        cluster.start_all()
        check_others_are_safe(node(3))
        check_own_may_change(node(2), 'carol')
        check_own_may_change(node(3), 'dave')


def test_requests_to_the_cluster_are_refused(d):
    quota = {'Entity': [{'EntityType': 'user', 'EntityName': 'carol'}], 'Ops': [{'Key': 'producer_byte_rate'}]}
    requests = {
        'AlterUserScramCredentials': (0, {'Deletions': [{'Name': 'dave', 'Mechanism': 1}]}),
        'AlterClientQuotas': (1, {'Entries': [quota]}),
        'CreateAcls': (3, {'Creations': [{}]}),
        'DeleteAcls': (3, {'Filters': [{}]}),
        'ElectLeaders': (2, {'TopicPartitions': [{'Topic': 't', 'Partitions': [0]}]}),
        'AlterPartitionReassignments': (1, {'Topics': [{'Name': 't', 'Partitions': [{}]}]}),
        'UpdateFeatures': (2, {}),
        'UnregisterBroker': (0, {}),
        'AddRaftVoter': (0, {}),
        'RemoveRaftVoter': (0, {}),
    }
    with Daemon(d, *OPTIONS) as b:
        add(b, 'carol', 'dave')
        carol = User(b, 'carol')
        carol.create('t')

        answers = [carol.call(api, version, **request) for api, (version, request) in requests.items()]
        for kind, name in (4, ''), (4, '1'), (8, '1'), (16, 'metrics'):  # brokers, a logger, a subscription
            resource = {'ResourceType': kind, 'ResourceName': name, 'Configs': []}
            answers.append(carol.call('IncrementalAlterConfigs', 1, Resources=[resource]))
        for answer in answers:
            assert errors(answer) == {CLUSTER_DENIED} and names_remedy(answer), answer

        markers = [{'Topics': [{'Name': 't', 'PartitionIndexes': [0]}]}]
        assert errors(carol.call('WriteTxnMarkers', 1, Markers=markers)) == {CLUSTER_DENIED}
        assert 'log.retention.ms' in options.values(carol.c, options.BROKER, '1')


def test_the_brokers_own_topics_and_groups(d):
    with Daemon(d, *OPTIONS) as b:
        add(b, 'carol')
        carol = User(b, 'carol')
        for topic in '__consumer_offsets', '__transaction_state', '_schemas':
            assert carol.c.create_topic(topic) == TOPIC_DENIED

        assert ask(b, 'POST /registry/subjects/t-value/versions', CAROL, {'schema': '"int"'}).status == 200
        assert carol.c.produce('_schemas', raw.batch([b'x'], key=b'k'))[0] == TOPIC_DENIED
        assert ask(b, 'DELETE /admin/topics/_schemas', CAROL).status == 403
        assert errors(carol.configure('__deleted_queue.t')) == {GROUP_DENIED}

        # Creating the topic of a subject must not give away the subject.
        carol.create('t')
        assert ask(b, 'DELETE /registry/subjects/t-value', CAROL).status == 403


def test_a_group_follows_its_consumers(d):
    with Daemon(d, *OPTIONS, '--admin-api-key', 'k') as b:
        add(b, 'carol')
        alice, carol = User(b, 'alice'), User(b, 'carol')
        alice.create('orders')
        assert not errors([carol.configure('unused'), carol.configure('unused', 55000)])

        alice.consume('moved', 1)
        assert carol.commit('moved', 0) == {GROUP_DENIED}
        carol.consume('moved', 2)
        assert not alice.commit('moved', 0)
        assert not errors(carol.changes_of_group('moved'))

        seed = {'create': True, 'offsets': [{'topic': 'orders', 'partition': 0, 'offset': 1}]}
        assert ask(b, 'POST /admin/groups/seeded/offsets', {'X-API-Key': 'k'}, seed).status == 200
        assert errors(carol.at_group('seeded', 'DeleteGroups', 3, GroupsNames=['seeded'])) == {GROUP_DENIED}
        assert not carol.commit('seeded', 2) and not errors(carol.changes_of_group('seeded'))


def test_a_deleted_topic_keeps_its_owner(d):
    with Daemon(d, *OPTIONS) as b:
        add(b, 'carol')
        for user in 'alice', 'carol':
            User(b, user).create(user)
            assert ask(b, f'DELETE /admin/topics/{user}', basic(user)).status == 200

        User(b, 'carol').create('alice')
        for request in 'DELETE /admin/deleted-topics/alice', 'POST /admin/deleted-topics/alice/restore':
            refused = ask(b, request, CAROL, {'replace': True} if 'restore' in request else None)
            assert refused.status == 403 and REMEDY in refused.body['error']

        assert ask(b, 'POST /admin/deleted-topics/carol/restore', CAROL, {}).status == 200
        assert ask(b, 'DELETE /admin/topics/carol', CAROL).status == 200
        assert ask(b, 'DELETE /admin/deleted-topics/carol', CAROL).status == 200


def test_a_topic_belongs_to_the_user_who_has_asked_for_it(d):
    with Daemon(d, *OPTIONS) as b:
        add(b, 'carol')
        User(b, 'carol').c.metadata('automatic')
        for request, body in (
            ('POST /admin/topics', {'topic': 'admin'}),
            ('POST /_topics/gateway/records', {'n': 1}),
            ('PUT /index', {}),
            ('POST /_bulk', '{"index":{"_index":"bulk"}}\n{"n":1}\n'),
            ('POST /_topics/admin/records?in=1h', {'n': 1}),
            ('POST /_topics/gateway/records?in=1h', {'n': 1}),
            ('POST /_queues/q/take?topic=gateway&dead.letters=dlq.q&wait=20s', None),
        ):
            assert ask(b, request, CAROL, body).status in (200, 201), request

        for topic in 'automatic', 'gateway', 'gateway.scheduled', 'bulk':
            assert ask(b, f'DELETE /admin/topics/{topic}', CAROL).status == 403, topic
        for topic in 'admin.scheduled', 'admin', 'index', 'dlq.q':
            assert ask(b, f'DELETE /admin/topics/{topic}', CAROL).status == 200, topic


def test_views(d):
    def sql(user, query):
        return ask(b, 'POST /_sql', user, {'query': query})

    changes = (
        'CREATE OR REPLACE MATERIALIZED VIEW {} AS SELECT _offset AS n FROM t WHERE _offset > 0',
        'ALTER MATERIALIZED VIEW {} PAUSE',
        'ALTER MATERIALIZED VIEW {} OWNER TO CURRENT_USER',
        'DROP MATERIALIZED VIEW {}',
    )
    with Daemon(d, *OPTIONS) as b:
        add(b, 'carol')
        User(b, 'alice').create('t')
        for user, view in (ALICE, 'theirs'), (CAROL, 'hers'):
            assert sql(user, f'CREATE MATERIALIZED VIEW {view} AS SELECT _offset AS n FROM t').status == 200

        for query in 'ALTER MATERIALIZED VIEW hers OWNER TO alice', *(change.format('theirs') for change in changes):
            refused = sql(CAROL, query)
            assert refused.status == 403 and REMEDY in str(refused.body), query
        assert [sql(CAROL, change.format('hers')).status for change in changes] == [200] * 4


def test_a_worker_joins_the_queue_of_another_user(d):
    take = 'POST /_queues/q/take?topic=orders&limit=1&wait=20s&dead.letters='
    with Daemon(d, *OPTIONS) as b:
        add(b, 'carol')
        User(b, 'alice').create('orders')
        assert ask(b, take + 'dlq.q', ALICE).body['jobs']

        (job,) = ask(b, take + 'dlq.q', CAROL).body['jobs']
        assert ask(b, 'POST /_queues/q/ack', CAROL, json.dumps([job['receipt']])).status == 200
        refused = ask(b, take + 'dlq.other', CAROL)
        assert refused.status == 403 and REMEDY in refused.body['error']


def test_delegation_tokens(d):
    def session(token):
        c = raw.Connection(b.kafka)
        assert accepted(delegate(c, token))
        return c

    def create(user, **owner):
        return User(b, user).call('CreateDelegationToken', 3, **owner)

    with Daemon(d, *OPTIONS) as b:
        add(b, 'carol')
        tokens = (
            create('alice'),
            create('carol'),
            create('alice', OwnerPrincipalName='carol', OwnerPrincipalType='User'),
        )
        assert [security.set_password(session(token), 'eve', 'x') for token in tokens] == [0, *[CLUSTER_DENIED] * 2]

        for owner in 'alice', 'unknown':
            assert create('carol', OwnerPrincipalName=owner, OwnerPrincipalType='User')['ErrorCode'] == TOKEN_DENIED
        shown = User(b, 'carol').call('DescribeDelegationToken', 3, Owners=None)['Tokens']
        assert [token['PrincipalName'] for token in shown] == [b'carol'] * 2


def test_only_an_option_promotes(d):
    with Daemon(d, *OPTIONS) as b:
        add(b, 'carol', 'dave', 'erin')
        alice = security.connect(b.kafka, 'alice')
        add(b, 'carol')
        assert not errors(call(alice, 'AlterUserScramCredentials', 0, Deletions=[{'Name': 'carol', 'Mechanism': 1}]))
        assert security.set_password(alice, 'carol', 'secret', 512) == 0
        assert ask(b, 'DELETE /admin/users/dave', ALICE).status == 200
        add(b, 'dave')
        assert [administers(b, user) for user in ('alice', 'bob', 'carol', 'dave')] == [True, True, False, False]
        assert 'old-administrator' not in str(ask(b, 'GET /admin/check', ALICE).body)

        login = '-X', 'sasl.mechanism=PLAIN', '-X', 'sasl.username=carol', '-X', 'sasl.password=secret'
        ctl(b.kafka, *login, 'user', 'add', 'eve', given=b'x\n', code=1, words=[REMEDY])

    with Daemon(d, '--sasl-users', 'alice:secret,dave:secret', '--super-users', 'User:carol') as b:
        assert [administers(b, user) for user in ('carol', 'dave', 'erin')] == [True, True, False]
        assert ask(b, 'POST /admin/rebalance', CAROL).status == 403

    open_acls = '--authorizer-class-name', security.AUTHORIZER, '--allow-everyone-if-no-acl-found', 'true'
    with Daemon(d, *USERS, *open_acls) as b:
        assert administers(b, 'erin')


def test_kafkas_file_keeps_kafkas_rule(d):
    with contextlib.closing(Configured(d, founders=(1,), options=USERS)) as node:
        node.listen(1, APPS='SASL_PLAINTEXT')
        node.start_all()
        b = types.SimpleNamespace(kafka=node.at(1, 'APPS'), addresses={'http': node.at(1, 'http')})
        add(b, 'carol')
        assert administers(b, 'carol')


@pytest.mark.parametrize(
    ('variables', 'is_kafkas'),
    [({'KAFKA_LISTENERS': 'SASL_PLAINTEXT://127.0.0.1:0'}, True), ({'KAFKA_NUM_PARTITIONS': '2'}, False)],
)
def test_kafkas_variables_keep_kafkas_rule(d, variables, is_kafkas):
    with Daemon(d, *USERS, env=clean_env(CHRONIK_KAFKA_ENVIRONMENT='true', **variables)) as b:
        add(b, 'carol')
        assert administers(b, 'carol') == is_kafkas


def test_a_super_user_without_its_type_stops_the_start(d):
    path = pathlib.Path(d, 'chronik.toml')
    path.write_text('"super.users" = "carol"')
    start = [CHRONIKD, 'start', '--config', path, '--data-dir', f'{d}/data', '--kafka-port', '0', '--http-port', '0']
    result = subprocess.run(start, env=clean_env(), capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert result.returncode != 0 and 'write User:carol' in result.stderr


def test_a_host_program_that_asks_for_a_user(d):
    b = Embedded(d, *USERS)
    try:
        add(b, 'carol')
        assert administers(b, 'alice') and not administers(b, 'carol')

        # A request that is under way while its user is deleted has such a principal too.
        assert ask(b, 'DELETE /admin/users/carol', ALICE).status == 200
        assert ask(b, 'POST /admin/users', CAROL, {'user': 'carol', 'password': 'x'}).status == 403
    finally:
        b.stop()
