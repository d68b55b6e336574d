"""Readers that begin after a topic's deletion skip nothing: chronik-undo(7), chronik-queues(7)."""

from interfaces.kafka import Kafka
from steps import ODD_NAMES, TOPICS, operation
from verdicts import given, require, same

from lib.waiting import check_settled

QUEUE = 'from the end'


class Reader(Kafka):
    """A coordinator knows it by its client id."""

    client_id = 'reader'


@operation('late', weight=4, topic=TOPICS)
def fetch_positions(s, topic):
    """A reader starts in each group, whether or not a topic has the name."""
    reader, t = Reader(s.brokers, max(s.brokers.processes), 'admin'), s.model.topics.get(topic)

    def fetch(group):
        asked = [{'Name': topic, 'PartitionIndexes': [0]}]
        response = reader.call('OffsetFetch', 5, reader.coordinator(group), GroupId=group, Topics=asked)
        return response['Topics'][0]['Partitions'][0]['CommittedOffset']

    for group in ODD_NAMES:
        offset = s.wait(lambda: fetch(group), 'a group has no coordinator')
        same(offset, t.commits.get((group, 0), -1) if t else -1, 6, 'a reader gets another position')

    if t:
        t.missed = {}
    for hidden in s.model.deletions(topic):
        hidden.missed = {key: hidden.commit_counts[key] for key in hidden.commits if key[1] == 0}


@operation('late', weight=4)
def commit_missed(s):
    """Those readers have not been told the restored offsets."""
    reader = Reader(s.brokers, max(s.brokers.processes), 'admin')
    missed = [
        (t, key) for t in s.model.topics.values() for key in t.commits if t.missed.get(key) == t.commit_counts[key]
    ]
    given(missed)

    for t, (group, partition) in missed:
        done = s.attempt(lambda: reader.commit(group, t.name, partition, 999), None, repeatable=True)
        require(not done, 6, 'a late reader overwrites a restored offset', (t.name, group))


@operation('late', weight=4, via=('kafka',), topic=TOPICS)
def join_at_the_end(s, topic):
    """A member of a share group with `latest` joins and leaves. Only the name's first topic starts at its end."""
    t = s.model.topics.get(topic)

    def call(api, **request):
        return s.api.call(api, 1, s.api.coordinator(QUEUE), **request)

    def heartbeat(epoch):
        return call('ShareGroupHeartbeat', GroupId=QUEUE, MemberId='m', MemberEpoch=epoch, SubscribedTopicNames=[topic])

    def join():
        assigned = (heartbeat(0)['Assignment'] or {}).get('TopicPartitions', [])
        heartbeat(-1)
        check_settled(not t or t.id in [found['TopicId'] for found in assigned], assigned)

    def start():
        asked = {'GroupId': QUEUE, 'Topics': [{'TopicName': topic, 'Partitions': [0]}]}
        return call('DescribeShareGroupOffsets', Groups=[asked])['Groups'][0]['Topics'][0]['Partitions'][0]

    s.wait(join, 'a member gets no partition')
    if t and s.first_joined.setdefault(topic, t.id) != t.id:
        offset = s.wait(start, 'a share group has no state')['StartOffset']
        require(0 <= offset <= t.partitions[0].start, 7, "a queue skips a new topic's first jobs", offset)
