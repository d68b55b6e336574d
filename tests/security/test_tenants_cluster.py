"""The limit on a user's partitions and the quota on changing them hold for a cluster as a whole, whichever node is asked."""

import contextlib
import itertools
import struct
import types

from lib import NODES, OPTIONS, Cluster, raw
from lib.messages import call
from lib.queues import OPTIONS as QUEUE_OPTIONS
from lib.queues import REJECT, Member
from lib.secured import USERS, connect, until

POLICY_VIOLATION, EXISTS = 44, 36


def test_limits(d):
    def at(node, user):
        return connect(types.SimpleNamespace(kafka=f'127.0.0.1:{cluster.ports[node][0]}'), user)

    def create(node, user, topic, partitions):
        """(the time to wait, the error), once the cluster has a leader."""

        def tried():
            a = at(node, user).request(raw.CREATE_TOPICS, 4, raw.create_topic_body(topic, partitions))
            told = struct.unpack_from('>i', a)[0], struct.unpack_from('>h', a, 10 + len(topic))[0]
            return told[1] in (0, EXISTS, POLICY_VIOLATION) and told

        return until(tried)

    with contextlib.closing(Cluster(d, False, [*OPTIONS, *USERS, '--max-partitions-per-principal', '6'])) as cluster:
        cluster.start_all()
        assert all(create(n, 'bob', f'b{n}', 2)[1] != POLICY_VIOLATION for n in NODES)
        assert all(create(n, 'bob', 'more', 1)[1] == POLICY_VIOLATION for n in NODES)
        quota = (
            struct.pack('>ii', 1, 1)
            + raw.string('user')
            + raw.string('alice')
            + struct.pack('>i', 1)
            + raw.string('controller_mutation_rate')
        )
        until(lambda: at(1, 'alice').request(49, 0, quota + struct.pack('>db', 0.001, 0) + b'\0')[8:10] == b'\0\0')
        names = (f'a{i}' for i in itertools.count())
        for n in NODES:
            while (told := create(n, 'alice', next(names), 1))[1] == EXISTS:
                pass  # a try that has failed has made it, and was charged
            assert told[0] > 500000


def test_automatic_dead_letter_topics_count(d):
    """Each node leads one queue, so two of them ask another node for the topic."""

    def somewhere(user, ask):
        """The first true answer of a node."""

        def tried(node):
            with contextlib.closing(connect(types.SimpleNamespace(kafka=cluster.address_of(node)), user)) as c:
                return ask(c)

        return until(lambda: next(filter(None, map(tried, NODES)), None))

    def rejects(c, group, number):
        m = Member(types.SimpleNamespace(name=group, id=topic_id), connection=c, partition=number)
        a = m.request('ShareFetch', MaxRecords=1, MaxWaitMs=500)
        return any(p['AcquiredRecords'] for t in a['Responses'] for p in t['Partitions']) and m.ack((0, 0, REJECT)) == 0

    options = [
        *OPTIONS,
        *QUEUE_OPTIONS,
        *USERS,
        '--max-partitions-per-principal',
        '3',
        '--errors-deadletterqueue-auto-create-topics-enable',
        'true',
    ]
    with contextlib.closing(Cluster(d, False, options)) as cluster:
        cluster.start_all()
        somewhere('bob', lambda c: c.create_topic('jobs', 3) in (0, EXISTS))
        topic_id = somewhere(
            'bob',
            lambda c: (
                (t := call(c, 'Metadata', 12, Topics=[{'Name': 'jobs'}])['Topics'][0])['ErrorCode'] == 0
                and t['TopicId']
            ),
        )
        for number, group in enumerate('abc'):
            option = {
                'ResourceType': 32,
                'ResourceName': group,
                'Configs': [{'Name': 'errors.deadletterqueue.topic.name', 'Value': f'dlq.{group}'}],
            }
            start = {'GroupId': group, 'Topics': [{'TopicName': 'jobs', 'Partitions': [{'PartitionIndex': number}]}]}
            somewhere(
                'bob',
                lambda c, o=option: (
                    call(c, 'IncrementalAlterConfigs', 1, Resources=[o])['Responses'][0]['ErrorCode'] == 0
                ),
            )
            somewhere(
                'bob',
                lambda c, s=start: (
                    call(c, 'FindCoordinator', 3, Key=s['GroupId'])
                    and call(c, 'AlterShareGroupOffsets', 0, **s)['ErrorCode'] == 0
                ),
            )
            somewhere('bob', lambda c, n=number: c.produce('jobs', raw.batch([b'job']), n)[0] == 0)
            somewhere('bob', lambda c, g=group, n=number: rejects(c, g, n))
            until(
                lambda g=group: any(
                    f'dlq.{g} cannot take them: This user has made 3 partitions' in cluster.log(n) for n in NODES
                ),
                'the topic is made',
            )
