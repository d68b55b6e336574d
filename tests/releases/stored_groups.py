"""Groups of each protocol, with their members, commits and jobs."""

import types

from stored_client import EARLIEST, plain
from stored_records import alter, set_options
from stored_site import LONG_MS, WRITTEN_MS

from lib import options, queues, until
from lib.routing import Routed
from lib.scheduled import Job

SINCE = '0.1.0-first'
SUBSCRIPTION = b'\0\0\0\0\0\1\0\5plain\xff\xff\xff\xff'
ASSIGNMENT = b'\0\0\0\0\0\1\0\5plain\0\0\0\1\0\0\0\0\xff\xff\xff\xff'
CHANGELOG = {'Name': 'changelog', 'TopicConfigs': [{'Key': 'cleanup.policy', 'Value': 'compact'}]}
TOPOLOGY = {
    'Subtopologies': [{'SubtopologyId': '0', 'SourceTopics': ['defaults'], 'StateChangelogTopics': [CHANGELOG]}]
}
JOBS, FIRST_UNFINISHED = 10, 2


def ask(site, group, api, version, **fields):
    return site.client.at_coordinator(group, api, version, GroupId=group, GroupIds=[group], **fields)


def create(site):
    """The notes get each member's id and epoch."""
    site.notes['members'] = {'simple': ['', -1], 'classic': join_classic(site)}
    if site.has('0.1.2'):
        site.notes['members'] |= {'consumer': join_consumer(site), 'streams': join_streams(site)}
        create_queue(site)


def join_classic(site):
    fields = {'SessionTimeoutMs': LONG_MS, 'RebalanceTimeoutMs': LONG_MS, 'ProtocolType': 'consumer'}
    protocols = [{'Name': 'range', 'Metadata': SUBSCRIPTION}]
    joined = ask(site, 'classic', 'JoinGroup', 5, GroupInstanceId='static', Protocols=protocols, **fields)

    member = {'MemberId': joined['MemberId'], 'GenerationId': joined['GenerationId']}
    ask(site, 'classic', 'SyncGroup', 2, Assignments=[{**member, 'Assignment': ASSIGNMENT}], **member)
    return plain(list(member.values()))


def join_consumer(site):
    def assigned():
        fields = {'RebalanceTimeoutMs': LONG_MS, 'SubscribedTopicNames': ['plain'], 'TopicPartitions': []}
        response = ask(site, 'consumer', 'ConsumerGroupHeartbeat', 1, MemberId='m', **fields)
        return (response['Assignment'] or {})['TopicPartitions'] and ['m', response['MemberEpoch']]

    return until(assigned, 'the consumer gets no partition')


def join_streams(site):
    def assigned():
        tasks = {'ActiveTasks': [], 'StandbyTasks': [], 'WarmupTasks': []}
        fields = {'RebalanceTimeoutMs': LONG_MS, 'ProcessId': 'p', 'Topology': TOPOLOGY, **tasks}
        response = ask(site, 'streams', 'StreamsGroupHeartbeat', 0, MemberId='m', **fields)
        return response['ActiveTasks'] and ['m', response['MemberEpoch']]

    return until(assigned, 'the member gets no task')


def add(site, turn):
    """A member's commit also shows that the group knows the member and its epoch."""
    for group, (member, epoch) in site.notes['members'].items():
        wanted = [[p, turn + p + 1, f'turn {turn} of {group}'] for p in (0, turn + 1)]
        partitions = [{'PartitionIndex': p, 'CommittedOffset': o, 'CommittedMetadata': m} for p, o, m in wanted]
        topics = [{'Name': 'plain', 'Partitions': partitions}]
        ask(site, group, 'OffsetCommit', 9, MemberId=member, GenerationIdOrMemberEpoch=epoch, Topics=topics)
        assert all(commits(site, group)[f'plain/{p}'] == rest for p, *rest in wanted)

    if turn == 1 and site.has('0.1.2'):
        leave_jobs_unfinished(site)


def commits(site, group):
    topics = plain(ask(site, group, 'OffsetFetch', 5, Topics=None)['Topics'])
    return dict(
        sorted(
            (f'{t["Name"]}/{p["PartitionIndex"]}', [p['CommittedOffset'], p['Metadata']])
            for t in topics
            for p in t['Partitions']
        )
    )


# ---- the share group


def create_queue(site):
    c = site.client
    alter(site, options.GROUP, 'jobs', {'share.auto.offset.reset': 'earliest', 'share.delivery.count.limit': 7})
    c.create('jobs', options={'retention.group': 'jobs', 'retention.ms': 1} if site.has('0.1.4') else {})
    for number in range(JOBS):
        c.append('jobs', [Job(WRITTEN_MS, b'job %d' % number)])
    join_share(site, 'jobs')


def join_share(site, name):
    def assigned():
        response = ask(site, name, 'ShareGroupHeartbeat', 1, MemberId='m', SubscribedTopicNames=[name])
        return (response['Assignment'] or {})['TopicPartitions']

    until(assigned, 'the worker gets no partition')


def worker(site, name='jobs'):
    c = site.client
    queue = types.SimpleNamespace(name=name, id=c.topics()[name]['TopicId'])
    leader = until(lambda: Routed(site.kafka()).leader(c.connection, name, 0), 'the jobs have no leader')
    return queues.Member(queue, connection=c.connection.aside(leader))


def leave_jobs_unfinished(site):
    member = worker(site)
    assert member.take(5) == dict.fromkeys(range(5), 1)
    outcomes = queues.ACCEPT, queues.ACCEPT, queues.RELEASE, queues.ACCEPT, queues.REJECT
    assert member.ack((0, 4, *outcomes)) == 0

    until(lambda: queue_start(site) == FIRST_UNFINISHED, 'the finished jobs are not stored')
    if site.has('0.1.4'):
        until(lambda: site.client.offset('jobs', at=EARLIEST) == FIRST_UNFINISHED, 'the finished jobs stay')


def queue_start(site):
    response = ask(site, 'jobs', 'DescribeShareGroupOffsets', 0, Groups=[{'GroupId': 'jobs', 'Topics': None}])
    return response['Groups'][0]['Topics'][0]['Partitions'][0]['StartOffset']


# ---- after the kill


def resume(site):
    if site.has('0.1.0'):
        until(lambda: commits(site, 'open') == {'plain/0': [1, 'open']}, "the open transaction's offset is lost")
        assert commits(site, 'abandoned') == {}

    if site.has('0.1.2'):
        member = worker(site)
        assert member.take(6) == {FIRST_UNFINISHED: 2, **dict.fromkeys(range(5, JOBS), 1)}
        assert member.ack((5, JOBS - 1, queues.ACCEPT)) == 0


def described(site, group, api, version, *fields):
    (found,) = plain(ask(site, group, api, version, Groups=[group])['Groups'])
    return {field: found[field] for field in ('Members', *fields)}


def observe(site):
    groups = [*site.notes['members'], *(['billing', 'open', 'abandoned'] if site.has('0.1.0') else [])]
    seen = {
        'commits': {group: commits(site, group) for group in groups},
        'groups': {'classic': described(site, 'classic', 'DescribeGroups', 4, 'GroupState', 'ProtocolData')},
    }

    if site.has('0.1.2'):
        seen['groups'] |= {
            'consumer': described(site, 'consumer', 'ConsumerGroupDescribe', 0, 'GroupEpoch', 'AssignorName'),
            'streams': described(site, 'streams', 'StreamsGroupDescribe', 0, 'GroupEpoch', 'Topology'),
        }
        seen['queue'] = {'start': queue_start(site), 'options': set_options(site, options.GROUP, 'jobs')}
    return seen
