"""A member of a consumer group (KIP-848), and a reader that only keeps its offset there; both by hand."""

import contextlib

from . import messages, security
from .routing import GROUP, NOT_YET, Routed
from .waiting import check_code, until


def ask(address, group, api, version, user=None, client_id='raw', **request):
    """The answer of the group's coordinator, once it serves."""

    def answered():
        with contextlib.closing(security.connect(str(address), user)) as c:
            coordinator = c.aside(Routed(address).coordinator(c, GROUP, group))
            coordinator.client_id = client_id
            answer = messages.call(coordinator, api, version, **request)
        answer = answer['Groups'][0] if 'Groups' in answer else answer
        return answer.get('ErrorCode') not in NOT_YET and answer

    return until(answered, f'no coordinator answers {api}', transient=OSError)


def describe(address, group):
    return ask(address, group, 'ConsumerGroupDescribe', 1, GroupIds=[group])


class Reader:
    """It reads partition 0 of the topic t for the group g."""

    ILLEGAL_GENERATION = 22

    def __init__(self, address, client_id):
        self.address, self.client_id = address, client_id

    def call(self, api, **topic):
        def once():
            request = {'GroupId': 'g', 'Topics': [{'Name': 't', **topic}]}
            found = ask(self.address, 'g', api, 5, client_id=self.client_id, **request)['Topics'][0]['Partitions'][0]
            if found['ErrorCode'] != self.ILLEGAL_GENERATION:
                check_code(found['ErrorCode'])
            return found

        return until(once)

    def fetch(self):
        return self.call('OffsetFetch', PartitionIndexes=[0])['CommittedOffset']

    def commits(self, offset):
        return self.call('OffsetCommit', Partitions=[{'CommittedOffset': offset}])['ErrorCode'] == 0


class Member:
    """It gives partitions up at once, and reports that with its next heartbeat."""

    def __init__(self, address, group, name, *topics, **fields):
        self.address, self.group = address, group
        self.fields = {
            'GroupId': group,
            'MemberId': name,
            'MemberEpoch': 0,
            'RebalanceTimeoutMs': 300000,
            'SubscribedTopicNames': topics,
            'TopicPartitions': [],
            **fields,
        }

    def heartbeat(self, **fields):
        answer = ask(self.address, self.group, 'ConsumerGroupHeartbeat', 1, **{**self.fields, **fields})
        if answer['Assignment']:
            self.fields.update(answer['Assignment'], MemberEpoch=answer['MemberEpoch'])
        return answer

    def partitions(self):
        """Their numbers, after a heartbeat."""
        answer = self.heartbeat()
        check_code(answer['ErrorCode'], answer)
        return sorted(p for topic in self.fields['TopicPartitions'] for p in topic['Partitions'])
